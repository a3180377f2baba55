package import DataModel

/// The names of SSTables in snapshots and backups.
///
///     0-17.sst                                      shard 0, generation 17
///     0-17.8000000000000000-bfffffffffffffff.sst    the same, with only these tokens visible (as ordinals)
///     0-17.FIRST-LAST.FIRST-LAST.sst                the same, and only within the stripe with these offsets
///
/// An SSTable is partly visible when a compaction has already processed the rest, or when shards share it after a
/// change of shard count. An import must not read beyond those tokens, because the compacted data may have been deleted
/// since.
package enum SnapshotFileName {
    static func of(_ file: LiveSSTable, shard: Int) -> String {
        of(
            generation: file.generation, shard: shard, tokens: file.isFullyVisible ? nil : file.table.tokens,
            stripe: file.table.restriction ?? .all)
    }

    /// - Parameter tokens: nil if the entire SSTable is visible.
    static func of(generation: UInt64, shard: Int, tokens: ClosedRange<Token>?, stripe: TokenStripe) -> String {
        let name: String = "\(shard)-\(generation)"
        guard let visible = tokens ?? (stripe == .all ? nil : Token.minimum...Token.maximum) else {
            return name + ".sst"
        }
        let offsets: String =
            stripe == .all ? "" : ".\(hex(stripe.offsets.lowerBound))-\(hex(stripe.offsets.upperBound))"
        return "\(name).\(hex(visible.lowerBound.ordinal))-\(hex(visible.upperBound.ordinal))\(offsets).sst"
    }

    /// Returns the visible tokens encoded in a path, or all tokens if it specifies none.
    package static func tokens(of path: String) -> ClosedRange<Token> {
        range(1, of: path).map { Token(ordinal: $0.lowerBound)...Token(ordinal: $0.upperBound) } ?? Token
            .minimum...Token.maximum
    }

    package static func stripe(of path: String) -> TokenStripe {
        range(2, of: path).flatMap { TokenStripe(first: $0.lowerBound, last: $0.upperBound) } ?? .all
    }

    private static func range(_ index: Int, of path: String) -> ClosedRange<UInt64>? {
        let name: Substring = path.split(separator: "/").last ?? ""
        let parts: [Substring] = name.split(separator: ".")
        guard parts.count > index + 1, parts[index].utf8.count == 33 else { return nil }
        let ends: [UInt64] = parts[index].split(separator: "-").compactMap { UInt64($0, radix: 16) }
        return ends.count == 2 && ends[0] <= ends[1] ? ends[0]...ends[1] : nil
    }

    private static func hex(_ number: UInt64) -> String {
        let digits = String(number, radix: 16)
        return String(repeating: "0", count: 16 - digits.utf8.count) + digits
    }
}

extension LiveSSTable {
    /// Whether all data in the file is visible.
    var isFullyVisible: Bool {
        let statistics: SSTableStatistics = table.statistics
        return table.tokens.map { $0.contains(statistics.firstToken) && $0.contains(statistics.lastToken) } ?? false
    }
}
