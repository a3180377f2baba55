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
            let claimed: [UInt64] = table.mergeable.map(\.generation).filter { wanted.contains($0) }
            if claimed.isEmpty { break }
            let paths: [String] = table.sstables(claimed).map(\.table.path)
            table.claim(claimed)
            table.mergeGate.beginSharing()
            var failure: StorageError?
            do throws(StorageError) {
                // Ended before its end, it goes on with what is left of the files.
                if try await compact(claimed, of: table, kind, isPatient: true) { wanted = [] }
            } catch { failure = error }
            table.unclaim(claimed)
            table.mergeGate.endSharing()
            if let failure {
                // Once more without the file that is damaged.
                guard case .damaged(let path, _, _) = failure, paths.contains(path) else {
                    throw failure
                }
                shard.maintenance.corruption.noteDamage(of: path, in: table, failure)
            }
            await table.mergeGate.enter()
        }
        table.mergeGate.leave()
        // The scheduler says so again if it still cannot go on.
        table.postponed = nil
        shard.maintenance.scheduler.requestCompaction(table)
    }

    /// Puts what the inputs hold into new files, piece by piece of the ring, each in one step as everybody sees it: once a
    /// piece is done, it is neither read from the inputs any more nor merged again, whatever happens.
    ///
    /// - Parameters:
    ///   - generations: of the inputs. A caller that held the files themselves would keep them on the disk until the end.
    ///   - avoided: tokens that are left out, with whatever is damaged of them.
    ///   - isPatient: whether to end after a piece when somebody waits to have the files alone.
    ///   - isAutomatic: whether the scheduler would ask again for a compaction that has gained nothing.
    ///   - whenDone: told what came of it once all was done.
    /// - Returns: whether all was done.
    @discardableResult
    func compact(
        _ generations: [UInt64], of table: TableStore, _ kind: CompactionKind = .compaction,
        avoiding avoided: TokenRanges? = nil, isPatient: Bool = false, isAutomatic: Bool = false,
        whenDone: (CompactionResult) -> Void = { _ in }
    ) async throws(StorageError) -> Bool {
        let space: CompactionSpace = CompactionSpace(table: table, shard: shard)
        var merge: PiecewiseMerge = try await plan(generations, space, isAutomatic: isAutomatic)
        let running = ActiveCompaction(
            CompactionRun(inputs: merge.inputs.map(\.table), avoiding: avoided), kind, id: makeTaskID())
        table.merges.append(running)
        defer {
            table.merges.removeAll { $0 === running }
            running.tellWaiting()
        }
        let pass: CompactionPass = running.run.begin(merge.job)
        var result = CompactionResult(of: running.run)
        try await space.checkRoom(for: merge, upTo: pass.nextPieceEnd, of: running)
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
            try await space.checkRoom(for: merge, upTo: pass.nextPieceEnd, of: running)
        }
        result.count(pass)
        table.compactionCount += 1
        whenDone(result)
        tell(CompactionRecord(running, result, of: table.definition, at: shard.host.time.wallMicroseconds))
        return true
    }

    private func plan(_ generations: [UInt64], _ space: CompactionSpace, isAutomatic: Bool) async throws(StorageError)
        -> PiecewiseMerge
    {
        let table: TableStore = space.table
        let merge: PiecewiseMerge
        do throws(StorageError) {
            merge = try await space.fitting(table.sstables(generations), mustOverlap: isAutomatic)
        } catch {
            try checkIsWanted(generations, of: table)
            throw error
        }
        try await shard.keepForeignRows(of: merge.inputs, in: table)
        try checkIsWanted(merge.inputs.map(\.generation), of: table)
        return merge
    }

    /// Until a compaction is among those of its table, nobody cancels it: the table may have been emptied, or the shard closed.
    private func checkIsWanted(_ generations: [UInt64], of table: TableStore) throws(StorageError) {
        guard table.compactionBarrierCount == 0, !shard.isClosed, !generations.isEmpty,
            Set(table.sstables.map(\.generation)).isSuperset(of: generations)
        else { throw .cancelled }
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
                    table: table.definition.name, shard: shard.index, inputCount: running.run.inputCount,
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
