import DataModel
import Environment

/// Keeps the compactions of a table from filling the disk.
struct CompactionSpace {
    let table: TableStore
    let shard: ShardStore
    let kind: CompactionKind
    /// The caller of `fitting` must end it.
    let turn: SpaceQueue.Turn = SpaceQueue.Turn()

    private static let smallByteCount: Int = 1 << 20
    private static let leastPieceByteCount: Int = 4 << 20
    /// The backoff delays while recently replaced SSTables of any shard are still being read or removed.
    static let backoffDelays: [Duration] = [1, 10, 100, 400, 1_500].map { .milliseconds($0) }

    /// Returns a compaction that fits in the free disk space, omitting the largest inputs if necessary.
    ///
    /// - Parameter mustOverlap: whether to fail if the remaining SSTables have no token in common.
    /// - Parameter yields: whether to return nil rather than wait while a task needs the table's exclusive lock.
    func fitting(_ inputs: [LiveSSTable], mustOverlap: Bool, yields: Bool) async throws(StorageError)
        -> IncrementalCompaction?
    {
        var sizes: [UInt64: Int] = [:]
        for file in inputs {
            sizes[file.generation] = file.table.scale(
                try await file.table.byteCount(in: file.entry.tokens, shard.cache))
        }
        // Cleanup on a nearly full disk must have room to rewrite any one SSTable.
        let limit: Int =
            sizes.values.reduce(0, +) <= Self.leastPieceByteCount
            ? .max : max(Self.leastPieceByteCount, try await freeByteCount() / 16 + shard.nodeByteCount / 16)
        func makeCompaction(_ files: [LiveSSTable]) -> IncrementalCompaction {
            IncrementalCompaction(files, sizes: sizes, pieceByteLimit: limit, of: table, in: shard)
        }
        let whole: IncrementalCompaction = try await allowingForGarbage(makeCompaction(inputs))
        let needed: Int = whole.neededByteCount
        func choose(free: Int, besides lent: Int) throws(StorageError) -> IncrementalCompaction {
            let availableByteCount: Int = SpaceQueue.usable(of: free) + lent
            if needed <= availableByteCount { return whole }
            var chosen: [LiveSSTable] = inputs.sorted { ($0.byteCount, $0.generation) < ($1.byteCount, $1.generation) }
            while chosen.count > 1, makeCompaction(chosen).neededByteCount > availableByteCount {
                chosen.removeLast()
            }
            let depth: Int = mustOverlap ? OverlapSet.depth(chosen.map(\.entry.tokens)) : chosen.count
            guard depth > 1 else { throw outOfSpaceError(needed: needed, free: free) }
            return makeCompaction(inputs.filter { file in chosen.contains { $0.generation == file.generation } })
        }
        let free: Int = try await freeByteCount(needing: needed)
        if needed <= Self.smallByteCount { return try choose(free: free, besides: 0) }
        // What would not fit even after the running compactions must not hold up the queue.
        let hoped: IncrementalCompaction = try choose(free: free, besides: shard.space.compactions.begunByteCount)
        guard try await waitForTurn(of: hoped, yields: yields) else { return nil }
        let left: Int = try await freeByteCount(needing: hoped.neededByteCount)
        return hoped.neededByteCount <= SpaceQueue.usable(of: left) ? hoped : try choose(free: left, besides: 0)
    }

    /// Measures how much smaller the output will be, if the compaction would otherwise take most of the free space. Each piece is
    /// still checked at its full size before it is written.
    private func allowingForGarbage(_ compaction: IncrementalCompaction) async throws(StorageError)
        -> IncrementalCompaction
    {
        guard compaction.isInPieces, compaction.neededByteCount > Self.smallByteCount,
            try await compaction.neededByteCount > freeByteCount() / 2
        else { return compaction }
        var measured: IncrementalCompaction = compaction
        do {
            measured.keptShare = min(1, try await 1.05 - GarbageSurvey(compaction.inputs, of: table).garbageShare())
        } catch .damaged {
            // The corruption is reported or skipped when the rows are read.
        }
        return measured
    }

    private func waitForTurn(of compaction: IncrementalCompaction, yields: Bool) async throws(StorageError) -> Bool {
        let queue: SpaceQueue = shard.space.compactions
        queue.enqueue(turn, byteCount: compaction.peakByteCount)
        if queue.begin(turn, freeByteCount: try await freeByteCount()) { return true }
        try shard.maintenance.compactor.checkIsStillValid(compaction.inputs.map(\.generation), of: table)
        // Operators see a waiting compaction, and they and truncations can cancel it.
        let waiting: ActiveCompaction = ActiveCompaction(
            CompactionRun(inputs: compaction.inputs.map(\.table)), kind, id: shard.maintenance.compactor.makeTaskID())
        table.compaction.begin(waiting)
        defer {
            table.compaction.end(waiting)
            waiting.resumeWaiters()
        }
        repeat {
            try await SpaceQueue.pause(shard.host.time)
            let free: Int = try await freeByteCount()
            if waiting.isCancelled || shard.isClosed { throw .cancelled }
            if queue.begin(turn, freeByteCount: free) { return true }
        } while !(yields && table.compactionLock.isAwaited)
        return false
    }

    /// Rechecks the free space. A compaction relies on freeing finished inputs, but snapshots, backups and readers may
    /// pin them.
    func checkFreeSpace(for compaction: IncrementalCompaction, upTo end: Token, of running: ActiveCompaction)
        async throws(StorageError)
    {
        shard.space.compactions.resize(turn, to: compaction.peakByteCount)
        guard compaction.isInPieces else { return }
        var needed: Int = 0
        for file in compaction.inputs where file.entry.tokens.lowerBound <= end {
            needed += file.table.scale(
                try await file.table.byteCount(in: file.entry.tokens.clamped(to: .minimum...end), shard.cache))
        }
        needed = compaction.withIndexes(needed)
        let free: Int = try await freeByteCount(needing: needed)
        if running.isCancelled { throw .cancelled }
        if needed > SpaceQueue.usable(of: free) { throw outOfSpaceError(needed: needed, free: free) }
    }

    private var streamByteCount: Int { shard.space.claimedByteCount }

    private func freeByteCount(needing neededByteCount: Int) async throws(StorageError) -> Int {
        var free: Int = try await freeByteCount()
        for pause in Self.backoffDelays
        where neededByteCount > SpaceQueue.usable(of: free)
            && (shard.slices.count > 1 || shard.directory.hasRetiredFiles)
        {
            do { try await shard.host.time.sleep(for: pause) } catch { throw .cancelled }
            free = try await freeByteCount()
        }
        guard neededByteCount > SpaceQueue.usable(of: free) else { return free }
        await shard.backups.reclaimDiskSpace(for: neededByteCount + neededByteCount / 8 + streamByteCount)
        return try await freeByteCount()
    }

    private func freeByteCount() async throws(StorageError) -> Int {
        do throws(DiskError) {
            let free: Int = try await shard.host.disk.freeByteCount(shard.directory.folder)
            return max(0, free - streamByteCount)
        } catch { throw StorageError(error) }
    }

    private func outOfSpaceError(needed: Int, free: Int) -> StorageError {
        .outOfSpace(
            "\(shard.directory.folder): compaction needs \(needed) bytes of disk space, but only \(free) are free")
    }
}
