import DataModel
import Environment
import Primitives

/// Compacts given SSTables of one shard and replaces them with the result.
///
/// `Sendable` is unchecked because every use is on the loop of its shard.
final class Compactor: @unchecked Sendable {
    private unowned let shard: ShardStore
    /// Which tombstones compactions keep, however old they are; nil for the grace alone.
    var purgeRule: PurgeRule?
    /// Gives the second of a better clock while this node's is known to be wrong.
    var agreedSeconds: @Sendable () -> Int64? = { nil }
    /// The second by which compactions expire values. Their tombstones spread to other replicas, so it must not be ahead.
    var expirySeconds: Int64 { min(shard.host.time.wallSeconds, agreedSeconds() ?? .max) }
    /// Told of every compaction that has ended well.
    var whenCompacted: (@Sendable (CompactionRecord) -> Void)?

    init(_ shard: ShardStore) {
        self.shard = shard
    }

    /// Merges all files of a table into one, or into one for each piece of the ring where it is large.
    func compactFully(_ table: TableStore, _ kind: CompactionKind = .compaction) async throws(StorageError) {
        try await shard.maintenance.flusher.flush(table)
        try await compact(table, kind) { $0 }
    }

    /// Merges the files that are chosen among those of a table at a moment when no merge runs; none, and nothing is done.
    /// Others may be merged beside them then.
    func compact(
        _ table: TableStore, _ kind: CompactionKind, choosing choose: ([LiveSSTable]) -> [LiveSSTable]
    ) async throws(StorageError) {
        await table.mergeGate.enter()
        var wanted: [UInt64] = choose(table.mergeable).map(\.generation)
        while table.compactionBarrierCount == 0, !shard.isClosed {
            let inputs: [LiveSSTable] = table.mergeable.filter { wanted.contains($0.generation) }
            if inputs.isEmpty { break }
            let claimed: [UInt64] = inputs.map(\.generation)
            table.claim(claimed)
            table.mergeGate.beginSharing()
            var failure: StorageError?
            do throws(StorageError) {
                // Ended before its end, it goes on with what is left of the files.
                if try await compact(inputs, of: table, kind, isPatient: true) { wanted = [] }
            } catch { failure = error }
            table.unclaim(claimed)
            table.mergeGate.endSharing()
            if let failure {
                // Once more without the file that is damaged.
                guard case .damaged(let path, _, _) = failure, inputs.contains(where: { $0.table.path == path }) else {
                    throw failure
                }
                shard.maintenance.corruption.noteDamage(of: path, in: table, failure)
            }
            await table.mergeGate.enter()
        }
        table.mergeGate.leave()
        shard.maintenance.scheduler.requestCompaction(table)
    }

    /// Puts what the inputs hold into new files, piece by piece of the ring, each in one step as everybody sees it: once a
    /// piece is done, it is neither read from the inputs any more nor merged again, whatever happens.
    ///
    /// - Parameters:
    ///   - avoided: tokens that are left out, with whatever is damaged of them.
    ///   - isPatient: whether to end after a piece when somebody waits to have the files alone.
    ///   - isAutomatic: whether the scheduler would ask again for a compaction that has gained nothing.
    ///   - whenDone: told what came of it once all was done.
    /// - Returns: whether all was done.
    @discardableResult
    func compact(
        _ inputs: [LiveSSTable], of table: TableStore, _ kind: CompactionKind = .compaction,
        avoiding avoided: TokenRanges? = nil, isPatient: Bool = false, isAutomatic: Bool = false,
        whenDone: (CompactionResult) -> Void = { _ in }
    ) async throws(StorageError) -> Bool {
        let inputs: [LiveSSTable] = try await fitting(inputs, of: table, mustOverlap: isAutomatic)
        try await shard.keepForeignRows(of: inputs, in: table)
        // The table may have been emptied meanwhile.
        let live: Set<UInt64> = Set(table.sstables.map(\.generation))
        guard table.compactionBarrierCount == 0, inputs.allSatisfy({ live.contains($0.generation) }) else {
            throw .cancelled
        }
        let running = ActiveCompaction(
            CompactionRun(inputs: inputs.map(\.table), avoiding: avoided), kind, id: makeTaskID())
        table.merges.append(running)
        defer {
            table.merges.removeAll { $0 === running }
            running.tellWaiting()
        }
        var merge = PiecewiseMerge(inputs, of: table, in: shard)
        let pass: CompactionPass = running.run.begin(merge.job)
        var result = CompactionResult(of: running.run)
        while let part = try await pass.next() {
            let output: LiveSSTable? = try await open(part, of: merge)
            let isWhole: Bool = part.isLast && merge.doneEnd == nil
            if let output {
                await shard.maintenance.indexBuilder.index([output], of: table, mergedFrom: isWhole ? merge.inputs : [])
            }
            if running.isCancelled {
                await shard.directory.discard(output.map { [$0] } ?? [], of: table)
                throw .cancelled
            }
            try await replace(&merge, with: output, after: part)
            if let description = part.output { result.outputs.append(description) }
            table.compactedByteCount += part.output?.byteCount ?? 0
            if part.isLast { break }
            if isPatient, table.mergeGate.isAwaited {
                result.count(pass)
                tell(CompactionRecord(running, result, of: table.definition, at: shard.host.time.wallMicroseconds))
                return false
            }
        }
        result.count(pass)
        table.compactionCount += 1
        whenDone(result)
        tell(CompactionRecord(running, result, of: table.definition, at: shard.host.time.wallMicroseconds))
        return true
    }

    private func open(_ part: CompactionPart, of merge: PiecewiseMerge) async throws(StorageError) -> LiveSSTable? {
        guard let output = part.output else { return nil }
        let firstWrite: Int64 = merge.inputs.map(\.entry.firstWriteSeconds).min() ?? .min
        return try await shard.directory.open(output, tokens: merge.tokens(of: part), firstWriteSeconds: firstWrite)
            .succeeding(merge.inputs)
    }

    /// Makes a finished piece live, and takes its tokens away from the inputs.
    private func replace(
        _ merge: inout PiecewiseMerge, with output: LiveSSTable?, after part: CompactionPart
    ) async throws(StorageError) {
        let table: TableStore = merge.table
        let added: [LiveSSTable] = output.map { [$0] } ?? []
        let rest: [LiveSSTable]
        do throws(StorageError) {
            rest = part.isLast ? [] : try await merge.rest(after: part.end, in: shard)
        } catch {
            await shard.directory.discard(added, of: table)
            throw error
        }
        let present: [LiveSSTable] = merge.inputs
        let removed: [UInt64] = present.map(\.generation)
        do throws(StorageError) {
            try await shard.directory.editManifest {
                $0.replace(removed, with: (added + rest).map(\.entry), in: table.id)
            }
        } catch {
            // The disk may have taken the edit even so: the output stays until it is known to have another one.
            for index in table.indexes { shard.directory.retire(index.remove(added.map(\.generation))) }
            for file in added {
                await file.table.close()
                shard.directory.addStray(file.generation)
            }
            shard.directory.release(rest.filter { file in !present.contains { $0.table === file.table } })
            throw error
        }
        table.replaceSSTables(removing: removed, adding: added + rest)
        let left: Set<UInt64> = Set(rest.map(\.generation))
        shard.directory.retire(present.filter { !left.contains($0.generation) })
        shard.directory.release(
            present.filter { file in left.contains(file.generation) && !rest.contains { $0.table === file.table } })
        merge.inputs = rest
        merge.doneEnd = part.end
    }

    /// The files for whose merged contents there is room: where there is none for all of them, the largest are left out.
    ///
    /// - Parameter mustOverlap: whether to refuse a remainder of files that have no token in common.
    private func fitting(_ inputs: [LiveSSTable], of table: TableStore, mustOverlap: Bool) async throws(StorageError)
        -> [LiveSSTable]
    {
        var free: Int
        do throws(DiskError) {
            free = try await shard.host.disk.freeByteCount(shard.directory.folder)
            let wanted: Int = PiecewiseMerge(inputs, of: table, in: shard).neededByteCount
            if wanted > free - free / 16 {
                await shard.backups.makeRoom(for: wanted + wanted / 8)
                free = try await shard.host.disk.freeByteCount(shard.directory.folder)
            }
        } catch { throw StorageError(error) }
        // Other merges and flushes need room meanwhile.
        let running: [ActiveCompaction] = shard.tableIDs.flatMap { shard.table($0)?.merges ?? [] }
        let promised: Int = running.reduce(0) { $0 + max(0, $1.run.inputByteCount - $1.run.doneByteCount) }
        let room: Int = free - free / 16 - promised
        var chosen: [LiveSSTable] = inputs.sorted { ($0.byteCount, $0.generation) < ($1.byteCount, $1.generation) }
        let needed: Int = PiecewiseMerge(chosen, of: table, in: shard).neededByteCount
        while chosen.count > 1, PiecewiseMerge(chosen, of: table, in: shard).neededByteCount > room {
            chosen.removeLast()
        }
        let depth: Int = mustOverlap ? OverlapSet.depth(chosen.map(\.entry.tokens)) : chosen.count
        guard needed <= room || depth > 1 else {
            throw .outOfSpace(
                "\(shard.directory.folder): compaction needs \(needed) bytes of disk space, but only \(free) are free")
        }
        return inputs.filter { file in chosen.contains { $0.generation == file.generation } }
    }

    /// Removes files that have nothing to keep.
    func drop(_ files: [LiveSSTable], of table: TableStore) async throws(StorageError) {
        let removed: [UInt64] = files.map(\.generation)
        try await shard.directory.editManifest { $0.replace(removed, with: [], in: table.id) }
        table.replaceSSTables(removing: removed, adding: [])
        table.droppedFileCount += files.count
        shard.directory.retire(files)
    }

    /// Names a piece of background work by the time at which it began.
    func makeTaskID() -> UUID {
        let ticks: Int64 = shard.host.time.wallMicroseconds &* 10 &+ UUID.unixEpoch
        return .timeBased(timestamp: UInt64(bitPattern: ticks), low: shard.host.entropy.next() | 0x0000_0100_0000_0000)
    }

    private func tell(_ record: CompactionRecord) {
        whenCompacted?(record)
    }

    /// What compacts now.
    var compactions: [CompactionProgress] {
        shard.tableIDs.compactMap { shard.table($0) }.flatMap { table in
            table.merges.map { running in
                let total: Int = running.run.inputByteCount
                return CompactionProgress(
                    id: running.id, kind: running.kind, keyspace: table.definition.keyspace,
                    table: table.definition.name, shard: shard.index, inputCount: running.run.inputs.count,
                    totalByteCount: total, doneByteCount: min(total, running.run.doneByteCount))
            }
        }
    }

    /// Ends compactions that run, as far as they match.
    func stopCompactions(_ matches: (CompactionProgress) -> Bool) -> Int {
        let chosen: [UUID] = compactions.filter(matches).map(\.id)
        for id in shard.tableIDs {
            for running in shard.table(id)?.merges ?? [] where chosen.contains(running.id) { running.cancel() }
        }
        return chosen.count
    }
}

/// A merge that runs: whoever must have it gone says so and waits.
///
/// `Sendable` is unchecked because every use is on the loop of the shard that merges.
final class ActiveCompaction: @unchecked Sendable {
    let run: CompactionRun
    let kind: CompactionKind
    let id: UUID
    private(set) var isCancelled = false
    var waiting: [UnsafeContinuation<Void, Never>] = []

    init(_ run: CompactionRun, _ kind: CompactionKind, id: UUID) {
        self.run = run
        self.kind = kind
        self.id = id
    }

    func cancel() {
        isCancelled = true
        run.cancel()
    }

    func tellWaiting() {
        let told: [UnsafeContinuation<Void, Never>] = waiting
        waiting.removeAll()
        for continuation in told { continuation.resume() }
    }
}
