import Backup
import Cluster
import Environment
import Logging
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
        var whenLost: (@Sendable (SetAsideFile) -> Void)?
        var whenDamageChanges: (@Sendable () -> Void)?
        /// Losses reported before `whenLost` was set.
        var lost: [SetAsideFile] = []
    }

    private let log: Logger
    private let time: any TimeSource
    private let state = Mutex(State())

    init(_ log: Logger, _ time: any TimeSource) {
        self.log = log
        self.time = time
    }

    /// Calls `act` once when the commit log fails permanently, or immediately if it already has.
    func whenLogFails(_ act: @escaping @Sendable () -> Void) {
        let hasFailed: Bool = state.withLock { state in
            state.whenLogFails = act
            return state.hasLogFailed
        }
        if hasFailed { act() }
    }

    /// Calls `act` with the reason when writes are rejected, immediately if they already are, and with nil on recovery.
    func whenRefusing(_ health: StorageHealth, _ act: @escaping @Sendable (StorageError?) -> Void) {
        state.withLock { $0.whenRefusing = act }
        if let reason = health.refusal { act(reason) }
    }

    /// Calls `act` for each corrupt file once its lost ranges are known, including files reported earlier.
    func whenLost(_ act: @escaping @Sendable (SetAsideFile) -> Void) {
        let former: [SetAsideFile] = state.withLock { state in
            state.whenLost = act
            defer { state.lost = [] }
            return state.lost
        }
        for file in former { act(file) }
    }

    /// Calls `act` now, and whenever the set of incomplete ranges may have changed.
    func whenDamageChanges(_ act: @escaping @Sendable () -> Void) {
        state.withLock { $0.whenDamageChanges = act }
        act()
    }

    func hear(_ event: StorageEvent) {
        tell(event)
        switch event {
        case .fileSetAside, .tokensLost, .damageResolved: state.withLock { $0.whenDamageChanges }?()
        default: break
        }
    }

    private func tell(_ event: StorageEvent) {
        switch event {
        case .flushFailed(let table, let error):
            warn("Memtable flush failed; retrying every second", "flush", table, error)
        case .mergeFailed(let table, let error): warn("Compaction failed", "merge", table, error)
        case .indexFailed(let table, let index, let error):
            say(
                .warning, "An index file is missing or incomplete; queries are slower until it is rebuilt",
                key: "index \(table).\(index)",
                ["table.name": "\(table)", "index.name": "\(index)", "reason": "\(StorageFailure.words(error))"])
        case .analyzerUnusable(let table, let index, let reason):
            say(
                .error,
                "This node cannot use a full-text index; upgrade the node, or create the index with other options",
                key: "analyzer \(table).\(index)",
                ["table.name": "\(table)", "index.name": "\(index)", "reason": "\(reason)"])
        case .backupFailed(let table, let error):
            warn("A backup or snapshot is incomplete", "backup", table, error)
        case .spaceIsLow(let path, let free):
            say(
                .warning, "The disk is nearly full", key: "space \(path)",
                ["data.directory": "\(path)", "free.bytes": "\(free)"])
        case .writesRefused(let reason): state.withLock { $0.whenRefusing }?(reason)
        case .writesTaken: state.withLock { $0.whenRefusing }?(nil)
        case .writesSlowed(let shard, let count):
            say(
                .warning,
                "Compaction is falling behind, so writes are throttled; see nodetool compactionstats",
                key: "pace \(shard)", ["shard": "\(shard)", "sstables.waiting": "\(count)"])
        case .writesAtFullSpeed(let shard):
            say(
                .notice, "Compaction has caught up; writes are no longer throttled", key: "speed \(shard)",
                ["shard": "\(shard)"])
        case .logFailed(let error, isFinal: false):
            say(
                .error, "A commit log write failed; the affected writes are being persisted elsewhere", key: "log",
                ["reason": "\(StorageFailure.words(error))"])
        case .logFailed(let error, isFinal: true): logFailed(error)
        case .fileSetAside(let file): setAside(file)
        case .tokensLost(let file): lost(file)
        case .damageResolved: break
        case .snapshotsGaveWay(let names): snapshotsGaveWay(names)
        case .patrolFailed(let shard, let error):
            say(
                .error, "Background verification cannot read SSTables; retrying every minute",
                key: "patrol \(shard)",
                ["shard": "\(shard)", "reason": "\(StorageFailure.words(error))"])
        case .copyTaken(let damage):
            log.warning(
                "Restored a corrupt file from its redundant copy",
                metadata: ["reason": "\(StorageFailure.words(damage))"])
        case .fileRenewed(let file):
            log.notice(
                "Repaired a corrupt SSTable without data loss",
                metadata: ["sstable.path": "\(file.path)", "table.name": "\(file.name)"])
        }
    }

    private func setAside(_ file: SetAsideFile) {
        guard file.gainedSeconds == nil else {
            return say(
                .warning,
                "Ranges were gained without streaming; they are incomplete until self-healing has fetched them",
                key: "gained \(file.name)", ["table.name": "\(file.name)"])
        }
        if case .damaged(_, _, RestoreStaging.missedReason) = file.reason {
            return say(
                .warning,
                "A table was restored while this node was down; it is incomplete until self-healing has fetched it",
                key: "restored \(file.name)", ["table.name": "\(file.name)"])
        }
        log.error(
            "An SSTable is corrupt: it is quarantined, and its readable data is still served",
            metadata: [
                "sstable.path": "\(file.path)", "table.name": "\(file.name)",
                "reason": "\(StorageFailure.words(file.reason))",
            ])
    }

    private func snapshotsGaveWay(_ names: [String]) {
        log.warning(
            "Automatic snapshots were removed early because the disk is short of space",
            metadata: ["snapshots": "\(names.joined(separator: ", "))"])
    }

    private func logFailed(_ error: StorageError) {
        let act: (isFirst: Bool, body: (@Sendable () -> Void)?) = state.withLock { state in
            defer { state.hasLogFailed = true }
            return (!state.hasLogFailed, state.whenLogFails)
        }
        guard act.isFirst else { return }
        log.critical(
            "The commit log failed; writes are rejected until the node is restarted",
            metadata: ["reason": "\(StorageFailure.words(error))"])
        act.body?()
    }

    private func lost(_ file: SetAsideFile) {
        let act: (@Sendable (SetAsideFile) -> Void)? = state.withLock { state in
            if state.whenLost == nil { state.lost.append(file) }
            return state.whenLost
        }
        act?(file)
    }

    private func warn(_ words: Logger.Message, _ kind: String, _ table: String, _ error: StorageError) {
        say(
            .error, words, key: "\(kind) \(table)",
            ["table.name": "\(table)", "reason": "\(StorageFailure.words(error))"])
    }

    private func say(_ level: Logger.Level, _ words: Logger.Message, key: String, _ metadata: Logger.Metadata) {
        let suppressed: Int? = state.withLock { state in
            if state.limiters.count > StorageWatch.limiterCountLimit { state.limiters = [:] }
            return state.limiters[key, default: LogLimiter(intervalNanoseconds: StorageWatch.intervalNanoseconds)]
                .admits(time.monotonicNanoseconds)
        }
        guard let suppressed else { return }
        var metadata: Logger.Metadata = metadata
        if suppressed > 0 { metadata["suppressed.count"] = "\(suppressed)" }
        log.log(level: level, words, metadata: metadata)
    }
}

extension Node.Parts {
    /// Permanently stops the native transport and gossip. The admin port stays available.
    func leaveService() async {
        gossip.publish(.nativeReady, "false")
        await door.close()
        await letClientsFinish()
        await gossip.stop()
        log.critical(
            "Stopped the native transport and gossip; restart the node to resume service",
            metadata: ["commit_failure_policy": "stop"])
    }
}
