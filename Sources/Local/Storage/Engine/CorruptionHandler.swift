import DataModel
import Environment
import Primitives

/// A table's record of a corrupt SSTable.
struct CorruptSSTable: Sendable {
    var entry: ShardManifest.File
    let path: String
    let reason: StorageError
    /// Whether the SSTable is open and its intact parts are served.
    var isReadable: Bool
    /// The tokens with unreadable data. Nil until the entire SSTable has been examined.
    var lost: TokenRanges?
    /// Whether rows from an incomplete replica are live in those tokens. Some of them may be deleted ones.
    var isTainted = false

    /// The tokens in which all reads fail, and not only those that meet a corrupt block.
    var refused: [ClosedRange<Token>] { !isReadable ? [entry.tokens] : isTainted ? lost?.runs ?? [entry.tokens] : [] }
}

/// Quarantines the corrupt SSTables of one shard and determines which tokens they have lost.
///
///     corruption ─▶ quarantined: excluded from compaction, reads of the corrupt parts fail
///                ─▶ read in full, without its index if necessary, to find the lost tokens
///                ─▶ none lost: rewritten immediately
///                   some lost: healed from other replicas, or scrubbed (rewritten without them)
///
/// The manifest lists the SSTable until it is healed, so that even after a restart its missing rows are not mistaken
/// for rows that never existed.
///
/// `Sendable` is unchecked because it is used only on the shard's event loop.
final class CorruptionHandler: @unchecked Sendable {
    private static var retryDelay: Duration { .seconds(10) }

    private unowned let shard: ShardStore
    /// The background scrubber. Nil until the engine is open.
    var scrubber: BackgroundScrubber?

    init(_ shard: ShardStore) {
        self.shard = shard
    }

    /// Quarantines an SSTable that could not be opened at startup.
    func quarantine(_ entry: ShardManifest.File, of table: TableStore, _ reason: StorageError) {
        table.rangeState.corruptSSTables[entry.generation] = CorruptSSTable(
            entry: entry, path: shard.directory.folder + "/" + SSTableName.file(entry.generation), reason: reason,
            isReadable: false, isTainted: entry.deletions == .tainted)
        reportCorruption(entry.generation, of: table)
    }

    /// Records that a corrupt commit log may have held this node's only copy of writes to these tables. Reads of the
    /// tables fail until the data has been fetched from other replicas.
    ///
    /// This is modeled as a missing SSTable: a zero-byte placeholder stays in the manifest until the tables are healed.
    func recordCommitLogLoss(of tables: [TableStore], _ reason: StorageError) async throws(StorageError) {
        let unmarkedTables: [TableStore] = tables.filter { table in
            !(shard.directory.manifest.table(table.id)?.files.contains {
                $0.byteCount == 0 && $0.tokens == shard.tokens && $0.gainedSeconds == nil
            } ?? false)
        }
        let entries: [(table: TableStore, file: ShardManifest.File)] = unmarkedTables.map { table in
            let generation: UInt64 = shard.directory.allocateGeneration()
            return (table, ShardManifest.File(generation: generation, byteCount: 0, tokens: shard.tokens))
        }
        try await shard.directory.editManifest { manifest in
            for (table, file) in entries { manifest.change(table.id) { $0.files.append(file) } }
        }
        for (table, file) in entries { quarantine(file, of: table, reason) }
    }

    /// Marks tokens of tables as incomplete, durably, as if SSTables that covered them were missing.
    func markIncomplete(
        _ ranges: TokenRanges, of tables: [TableStore], isGained: Bool, reason: String
    ) async throws(StorageError) {
        let runs: [ClosedRange<Token>] = ranges.clamped(to: shard.tokens).runs
        let entries: [(table: TableStore, file: ShardManifest.File)] = tables.flatMap { table in
            runs.map { run -> (table: TableStore, file: ShardManifest.File) in
                var file = ShardManifest.File(
                    generation: shard.directory.allocateGeneration(), byteCount: 0, tokens: run)
                if isGained { file.firstWriteSeconds = shard.host.time.wallSeconds }
                return (table, file)
            }
        }
        if entries.isEmpty { return }
        // A truncation holds this gate while it reads the list of SSTables.
        await shard.maintenance.flusher.flushGate.enter()
        defer { shard.maintenance.flusher.flushGate.leave() }
        try await shard.directory.editManifest { manifest in
            for (table, file) in entries where !table.isDropped { manifest.change(table.id) { $0.files.append(file) } }
        }
        for (table, file) in entries where !table.isDropped {
            let path: String = shard.directory.folder + "/" + SSTableName.file(file.generation)
            quarantine(file, of: table, .damaged(file: path, offset: 0, reason: reason))
            scheduleExamination(at: [file.generation], of: table)
        }
    }

    /// Subscribes to corruption that reads find in a live SSTable.
    func watch(_ file: LiveSSTable, of table: TableStore) {
        let (loop, id, generation): (any Loop, UUID, UInt64) = (shard.loop, table.id, file.generation)
        file.table.observeCorruption { [weak anchor = shard.anchor] reason in
            loop.execute { [weak anchor] in
                guard let shard = anchor?.shard, let table = shard.table(id) else { return }
                shard.maintenance.corruption.corruptionFound(in: generation, of: table, reason)
            }
        }
        guard let corruption = file.table.toleratedCorruption else { return }
        // No data is lost, and the next compaction rewrites the SSTable.
        shard.health.quarantine(
            QuarantinedSSTable(
                path: file.table.path, table: table.id, name: table.displayName, shard: shard.index,
                generation: generation,
                reason: corruption, isReadable: true, lost: TokenRanges.none, tokens: file.entry.tokens))
    }

    /// Records corruption that a read has found in a live SSTable.
    func corruptionFound(in generation: UInt64, of table: TableStore, _ reason: StorageError) {
        guard !shard.isClosed, table.rangeState.corruptSSTables[generation] == nil,
            let file = table.sstables.first(where: { $0.generation == generation })
        else { return }
        table.rangeState.corruptSSTables[generation] = CorruptSSTable(
            entry: file.entry, path: file.table.path, reason: reason, isReadable: true)
        reportCorruption(generation, of: table)
        // The other SSTables are compacted without it.
        shard.maintenance.scheduler.requestCompaction(table)
        scheduleExamination(at: [generation], of: table)
    }

    /// Records corruption that a compaction has found in the live SSTable at a path.
    func recordCorruption(of path: String, in table: TableStore, _ reason: StorageError) {
        guard let file = table.sstables.first(where: { $0.table.path == path }) else { return }
        corruptionFound(in: file.generation, of: table, reason)
    }

    /// Quarantines again the readable SSTables whose healing from an incomplete replica was cut short by a restart.
    func resumeInterruptedHealing(of table: TableStore) {
        for file in table.sstables where file.entry.deletions == .tainted {
            corruptionFound(
                in: file.generation, of: table,
                .damaged(file: file.table.path, offset: 0, reason: "its healing was interrupted"))
            table.rangeState.corruptSSTables[file.generation]?.isTainted = true
        }
    }

    /// Examines quarantined SSTables in the background, and rewrites those that have lost no data.
    func scheduleExamination(at generations: [UInt64], of table: TableStore) {
        if generations.isEmpty { return }
        shard.host.background.run("look at damaged files", on: shard.loop) { [self, shard] in
            for generation in generations {
                while !shard.isClosed, table.rangeState.corruptSSTables[generation] != nil {
                    do throws(StorageError) {
                        let lost: TokenRanges = try await examine(generation, of: table)
                        if lost.isEmpty, let file = quarantinedSSTable(generation, of: table),
                            try await TableHealer(table, in: shard).rewriteCorrupt(generation, without: lost) != nil
                        {
                            shard.health.report(.sstableRewritten(file))
                        }
                        break
                    } catch {
                        // The disk is failing or full, or the table is being truncated. Retry after a delay.
                    }
                    do { try await shard.host.time.sleep(for: CorruptionHandler.retryDelay) } catch { return }
                }
            }
        }
    }

    private func reportCorruption(_ generation: UInt64, of table: TableStore) {
        guard let file = quarantinedSSTable(generation, of: table) else { return }
        shard.health.quarantine(file)
        if let lost = file.lost, !lost.isEmpty { shard.health.report(.tokensLost(file)) }
    }

    func quarantinedSSTable(_ generation: UInt64, of table: TableStore) -> QuarantinedSSTable? {
        guard let file = table.rangeState.corruptSSTables[generation] else { return nil }
        return QuarantinedSSTable(
            path: file.path, table: table.id, name: table.displayName, shard: shard.index, generation: generation,
            reason: file.reason, isReadable: file.isReadable, lost: file.lost, tokens: file.entry.tokens,
            gainedSeconds: file.entry.gainedSeconds)
    }

    /// Determines which tokens a corrupt SSTable has lost.
    @discardableResult
    func examine(_ generation: UInt64, of table: TableStore) async throws(StorageError) -> TokenRanges {
        guard let corruptSSTable = table.rangeState.corruptSSTables[generation] else { return TokenRanges.none }
        if let known = corruptSSTable.lost { return known }
        let lost: TokenRanges
        if let file = table.sstables.first(where: { $0.generation == generation }) {
            lost = try await file.table.findUnreadableTokens()
        } else {
            lost = try await recover(corruptSSTable, of: table)
        }
        // More of the SSTable may have been unreadable when the rows were fetched.
        if !lost.contains(corruptSSTable.entry.tokens), table.rangeState.corruptSSTables[generation]?.isTainted == true
        {
            try await keepTaint(of: corruptSSTable, in: table)
        }
        guard table.rangeState.corruptSSTables[generation] != nil else { return TokenRanges.none }
        if let known = table.rangeState.corruptSSTables[generation]?.lost { return known }
        table.rangeState.corruptSSTables[generation]?.lost = lost
        // Cached hashes would claim rows that cannot be read.
        for run in lost.runs { table.markChanged(run) }
        reportCorruption(generation, of: table)
        return lost
    }

    /// Keeps a reappeared SSTable's tokens incomplete, because deleted rows may have been fetched in its absence.
    private func keepTaint(of file: CorruptSSTable, in table: TableStore) async throws(StorageError) {
        try await markIncomplete(
            TokenRanges([file.entry.tokens]), of: [table], isGained: false, reason: "its healing was interrupted")
    }

    /// Schedules an SSTable for reexamination if it could not be opened before and now can.
    func forgetLoss(ifReturned generation: UInt64, of table: TableStore) async throws(StorageError) {
        guard let corruptSSTable = table.rangeState.corruptSSTables[generation], !corruptSSTable.isReadable,
            corruptSSTable.entry.byteCount > 0
        else {
            return
        }
        do throws(StorageError) {
            let file: LiveSSTable = try await LiveSSTable.open(
                corruptSSTable.entry, folder: shard.directory.folder, disk: shard.host.disk, of: table.id)
            await file.table.close()
        } catch {
            guard case .damaged = error else { throw error }
            return
        }
        table.rangeState.corruptSSTables[generation]?.lost = nil
    }

    /// Retries opening an SSTable, and serves whatever can be salvaged.
    ///
    /// - Returns: the tokens with lost data, which are all of the entry's tokens if nothing is salvaged.
    private func recover(_ corruptSSTable: CorruptSSTable, of table: TableStore) async throws(StorageError)
        -> TokenRanges
    {
        let (generation, all): (UInt64, TokenRanges) = (
            corruptSSTable.entry.generation, TokenRanges([corruptSSTable.entry.tokens])
        )
        var (file, lost): (LiveSSTable?, TokenRanges) = (nil, all)
        do throws(StorageError) {
            // The disk failure may have been transient.
            file = try await LiveSSTable.open(
                corruptSSTable.entry, folder: shard.directory.folder, disk: shard.host.disk, of: table.id)
            lost = TokenRanges.none
        } catch {
            guard case .damaged = error else { throw error }
            do throws(StorageError) {
                let found: SalvagedTable? = try await SSTable.salvage(
                    path: corruptSSTable.path, disk: shard.host.disk, clip: corruptSSTable.entry.tokens, of: table.id)
                file = found.map { LiveSSTable($0.table, entry: corruptSSTable.entry) }
                lost = found?.lost ?? all
            } catch .disk(.notFound) {
                return all
            }
        }
        guard let file else { return all }
        // Another task may have recovered it first, or the table may have been truncated.
        guard !shard.isClosed, let current = table.rangeState.corruptSSTables[generation], !current.isReadable,
            shard.table(table.id) === table
        else {
            await file.table.close()
            return lost
        }
        guard current.entry.discarded.isEmpty else {
            do throws(StorageError) {
                if current.isTainted { try await keepTaint(of: current, in: table) }
            } catch {
                await file.table.close()
                throw error
            }
            try await DeferredCleanup(table: table, shard: shard)
                .finish(LiveSSTable(file.table, entry: current.entry), lost: lost)
            return TokenRanges.none
        }
        table.rangeState.corruptSSTables[generation]?.isReadable = true
        table.replaceSSTables(removing: [], adding: [file])
        return lost
    }

    /// Reexamines the corrupt SSTables whose loss is known, because unreadable sectors may have become readable again.
    func examineAgain(_ table: TableStore) {
        let known: [UInt64] = table.rangeState.corruptSSTables.filter { $0.value.lost != nil }.map(\.key).sorted()
        for generation in known { table.rangeState.corruptSSTables[generation]?.lost = nil }
        scheduleExamination(at: known, of: table)
    }
}
