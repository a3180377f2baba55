import Environment

/// Continuously verifies all SSTables of a shard, each once per configured window, so that corruption is found while
/// other replicas still have the data.
///
/// It reads in small steps at an even rate, bypasses the caches, and resumes its position after a restart. Corruption
/// is handled as if a client read had found it.
///
/// `Sendable` is unchecked because it is used only on the shard's event loop.
final class BackgroundScrubber: @unchecked Sendable {
    private static let stepByteCount: Int = 1 << 20
    /// The maximum sleep, because the amount of data to read may grow meanwhile.
    private static let maximumSleepMicroseconds: Int64 = 600_000_000
    private static let savePeriodMicroseconds: Int64 = 300_000_000
    private static let retryDelay: Duration = .seconds(60)

    private unowned let shard: ShardStore
    private(set) var cycle: ScrubCycle
    private(set) var corruptionCount = 0
    /// The period within which every SSTable is read; 0 disables scrubbing.
    private(set) var windowSeconds: Int64
    private let tasks: TaskSet
    private var isLoaded: Bool = false
    private var savedMicroseconds: Int64 = 0

    init(_ shard: ShardStore, windowSeconds: Int64) {
        (self.shard, tasks) = (shard, TaskSet(shard.host))
        self.windowSeconds = windowSeconds
        self.cycle = ScrubCycle(
            startedMicroseconds: shard.host.time.wallMicroseconds, stepByteCount: 0)
    }

    private var file: ManifestFile {
        ManifestFile(
            path: shard.directory.folder + "/" + ScrubCycle.fileName, magic: ScrubCycle.magic, disk: shard.host.disk)
    }

    func setWindow(seconds: Int64) {
        windowSeconds = seconds
        restart()
    }

    /// Restarts the background task with the current window. If the window is 0, only stops it.
    func restart() {
        tasks.cancel { _ in true }
        guard windowSeconds > 0, !shard.isClosed else { return }
        tasks.start("read all files", on: shard.loop) { [self, shard] in
            if !exchange(&isLoaded, with: true) { await load() }
            while !shard.isClosed, !Task.isCancelled {
                do throws(StorageError) {
                    try await step()
                } catch {
                    shard.health.report(.scrubberFailed(shard: shard.index, error))
                    guard await shard.host.time.tick(BackgroundScrubber.retryDelay) else { return }
                }
            }
        }
    }

    /// Stops the background task and saves its position.
    func stop() async {
        await tasks.stop()
        if isLoaded { await save() }
    }

    // MARK: Cycles

    private var now: Int64 { shard.host.time.wallMicroseconds }

    /// The oldest SSTable that this cycle has not finished, and the total bytes still to read.
    private var remaining: (next: (table: TableStore, file: LiveSSTable)?, byteCount: Int) {
        var next: (table: TableStore, file: LiveSSTable)?
        var byteCount = 0
        for table in shard.tableIDs.compactMap({ shard.table($0) }) {
            for file in table.sstables where file.generation >= cycle.generation {
                byteCount += file.byteCount - (file.generation == cycle.generation ? cycle.offset : 0)
                if next.map({ file.generation < $0.file.generation }) ?? true { next = (table, file) }
            }
        }
        return (next, byteCount)
    }

    var leftByteCount: Int { remaining.byteCount }

    /// Waits until the next read is due, and performs it.
    private func step() async throws(StorageError) {
        let due: Int64 = cycle.dueMicroseconds(
            windowMicroseconds: windowSeconds * 1_000_000, leftByteCount: leftByteCount)
        if due > now {
            let pause: Int64 = min(due - now, BackgroundScrubber.maximumSleepMicroseconds)
            _ = await shard.host.time.tick(.microseconds(pause))
            return
        }
        // Look up the SSTable only now, because holding a reference keeps it on disk.
        guard let next = remaining.next else {
            cycle.end(at: now)
            for id in shard.tableIDs {
                if let table = shard.table(id) { shard.maintenance.corruption.examineAgain(table) }
            }
            return await save()
        }
        if next.file.generation != cycle.generation { (cycle.generation, cycle.offset) = (next.file.generation, 0) }
        try await read(next.file, of: next.table)
        if now - savedMicroseconds >= BackgroundScrubber.savePeriodMicroseconds { await save() }
    }

    /// Verifies one step of an SSTable, starting at the cycle's current offset.
    private func read(_ file: LiveSSTable, of table: TableStore) async throws(StorageError) {
        let (generation, start): (UInt64, Int) = (file.generation, cycle.offset)
        let directFile: any DiskFile
        do throws(DiskError) {
            directFile = try await shard.host.disk.open(file.table.path, .readFromMedium)
        } catch {
            // The SSTable was compacted meanwhile, or has vanished, which the next attempt to open it will report.
            guard case .notFound = error else { throw StorageError(error) }
            return finishSSTable(generation, file.byteCount - start)
        }
        let outcome: (end: Int?, corruption: StorageError?)
        do throws(StorageError) {
            outcome = try await verify(through: directFile, from: start, of: file.table)
        } catch {
            await directFile.close()
            throw error
        }
        await directFile.close()
        if let corruption = outcome.corruption, table.rangeState.corruptSSTables[generation] == nil,
            table.sstables.contains(where: { $0.generation == generation })
        {
            corruptionCount += 1
            shard.maintenance.corruption.corruptionFound(in: generation, of: table, corruption)
        }
        if let end = outcome.end {
            cycle.offset = end
            cycle.noteRead(end - start, at: now)
        } else {
            finishSSTable(generation, file.byteCount - start)
        }
    }

    private func finishSSTable(_ generation: UInt64, _ byteCount: Int) {
        (cycle.generation, cycle.offset) = (generation + 1, 0)
        cycle.noteRead(byteCount, at: now)
    }

    /// Verifies every byte of one part of an SSTable.
    ///
    /// - Returns: the offset to resume at, or nil at the end of the file; and the first corruption, which ends the
    ///   file's scan.
    private func verify(
        through directFile: any DiskFile, from start: Int, of table: SSTable
    ) async throws(StorageError) -> (end: Int?, corruption: StorageError?) {
        let path: String = table.path
        var scanner = BlockScanner(directFile, from: start, format: table.format)
        while let part = try await scanner.next() {
            if case .corrupt(let location) = part {
                let reason = "the checksum of a block has changed since it was written"
                return (nil, .damaged(file: path, offset: location.offset, reason: reason))
            }
            if scanner.offset - start >= BackgroundScrubber.stepByteCount { return (scanner.offset, nil) }
            await Task.yield()
        }
        let footer: [UInt8] = try await scanner.footer()
        do throws(BlockCorruption) {
            _ = try SSTableFooter(footer, endingAt: scanner.end + footer.count)
            return (nil, nil)
        } catch {
            return (nil, .damaged(file: path, offset: max(0, error.offset), reason: error.reason))
        }
    }

    // MARK: Restarts

    private func load() async {
        // If the file is unreadable, the cycle starts over.
        guard let bytes = try? await file.read(), let saved = try? ScrubCycle(decoding: bytes, at: now) else { return }
        cycle = saved
    }

    private func save() async {
        savedMicroseconds = now
        // If this fails, the next periodic save retries.
        try? await file.write(cycle.encoded())
    }
}

/// The progress of a node's background scrubbing.
package struct ScrubProgress: Sendable, Equatable {
    /// The period within which every SSTable is read; 0 while scrubbing is disabled.
    package var windowSeconds: Int64 = 0
    /// The bytes that the current cycle has read, and its expected total.
    package var doneByteCount = 0
    package var byteCount = 0
    /// Every SSTable has been fully read since this time. Nil until the first cycle has finished.
    package var readSinceMicroseconds: Int64?
    /// The number of corrupt SSTables found since startup.
    package var corruptionCount = 0
}

extension StorageEngine {
    /// Sets the period within which every SSTable is verified (`sstable_verify_window`); 0 disables scrubbing.
    package func configureScrubber(windowSeconds: Int64) async throws(StorageError) {
        try await onEachShard("set the patrol") { (shard) throws(StorageError) in
            shard.maintenance.corruption.scrubber?.setWindow(seconds: windowSeconds)
        }
    }

    /// Returns the combined scrubbing progress of all shards.
    package func scrubProgress() async throws(StorageError) -> ScrubProgress {
        let perShard: [ScrubProgress] = try await fromEachShard("look at the patrol") { (shard: ShardStore) in
            shard.maintenance.corruption.scrubber?.report ?? ScrubProgress()
        }
        var sum = ScrubProgress()
        for part in perShard {
            sum.windowSeconds = part.windowSeconds
            sum.doneByteCount += part.doneByteCount
            sum.byteCount += part.byteCount
            sum.corruptionCount += part.corruptionCount
        }
        let since: [Int64] = perShard.compactMap(\.readSinceMicroseconds)
        if since.count == perShard.count { sum.readSinceMicroseconds = since.min() }
        return sum
    }
}

extension BackgroundScrubber {
    fileprivate var report: ScrubProgress {
        ScrubProgress(
            windowSeconds: windowSeconds, doneByteCount: cycle.doneByteCount,
            byteCount: cycle.doneByteCount + leftByteCount,
            readSinceMicroseconds: cycle.lastEndedMicroseconds > 0 ? cycle.lastStartedMicroseconds : nil,
            corruptionCount: corruptionCount)
    }
}
