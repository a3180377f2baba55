import Primitives

/// The compaction options that runs choose from. Some split every output into pieces, however small it is.
enum DrawnCompaction {
    private static let options: [[String]] = [
        ["UnifiedCompactionStrategy"],
        ["UnifiedCompactionStrategy", "scaling_parameters=L2", "min_sstable_size=0B", "base_shard_count=16"],
        ["UnifiedCompactionStrategy", "scaling_parameters=T2", "min_sstable_size=0B", "base_shard_count=8"],
        ["LeveledCompactionStrategy", "min_threshold=2"],
        ["TimeWindowCompactionStrategy", "compaction_window_unit=MINUTES", "min_threshold=2"],
        ["SizeTieredCompactionStrategy", "min_threshold=2"],
    ]

    /// Returns random options in the syntax of the `default_compaction` setting.
    static func setting(_ generator: inout SeededGenerator) -> String {
        generator.pick(options).joined(separator: "; ")
    }

    /// Returns random options as a CQL map literal.
    static func map(_ generator: inout SeededGenerator) -> String {
        let strategyAndOptions: [String] = generator.pick(options)
        let entries: [String] = ["class=" + strategyAndOptions[0]] + strategyAndOptions.dropFirst()
        let pairs: [String] = entries.map { entry in
            "'" + entry.split(separator: "=").joined(separator: "': '") + "'"
        }
        return "{" + pairs.joined(separator: ", ") + "}"
    }
}
