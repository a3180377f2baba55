import DataModel
import Environment
import Primitives

/// Compacts given SSTables of one shard and replaces them with the result.
///
/// `Sendable` is unchecked because it is used only on the shard's event loop.
final class Compactor: @unchecked Sendable {
    private unowned let shard: ShardStore
    /// Determines which tombstones compactions keep regardless of age. If nil, only `gc_grace_seconds` applies.
    var purgeRule: PurgeRule?

    /// Returns the current second from a better clock while this node's clock is known to be wrong.
    var agreedSeconds: @Sendable () -> Int64? = { nil }
    /// The time at which compactions expire cells. It must not be ahead, since the tombstones reach other replicas.
    var expirySeconds: Int64 { min(shard.host.time.wallSeconds, agreedSeconds() ?? .max) }
    /// Called after every successful compaction.
    var onCompacted: (@Sendable (CompactionRecord) -> Void)?

    init(_ shard: ShardStore) {
        self.shard = shard
    }

    /// Runs a major compaction: merges all SSTables of a table into one, or one per token range if the table is large.
    func compactFully(_ table: TableStore) async throws(StorageError) {
        try await shard.maintenance.flusher.flush(table)
        try await compact(table, .compaction) { $0 }
    }

    /// Compacts the SSTables of each time window by themselves; other strategies have one window. The oldest comes first, so
    /// that the tombstones of later ones shadow nothing by their turn, and can be purged.
    func collectGarbage(of table: TableStore) async throws(StorageError) {
        try await shard.maintenance.flusher.flush(table)
        let tombstones: TombstoneCache =
            table.compaction.tombstones ?? TombstoneCache(byteLimit: shard.budget.memory.limitByteCount / 4)
        table.compaction.tombstones = tombstones
        defer { withExtendedLifetime(tombstones) {} }
        for window in Set(table.sstables.map(table.window)).sorted() {
            try await compact(table, .garbageCollection) { $0.filter { table.window(of: $0) == window } }
        }
    }

    /// Merges the rows of the chosen SSTables, also if other work rewrites some of them first. Quarantined SSTables are left
    /// out; the node's status reports them.
    ///
    /// - Parameter followsRewrites: false if any rewrite of an SSTable serves the purpose.
    /// - Throws: `.outOfSpace` if they do not fit even after merges of the smaller ones, and the cause of the corruption if
    ///   self-healing holds a healthy one.
    func compact(
        _ table: TableStore, _ kind: CompactionKind, followsRewrites: Bool = true,
        choosing choose: ([LiveSSTable]) -> [LiveSSTable]
    ) async throws(StorageError) {
        shard.ledger.addCompactions(1)
        defer { shard.ledger.addCompactions(-1) }
        let claim: SSTableClaim = await SSTableClaim(
            choose(table.sstables.filter { table.rangeState.corruptSSTables[$0.generation] == nil }).map(\.generation),
            of: table, .requested, as: kind, followsRewrites: followsRewrites)
        defer { claim.release() }
        var mayOmitInputs: Bool = true
        /// The average number of claimed SSTables for a token.
        var depth: Double { claim.sstables.reduce(0) { $0 + $1.entry.tokens.width } / shard.tokens.width }
        merging: while true {
            if claim.isCancelled { throw .cancelled }
            for file in claim.sstables where table.rangeState.corruptSSTables[file.generation] == nil {
                try table.checkIsNotHealing(file.generation)
            }
            let earlierDepth: Double = depth
            let paths: [UInt64: String] = Dictionary(
                uniqueKeysWithValues: table.compactable.filter { claim.generations.contains($0.generation) }.map {
                    ($0.generation, $0.table.path)
                })
            if paths.isEmpty { break }
            do throws(StorageError) {
                switch try await compact(
                    paths.keys.sorted(), of: table, kind, resuming: claim, mayOmitInputs: mayOmitInputs)
                {
                case .complete: break merging
                case .partial: mayOmitInputs = !followsRewrites || depth < earlierDepth - 1.0 / 8
                case .stopped: break
                }
            } catch {
                // Retry without the corrupt SSTable.
                guard case .damaged(let path, _, _) = error, paths.values.contains(path) else { throw error }
                shard.maintenance.corruption.recordCorruption(of: path, in: table, error)
            }
            await claim.yield()
        }
        // The scheduler sets this again if it still cannot proceed.
        table.compaction.clearFailure()
    }

    enum Outcome {
        case complete
        /// The largest inputs did not fit, and the others were merged.
        case partial
        /// It has yielded its claim, or has only split an input.
        case stopped
    }

    /// Compacts the inputs into new SSTables, one token range at a time. Each piece is committed atomically: after
    /// that, its range is never read from the inputs or compacted from them again, even after a crash.
    ///
    /// - Parameters:
    ///   - generations: identify the inputs. Holding the SSTables themselves would keep them on disk until the end.
    ///   - avoided: tokens that are skipped, along with any corrupt data in their range.
    ///   - isAutomatic: whether the scheduler would repeat a compaction that achieved nothing.
    ///   - claim: set if the caller resumes a compaction that has stopped early. It then stops after a piece if another task
    ///     wants its inputs, and after splitting an input.
    ///   - whenDone: called with the result if the compaction completes.
    @discardableResult
    func compact(
        _ generations: [UInt64], of table: TableStore, _ kind: CompactionKind = .compaction,
        avoiding avoided: TokenRanges? = nil, isAutomatic: Bool = false, resuming claim: SSTableClaim? = nil,
        mayOmitInputs: Bool = true, whenDone: (CompactionResult) -> Void = { _ in }
    ) async throws(StorageError) -> Outcome {
        var space: CompactionSpace = CompactionSpace(table, kind, isAutomatic: isAutomatic)
        (space.claim, space.mayOmitInputs) = (claim, mayOmitInputs)
        defer { space.reservation?.release() }
        var compaction: IncrementalCompaction
        let outcome: Outcome
        switch try await plan(generations, in: &space) {
        case .yielded: return .stopped
        case .merge(let planned):
            (compaction, outcome) = (planned, planned.inputs.count < generations.count ? .partial : .complete)
        case .split(let planned): (compaction, outcome) = (planned, .stopped)
        }
        claim?.keepsOutput = outcome != .complete
        // A step towards the result would be repeated if it stopped early. A backlog of flushes gets no shallower until its end.
        let yields: Bool =
            isAutomatic
            ? outcome != .stopped && compaction.byteCount > 64 * table.compactionContext.flushByteCount
            : outcome == .complete
        try await shard.willDropForeignRows(of: compaction.inputs, in: table)
        try checkIsStillValid(compaction.inputs.map(\.generation), of: table)
        let running = ActiveCompaction(
            CompactionRun(inputs: compaction.inputs.map(\.table), avoiding: avoided), kind, id: shard.host.makeID())
        table.compaction.begin(running)
        defer {
            table.compaction.end(running)
            running.resumeWaiters()
        }
        shard.maintenance.scheduler.scheduleReport()
        let (result, isComplete): (CompactionResult, Bool) = try await run(
            &compaction, as: running, in: &space, yields: yields)
        if isComplete { table.counters.compactionCount += 1 }
        if isComplete, outcome == .complete { whenDone(result) }
        onCompacted?(CompactionRecord(running, result, of: table.definition, at: shard.host.time.wallMicroseconds))
        return isComplete ? outcome : .stopped
    }

    /// Writes and commits the pieces.
    ///
    /// - Parameter yields: whether to stop after a piece if another task wants the inputs.
    private func run(
        _ compaction: inout IncrementalCompaction, as running: ActiveCompaction, in space: inout CompactionSpace,
        yields: Bool
    ) async throws(StorageError) -> (result: CompactionResult, isComplete: Bool) {
        let table: TableStore = compaction.table
        var shadowing = TombstoneCache.Sources()
        if running.kind == .garbageCollection, let tombstones = table.compaction.tombstones {
            shadowing = try await tombstones.sources(for: compaction.shadowingFiles, of: table, in: running)
        }
        var job: CompactionJob = compaction.job()
        job.shadowing = shadowing
        job.reservation = space.reservation
        let pass: CompactionPass = running.run.begin(job)
        var result = CompactionResult(of: running.run)
        var isComplete: Bool = false
        repeat {
            let end: Token = max(pass.nextPieceEnd, compaction.nextPieceEnd)
            try await space.checkFreeSpace(
                for: &compaction, upTo: end, of: running)
            guard let part = try await pass.next() else { break }
            let output: LiveSSTable? = try await open(part, of: compaction)
            let isOnlyPiece: Bool = part.isLast && compaction.doneEnd == nil
            if let output {
                await shard.maintenance.indexBuilder.index(
                    [output], of: table, mergedFrom: isOnlyPiece ? compaction.inputs : [])
            }
            if running.isCancelled {
                await shard.directory.discard(output.map { [$0] } ?? [], of: table)
                throw .cancelled
            }
            try await replace(&compaction, with: output, after: part)
            if let description = part.output { result.outputs.append(description) }
            table.counters.compactedByteCount += part.output?.byteCount ?? 0
            isComplete = part.isLast
            // Stopping leaves both the output and its inputs.
            if !isComplete, yields, space.claim?.isWanted == true,
                try await shard.ledger.measure().allowsInterruption(holding: compaction.heldByteCount)
            {
                break
            }
        } while !isComplete
        result.count(pass)
        return (result, isComplete)
    }

    private func plan(_ generations: [UInt64], in space: inout CompactionSpace)
        async throws(StorageError) -> CompactionSpace.Plan
    {
        try checkIsStillValid(generations, of: space.table)
        do throws(StorageError) {
            return try await space.plan(space.table.sstables(generations))
        } catch {
            try checkIsStillValid(generations, of: space.table)
            throw error
        }
    }

    /// Detects a truncation or shutdown during planning, when the compaction is not yet registered for cancellation.
    func checkIsStillValid(_ generations: [UInt64], of table: TableStore) throws(StorageError) {
        guard !table.compaction.isBlocked, !shard.isClosed, !generations.isEmpty,
            Set(table.sstables.map(\.generation)).isSuperset(of: generations)
        else { throw .cancelled }
    }

    private func open(_ part: CompactionPart, of compaction: IncrementalCompaction) async throws(StorageError)
        -> LiveSSTable?
    {
        guard let output = part.output else { return nil }
        let firstWriteSeconds: Int64 = compaction.inputs.map(\.entry.firstWriteSeconds).min() ?? .min
        return try await shard.directory.open(
            output, tokens: compaction.tokens(of: part), firstWriteSeconds: firstWriteSeconds
        )
        .succeeding(compaction.inputs)
    }

    /// Makes a finished piece live and removes its token range from the inputs.
    private func replace(
        _ compaction: inout IncrementalCompaction, with output: LiveSSTable?, after part: CompactionPart
    ) async throws(StorageError) {
        let table: TableStore = compaction.table
        let added: [LiveSSTable] = output.map { [$0] } ?? []
        let rest: [LiveSSTable]
        do throws(StorageError) {
            rest = part.isLast ? [] : try await compaction.rest(after: part.end, in: shard)
        } catch {
            await shard.directory.discard(added, of: table)
            throw error
        }
        try await replace(compaction.inputs, with: added, keeping: rest, in: table)
        compaction.advance(past: part, keeping: rest)
    }

    /// - Parameter rest: what stays live of the inputs.
    private func replace(
        _ inputs: [LiveSSTable], with added: [LiveSSTable], keeping rest: [LiveSSTable], in table: TableStore
    ) async throws(StorageError) {
        let removed: [UInt64] = inputs.map(\.generation)
        do throws(StorageError) {
            try await shard.directory.editManifest {
                $0.replace(removed, with: (added + rest).map(\.entry), in: table.id)
            }
        } catch {
            // The edit may have reached the disk anyway, so keep the output until a later edit succeeds.
            for index in table.indexes { shard.directory.retire(index.remove(added.map(\.generation))) }
            for file in added {
                await file.table.close()
                shard.directory.addStray(file.generation)
            }
            shard.directory.release(rest.filter { file in !inputs.contains { $0.table === file.table } })
            throw error
        }
        table.replaceSSTables(removing: removed, adding: added + rest)
        let remainingGenerations: Set<UInt64> = Set(rest.map(\.generation))
        shard.directory.retire(inputs.filter { !remainingGenerations.contains($0.generation) })
        shard.directory.release(
            inputs.filter { file in
                remainingGenerations.contains(file.generation) && !rest.contains { $0.table === file.table }
            })
    }

    /// Replaces an SSTable with its partitions in `kept`, by copying their blocks if the formats allow it.
    func trim(_ file: LiveSSTable, to kept: TokenRanges, of table: TableStore) async throws(StorageError) {
        if kept.isEmpty { return try await drop([file], of: table) }
        guard shard.directory.copiesBlocks, file.table.isExtractable else {
            try await compact([file.generation], of: table, .cleanup)
            return
        }
        let owned: TokenRanges? = table.rangeState.owned
        let share: Double =
            Double(file.table.scale(try await file.table.byteCount(in: kept, shard.cache))) / Double(file.byteCount)
        let byteCount: Int = table.byteCountWithIndexes(of: file)
        let reservation: DiskReservation = try await shard.reserve(
            Int(Double(byteCount) * share * 17 / 16), for: .cleanup, of: table)
        defer { reservation.release() }
        let options: SSTableWriter.Options = try await table.extractOptions()
        try checkIsStillValid([file.generation], of: table)
        guard table.rangeState.owned == owned else { throw .cancelled }
        let running: ActiveCompaction = ActiveCompaction(
            CompactionRun(inputs: [file.table]), .cleanup, id: shard.host.makeID())
        table.compaction.begin(running)
        defer {
            table.compaction.end(running)
            running.resumeWaiters()
        }
        let writer: ExtractWriter = ExtractWriter(
            kept, .all, of: file.table, in: shard.directory.folder, disk: shard.host.disk, options: options)
        var result: CompactionResult = CompactionResult(of: running.run)
        result.outputs = try await Extraction(source: file.table, outputs: [writer], host: shard.host, loop: shard.loop)
            .run { (byteCount) throws(StorageError) in
                reservation.consume(byteCount)
                running.run.note(writtenByteCount: running.run.doneByteCount + byteCount)
                try await shard.throttle.spend(byteCount)
                if running.isCancelled { throw .cancelled }
            }.compactMap(\.self)
        var added: [LiveSSTable] = []
        for output in result.outputs {
            added.append(
                try await shard.directory.open(
                    output, tokens: file.entry.tokens, firstWriteSeconds: file.entry.firstWriteSeconds
                ).succeeding([file]))
        }
        await shard.maintenance.indexBuilder.index(added, of: table)
        if running.isCancelled {
            await shard.directory.discard(added, of: table)
            throw .cancelled
        }
        try await replace([file], with: added, keeping: [], in: table)
        table.compaction.noteCopy(
            of: file.generation, as: added.map(\.generation), live: table.sstables.map(\.generation))
        table.counters.compactedByteCount += result.outputByteCount
        onCompacted?(CompactionRecord(running, result, of: table.definition, at: shard.host.time.wallMicroseconds))
    }

    /// Drops SSTables that contain nothing to keep.
    func drop(_ files: [LiveSSTable], of table: TableStore) async throws(StorageError) {
        let removed: [UInt64] = files.map(\.generation)
        try await shard.directory.editManifest { $0.replace(removed, with: [], in: table.id) }
        table.replaceSSTables(removing: removed, adding: [])
        table.counters.droppedFileCount += files.count
        shard.directory.retire(files)
    }

    var compactions: [CompactionProgress] {
        shard.tableIDs.compactMap { shard.table($0) }.flatMap { table in
            table.compaction.active.map { running in
                let total: Int = running.run.inputByteCount
                return CompactionProgress(
                    id: running.id, kind: running.kind, keyspace: table.definition.keyspace,
                    table: table.definition.name, shard: shard.index, inputCount: running.run.inputCount,
                    totalByteCount: total, doneByteCount: min(total, running.run.doneByteCount))
            }
        }
    }

    /// Cancels the running compactions that match, and returns their number.
    func stopCompactions(_ matches: (CompactionProgress) -> Bool) -> Int {
        let chosen: [UUID] = compactions.filter(matches).map(\.id)
        for id in shard.tableIDs {
            for running in shard.table(id)?.compaction.active ?? [] where chosen.contains(running.id) {
                running.cancel()
            }
        }
        return chosen.count
    }
}

/// A running compaction, which other tasks can cancel and wait for.
///
/// `Sendable` is unchecked because it is used only on the shard's event loop.
final class ActiveCompaction: @unchecked Sendable {
    let run: CompactionRun
    let kind: CompactionKind
    let id: UUID
    private(set) var isCancelled = false
    var whenCancelled: () -> Void = {}
    var waiting: [UnsafeContinuation<Void, Never>] = []

    init(_ run: CompactionRun, _ kind: CompactionKind, id: UUID) {
        self.run = run
        self.kind = kind
        self.id = id
    }

    func cancel() {
        isCancelled = true
        run.cancel()
        whenCancelled()
    }

    func resumeWaiters() {
        for continuation in exchange(&waiting, with: []) { continuation.resume() }
    }
}
