import Environment
import Primitives
import Synchronization

/// Makes the shards' records durable and handles failures. In periodic mode its task runs the syncs. In batch and group
/// mode it waits on behalf of a `GroupWriter`.
final class LogWriter: Sendable {
    private struct State {
        var isStopped = false
        var markNumber: UInt64 = 0
        /// The number of failed writes and syncs, and the latest error.
        var failureCount: Int = 0
        var lastFailure: StorageError?
        /// Callers waiting until all groups are written or one has failed.
        var waiting: [UnsafeContinuation<Void, Never>] = []
        var isSyncing = false
        /// Callers waiting for their turn to sync.
        var syncWaiters: [UnsafeContinuation<Void, Never>] = []
    }

    private let segments: LogSegments
    private let shards: [CommitLogShard]
    let groups: GroupWriter
    /// The sync of periodic mode.
    let syncActivity = DiskActivity()
    private let state = Mutex(State())

    init(segments: LogSegments, shards: [CommitLogShard]) {
        self.segments = segments
        self.shards = shards
        self.groups = GroupWriter(segments: segments, shards: shards)
    }

    private var options: CommitLogOptions { segments.options }

    private static let retryDelay: Duration = .milliseconds(100)

    func run() async {
        guard case .periodic(let milliseconds) = options.sync else { return await superviseGroupWriter() }
        while !state.withLock({ $0.isStopped }) {
            _ = await segments.host.time.tick(.milliseconds(max(1, milliseconds)))
            if hasEnded { continue }
            do throws(StorageError) { try await syncExclusively() } catch { handleFailure(error) }
        }
    }

    func stop() {
        state.withLock { $0.isStopped = true }
        groups.stop()
    }

    /// Returns once everything appended before the call is durable.
    ///
    /// - Throws: any failure that occurred meanwhile, even if the commit log recovers from it.
    func flush() async throws(StorageError) {
        if options.isPeriodic { return try await flushPeriodic() }
        let initialFailureCount: Int = state.withLock { $0.failureCount }
        while true {
            var isDone = true
            for shard in shards {
                let isHandedOver: Bool = await shard.loop.value { shard.handOver() }
                if !isHandedOver || shard.outbox.isBusy { isDone = false }
            }
            if let failure = segments.withLock({ $0.failure }) { throw failure }
            if let failure = state.withLock({ $0.failureCount > initialFailureCount ? $0.lastFailure : nil }) {
                throw failure
            }
            if isDone { return }
            await withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
                state.withLock { $0.waiting.append(continuation) }
                groups.haltWhenDrained()
            }
        }
    }

    /// Syncs immediately, because the sync period may be long. Mutations affected by an earlier failed sync count as
    /// durable only once flushed.
    private func flushPeriodic() async throws(StorageError) {
        if let failure = segments.withLock({ $0.failure }) { throw failure }
        do throws(StorageError) {
            try await syncExclusively()
        } catch {
            handleFailure(error)
            throw error
        }
        if segments.requestFlushAfterFailedSync() {
            throw state.withLock { $0.lastFailure }
                ?? .logFailed("an fsync failed, and the affected writes have not been flushed yet")
        }
    }

    private func wakeWaiting() {
        let waiting: [UnsafeContinuation<Void, Never>] = state.withLock { exchange(&$0.waiting, with: []) }
        for continuation in waiting { continuation.resume() }
    }

    private var hasEnded: Bool { segments.withLock { $0.failure != nil || $0.isClosed } }

    private func superviseGroupWriter() async {
        while true {
            switch await groups.nextHalt() {
            case .groupWindow(let duration): _ = await segments.host.time.tick(duration)
            case .awaitingSegment:
                segments.work.signal()
                groups.activity.begin()
                await segments.readiness.wait()
                groups.activity.end()
            case .failed(let error):
                let isFinal: Bool = hasEnded || handleFailure(error)
                wakeWaiting()
                if isFinal { groups.abandon() } else { _ = await segments.host.time.tick(LogWriter.retryDelay) }
            case .drained: wakeWaiting()
            case .stopped: return wakeWaiting()
            }
            groups.resume()
        }
    }

    /// Notifies the shards that their pending records failed. Depending on the policy, the commit log stops or
    /// continues in another segment.
    ///
    /// - Returns: whether the commit log has stopped.
    @discardableResult
    private func handleFailure(_ error: StorageError) -> Bool {
        let isFinal: Bool = options.failurePolicy != .ignore && !LogWriter.isOutOfSpace(error)
        if isFinal { segments.fail(error) }
        segments.observer?.logFailed(error, isFinal: isFinal)
        state.withLock { state in
            state.failureCount += 1
            state.lastFailure = error
        }
        for shard in shards { shard.loop.execute { shard.fail(error, isFinal: isFinal) } }
        return isFinal
    }

    private static func isOutOfSpace(_ error: StorageError) -> Bool {
        if case .outOfSpace = error { return true }
        return false
    }

    // MARK: Syncs

    /// Whether the injected bug that treats a failed sync as successful is enabled.
    static var ignoresFailedSync: Bool {
        #if PLANTS
        return InjectedBug.isEnabled(.believeFailedSync)
        #else
        return false
        #endif
    }

    /// Runs one sync at a time, because the kernel reports a failure to only one of two concurrent syncs.
    private func syncExclusively() async throws(StorageError) {
        await withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
            let isFree: Bool = state.withLock { state in
                if state.isSyncing { state.syncWaiters.append(continuation) }
                defer { state.isSyncing = true }
                return !state.isSyncing
            }
            if isFree { continuation.resume() }
        }
        defer {
            let next: UnsafeContinuation<Void, Never>? = state.withLock { state in
                state.isSyncing = !state.syncWaiters.isEmpty
                return state.syncWaiters.isEmpty ? nil : state.syncWaiters.removeFirst()
            }
            next?.resume()
        }
        _ = segments.requestFlushAfterFailedSync()
        try await syncAll()
    }

    /// Syncs the shards' stored records and writes a sync mark.
    private func syncAll() async throws(StorageError) {
        let before: (toSync: [LogSegment], active: LogSegment?, end: Int, trustedFrom: UInt64) =
            segments.withLock { state in
                (state.unsynced, state.active, state.active?.end ?? 0, state.trustedFrom)
            }
        // By the time its event loop runs this, a shard has written the header of every chunk that it reserved earlier.
        var ends: [SegmentOffset] = []
        for shard in shards { ends.append(await shard.loop.value { shard.prepareForSync() }) }
        // No shard writes to these segments anymore, so this sync is their last.
        let finishedIDs: [UInt64] = segments.withLock { state in
            before.toSync.map(\.id).filter { $0 != before.active?.id && state.ledger.isSealedAndReleased($0) }
        }
        // Some segments may have become clean while others were being synced.
        for segment in before.toSync where segments.withLock({ $0.syncedFrom <= segment.id }) {
            syncActivity.begin()
            defer { syncActivity.end() }
            do throws(DiskError) {
                try await segment.file.sync()
            } catch .closed {
                continue  // a clean segment that was removed meanwhile
            } catch {
                if LogWriter.ignoresFailedSync { continue }
                segments.recordFailedSync(segment.id)
                // Move shards that still fill a chunk there to another segment, so that its dirty tables are known.
                for shard in shards { _ = await shard.loop.value { shard.prepareForSync() } }
                _ = segments.requestFlushAfterFailedSync()
                throw LogWriter.logError(error)
            }
        }
        segments.withLock { state in state.unsynced.removeAll { finishedIDs.contains($0.id) } }
        guard let active = before.active else { return }
        let number: UInt64 = state.withLock { state in
            state.markNumber += 1
            return state.markNumber
        }
        let mark = SyncMark(
            segment: active.id, trustedFrom: max(before.trustedFrom, segments.withLock { $0.syncedFrom }),
            number: number, headersDurableBefore: before.end,
            previousEnd: active.previousEnd, ends: ends)
        var writer = ByteWriter(capacity: SyncMark.slotByteCount)
        mark.write(to: &writer)
        // Prepare the page outside the lock, which the shards also take.
        await active.file.makeReady(mark.slotOffset..<(mark.slotOffset + SyncMark.slotByteCount))
        segments.withLock { state in
            guard !state.isClosed, state.active?.id == active.id || state.sealed.contains(where: { $0.id == active.id })
            else { return }
            writer.withUnsafeBytes { active.file.store($0, at: mark.slotOffset) }
        }
    }

    /// Converts a disk error, distinguishing a full disk from a failed one.
    static func logError(_ error: DiskError) -> StorageError {
        if case .outOfSpace(let path) = error { return .outOfSpace(path) }
        return .logFailed(String(describing: error))
    }
}
