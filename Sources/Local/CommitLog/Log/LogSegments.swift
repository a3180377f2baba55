import Environment
import Primitives
import Synchronization

/// The segments of the commit log: the active segment, the spares that follow it, and the full ones.
///
///     prepare ──▶ spares ──roll──▶ active ──roll──▶ sealed ──all flushed──▶ clean ──▶ prepare, or removed
///
/// Shared by all shards. The lock is taken once per chunk or group, never per record. One background task creates and
/// renames files in advance, so that rolling to a new segment does not block.
final class LogSegments: Sendable {
    struct State: Sendable {
        var ledger = LogLedger()
        var active: LogSegment?
        /// The prepared segments that follow the active one, ascending.
        var spares: [LogSegment] = []
        /// The times of the recent segment rolls.
        var rollTimesNanoseconds: [UInt64] = []
        /// Full segments that are not clean yet.
        var sealed: [LogSegment] = []
        /// Segments whose files can be recycled.
        var clean: [LogSegment] = []
        var surplusTimer: (any LoopTimer)?
        /// Segments with unsynced writes, ascending.
        var unsynced: [LogSegment] = []
        /// Segments whose sync failed. Their mutations are durable only once flushed.
        var syncFailed: [UInt64] = []
        /// The segments listed in the location file. They must not be removed or renamed.
        var listed: LogLocation?
        /// The first segment since the last failed write. Earlier segments may be incomplete.
        var trustedFrom: UInt64
        /// The segment after the last one that was never synced because it became clean first.
        var syncedFrom: UInt64 = 0
        /// The segment, tables and time of the last flush request.
        var lastFlushRequest: (segment: UInt64?, tables: Set<DirtyTable>, nanoseconds: UInt64) = (nil, [], 0)
        var nextID: UInt64
        /// The error from the last attempt to create a segment.
        var allocationFailure: StorageError?
        var failure: StorageError?
        var isClosed = false
    }

    let options: CommitLogOptions
    let host: Host
    /// Signaled when there is a segment to prepare or remove.
    let work = AsyncSignal()
    /// Signaled when a segment becomes ready or cannot be created.
    let readiness = AsyncSignal()
    let observer: (any CommitLogObserver)?
    private let state: Mutex<State>
    private let onSpacePressure: @Sendable ([DirtyTable]) -> Void
    /// Records which segments exist, once the replayed segments are removed.
    let location: LogLocationFile?

    init(
        _ options: CommitLogOptions, host: Host, firstID: UInt64, location: LogLocationFile?,
        observer: (any CommitLogObserver)?,
        onSpacePressure: @escaping @Sendable ([DirtyTable]) -> Void
    ) {
        self.options = options
        self.host = host
        self.observer = observer
        self.location = location
        self.state = Mutex(State(trustedFrom: firstID, nextID: firstID))
        self.onSpacePressure = onSpacePressure
    }

    func withState<Result: Sendable>(_ body: (inout State) throws(StorageError) -> Result) throws(StorageError)
        -> Result
    {
        let outcome: Swift.Result<Result, StorageError> = state.withLock { state in
            do throws(StorageError) { return .success(try body(&state)) } catch { return .failure(error) }
        }
        return try outcome.get()
    }

    func withLock<Result: Sendable>(_ body: (inout State) -> Result) -> Result {
        state.withLock { body(&$0) }
    }

    // MARK: Reserving space

    /// Returns the segment to reserve chunks from once `full` has no space left. Pass nil for the first segment.
    ///
    /// - Parameter holds: whether the caller fills chunks incrementally. It then holds the result until `release`.
    func segment(after full: UInt64?, holds: Bool) throws(StorageError) -> LogSegment {
        do throws(StorageError) {
            return try activateSpare(after: full, holds: holds)
        } catch {
            if let allocationFailure = withLock({ $0.allocationFailure }) {
                observer?.logRejectsWrites(allocationFailure)
            }
            throw error
        }
    }

    private func activateSpare(after full: UInt64?, holds: Bool) throws(StorageError) -> LogSegment {
        try withState { state throws(StorageError) in
            if let failure = state.failure { throw failure }
            if state.isClosed { throw .closed }
            if let active = state.active, active.id != full {
                if holds { state.ledger.hold(active.id) }
                return active
            }
            guard let next = state.spares.first else { throw state.allocationFailure ?? .overloaded }
            if let old = state.active {
                old.seal()
                state.ledger.seal(old.id)
                state.sealed.append(old)
                if old.id >= state.trustedFrom { next.follow(old) }
                state.rollTimesNanoseconds.append(host.time.monotonicNanoseconds)
            }
            state.spares.removeFirst()
            state.active = next
            state.ledger.begin(next.id)
            if options.isPeriodic { state.unsynced.append(next) }
            if holds { state.ledger.hold(next.id) }
            LogSegments.collectClean(&state)
            work.signal()
            return next
        }
    }

    /// Records a shard's dirty tables in a segment. If `isLeaving`, also releases the shard's hold on the segment.
    func note(_ tables: [(table: UUID, last: LogPosition)], shard: Int, in segment: UInt64, isLeaving: Bool) {
        withLock { state in
            for mark in tables {
                state.ledger.noteDirty(DirtyTable(shard: shard, table: mark.table), upTo: mark.last, in: segment)
            }
            if isLeaving {
                state.ledger.release(segment)
                LogSegments.collectClean(&state)
                if !state.clean.isEmpty { work.signal() }
            }
        }
    }

    func markFlushed(_ table: DirtyTable, upTo position: LogPosition) {
        withLock { state in
            state.ledger.markFlushed(table, upTo: position)
            LogSegments.collectClean(&state)
            if !state.clean.isEmpty { work.signal() }
        }
    }

    /// Abandons the active segment after a failed write, because its contents may be incomplete.
    func abandonActive() {
        withLock { state in
            guard let old = state.active else { return }
            old.seal()
            state.ledger.seal(old.id)
            state.sealed.append(old)
            state.active = nil
            state.trustedFrom = state.spares.first?.id ?? state.nextID
            LogSegments.collectClean(&state)
            work.signal()
        }
    }

    /// Records a failed sync of a segment. The kernel marks the unwritten pages as clean, so a later sync of the file
    /// proves nothing. Its mutations must be persisted elsewhere.
    func recordFailedSync(_ segment: UInt64) {
        withLock { state in
            state.unsynced.removeAll { $0.id == segment }
            state.syncFailed.append(segment)
        }
        abandonActive()
    }

    /// Requests a flush of the tables that are dirty in segments whose sync failed. Returns whether there are any.
    func requestFlushAfterFailedSync() -> Bool {
        let tables: [DirtyTable] = withLock { state in
            let dirty: [DirtyTable] = state.syncFailed.flatMap { state.ledger.dirtyTables(in: $0) }
            state.syncFailed.removeAll {
                state.ledger.dirtyTables(in: $0).isEmpty && state.ledger.isSealedAndReleased($0)
            }
            return dirty
        }
        if !tables.isEmpty { onSpacePressure(tables) }
        return !tables.isEmpty
    }

    func fail(_ error: StorageError) {
        withLock { if $0.failure == nil { $0.failure = error } }
        observer?.logRejectsWrites(error)
        readiness.signal()
    }

    private static func collectClean(_ state: inout State) {
        let clean: [UInt64] = state.ledger.removeClean()
        guard !clean.isEmpty else { return }
        state.clean += state.sealed.filter { clean.contains($0.id) }
        state.sealed.removeAll { clean.contains($0.id) }
        if let last = state.unsynced.last(where: { clean.contains($0.id) }) { state.syncedFrom = last.id + 1 }
        state.unsynced.removeAll { clean.contains($0.id) }
    }

    // MARK: Preparing and removing

    /// Prepares the first segment. If the disk is full, `maintain` does so later. `maintain` also creates the spare, so
    /// that startup does not wait for it.
    func prepareFirst() async throws(StorageError) {
        do throws(StorageError) {
            _ = try await prepare()
            _ = try segment(after: nil, holds: false)
        } catch {
            guard case .outOfSpace = error else { throw error }
            withLock { $0.allocationFailure = error }
            observer?.logRejectsWrites(error)
            work.signal()
        }
    }

    /// Prepares and removes segments until the log is closed.
    func maintain() async {
        while true {
            await work.wait()
            if withLock({ $0.isClosed }) { return }
            if withLock({ $0.listed != nil }) {
                do throws(StorageError) {
                    try await updateLocationFile()
                } catch {
                    // Keep running without the data disk. The listed segments stay until the file can be updated.
                }
            }
            do throws(StorageError) {
                // One at a time: writers may use up spares as fast as they appear, and the steps below must still run.
                if try await prepare() { work.signal() }
                await removeSurplus()
                requestFlushes()
            } catch {
                withLock { $0.allocationFailure = error }
                readiness.signal()
                if case .outOfSpace = error { requestFlushes(isDiskFull: true) }
                // Space may become available at any time, and polling once a second is cheap.
                guard await host.time.tick(.seconds(1)) else { return }
                work.signal()
            }
        }
    }

    /// The period of writes that the spare segments should cover, and their maximum number.
    private static let spareLimit: (nanoseconds: UInt64, count: Int) = (4_000_000_000, 8)

    /// The number of clean segments kept equals the number filled within this period.
    private static let retentionNanoseconds: UInt64 = 30_000_000_000

    /// Returns how many spares to keep ready. Creating one is slow on a busy disk, and writes stall without one.
    private func spareCount(_ state: inout State) -> Int {
        let now: UInt64 = host.time.monotonicNanoseconds
        state.rollTimesNanoseconds.removeAll { now &- $0 > LogSegments.retentionNanoseconds }
        let maximumSpareCount: Int = min(
            LogSegments.spareLimit.count, options.totalByteCount / options.segmentByteCount / 4)
        return max(
            1,
            min(maximumSpareCount, state.rollTimesNanoseconds.count { now &- $0 <= LogSegments.spareLimit.nanoseconds })
        )
    }

    /// Prepares a spare segment unless there are enough, and returns whether it did. The oldest clean segment is
    /// recycled first, so that file names disappear in order.
    private func prepare() async throws(StorageError) -> Bool {
        let planned: (id: UInt64, old: LogSegment?)? = withLock { state in
            guard state.spares.count < spareCount(&state), !state.isClosed else { return nil }
            return (state.nextID, LogSegments.popUnlisted(&state))
        }
        guard let planned else { return false }
        let path: String = options.directory + "/" + LogFormat.segmentName(planned.id)
        let file: any LogFile
        var recycled: LogSegment? = planned.old
        do throws(DiskError) {
            if let old = planned.old {
                if old.path != path { try await host.disk.rename(old.path, to: path) }
                recycled = LogSegment(id: old.id, path: path, file: old.file, byteCount: old.byteCount)
                file = old.file
            } else {
                let access: LogAccess = options.isPeriodic ? .stored : .durable
                file = try await host.disk.openLog(path, byteCount: options.segmentByteCount, access: access)
            }
            // Skip this for an idle commit log, to save memory.
            if options.isPeriodic, withLock({ !$0.rollTimesNanoseconds.isEmpty }) {
                await file.makeReady(0..<file.byteCount)
            }
            // The directory entry must be durable before the segment holds any acknowledged write.
            try await host.disk.syncDirectory(options.directory)
        } catch {
            if let recycled { withLock { $0.clean.insert(recycled, at: 0) } }
            throw StorageError(error)
        }
        withLock { state in
            state.spares.append(
                LogSegment(id: planned.id, path: path, file: file, byteCount: options.segmentByteCount))
            state.nextID = planned.id + 1
            state.allocationFailure = nil
        }
        if withLock({ $0.failure == nil }) { observer?.logRejectsWrites(nil) }
        readiness.signal()
        return true
    }

    /// Whether there are more clean segments than a busy commit log will reuse soon. Some are kept because a flush
    /// frees many at once, and a new segment must first be zero-filled, on disk or in memory.
    private func hasSurplus(_ state: inout State) -> Bool {
        // Flushes start only at the limit, so a busy commit log regularly grows beyond it.
        let headroom: Int =
            2 * (options.totalByteCount / options.segmentByteCount) - state.sealed.count - state.spares.count
        return state.clean.count > max(spareCount(&state), min(state.rollTimesNanoseconds.count, headroom))
    }

    /// Schedules another check for surplus segments, for when the commit log may have become idle.
    private func scheduleSurplusCheck() {
        withLock { state in
            guard state.clean.count > 1, !state.rollTimesNanoseconds.isEmpty, state.surplusTimer == nil, !state.isClosed
            else {
                return
            }
            state.surplusTimer = host.loops[0].schedule(after: .nanoseconds(LogSegments.retentionNanoseconds)) {
                [self] in
                withLock { $0.surplusTimer = nil }
                work.signal()
            }
        }
    }

    private func removeSurplus() async {
        defer { scheduleSurplusCheck() }
        while let old = withLock({ hasSurplus(&$0) ? LogSegments.popUnlisted(&$0) : nil }) {
            await old.file.close()
            // A file that cannot be removed holds only flushed data, and the next start removes it. Each removal is
            // made durable before the next, so that a crash leaves no gap.
            do throws(DiskError) {
                try await host.disk.remove(old.path)
                try await host.disk.syncDirectory(options.directory)
            } catch { continue }
        }
    }

    private static func popUnlisted(_ state: inout State) -> LogSegment? {
        guard let oldest = state.clean.first, oldest.id < state.listed?.firstSegment ?? .max else { return nil }
        return state.clean.removeFirst()
    }

    /// Records the current segments in the location file. This must precede the removal of any listed segment.
    ///
    /// - Throws: if the file could not be updated. No listed segment is removed in that case.
    func updateLocationFile() async throws(StorageError) {
        guard let location else { return }
        let (listed, present): (LogLocation?, LogLocation) = withLock { state in
            let first: UInt64 = state.sealed.first?.id ?? state.active?.id ?? state.nextID
            let last: UInt64 = state.active?.id ?? state.sealed.last?.id ?? first &- 1
            return (
                state.listed, LogLocation(directory: options.directory, firstSegment: first, lastSegment: last)
            )
        }
        if present == listed { return }
        try await location.write(present)
        withLock { $0.listed = present }
    }

    /// The number of clean segments blocked by an older, barely dirty one that justifies a flush.
    private static let blockedCleanLimit = 4
    /// The minimum interval between repeated flush requests. Each one would add a small SSTable to an overloaded disk.
    private static let flushRequestIntervalNanoseconds: UInt64 = 5_000_000_000

    /// Requests flushes when the segments exceed the space limit, or too many clean ones are blocked.
    ///
    /// - Parameter isDiskFull: whether the disk has no space for another segment.
    private func requestFlushes(isDiskFull: Bool = false) {
        let oldest: [DirtyTable] = withLock { state in
            let count: Int =
                state.sealed.count + min(1, state.clean.count) + (state.active == nil ? 0 : 1)
                + max(0, state.spares.count - 1)
            let isOverLimit: Bool =
                count * options.segmentByteCount > options.totalByteCount
                || state.ledger.blockedCleanCount >= LogSegments.blockedCleanLimit
            guard isOverLimit || isDiskFull else { return [] }
            let (segment, now): (UInt64?, UInt64) = (state.sealed.first?.id, host.time.monotonicNanoseconds)
            let tables: [DirtyTable] = state.ledger.oldestDirtyTables()
            let isAlreadyRequested: Bool =
                state.lastFlushRequest.segment == segment && tables.allSatisfy(state.lastFlushRequest.tables.contains)
            if isAlreadyRequested, !isDiskFull,
                now &- state.lastFlushRequest.nanoseconds < LogSegments.flushRequestIntervalNanoseconds
            {
                return []
            }
            state.lastFlushRequest = (segment, Set(tables), now)
            return tables
        }
        if !oldest.isEmpty { onSpacePressure(oldest) }
    }

    func close() async {
        let open: [LogSegment] = withLock { state in
            state.isClosed = true
            state.surplusTimer.take()?.cancel()
            let all: [LogSegment] =
                state.sealed + state.clean + [state.active].compactMap { $0 } + state.spares
            state.sealed = []
            state.clean = []
            state.active = nil
            state.spares = []
            return all
        }
        work.signal()
        readiness.signal()
        for segment in open { await segment.file.close() }
    }
}
