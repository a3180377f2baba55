import Backup
import Cluster
import Environment
import Logging
import NodeRuntime
import Query
import Storage
import Synchronization

/// Logs background storage events, rate-limited per kind and table, and triggers `commit_failure_policy` when the
/// commit log fails permanently.
final class StorageWatch: Sendable {
    /// The minimum interval between repeats of a message.
    private static let intervalNanoseconds: UInt64 = 60_000_000_000
    private static let limiterCountLimit = 1_024

    private struct State {
        var limiters: [String: LogLimiter] = [:]
        var hasLogFailed = false
        var whenLogFails: (@Sendable () -> Void)?
        var whenRefusing: (@Sendable (StorageError?) -> Void)?
        var whenLost: (@Sendable (QuarantinedSSTable) -> Void)?
        var whenCorruptionChanges: (@Sendable () -> Void)?
        /// Losses reported before `whenLost` was set.
        var lost: [QuarantinedSSTable] = []
    }

    private let log: Logger
    private let time: any TimeSource
    private let state = Mutex(State())

    init(_ log: Logger, _ time: any TimeSource) {
        self.log = log
        self.time = time
    }

    /// Calls `handler` once when the commit log fails permanently, or immediately if it already has.
    func whenLogFails(_ handler: @escaping @Sendable () -> Void) {
        let hasFailed: Bool = state.withLock { state in
            state.whenLogFails = handler
            return state.hasLogFailed
        }
        if hasFailed { handler() }
    }

    /// Calls `handler` with the reason when writes are rejected, immediately if they already are, and with nil on recovery.
    func whenRefusing(_ health: StorageHealth, _ handler: @escaping @Sendable (StorageError?) -> Void) {
        state.withLock { $0.whenRefusing = handler }
        if let reason = health.writeRejection { handler(reason) }
    }

    /// Calls `handler` for each corrupt file once its lost ranges are known, including files reported earlier.
    func whenLost(_ handler: @escaping @Sendable (QuarantinedSSTable) -> Void) {
        let earlierLosses: [QuarantinedSSTable] = state.withLock { state in
            state.whenLost = handler
            return exchange(&state.lost, with: [])
        }
        for file in earlierLosses { handler(file) }
    }

    /// Calls `handler` now, and whenever the set of incomplete ranges may have changed.
    func whenCorruptionChanges(_ handler: @escaping @Sendable () -> Void) {
        state.withLock { $0.whenCorruptionChanges = handler }
        handler()
    }

    func handle(_ event: StorageEvent) {
        logEvent(event)
        switch event {
        case .sstableQuarantined, .tokensLost, .corruptionResolved: state.withLock { $0.whenCorruptionChanges }?()
        default: break
        }
    }

    private func logEvent(_ event: StorageEvent) {
        switch event {
        case .flushFailed(let table, let error):
            logTableError("Memtable flush failed; retrying every second", "flush", table, error)
        case .compactionFailed(let table, let error): logTableError("Compaction failed", "merge", table, error)
        case .indexFailed(let table, let index, let error):
            logLimited(
                .warning, "An index file is missing or incomplete; queries are slower until it is rebuilt",
                key: "index \(table).\(index)",
                ["table.name": "\(table)", "index.name": "\(index)", "reason": "\(StorageFailure.message(error))"])
        case .analyzerUnusable(let table, let index, let reason):
            logLimited(
                .error,
                "This node cannot use a full-text index; upgrade the node, or create the index with other options",
                key: "analyzer \(table).\(index)",
                ["table.name": "\(table)", "index.name": "\(index)", "reason": "\(reason)"])
        case .backupFailed(let table, let error):
            logTableError("A backup or snapshot is incomplete", "backup", table, error)
        case .spaceIsLow(let path, let free):
            logLimited(
                .warning, "The disk is nearly full", key: "space \(path)",
                ["data.directory": "\(path)", "free.bytes": "\(free)"])
        case .spaceIsUnknown(let path, let error): logUnknownSpace(path, error)
        case .writesRejected(let reason): state.withLock { $0.whenRefusing }?(reason)
        case .writesAccepted: state.withLock { $0.whenRefusing }?(nil)
        case .writesThrottled(let shard, let count):
            logLimited(
                .warning,
                "Compaction is falling behind, so writes are throttled; see nodetool compactionstats",
                key: "pace \(shard)", ["shard": "\(shard)", "sstables.waiting": "\(count)"])
        case .writesUnthrottled(let shard):
            logLimited(
                .notice, "Compaction has caught up; writes are no longer throttled", key: "speed \(shard)",
                ["shard": "\(shard)"])
        case .logFailed(let error, isFinal: false):
            logLimited(
                .error, "A commit log write failed; the affected writes are being persisted elsewhere", key: "log",
                ["reason": "\(StorageFailure.message(error))"])
        case .logFailed(let error, isFinal: true): logFailed(error)
        case .sstableQuarantined(let file): logQuarantine(file)
        case .tokensLost(let file): lost(file)
        case .corruptionResolved: break
        case .snapshotsEvicted(let names): snapshotsEvicted(names)
        case .convertingShards(let byteCount): convertingShards(byteCount)
        case .scrubberFailed(let shard, let error):
            logLimited(
                .error, "Background verification cannot read SSTables; retrying every minute",
                key: "patrol \(shard)",
                ["shard": "\(shard)", "reason": "\(StorageFailure.message(error))"])
        case .restoredFromCopy(let corruption):
            log.warning(
                "Restored a corrupt file from its redundant copy",
                metadata: ["reason": "\(StorageFailure.message(corruption))"])
        case .sstableRewritten(let file):
            log.notice(
                "Repaired a corrupt SSTable without data loss",
                metadata: ["sstable.path": "\(file.path)", "table.name": "\(file.name)"])
        }
    }

    private func logUnknownSpace(_ path: String, _ error: StorageError) {
        logLimited(
            .warning, "The free disk space is unknown, so writes may fill the disk; check the file system",
            key: "unknown space \(path)", ["data.directory": "\(path)", "reason": "\(StorageFailure.message(error))"])
    }

    private func logQuarantine(_ file: QuarantinedSSTable) {
        guard file.generation != nil else {
            return logLimited(
                .warning, "Token ranges are incomplete until self-healing has fetched them",
                key: "incomplete \(file.name)",
                ["table.name": "\(file.name)", "reason": "\(StorageFailure.message(file.reason))"])
        }
        log.error(
            "An SSTable is corrupt: it is quarantined, and its readable data is still served",
            metadata: [
                "sstable.path": "\(file.path)", "table.name": "\(file.name)",
                "reason": "\(StorageFailure.message(file.reason))",
            ])
    }

    private func convertingShards(_ byteCount: Int) {
        guard byteCount > 0 else { return log.info("All SSTables are converted to the layout of the shards") }
        log.info("Converting SSTables to the layout of the shards", metadata: ["bytes": "\(byteCount)"])
    }

    private func snapshotsEvicted(_ names: [String]) {
        log.warning(
            "Automatic snapshots were removed early because the disk is short of space",
            metadata: ["snapshots": "\(names.joined(separator: ", "))"])
    }

    private func logFailed(_ error: StorageError) {
        let handler: (isFirst: Bool, body: (@Sendable () -> Void)?) = state.withLock { state in
            defer { state.hasLogFailed = true }
            return (!state.hasLogFailed, state.whenLogFails)
        }
        guard handler.isFirst else { return }
        log.critical(
            "The commit log failed; writes are rejected until the node is restarted",
            metadata: ["reason": "\(StorageFailure.message(error))"])
        handler.body?()
    }

    private func lost(_ file: QuarantinedSSTable) {
        let handler: (@Sendable (QuarantinedSSTable) -> Void)? = state.withLock { state in
            if state.whenLost == nil { state.lost.append(file) }
            return state.whenLost
        }
        handler?(file)
    }

    private func logTableError(_ message: Logger.Message, _ kind: String, _ table: String, _ error: StorageError) {
        logLimited(
            .error, message, key: "\(kind) \(table)",
            ["table.name": "\(table)", "reason": "\(StorageFailure.message(error))"])
    }

    private func logLimited(_ level: Logger.Level, _ message: Logger.Message, key: String, _ metadata: Logger.Metadata)
    {
        let suppressed: Int? = state.withLock { state in
            if state.limiters.count > StorageWatch.limiterCountLimit { state.limiters = [:] }
            return state.limiters[key, default: LogLimiter(intervalNanoseconds: StorageWatch.intervalNanoseconds)]
                .admits(time.monotonicNanoseconds)
        }
        guard let suppressed else { return }
        var metadata: Logger.Metadata = metadata
        if suppressed > 0 { metadata["suppressed.count"] = "\(suppressed)" }
        log.log(level: level, message, metadata: metadata)
    }
}

extension Node.Services {
    /// Permanently stops the native transport and gossip. The admin port stays available.
    func leaveService() async {
        gossip.publish(.nativeReady, "false")
        await clientListener.close()
        await drainClients()
        await gossip.stop()
        log.critical(
            "Stopped the native transport and gossip; restart the node to resume service",
            metadata: ["commit_failure_policy": "stop"])
    }
}
