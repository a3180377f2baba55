package import DataModel

/// The names of files in snapshots and backups.
///
///     0-17.sst                                      shard 0, generation 17
///     0-17.8000000000000000-bfffffffffffffff.sst    the same, of which only these tokens count (as ordinals)
///
/// A file is seen in part while a merge has gone through the rest of it already, and where shards share it after their number
/// has changed. Whoever takes such a copy in must not see more: what was merged may have been deleted since.
package enum CopyName {
    static func of(_ file: LiveSSTable, shard: Int) -> String {
        of(generation: file.generation, shard: shard, tokens: file.isSeenWhole ? nil : file.table.tokens)
    }

    /// - Parameter tokens: nil if the whole file counts.
    static func of(generation: UInt64, shard: Int, tokens: ClosedRange<Token>?) -> String {
        let name: String = "\(shard)-\(generation)"
        guard let seen = tokens else { return name + ".sst" }
        return "\(name).\(hex(seen.lowerBound))-\(hex(seen.upperBound)).sst"
    }

    /// The tokens that count of a copy with this path; all when it does not say.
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
    /// Whether everything that is in the file is seen of it.
    var isSeenWhole: Bool {
        let statistics: SSTableStatistics = table.statistics
        return table.tokens.map { $0.contains(statistics.firstToken) && $0.contains(statistics.lastToken) } ?? false
    }
}
