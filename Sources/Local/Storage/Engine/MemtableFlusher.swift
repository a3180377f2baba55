import Environment
import Primitives

/// Writes the frozen memtables of one shard to SSTables.
///
/// Memtables are flushed oldest first, so that the flushed commit log position only increases. Small memtables share
/// one manifest edit, because the manifest lists every SSTable of the shard.
///
/// `Sendable` is unchecked because it is used only on the shard's event loop.
final class MemtableFlusher: @unchecked Sendable {
    private static var rowsPerYield: Int { 64 }
    private static var retryDelay: Duration { .seconds(1) }
    /// The maximum memory size and number of memtables that share one manifest edit.
    private static var batchLimit: (byteCount: Int, count: Int) { (16 << 20, 256) }

    private unowned let shard: ShardStore
    /// Held during a flush, and by tasks that must exclude flushes.
    let flushGate = SerialGate()
    /// Memtables waiting to be written, oldest first, with their tables.
    private(set) var flushQueue: [(table: TableStore, memtable: FrozenMemtable)] = []
    private(set) var isFlushing = false
    /// The error of the last flush attempt, or nil if it succeeded.
    private(set) var flushFailure: StorageError?
    private var work: (any BackgroundWork)?

    init(_ shard: ShardStore) {
        self.shard = shard
    }

    /// Freezes a table's memtable and starts flushing it, unless it is empty.
    func requestFlush(_ table: TableStore) {
        if freeze(table) {
            startFlusher()
        } else if table.frozen.isEmpty {
            // The commit log may hold only records of this table that the memtable rejected. Release them.
            shard.logFlushed(table.id, upTo: shard.lastLogged)
        }
    }

    /// Flushes everything that a table currently has in memory.
    ///
    /// - Throws: the error of the first attempt. Retries continue in the background, so no data is lost.
    func flush(_ table: TableStore) async throws(StorageError) {
        _ = freeze(table)
        try await waitForFrozen(of: table)
    }

    private func waitForFrozen(of table: TableStore) async throws(StorageError) {
        guard let last = table.frozen.last else { return }
        startFlusher()
        let failure: StorageError? = await withUnsafeContinuation { last.waiting.append($0) }
        if let failure { throw failure }
    }

    func flushAll() async throws(StorageError) { try await flush(shard.tableIDs) }

    /// Flushes tables together, so that they share their manifest edits. A failure in one table does not stop the others.
    func flush(_ ids: [UUID]) async throws(StorageError) {
        for id in ids {
            if let table = shard.table(id) { _ = freeze(table) }
        }
        var failure: StorageError?
        for id in ids {
            guard let table = shard.table(id) else { continue }
            do throws(StorageError) {
                try await waitForFrozen(of: table)
            } catch {
                failure = error
            }
        }
        if let failure { throw failure }
    }

    /// Freezes the memtable and appends it to the flush queue. Returns false if it is empty.
    func freeze(_ table: TableStore) -> Bool {
        shard.mustBeOnLoop()
        guard let memtable = table.memtable, !memtable.isEmpty else { return false }
        memtable.freeze()
        let frozen = FrozenMemtable(memtable, flushed: shard.keepsReplayed ? .start : shard.lastLogged)
        frozen.firstWriteSeconds = table.firstWriteSeconds
        table.memtable = nil
        table.frozen.append(frozen)
        shard.budget.memtableFroze(frozen.byteCount)
        flushQueue.append((table, frozen))
        return true
    }

    func startFlusher() {
        guard !isFlushing, !flushQueue.isEmpty else { return }
        isFlushing = true
        work = shard.host.background.run("flush memtables", on: shard.loop) { [self, shard] in
            await drainFlushQueue()
            withExtendedLifetime(shard) {}
        }
    }

    private func drainFlushQueue() async {
        while !flushQueue.isEmpty {
            await flushGate.enter()
            let batch: [(table: TableStore, memtable: FrozenMemtable)] = nextBatch()
            // A truncation may have emptied the queue meanwhile.
            guard var last: TableStore = batch.first?.table else {
                flushGate.leave()
                continue
            }
            var failure: StorageError?
            let start: UInt64 = shard.host.time.monotonicNanoseconds
            let byteCount: Int = batch.reduce(0) { $0 + ($1.memtable.file == nil ? $1.memtable.byteCount : 0) }
            do throws(StorageError) {
                for (table, memtable) in batch where memtable.file == nil {
                    last = table
                    memtable.file = try await writeFile(memtable, of: table)
                    if let file = memtable.file { await shard.backups.backUp([file], of: table) }
                }
                try await commit(batch)
                shard.budget.memtableWritten(
                    byteCount: byteCount, nanoseconds: shard.host.time.monotonicNanoseconds &- start)
            } catch {
                failure = error
            }
            flushGate.leave()
            flushEnded(last, failure)
            for entry in batch { entry.memtable.resumeWaiters(failure) }
            // Later memtables are blocked by the same disk failure, so fail their waiters now.
            if failure != nil { for entry in flushQueue { entry.memtable.resumeWaiters(failure) } }
            if failure == nil { await checkSpace() }
            if case .outOfSpace? = failure { await shard.backups.reclaimDiskSpace() }
            if failure != nil, await !pauseBeforeRetry() { break }
        }
        isFlushing = false
        if flushQueue.isEmpty, flushFailure != nil {
            // A truncation has discarded the memtables that could not be flushed.
            flushFailure = nil
            shard.health.setWriteRejection(.shard(shard.index), nil)
            shard.maintenance.disk.requestRenewal()
        }
        for entry in flushQueue { entry.memtable.resumeWaiters(flushFailure ?? .closed) }
    }

    private func checkSpace() async {
        // Recreate the reserve that was released on a full disk, once there is space.
        if shard.index == 0 { await SpaceReserve(in: shard.options.dataDirectory, disk: shard.host.disk).fill() }
        shard.maintenance.disk.requestRenewal()
    }

    /// Returns false if there will be no retry. Waiters that arrive during the delay always get an attempt.
    private func pauseBeforeRetry() async -> Bool {
        // No background retries may run during commit log replay.
        if shard.isClosed || !shard.hasLog { return false }
        return await shard.host.time.tick(MemtableFlusher.retryDelay)
    }

    /// Returns the oldest memtable, plus those after it that fit within `batchLimit`.
    private func nextBatch() -> [(table: TableStore, memtable: FrozenMemtable)] {
        var byteCount = 0
        let batch = flushQueue.prefix(MemtableFlusher.batchLimit.count).prefix { entry in
            byteCount += entry.memtable.byteCount
            return byteCount <= MemtableFlusher.batchLimit.byteCount
        }
        return batch.isEmpty ? Array(flushQueue.prefix(1)) : Array(batch)
    }

    /// Records the flushed memtables in the manifest and makes their SSTables visible to reads.
    private func commit(_ batch: [(table: TableStore, memtable: FrozenMemtable)]) async throws(StorageError) {
        do throws(DiskError) { try await shard.host.disk.syncDirectory(shard.directory.folder) } catch {
            throw StorageError(error)
        }
        // Keep the SSTables if the edit fails, since it may have reached the disk. The retry repeats only the edit.
        try await shard.directory.editManifest { manifest in
            for (table, frozen) in batch {
                manifest.add(frozen.file.map { [$0.entry] } ?? [], to: table.id, flushed: frozen.flushed)
            }
        }
        for (table, frozen) in batch {
            table.replaceSSTables(removing: [], adding: frozen.file.map { [$0] } ?? [])
            shard.addCleanupCandidates(frozen.file.map { [$0] } ?? [], of: table)
            // The affected hash tree leaves were marked while the SSTable was written.
            table.hashCache.advanceVersion()
            forget(frozen, of: table)
            table.counters.recordFlush(byteCount: frozen.file?.byteCount ?? 0)
            shard.logFlushed(table.id, upTo: frozen.flushed)
        }
        for (table, _) in batch { shard.maintenance.scheduler.requestCompaction(table) }
        shard.backpressure.checkCompactionBacklog()
        shard.maintenance.scheduler.restartIdleTimer()
    }

    /// Releases a frozen memtable after it was flushed or truncated.
    func forget(_ frozen: FrozenMemtable, of table: TableStore) {
        table.frozen.removeAll { $0 === frozen }
        flushQueue.removeAll { $0.memtable === frozen }
        shard.budget.memtableReleased(frozen.byteCount)
    }

    /// Returns nil if the memtable held nothing to write.
    private func writeFile(
        _ frozen: FrozenMemtable, of table: TableStore
    ) async throws(StorageError) -> LiveSSTable? {
        try await shard.directory.ensureManifest()
        let options = SSTableWriter.Options(
            table: table.definition, format: shard.directory.sstableFormat, stripe: shard.stripe,
            generation: shard.directory.allocateGeneration(),
            expectedPartitionCount: frozen.memtable.statistics.partitionCount, logPosition: frozen.flushed.value,
            createdSeconds: shard.host.time.wallSeconds)
        let writer: SSTableWriter = try await SSTableWriter.create(
            in: shard.directory.folder, disk: shard.host.disk, options: options)
        let description: SSTableDescription?
        do throws(StorageError) {
            try await copy(frozen, of: table, to: writer)
            description = try await writer.finish(syncsDirectory: false)
        } catch {
            await writer.abort()
            await shard.directory.removeUnlisted(options.generation)
            throw error
        }
        guard let description else { return nil }
        let file: LiveSSTable = try await shard.directory.open(description, firstWriteSeconds: frozen.firstWriteSeconds)
            .inheriting(DeletionSummary(frozen.memtable.statistics))
        await shard.maintenance.indexBuilder.index([file], of: table, from: frozen.memtable)
        return file
    }

    private func copy(
        _ frozen: FrozenMemtable, of table: TableStore, to writer: SSTableWriter
    ) async throws(StorageError) {
        let source: any SourceCursor = frozen.memtable.makeCursor(ReadCommand(partitions: .all))
        let cursor = ReadCursor(sources: [source], isReversed: false)
        var isInPartition = false
        var rowsSinceYield = 0
        while true {
            switch try cursor.step() {
            case .partition:
                if isInPartition { writer.endPartition() }
                isInPartition = true
                table.hashCache.tree.invalidate(cursor.token)
                writer.beginPartition(token: cursor.token, key: cursor.key, deletion: cursor.partitionDeletion)
                if !cursor.staticRow.isEmpty { try writer.setStaticRow(cursor.staticRow) }
                for range in cursor.rangeDeletions { writer.addRangeDeletion(range) }
            case .row:
                try writer.addRow(clustering: cursor.clustering, row: cursor.row)
            case .blocked:
                try await cursor.load()
            case .end:
                if isInPartition { writer.endPartition() }
                return
            }
            if writer.needsDrain { try await writer.drain() }
            rowsSinceYield += 1
            if rowsSinceYield == MemtableFlusher.rowsPerYield {
                rowsSinceYield = 0
                await Task.yield()
            }
        }
    }

    /// Records the outcome of a flush attempt.
    private func flushEnded(_ table: TableStore, _ failure: StorageError?) {
        flushFailure = failure
        if let failure {
            shard.health.report(.flushFailed(table: table.displayName, failure))
        } else {
            shard.health.setWriteRejection(.shard(shard.index), nil)
        }
    }

    /// Waits until the background task has finished.
    func waitUntilStopped() async {
        await work?.wait()
    }
}

extension FrozenMemtable {
    /// Resumes all tasks that are waiting for a flush attempt.
    func resumeWaiters(_ failure: StorageError?) {
        for continuation in exchange(&waiting, with: []) { continuation.resume(returning: failure) }
    }
}
