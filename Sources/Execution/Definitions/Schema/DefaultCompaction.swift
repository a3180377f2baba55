package import CQL

/// The `default_compaction` setting: the compaction options of tables that specify none.
///
///     UnifiedCompactionStrategy; scaling_parameters=T4, L8; target_sstable_size=2GiB
package struct DefaultCompaction: Sendable, Equatable {
    /// The `compaction` option, as tables store it.
    package let options: [String: String]
    let bloomFilterFalsePositiveChance: Double

    /// - Throws: the error that CREATE TABLE would return for the same options.
    package init(_ text: String) throws(CQLError) {
        var map: [String: String] = [:]
        for (index, part) in text.split(separator: ";", omittingEmptySubsequences: false).enumerated() {
            let pair: [String] = part.split(separator: "=", maxSplits: 1).map { word in
                String(word.drop { $0 == " " }.reversed().drop { $0 == " " }.reversed())
            }
            if index == 0, pair.count == 1 {
                map["class"] = pair[0]
            } else if pair.count == 2, !pair[0].isEmpty {
                map[pair[0]] = pair[1]
            } else if !pair.allSatisfy(\.isEmpty) {
                throw .configError(message: "'\(part)' is not a valid compaction option: expected NAME=VALUE")
            }
        }
        let checked = try CompactionOptions(map)
        self.options = checked.map
        self.bloomFilterFalsePositiveChance = checked.bloomFilterFalsePositiveChance
    }
}
