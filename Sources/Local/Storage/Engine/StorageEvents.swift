package import DataModel
package import Primitives
import Synchronization

/// A background event of the engine that no request reports. Tables are named as `keyspace.table`.
package enum StorageEvent: Sendable, Equatable {
    /// A flush failed. It is retried until it succeeds.
    case flushFailed(table: String, StorageError)
    /// A compaction failed or lacked disk space. Its inputs are unchanged.
    case compactionFailed(table: String, StorageError)
    /// An index file could not be built. Searches scan the SSTable instead, and the build is retried.
    case indexFailed(table: String, index: String, StorageError)
    /// This node cannot create the analyzers of a full-text index.
    case analyzerUnusable(table: String, index: String, reason: String)
    /// Memtable data is missing from an incremental backup, or from the snapshot before a drop or truncation.
    case backupFailed(table: String, StorageError)
    /// A commit log write or sync failed. If the failure is final, writes are rejected until the next start.
    case logFailed(StorageError, isFinal: Bool)
    /// An SSTable is corrupt or missing. It is excluded from compaction, and reads of its unreadable parts fail.
    case sstableQuarantined(QuarantinedSSTable)
    /// The unreadable tokens of a quarantined SSTable have been determined.
    case tokensLost(QuarantinedSSTable)
    /// A corrupt SSTable was rewritten without data loss.
    case sstableRewritten(QuarantinedSSTable)
    /// The background scrubber failed and will retry.
    case scrubberFailed(shard: Int, StorageError)
    /// A file required for startup was corrupt and has been replaced with its backup copy.
    case restoredFromCopy(StorageError)
    /// A quarantined SSTable has been replaced or removed.
    case corruptionResolved
    /// Snapshots from cleanup or self-healing were removed early because disk space is low.
    case snapshotsEvicted([String])
    /// The rewrite of the SSTables that shards share has begun or, with 0 bytes, ended.
    case convertingShards(byteCount: Int)
    case spaceIsLow(path: String, freeByteCount: Int)
    /// The free space cannot be determined, so nothing keeps writes from filling the disk.
    case spaceIsUnknown(path: String, StorageError)
    /// Writes are rejected from now on, for the given reason.
    case writesRejected(StorageError)
    /// Writes are accepted again.
    case writesAccepted
    /// A shard throttles writes because compaction is behind: `fileCount` SSTables awaiting compaction overlap.
    case writesThrottled(shard: Int, fileCount: Int)
    /// The shard no longer throttles writes.
    case writesUnthrottled(shard: Int)

    package enum Kind: String, Sendable, CaseIterable {
        case flush, merge, index, backup, log, damage, space, refusal, slowdown, patrol
    }

    /// The counter that the event increments. Nil for events that report no new problem.
    package var kind: Kind? {
        switch self {
        case .flushFailed: .flush
        case .compactionFailed: .merge
        case .indexFailed, .analyzerUnusable: .index
        case .backupFailed: .backup
        case .logFailed: .log
        case .sstableQuarantined, .restoredFromCopy: .damage
        case .spaceIsLow, .spaceIsUnknown: .space
        case .writesRejected: .refusal
        case .writesThrottled: .slowdown
        case .scrubberFailed: .patrol
        case .writesAccepted, .writesUnthrottled, .tokensLost, .sstableRewritten, .corruptionResolved,
            .snapshotsEvicted, .convertingShards:
            nil
        }
    }
}

/// The health of an engine. It forwards events to the engine's owner, and can be queried from any thread.
package final class StorageHealth: Sendable {
    /// A component that can reject writes.
    enum Component: Hashable, Sendable {
        case log
        case shard(Int)
        /// The `DiskBackpressure` of a shard.
        case disk(Int)
    }

    private struct State: Sendable {
        var counts: [StorageEvent.Kind: Int] = [:]
        /// The current reasons for rejecting writes, in order of occurrence.
        var rejections: [(component: Component, reason: StorageError)] = []
        var quarantined: [QuarantinedSSTable] = []
        var healedCount = 0
        /// The range states by table and shard, unless all are `complete`.
        var ranges: [UUID: [Int: RangeMap<ReplicaState>]] = [:]
    }

    private let state = Mutex(State())
    private let onEvent: @Sendable (StorageEvent) -> Void

    /// - Parameter observer: called on any thread, with no lock held. It must return quickly.
    package init(_ observer: @escaping @Sendable (StorageEvent) -> Void = { _ in }) {
        self.onEvent = observer
    }

    /// The reason that writes are currently rejected, or nil while they are accepted.
    package var writeRejection: StorageError? { state.withLock { $0.rejections.first?.reason } }

    /// Returns the number of events of a kind since startup.
    package func count(of kind: StorageEvent.Kind) -> Int { state.withLock { $0.counts[kind] ?? 0 } }

    package var quarantinedSSTables: [QuarantinedSSTable] { state.withLock { $0.quarantined } }

    /// Returns the range states of a table.
    package func states(of table: UUID) -> RangeMap<ReplicaState> {
        state.withLock { $0.ranges[table] ?? [:] }.values.reduce(RangeMap(.complete)) { all, shard in
            all.combined(with: shard) { $0.merged(with: $1) }
        }
    }

    /// Returns the state of some of `tokens` that does not permit a use, or nil if all do.
    package func state(denying use: ReplicaState.Use, of table: UUID, in tokens: ClosedRange<Token>) -> ReplicaState? {
        state.withLock { $0.ranges[table] ?? [:] }.sorted { $0.key < $1.key }.lazy.flatMap(\.value.runs)
            .filter { $0.tokens.overlaps(tokens) && !$0.value.permits(use) }.min {
                $0.tokens.lowerBound < $1.tokens.lowerBound
            }?.value
    }

    package func incompleteRanges(of table: UUID) -> TokenRanges { states(of: table).incomplete }

    func setStates(_ states: RangeMap<ReplicaState>, of table: UUID, shard: Int) {
        state.withLock { state in
            state.ranges[table, default: [:]][shard] = states == RangeMap(.complete) ? nil : states
            if state.ranges[table]?.isEmpty == true { state.ranges[table] = nil }
        }
    }

    /// The tables for which this node has lost data, as `keyspace.table`, ascending.
    package var incompleteTables: [String] {
        Set(quarantinedSSTables.filter { !$0.incompleteRanges.isEmpty }.map(\.name)).sorted()
    }

    /// The number of corrupt SSTables that were healed or rewritten since startup.
    package var healedCount: Int { state.withLock { $0.healedCount } }

    func recordHealed() {
        state.withLock { $0.healedCount += 1 }
    }

    /// Records a corrupt SSTable, replacing any earlier record of it.
    func quarantine(_ file: QuarantinedSSTable) {
        let isNew: Bool = state.withLock { state in
            let count: Int = state.quarantined.count
            state.quarantined.removeAll { $0.path == file.path }
            state.quarantined.append(file)
            return state.quarantined.count > count
        }
        if isNew { report(.sstableQuarantined(file)) }
    }

    /// Removes the records of SSTables that are gone or intact again.
    func forget(_ paths: [String]) {
        let isChanged: Bool = state.withLock { state in
            let count: Int = state.quarantined.count
            state.quarantined.removeAll { paths.contains($0.path) }
            return state.quarantined.count < count
        }
        if isChanged { report(.corruptionResolved) }
    }

    func report(_ event: StorageEvent) {
        if let kind = event.kind { state.withLock { $0.counts[kind, default: 0] += 1 } }
        onEvent(event)
    }

    /// Records why a component rejects writes. A nil reason means that it accepts them again.
    func setWriteRejection(_ component: Component, _ reason: StorageError?) {
        let change: StorageEvent? = state.withLock { state in
            let wasRejecting: Bool = !state.rejections.isEmpty
            let isKnown: Bool = state.rejections.contains { $0.component == component }
            if let reason {
                if !isKnown { state.rejections.append((component, reason)) }
                return wasRejecting ? nil : .writesRejected(reason)
            }
            if isKnown { state.rejections.removeAll { $0.component == component } }
            return wasRejecting && state.rejections.isEmpty ? .writesAccepted : nil
        }
        if let change { report(change) }
    }
}

extension StorageHealth: CommitLogObserver {
    package func logRejectsWrites(_ reason: StorageError?) { setWriteRejection(.log, reason) }

    package func logFailed(_ error: StorageError, isFinal: Bool) { report(.logFailed(error, isFinal: isFinal)) }
}

/// The report of a corrupt or missing SSTable, or of a shard's other incomplete ranges of a table.
package struct QuarantinedSSTable: Sendable, Equatable {
    package var path: String
    package var table: UUID
    /// The table as `keyspace.table`.
    package var name: String
    package var shard: Int
    /// Nil if the report is not about an SSTable.
    package var generation: UInt64?
    package var reason: StorageError
    /// Whether its intact parts can still be read.
    package var isReadable: Bool
    /// The tokens with unreadable data. Nil until the entire SSTable has been examined.
    package var lost: TokenRanges?
    /// The token range that the SSTable covers.
    package var tokens: ClosedRange<Token>
    package var kind: ReplicaState.Reason = .lost

    /// The tokens whose data is or may be lost.
    package var incompleteRanges: TokenRanges { lost ?? TokenRanges([tokens]) }
}
