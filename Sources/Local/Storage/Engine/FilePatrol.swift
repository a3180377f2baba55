import DataModel
import Environment
import Primitives

/// Continuously verifies all SSTables of a shard, each once per configured window, so that corruption is found while
/// other replicas still have the data.
///
/// It reads in small steps at an even rate, bypasses the caches, and resumes its position after a restart. Corruption
/// is handled as if a client read had found it.
///
/// `Sendable` is unchecked because it is used only on the shard's event loop.
final class FilePatrol: @unchecked Sendable {
    /// The number of bytes read per step.
    private static let stepByteCount: Int = 1 << 20
    /// The maximum sleep, because the amount of data to read may grow meanwhile.
    private static let longestPauseMicroseconds: Int64 = 600_000_000
    private static let savePeriodMicroseconds: Int64 = 300_000_000
    private static let retryPause: Duration = .seconds(60)

    private unowned let shard: ShardStore
    private(set) var round: PatrolRound
    private(set) var damageCount = 0
    /// The period within which every SSTable is read; 0 disables scrubbing.
    private(set) var windowSeconds: Int64
    private var work: (any BackgroundWork)?
    private var savedMicroseconds: Int64 = 0

    init(_ shard: ShardStore, windowSeconds: Int64) {
        self.shard = shard
        self.windowSeconds = windowSeconds
        self.round = PatrolRound(
            startedMicroseconds: shard.host.time.wallMicroseconds, stepByteCount: 0)
    }

    private var file: ManifestFile {
        ManifestFile(
            path: shard.directory.folder + "/" + PatrolRound.fileName, magic: PatrolRound.magic, disk: shard.host.disk)
    }

    func setWindow(seconds: Int64) {
        windowSeconds = seconds
        begin()
    }

    /// Restarts the background task with the current window. If the window is 0, only stops it.
    func begin() {
        work?.cancel()
        guard windowSeconds > 0, !shard.isClosed else {
            work = nil
            return
        }
        let former: (any BackgroundWork)? = work
        work = shard.host.background.run("read all files", on: shard.loop) { [self, shard] in
            await former?.wait()
            if former == nil { await load() }
            while !shard.isClosed, !Task.isCancelled {
                do throws(StorageError) {
                    try await step()
                } catch {
                    shard.health.report(.patrolFailed(shard: shard.index, error))
                    do { try await shard.host.time.sleep(for: FilePatrol.retryPause) } catch { return }
                }
            }
        }
    }

    /// Stops the background task and saves its position.
    func stop() async {
        guard let work else { return }
        work.cancel()
        await work.wait()
        await save()
    }

    // MARK: Cycles

    private var now: Int64 { shard.host.time.wallMicroseconds }

    /// The oldest SSTable that this cycle has not finished, and the total bytes still to read.
    private var left: (next: (table: TableStore, file: LiveSSTable)?, byteCount: Int) {
        var next: (table: TableStore, file: LiveSSTable)?
        var byteCount = 0
        for table in shard.tableIDs.compactMap({ shard.table($0) }) {
            for file in table.sstables where file.generation >= round.generation {
                byteCount += file.byteCount - (file.generation == round.generation ? round.offset : 0)
                if next.map({ file.generation < $0.file.generation }) ?? true { next = (table, file) }
            }
        }
        return (next, byteCount)
    }

    var leftByteCount: Int { left.byteCount }

    /// Waits until the next read is due, and performs it.
    private func step() async throws(StorageError) {
        let due: Int64 = round.dueMicroseconds(
            windowMicroseconds: windowSeconds * 1_000_000, leftByteCount: leftByteCount)
        if due > now {
            let pause: Int64 = min(due - now, FilePatrol.longestPauseMicroseconds)
            do { try await shard.host.time.sleep(for: .microseconds(pause)) } catch { return }
            return
        }
        // Look up the SSTable only now, because holding a reference keeps it on disk.
        guard let next = left.next else {
            round.end(at: now)
            for id in shard.tableIDs {
                if let table = shard.table(id) { shard.maintenance.corruption.examineAgain(table) }
            }
            return await save()
        }
        if next.file.generation != round.generation { (round.generation, round.offset) = (next.file.generation, 0) }
        try await read(next.file, of: next.table)
        if now - savedMicroseconds >= FilePatrol.savePeriodMicroseconds { await save() }
    }

    /// Verifies one step of an SSTable, starting at the cycle's current offset.
    private func read(_ file: LiveSSTable, of table: TableStore) async throws(StorageError) {
        let (generation, start): (UInt64, Int) = (file.generation, round.offset)
        let medium: any DiskFile
        do throws(DiskError) {
            medium = try await shard.host.disk.open(file.table.path, .readFromMedium)
        } catch {
            // It was compacted meanwhile, or it has vanished, which the next attempt to open it will report.
            guard case .notFound = error else { throw StorageError(error) }
            return pass(generation, file.byteCount - start)
        }
        let outcome: (end: Int?, damage: StorageError?)
        do throws(StorageError) {
            outcome = try await look(through: medium, from: start, of: file.table)
        } catch {
            await medium.close()
            throw error
        }
        await medium.close()
        if let damage = outcome.damage, table.rangeState.corruptSSTables[generation] == nil,
            table.sstables.contains(where: { $0.generation == generation })
        {
            damageCount += 1
            shard.maintenance.corruption.damageFound(in: generation, of: table, damage)
        }
        if let end = outcome.end {
            round.offset = end
            round.noteRead(end - start, at: now)
        } else {
            pass(generation, file.byteCount - start)
        }
    }

    private func pass(_ generation: UInt64, _ byteCount: Int) {
        (round.generation, round.offset) = (generation + 1, 0)
        round.noteRead(byteCount, at: now)
    }

    /// Verifies every byte of one part of an SSTable.
    ///
    /// - Returns: the offset to resume at, or nil at the end of the file; and the first corruption, which ends the
    ///   file's scan.
    private func look(
        through medium: any DiskFile, from start: Int, of table: SSTable
    ) async throws(StorageError) -> (end: Int?, damage: StorageError?) {
        let path: String = table.path
        var chain = BlockChain(medium, from: start, form: table.form)
        while let part = try await chain.next() {
            if case .damage(let location) = part {
                let reason = "the checksum of a block has changed since it was written"
                return (nil, .damaged(file: path, offset: location.offset, reason: reason))
            }
            if chain.offset - start >= FilePatrol.stepByteCount { return (chain.offset, nil) }
            await Task.yield()
        }
        let footer: [UInt8] = try await chain.footer()
        do throws(BlockDamage) {
            _ = try SSTableFooter(footer, endingAt: chain.end + footer.count)
            return (nil, nil)
        } catch {
            return (nil, .damaged(file: path, offset: max(0, error.offset), reason: error.reason))
        }
    }

    // MARK: Restarts

    private func load() async {
        do throws(StorageError) {
            guard let bytes = try await file.read() else { return }
            let known: PatrolRound
            do throws(DecodingError) { known = try PatrolRound(decoding: bytes, at: now) } catch { return }
            round = known
        } catch {
            // If the file is unreadable, the cycle starts over.
        }
    }

    private func save() async {
        savedMicroseconds = now
        do throws(StorageError) {
            try await file.write(round.encoded())
        } catch {
            // The next periodic save retries.
        }
    }
}

/// The progress of a node's background scrubbing.
package struct PatrolReport: Sendable, Equatable {
    /// The period within which every SSTable is read; 0 while scrubbing is disabled.
    package var windowSeconds: Int64 = 0
    /// The bytes that the current cycle has read, and its expected total.
    package var doneByteCount = 0
    package var byteCount = 0
    /// Every SSTable has been fully read since this time. Nil until the first cycle has finished.
    package var readSinceMicroseconds: Int64?
    /// The number of corrupt SSTables found since startup.
    package var damageCount = 0
}

extension StorageEngine {
    /// Sets the period within which every SSTable is verified (`sstable_verify_window`); 0 disables scrubbing.
    package func setPatrol(windowSeconds: Int64) async throws(StorageError) {
        try await onEachShard("set the patrol") { (shard) throws(StorageError) in
            shard.maintenance.corruption.patrol?.setWindow(seconds: windowSeconds)
        }
    }

    /// Returns the combined scrubbing progress of all shards.
    package func patrol() async throws(StorageError) -> PatrolReport {
        let parts: [PatrolReport] = try await fromEachShard("look at the patrol") { (shard: ShardStore) in
            shard.maintenance.corruption.patrol?.report ?? PatrolReport()
        }
        var sum = PatrolReport()
        for part in parts {
            sum.windowSeconds = part.windowSeconds
            sum.doneByteCount += part.doneByteCount
            sum.byteCount += part.byteCount
            sum.damageCount += part.damageCount
        }
        let since: [Int64] = parts.compactMap(\.readSinceMicroseconds)
        if since.count == parts.count { sum.readSinceMicroseconds = since.min() }
        return sum
    }
}

extension FilePatrol {
    fileprivate var report: PatrolReport {
        PatrolReport(
            windowSeconds: windowSeconds, doneByteCount: round.doneByteCount,
            byteCount: round.doneByteCount + leftByteCount,
            readSinceMicroseconds: round.lastEndedMicroseconds > 0 ? round.lastStartedMicroseconds : nil,
            damageCount: damageCount)
    }
}
