package import Environment
public import Primitives
import Synchronization

/// The commit log of a node: the mutations of all shards that are not yet in SSTables.
///
///     shard ──append──▶ CommitLogShard ──store──────────────▶ segment file            periodic
///                            └──outbox──▶ GroupWriter ──writeDurably──▶ segment file  batch, group
///
/// Open it after `LogReplay.run` has read the segments of earlier processes. Those stay until `discardReplayed`.
public final class CommitLog: Sendable {
    /// One per event loop of the host, in loop order.
    public let shards: [CommitLogShard]
    private let host: Host
    private let segments: LogSegments
    private let writer: LogWriter
    private let replayedPaths: Mutex<[String]>
    private let tasks: TaskSet

    private init(
        shards: [CommitLogShard], host: Host, segments: LogSegments, writer: LogWriter, replayedPaths: [String]
    ) {
        self.shards = shards
        self.host = host
        self.segments = segments
        self.writer = writer
        self.replayedPaths = Mutex(replayedPaths)
        self.tasks = TaskSet(host)
    }

    /// Opens the commit log for writing, in new segments.
    ///
    /// - Parameters:
    ///   - replayed: the result of `LogReplay.run` on the same directory.
    ///   - flushed: the highest position recorded as flushed anywhere. New positions are higher.
    ///   - onSpacePressure: called from any thread with the tables to flush first when the segments exceed their limit.
    package static func open(
        _ options: CommitLogOptions, host: Host, replayed: LogReplay.Outcome, flushed: LogPosition = .start,
        location: LogLocationFile? = nil, observer: (any CommitLogObserver)? = nil,
        onSpacePressure: @escaping @Sendable ([DirtyTable]) -> Void = { _ in }
    ) async throws(StorageError) -> CommitLog {
        do throws(DiskError) {
            try await host.disk.createDurableDirectory(options.directory)
        } catch {
            throw StorageError(error)
        }
        let firstSegment: UInt64 = replayed.lastSegment + 1
        let segments = LogSegments(
            options, host: host, firstID: firstSegment, location: location, observer: observer,
            onSpacePressure: onSpacePressure)
        try await segments.prepareFirst()
        let start: LogPosition = max(replayed.lastPosition, flushed).startOfNextRun
        let shards: [CommitLogShard] = host.loops.map {
            CommitLogShard(index: $0.index, loop: $0, segments: segments, start: start, firstSegment: firstSegment)
        }
        let writer = LogWriter(segments: segments, shards: shards)
        for shard in shards { shard.writer = writer.groups }
        let log = CommitLog(
            shards: shards, host: host, segments: segments, writer: writer, replayedPaths: replayed.paths)
        log.startBackground()
        return log
    }

    private func startBackground() {
        tasks.start("commitlog.segments") { [segments] in await segments.maintain() }
        tasks.start("commitlog.writer") { [writer] in await writer.run() }
    }

    /// The maximum size of a mutation.
    public var mutationLimit: Int { segments.options.mutationLimit }

    /// The disk operations that acknowledgments wait for, and those of periodic mode, which nothing waits for.
    package var activities: (awaited: DiskActivity, periodic: DiskActivity) {
        (writer.groups.activity, writer.syncActivity)
    }

    /// Whether all mutations are flushed, so that the next start needs no replay.
    package var isFullyFlushed: Bool { segments.withLock { !$0.ledger.isDirty } }

    /// The total size of the segments in use.
    public var byteCount: Int {
        segments.withLock { $0.ledger.segmentCount } * segments.options.segmentByteCount
    }

    /// Records that a table's mutations are flushed up to a shard's position. Runs on that shard's event loop.
    public func markFlushed(_ table: UUID, shard: Int, upTo position: LogPosition) {
        shards[shard].markFlushed(table, upTo: position)
    }

    /// Removes the segments of earlier processes. Call it after their mutations are flushed.
    package func discardReplayed() async throws(StorageError) {
        if segments.withLock({ $0.listed == nil }) { try await segments.updateLocationFile() }
        let paths: [String] = replayedPaths.withLock { exchange(&$0, with: []) }
        guard !paths.isEmpty else { return }
        do throws(DiskError) {
            // Make each removal durable in order: after a crash, a gap between segments counts as data loss.
            for path in paths where try await host.disk.kind(of: path) != nil {
                try await host.disk.remove(path)
                try await host.disk.syncDirectory(segments.options.directory)
            }
        } catch {
            replayedPaths.withLock { $0 = paths }
            throw StorageError(error)
        }
    }

    /// Makes all appended mutations durable.
    ///
    /// - Throws: the error that the commit log failed with.
    package func sync() async throws(StorageError) {
        try await writer.flush()
    }

    /// Makes all mutations durable and closes the files. No more mutations may be appended.
    package func close() async throws(StorageError) {
        for shard in shards { await shard.loop.value { shard.finish() } }
        let outcome: Result<Void, StorageError>
        do throws(StorageError) {
            try await writer.flush()
            outcome = .success(())
        } catch {
            outcome = .failure(error)
        }
        writer.stop()
        segments.withLock { $0.isClosed = true }
        segments.work.signal()
        segments.readiness.signal()
        await tasks.stop()
        for shard in shards { await shard.loop.value { shard.writer = nil } }
        await segments.close()
        try outcome.get()
    }
}
