package import DataModel

/// The names of SSTables in snapshots and backups.
///
///     0-17.sst                                      shard 0, generation 17
///     0-17.8000000000000000-bfffffffffffffff.sst    the same, with only these tokens visible (as ordinals)
///
/// An SSTable is partly visible when a compaction has already processed the rest, or when shards share it after a
/// change of shard count. An import must not read beyond those tokens, because the compacted data may have been deleted
/// since.
package enum SnapshotFileName {
    static func of(_ file: LiveSSTable, shard: Int) -> String {
        of(generation: file.generation, shard: shard, tokens: file.isFullyVisible ? nil : file.table.tokens)
    }

    /// - Parameter tokens: nil if the entire SSTable is visible.
    static func of(generation: UInt64, shard: Int, tokens: ClosedRange<Token>?) -> String {
        let name: String = "\(shard)-\(generation)"
        guard let visible = tokens else { return name + ".sst" }
        return "\(name).\(hex(visible.lowerBound))-\(hex(visible.upperBound)).sst"
    }

    /// Returns the visible tokens encoded in a path, or all tokens if it specifies none.
    package static func tokens(of path: String) -> ClosedRange<Token> {
        let name: Substring = path.split(separator: "/").last ?? ""
        let parts: [Substring] = name.split(separator: ".")
        guard parts.count == 3, parts[1].utf8.count == 33 else { return .minimum ... .maximum }
        let ends: [UInt64] = parts[1].split(separator: "-").compactMap { UInt64($0, radix: 16) }
        guard ends.count == 2, ends[0] <= ends[1] else { return .minimum ... .maximum }
        return Token(ordinal: ends[0])...Token(ordinal: ends[1])
    }

    private static func hex(_ token: Token) -> String {
        let digits = String(token.ordinal, radix: 16)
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
