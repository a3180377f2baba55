import CQL
package import Cluster
package import Definitions
package import NodeRuntime
package import Query
package import Storage

/// The validated values of all of a node's settings.
package struct NodeConfiguration: Sendable {
    private var values: [String: String] = [:]
    /// The newest format version that the node supports. Lower than `.newest` only to simulate an earlier release.
    package var formats: FormatVersion = .newest

    /// What the node runs on. The default suits a node inside another program.
    package var machine: (memoryByteCount: Int, cpuCount: Int) = (2 << 30, 1)
    /// The free space on the commit log's disk when the node started.
    package var commitLogFreeByteCount: Int = .max
    /// What `encryption_key_command` has printed.
    package var fetchedKeys: [UInt8]?

    package init() {
        for setting in Settings.all { values[setting.name] = setting.defaultValue }
    }

    /// Sets a value from the configuration file or the command line.
    ///
    /// - Throws: an error that suggests the nearest key for an unknown one, or states the expected format of the value.
    package mutating func set(_ given: String, _ text: String) throws(ConfigurationError) {
        let name: String = Settings.canonicalName(given)
        guard let setting = Settings.named(name) else {
            if let advice = Settings.advice(on: name) {
                throw ConfigurationError("There is no setting \(name): \(advice)")
            }
            throw ConfigurationError("Unknown setting \(name).\(Settings.suggestion(on: name))")
        }
        guard let value = setting.value(of: text) else {
            throw ConfigurationError(
                "Invalid value \"\(text)\" for setting \(name): expected \(setting.expectedFormat).")
        }
        if setting == .defaultCompaction { _ = try NodeConfiguration.compaction(value) }
        if setting == .backupDestinations { _ = try NodeConfiguration.backupDestinations(value) }
        values[name] = try Settings.classNames(name, value)
    }

    /// The compaction strategy of new tables that do not specify one.
    package var defaultCompaction: DefaultCompaction {
        get throws(ConfigurationError) { try NodeConfiguration.compaction(self[.defaultCompaction]) }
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
        if list.count > 1, Settings.named(name) != nil, !Settings.listSettings.contains(name) {
            let given: String = list.joined(separator: ", ")
            let quoted: String = Settings.isSecret(name, value: given) ? "" : ": " + given
            throw ConfigurationError("The setting \(name) takes one value, and the file has \(list.count)\(quoted).")
        }
        try set(name, list.joined(separator: ","))
    }

    package subscript<Value>(key: SettingKey<Value>) -> Value { key.parse(text(of: key)) }

    /// Returns a value as it would appear in the configuration file.
    package func text(of setting: Setting) -> String {
        let text: String = values[setting.name] ?? ""
        return text == "auto" ? memoryBudget.text(of: setting, freeByteCount: commitLogFreeByteCount) ?? text : text
    }

    package var memoryBudget: MemoryBudget {
        MemoryBudget(
            configured: SettingText.size(values[Setting.memoryBudget.name] ?? "").map { Int(clamping: $0) },
            available: machine.memoryByteCount,
            shardCount: self[.shards] > 0 ? self[.shards] : machine.cpuCount)
    }

    private func milliseconds(_ key: SettingKey<Duration>) -> Int {
        Int(clamping: (SettingText.duration(text(of: key)) ?? 0) / 1_000_000)
    }

    /// All settings and their values for `system_views.settings`, with secrets masked.
    package var shown: [String: String] {
        var shown: [String: String] = values
        for setting in Settings.all where values[setting.name] == "auto" { shown[setting.name] = text(of: setting) }
        for (name, value) in values where Settings.isSecret(name, value: value) { shown[name] = "*******" }
        return shown
    }

    /// Settings that are addresses of this node.
    package static let addressKeys: [SettingKey<String>] = [
        .listenAddress, .broadcastAddress, .rpcAddress, .broadcastRPCAddress, .probeAddress,
    ]

    package var dataDirectory: String { self[.dataFileDirectories] }

    package var commitLogDirectory: String {
        self[.commitlogDirectory].isEmpty ? dataDirectory + "/commitlog" : self[.commitlogDirectory]
    }

    package var storage: StorageOptions {
        var options = StorageOptions(
            dataDirectory: dataDirectory, commitLogDirectory: commitLogDirectory)
        switch self[.commitlogSync] {
        case "periodic": options.sync = .periodic(milliseconds: max(1, milliseconds(.commitlogSyncPeriod)))
        case "group": options.sync = .group(windowMilliseconds: milliseconds(.commitlogSyncGroupWindow))
        default: options.sync = .batch
        }
        options.segmentByteCount = self[.commitlogSegmentSize]
        options.logSpaceByteCount = self[.commitlogTotalSpace]
        options.memtableByteCount = self[.memtableHeapSpace]
        options.flushThreshold = Double(self[.memtableCleanupThreshold]) / 100
        options.blockCacheByteCount = self[.fileCacheSize]
        options.readByteCount = memoryBudget.reads
        options.backgroundByteCount = memoryBudget.backgroundWork
        if let rate = self[.compactionThroughput] {
            options.compactionByteCountPerSecond = rate
        } else {
            options.adaptsCompactionRate = true
        }
        if let rate = self[.repairThroughput] {
            options.hashByteCountPerSecond = rate
        } else {
            options.repairWindowSeconds = milliseconds(.continuousRepairWindow) / 1_000
        }
        options.verifyWindowSeconds = Int64(milliseconds(.sstableVerifyWindow) / 1_000)
        options.isAutoSnapshotEnabled = self[.autoSnapshot]
        let snapshotTTLMilliseconds: Int = milliseconds(.autoSnapshotTTL)
        options.autoSnapshotMilliseconds = snapshotTTLMilliseconds > 0 ? Int64(snapshotTTLMilliseconds) : nil
        options.commitFailurePolicy = CommitLogOptions.FailurePolicy(rawValue: self[.commitFailurePolicy]) ?? .stop
        return options
    }

    package func queryLimits() throws(ConfigurationError) -> QueryLimits {
        var limits = QueryLimits()
        limits.batchWarnByteCount = self[.batchSizeWarnThreshold]
        limits.batchFailByteCount = self[.batchSizeFailThreshold]
        limits.unloggedBatchPartitionWarnCount = self[.unloggedBatchAcrossPartitionsWarnThreshold]
        limits.tombstoneWarnCount = self[.tombstoneWarnThreshold]
        limits.tombstoneFailureCount = self[.tombstoneFailureThreshold]
        limits.acceptsTransactions = self[.transactionsEnabled]
        limits.transactionIDRetention = self[.transactionIDRetention]
        limits.guardrails = try guardrails()
        return limits
    }

    package var execution: ExecutionLimits {
        var limits = ExecutionLimits()
        limits.timeouts.read = self[.readRequestTimeout]
        limits.timeouts.range = self[.rangeRequestTimeout]
        limits.timeouts.write = self[.writeRequestTimeout]
        limits.timeouts.counterWrite = self[.counterWriteRequestTimeout]
        limits.timeouts.contention = self[.casContentionTimeout]
        limits.timeouts.truncate = self[.truncateRequestTimeout]
        limits.timeouts.other = self[.requestTimeout]
        limits.statementCacheByteCount = self[.preparedStatementsCacheSize]
        return limits
    }

    /// - Throws: an error that names the invalid part of `log_level_overrides`.
    package func logLevels() throws(ConfigurationError) -> LogLevels {
        try LogLevels(defaultLevel: self[.logLevel], overrides: self[.logLevelOverrides])
    }
}
