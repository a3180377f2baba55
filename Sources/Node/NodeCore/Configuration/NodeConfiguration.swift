import CQL
package import Cluster
package import Query
package import Storage

/// The validated values of all of a node's settings.
package struct NodeConfiguration: Sendable {
    private var values: [String: String] = [:]
    /// The newest format version that the node supports. Lower than `.newest` only to simulate an earlier release.
    package var formats: Formats = .newest

    package init() {
        for setting in Settings.all { values[setting.name] = setting.standard }
    }

    /// Sets a value from the configuration file or the command line.
    ///
    /// - Throws: an error that suggests the nearest key for an unknown one, or states the expected format of the value.
    package mutating func set(_ given: String, _ text: String) throws(ConfigurationError) {
        let name: String = Settings.current(given)
        guard let setting = Settings.named(name) else {
            if let advice = Settings.advice(on: name) {
                throw ConfigurationError("There is no setting \(name): \(advice)")
            }
            throw ConfigurationError("Unknown setting \(name).\(Settings.question(on: name))")
        }
        guard let value = setting.value(of: text) else {
            throw ConfigurationError("Invalid value \"\(text)\" for setting \(name): expected \(setting.wanted).")
        }
        if name == "default_compaction" { _ = try NodeConfiguration.compaction(value) }
        if name == "backup_destinations" { _ = try NodeConfiguration.backupDestinations(value) }
        values[name] = try Settings.classNames(name, value)
    }

    /// The compaction strategy of new tables that do not specify one.
    package var defaultCompaction: DefaultCompaction {
        get throws(ConfigurationError) { try NodeConfiguration.compaction(text("default_compaction")) }
    }

    private static func compaction(_ text: String) throws(ConfigurationError) -> DefaultCompaction {
        do throws(CQLError) {
            return try DefaultCompaction(text)
        } catch {
            throw ConfigurationError(
                "Invalid value \"\(text)\" for setting default_compaction: \(error.message). Expected a strategy, "
                    + "optionally followed by its options: UnifiedCompactionStrategy; scaling_parameters=T4")
        }
    }

    /// Sets a value from a YAML list.
    ///
    /// - Throws: if the list has several values and the setting accepts only one.
    package mutating func set(_ name: String, list: [String]) throws(ConfigurationError) {
        if list.count > 1, Settings.named(name) != nil, !Settings.takingSeveral.contains(name) {
            let given: String = list.joined(separator: ", ")
            let quoted: String = Settings.isSecret(name, value: given) ? "" : ": " + given
            throw ConfigurationError("The setting \(name) takes one value, and the file has \(list.count)\(quoted).")
        }
        try set(name, list.joined(separator: ","))
    }

    package func text(_ name: String) -> String { values[name] ?? "" }
    package func integer(_ name: String) -> Int { Int(text(name)) ?? 0 }
    package func boolean(_ name: String) -> Bool { text(name) == "true" }
    package func byteCount(_ name: String) -> Int { Int(clamping: SettingText.size(text(name)) ?? 0) }
    /// In bytes per second.
    package func rate(_ name: String) -> Int { Int(clamping: SettingText.rate(text(name)) ?? 0) }
    package func milliseconds(_ name: String) -> Int {
        Int(clamping: (SettingText.duration(text(name)) ?? 0) / 1_000_000)
    }

    package func duration(_ name: String) -> Duration {
        .nanoseconds(SettingText.duration(text(name)) ?? 0)
    }

    /// All settings and their values for `system_views.settings`, with secrets masked.
    package var shown: [String: String] {
        var shown: [String: String] = values
        for (name, value) in values where Settings.isSecret(name, value: value) { shown[name] = "*******" }
        return shown
    }

    /// Settings that are addresses of this node.
    package static let addressNames = [
        "listen_address", "broadcast_address", "rpc_address", "broadcast_rpc_address", "probe_address",
    ]

    package var dataDirectory: String { text("data_file_directories") }

    package var storage: StorageOptions {
        let log: String = text("commitlog_directory")
        var options = StorageOptions(
            dataDirectory: dataDirectory, commitLogDirectory: log.isEmpty ? dataDirectory + "/commitlog" : log)
        switch text("commitlog_sync") {
        case "periodic": options.sync = .periodic(milliseconds: max(1, milliseconds("commitlog_sync_period")))
        case "group": options.sync = .group(windowMilliseconds: milliseconds("commitlog_sync_group_window"))
        default: options.sync = .batch
        }
        options.segmentByteCount = byteCount("commitlog_segment_size")
        options.logSpaceByteCount = byteCount("commitlog_total_space")
        options.memtableByteCount = byteCount("memtable_heap_space")
        options.flushThreshold = Double(integer("memtable_cleanup_threshold")) / 100
        options.blockCacheByteCount = byteCount("file_cache_size")
        options.compactionByteCountPerSecond = rate("compaction_throughput")
        options.hashByteCountPerSecond = rate("repair_throughput")
        options.verifyWindowSeconds = Int64(milliseconds("sstable_verify_window") / 1_000)
        options.isAutoSnapshotEnabled = boolean("auto_snapshot")
        let kept: Int = milliseconds("auto_snapshot_ttl")
        options.autoSnapshotMilliseconds = kept > 0 ? Int64(kept) : nil
        options.commitFailurePolicy = CommitLogOptions.FailurePolicy(rawValue: text("commit_failure_policy")) ?? .stop
        return options
    }

    package func queryLimits() throws(ConfigurationError) -> QueryLimits {
        var limits = QueryLimits()
        limits.batchWarnByteCount = byteCount("batch_size_warn_threshold")
        limits.batchFailByteCount = byteCount("batch_size_fail_threshold")
        limits.unloggedBatchPartitionWarnCount = integer("unlogged_batch_across_partitions_warn_threshold")
        limits.tombstoneWarnCount = integer("tombstone_warn_threshold")
        limits.tombstoneFailureCount = integer("tombstone_failure_threshold")
        limits.acceptsTransactions = boolean("transactions_enabled")
        limits.guardrails = try guardrails()
        return limits
    }

    package var execution: ExecutionLimits {
        var limits = ExecutionLimits()
        limits.timeouts.read = duration("read_request_timeout")
        limits.timeouts.range = duration("range_request_timeout")
        limits.timeouts.write = duration("write_request_timeout")
        limits.timeouts.counterWrite = duration("counter_write_request_timeout")
        limits.timeouts.contention = duration("cas_contention_timeout")
        limits.timeouts.truncate = duration("truncate_request_timeout")
        limits.timeouts.other = duration("request_timeout")
        limits.statementCacheByteCount = byteCount("prepared_statements_cache_size")
        return limits
    }

    /// - Throws: an error that names the invalid part of `log_level_overrides`.
    package func logLevels() throws(ConfigurationError) -> LogLevels {
        try LogLevels(usual: text("log_level"), overrides: text("log_level_overrides"))
    }
}
