import DataModel
import Environment
import Primitives

/// Writes the frozen memtables of one shard to SSTables.
///
/// Memtables are written oldest first, so that the position up to which the log is no longer needed only grows. Small ones
/// share an edit of the manifest, which has an entry for every file of the shard.
///
/// `Sendable` is unchecked because every use is on the loop of its shard.
final class MemtableFlusher: @unchecked Sendable {
    /// How many rows are written before other work of the loop gets its turn.
    private static var rowsPerTurn: Int { 64 }
    /// How long a flush that failed waits for its next attempt.
    private static var retryDelay: Duration { .seconds(1) }
    /// How many bytes of memory, and how many memtables, go into files between two edits of the manifest.
    private static var batchLimit: (byteCount: Int, count: Int) { (4 << 20, 256) }

    private unowned let shard: ShardStore
    /// Held while a memtable is written, and by whoever needs that none is.
    let flushGate = SerialGate()
    /// Memtables waiting to be written, oldest first, with their tables.
    private(set) var flushQueue: [(table: TableStore, memtable: FrozenMemtable)] = []
    private(set) var isFlushing = false
    /// Why the last attempt to write a memtable failed; nil when it did not.
    private(set) var flushFailure: StorageError?
    private var work: (any BackgroundWork)?

    init(_ shard: ShardStore) {
        self.shard = shard
    }

    /// Ends the writing into a table's memtable and sends it to the disk. Does nothing when it is empty.
    func requestFlush(_ table: TableStore) {
        if freeze(table) {
            startFlusher()
        } else if table.frozen.isEmpty {
            // A record that the memtable refused may be all that the log keeps of the table.
            shard.logFlushed(table.id, upTo: shard.lastLogged)
        }
    }

    /// Writes everything that a table has in memory now to files.
    ///
    /// - Throws: why the first attempt failed. Attempts go on in the background; nothing is lost.
    func flush(_ table: TableStore) async throws(StorageError) {
        if freeze(table) { startFlusher() }
        guard let last = table.frozen.last else { return }
        startFlusher()
        let failure: StorageError? = await withUnsafeContinuation { last.waiting.append($0) }
        if let failure { throw failure }
    }

    /// Writes everything that all tables have in memory now to files; the tables are written even when one fails.
    func flushAll() async throws(StorageError) {
        for id in shard.tableIDs {
            if let table = shard.table(id) { _ = freeze(table) }
        }
        var failure: StorageError?
        for id in shard.tableIDs {
            guard let table = shard.table(id) else { continue }
            do throws(StorageError) {
                try await flush(table)
            } catch {
                failure = error
            }
        }
        if let failure { throw failure }
    }

    /// Makes the memtable a frozen one, last in the queue; false when there is nothing in it.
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
            await emptyFlushQueue()
            withExtendedLifetime(shard) {}
        }
    }

    private func emptyFlushQueue() async {
        while !flushQueue.isEmpty {
            await flushGate.enter()
            let batch: [(table: TableStore, memtable: FrozenMemtable)] = nextBatch()
            // A truncation may have taken all away meanwhile.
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
                try await enter(batch)
                shard.budget.memtableWritten(
                    byteCount: byteCount, nanoseconds: shard.host.time.monotonicNanoseconds &- start)
            } catch {
                failure = error
            }
            flushGate.leave()
            flushEnded(last, failure)
            for entry in batch { entry.memtable.tellWaiting(failure) }
            // Those behind it wait for a disk that does not take this one: they hear of it now, not some day.
            if failure != nil { for entry in flushQueue { entry.memtable.tellWaiting(failure) } }
            if failure == nil { await checkSpace() }
            if case .outOfSpace? = failure { await shard.backups.makeRoom() }
            if failure != nil, await !pauseBeforeRetry() { break }
        }
        isFlushing = false
        for entry in flushQueue { entry.memtable.tellWaiting(flushFailure ?? .closed) }
    }

    /// Says so when there is less room than what is in memory may need.
    private func checkSpace() async {
        // What was given back on a full disk is set aside again once there is room.
        if shard.index == 0 { await SpaceReserve(in: shard.options.dataDirectory, disk: shard.host.disk).fill() }
        do throws(DiskError) {
            let free: Int = try await shard.host.disk.freeByteCount(shard.directory.folder)
            guard free < shard.options.memtableByteCount else { return }
            shard.health.report(.spaceIsLow(path: shard.directory.folder, freeByteCount: free))
            await shard.backups.makeRoom()
        } catch {
            // The next flush finds out what is wrong with the disk.
        }
    }

    /// False when there will be no further attempt. Who came during the pause gets one, whatever happened meanwhile.
    private func pauseBeforeRetry() async -> Bool {
        // While the log is replayed nothing may happen beside that.
        if shard.isClosed || !shard.hasLog { return false }
        do {
            try await shard.host.time.sleep(for: MemtableFlusher.retryDelay)
        } catch {
            return false
        }
        return true
    }

    /// What is written next: the oldest memtable, and what is behind it as long as it is little.
    private func nextBatch() -> [(table: TableStore, memtable: FrozenMemtable)] {
        var byteCount = 0
        let more = flushQueue.prefix(MemtableFlusher.batchLimit.count).prefix { entry in
            byteCount += entry.memtable.byteCount
            return byteCount <= MemtableFlusher.batchLimit.byteCount
        }
        return more.isEmpty ? Array(flushQueue.prefix(1)) : Array(more)
    }

    /// Says in the manifest that memtables are in files, and lets readers see these.
    private func enter(_ batch: [(table: TableStore, memtable: FrozenMemtable)]) async throws(StorageError) {
        // The files stay when the edit fails: the disk may have taken the edit all the same. The next attempt is only for
        // the edit.
        try await shard.directory.editManifest { manifest in
            for (table, frozen) in batch {
                manifest.add(frozen.file.map { [$0.entry] } ?? [], to: table.id, flushed: frozen.flushed)
            }
        }
        for (table, frozen) in batch {
            table.replaceSSTables(removing: [], adding: frozen.file.map { [$0] } ?? [])
            shard.suspect(frozen.file.map { [$0] } ?? [], of: table)
            // Which leaves it was has been marked while the file was written.
            table.contentChangeCount &+= 1
            forget(frozen, of: table)
            table.flushCount += 1
            table.flushedByteCount += frozen.file?.byteCount ?? 0
            shard.logFlushed(table.id, upTo: frozen.flushed)
        }
        for (table, _) in batch { shard.maintenance.scheduler.requestCompaction(table) }
        shard.backpressure.watchPace()
        shard.maintenance.scheduler.waitForQuiet()
    }

    /// Takes a frozen memtable out of everything: its contents are in a file, or were truncated.
    func forget(_ frozen: FrozenMemtable, of table: TableStore) {
        table.frozen.removeAll { $0 === frozen }
        flushQueue.removeAll { $0.memtable === frozen }
        shard.budget.memtableVanished(frozen.byteCount)
    }

    /// Nil when the memtable held nothing that is worth a file.
    private func writeFile(
        _ frozen: FrozenMemtable, of table: TableStore
    ) async throws(StorageError) -> LiveSSTable? {
        try await shard.directory.ensureManifest()
        let options = SSTableWriter.Options(
            table: table.definition, form: shard.directory.fileForm, generation: shard.directory.takeGeneration(),
            expectedPartitionCount: frozen.memtable.statistics.partitionCount, logPosition: frozen.flushed.value,
            createdSeconds: shard.host.time.wallSeconds)
        let writer: SSTableWriter = try await SSTableWriter.create(
            in: shard.directory.folder, disk: shard.host.disk, options: options)
        let description: SSTableDescription?
        do throws(StorageError) {
            try await copy(frozen, of: table, to: writer)
            description = try await writer.finish()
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
        var turnRowCount = 0
        while true {
            switch try cursor.step() {
            case .partition:
                if isInPartition { writer.endPartition() }
                isInPartition = true
                table.hashes.forget(cursor.token)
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
            turnRowCount += 1
            if turnRowCount == MemtableFlusher.rowsPerTurn {
                turnRowCount = 0
                await Task.yield()
            }
        }
    }

    /// Takes note of how an attempt to write a memtable has ended.
    private func flushEnded(_ table: TableStore, _ failure: StorageError?) {
        flushFailure = failure
        if let failure {
            shard.health.report(.flushFailed(table: table.title, failure))
        } else {
            shard.health.refuse(.shard(shard.index), nil)
        }
    }

    /// Waits until the background task has ended.
    func waitUntilStopped() async {
        await work?.wait()
    }
}

extension FrozenMemtable {
    /// Wakes everybody who waits for an attempt.
    func tellWaiting(_ failure: StorageError?) {
        let told: [UnsafeContinuation<StorageError?, Never>] = waiting
        waiting.removeAll()
        for continuation in told { continuation.resume(returning: failure) }
    }
}
