internal import DataModel
internal import Query
internal import Storage

/// The options that are stored for compatibility with Cassandra but have no effect.
extension TableOptions {
    /// Returns a warning that names the options changed to a non-default value, or nil if there are none.
    func warningOnOptionsWithoutEffect(since before: TableOptions) -> String? {
        let (old, defaults): ([String: String], [String: String]) = (before.withoutEffect, TableOptions().withoutEffect)
        let names: [String] = withoutEffect.filter { $0.value != old[$0.key] && $0.value != defaults[$0.key] }.keys
            .sorted()
        return names.isEmpty
            ? nil : "These table options are stored but have no effect: \(names.joined(separator: ", "))"
    }

    private var withoutEffect: [String: String] {
        var options: [String: String] = [
            "additional_write_policy": additionalWritePolicy,
            "caching": "\(caching["keys"] ?? "") \(caching["rows_per_partition"] ?? "")",
            "crc_check_chance": String(crcCheckChance),
            "expired_sstable_check_frequency_seconds": compaction["expired_sstable_check_frequency_seconds"] ?? "600",
            "incremental_backups": String(incrementalBackups),
            "log_all": compaction["log_all"]?.lowercased() ?? "false",
            "max_index_interval": String(maxIndexInterval),
            "memtable": memtable,
            "min_index_interval": String(minIndexInterval),
            "only_purge_repaired_tombstones": compaction["only_purge_repaired_tombstones"]?.lowercased() ?? "false",
            "overlap_inclusion_method": compaction["overlap_inclusion_method"]?.uppercased() ?? "TRANSITIVE",
            "provide_overlapping_tombstones": compaction["provide_overlapping_tombstones"]?.uppercased() ?? "NONE",
            "single_sstable_uplevel": compaction["single_sstable_uplevel"]?.lowercased() ?? "true",
        ]
        if compaction["class"]?.hasSuffix("LeveledCompactionStrategy") == true {
            for name in ["bucket_high", "bucket_low", "min_sstable_size"] { options[name] = compaction[name] }
        }
        return options.merging(CompressionOptions(compression).ignoredOptions) { kept, _ in kept }
    }
}
