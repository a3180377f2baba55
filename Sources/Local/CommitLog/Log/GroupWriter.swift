import Environment
import Primitives
import Synchronization

/// Writes the records in all shards' outboxes, one group at a time, in batch and group mode.
///
///     idle ────wake────▶ take ─▶ encode ─▶ disk ─▶ notify shards ───┐
///        ▲               │ ▲                                        │
///        └───nothing─────┘ └────────────────────────────────────────┘
///
/// It has no thread or task. The shard that wakes it starts the first write, and each write completion starts the next,
/// so the disk never waits for a busy event loop. To wait for anything else it halts, and `LogWriter` resumes it.
///
/// `Sendable` is unchecked because state outside the lock is owned by the single caller that is currently running it.
///
/// Hot: once per group. It does not allocate.
final class GroupWriter: DurableWriteObserver, @unchecked Sendable {
    enum Halt {
        /// Waits for the group commit window, so that more records can accumulate.
        case groupWindow(Duration)
        /// The next segment is not ready.
        case awaitingSegment
        /// The write failed. The group is kept for a retry.
        case failed(StorageError)
        /// No records are pending, and `haltWhenDrained` was called.
        case drained
        case stopped
    }

    private struct State {
        var isRunning = false
        /// Whether `wake` was called since the outboxes were last checked.
        var isSignaled = false
        var haltsWhenDrained = false
    }

    private let segments: LogSegments
    private let shards: [CommitLogShard]
    private let window: Duration?
    private let state = Mutex(State())
    private let isStopped = Atomic(false)
    /// The write, or the wait for a segment, that clients are waiting for.
    let activity = DiskActivity()
    private let halted = AsyncSignal()
    private var halt: Halt = .drained
    /// The shards whose `dequeued` records are being written, and the total size of their chunks.
    private var group: [CommitLogShard] = []
    private var groupByteCount = 0
    /// The shard that is polled first. It rotates, because a group may not have space for all shards.
    private var firstShard = 0
    private var bytes = ByteWriter(capacity: LogFormat.pageByteCount)
    /// The segment written last, and the `trustedFrom` value for its chunk headers.
    private var current: (segment: LogSegment, trustedFrom: UInt64)?
    private var isAbandoned = false

    init(segments: LogSegments, shards: [CommitLogShard]) {
        self.segments = segments
        self.shards = shards
        if case .group(let milliseconds) = segments.options.sync {
            self.window = .milliseconds(max(0, milliseconds))
        } else {
            self.window = nil
        }
    }

    // MARK: Callable from any thread

    /// Signals that an outbox has records.
    func wake() {
        let wasRunning: Bool = state.withLock { state in
            defer { state.isRunning = true }
            state.isSignaled = state.isRunning
            return state.isRunning
        }
        if wasRunning { return }
        if let window { suspend(.groupWindow(window)) } else { resume() }
    }

    func haltWhenDrained() {
        state.withLock { $0.haltsWhenDrained = true }
        wake()
    }

    /// Halts the writer permanently, once no write is in flight.
    func stop() {
        isStopped.store(true, ordering: .releasing)
        wake()
    }

    /// Waits until the writer halts. The caller is then responsible for running it.
    func nextHalt() async -> Halt {
        await halted.wait()
        return halt
    }

    // MARK: Only for the current runner

    /// Drops the group and stops all further writes.
    func abandon() {
        isAbandoned = true
        group.removeAll()
    }

    /// Starts the next write, halts, or goes idle.
    func resume() {
        while !isStopped.load(ordering: .acquiring) {
            if !group.isEmpty { return write() }
            if !isAbandoned, collectGroup() {
                #if PLANTS
                if InjectedBug.isEnabled(.skipLogSync) {
                    notifyShards()
                    return suspend(.groupWindow(.seconds(2)))
                }
                #endif
                return write()
            }
            let previous: State = state.withLock { state in
                let previous: State = state
                state = previous.isSignaled ? previous : State(isRunning: previous.haltsWhenDrained)
                state.isSignaled = false
                return previous
            }
            if previous.isSignaled { continue }
            if previous.haltsWhenDrained { suspend(.drained) }
            return
        }
        current = nil
        suspend(.stopped)
    }

    func durableWriteEnded(_ failure: DiskError?) {
        activity.end()
        bytes.removeAll(keepingAtMost: 1 << 20)
        if let failure {
            segments.abandonActive()
            if !LogWriter.ignoresFailedSync { return suspend(.failed(LogWriter.logError(failure))) }
        }
        notifyShards()
        group.removeAll(keepingCapacity: true)
        resume()
    }

    private func suspend(_ reason: Halt) {
        halt = reason
        halted.signal()
    }

    private func notifyShards() {
        for shard in group {
            shard.outbox.markDurable()
            shard.loop.execute { shard.advance() }
        }
    }

    /// Collects as many records as fit in one write, shard by shard. Returns false if there are none.
    private func collectGroup() -> Bool {
        let capacity: Int = segments.options.segmentByteCount - LogFormat.firstChunkOffset - LogFormat.pageByteCount
        groupByteCount = 0
        for step in shards.indices {
            let shard: CommitLogShard = shards[(firstShard &+ step) % shards.count]
            guard shard.outbox.dequeue(within: group.isEmpty ? .max : capacity &- groupByteCount) else { continue }
            groupByteCount &+= shard.outbox.dequeued.extent
            group.append(shard)
        }
        firstShard = (firstShard &+ 1) % shards.count
        return !group.isEmpty
    }

    private func write() {
        let byteCount: Int = LogFormat.rounded(groupByteCount, to: LogFormat.pageByteCount)
        while true {
            // An abandoned segment is sealed, so the reservation fails.
            if let (segment, trustedFrom) = current, let offset = segment.reserve(byteCount) {
                encode(byteCount, segment, offset, trustedFrom)
                activity.begin()
                return segment.file.writeDurably(bytes.unsafeBytes, at: offset, for: self)
            }
            do throws(StorageError) {
                let next: LogSegment = try segments.segment(after: current?.segment.id, holds: false)
                current = (next, segments.withLock { $0.trustedFrom })
            } catch .overloaded {
                return suspend(.awaitingSegment)
            } catch {
                return suspend(.failed(error))
            }
        }
    }

    /// Encodes one write: a chunk for each shard, zero-padded to the end of the page.
    private func encode(_ byteCount: Int, _ segment: LogSegment, _ offset: Int, _ trustedFrom: UInt64) {
        for shard in group {
            let outbox: LogOutbox = shard.outbox
            let used: Int = ChunkHeader.byteCount &+ outbox.dequeued.bytes.count
            let extent: Int = shard === group.last ? byteCount &- bytes.count : outbox.dequeued.extent
            let header = ChunkHeader(
                kind: .exact, segment: segment.id, trustedFrom: trustedFrom, durableBefore: offset, byteCount: used,
                firstPosition: outbox.dequeued.first, shard: shard.index, recordCount: outbox.dequeued.count,
                extent: extent, previousEnd: segment.previousEnd, segmentByteCount: segment.byteCount)
            header.write(to: &bytes)
            bytes.write(outbox.dequeued.bytes.unsafeBytes)
            bytes.writeZeros(extent &- used)
            segments.note(outbox.dequeued.tables, shard: shard.index, in: segment.id, isLeaving: false)
        }
    }
}
