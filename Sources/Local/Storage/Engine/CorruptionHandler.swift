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
    let foundSeconds: Int64

    /// The tokens whose data is or may be missing.
    var missing: TokenRanges {
        (isReadable ? lost ?? TokenRanges([entry.tokens]) : TokenRanges([entry.tokens])).subtracting(entry.discarded)
    }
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
            isReadable: false, foundSeconds: shard.host.time.wallSeconds)
        reportCorruption(entry.generation, of: table)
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
            entry: file.entry, path: file.table.path, reason: reason, isReadable: true,
            foundSeconds: shard.host.time.wallSeconds)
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
                    guard await shard.host.time.tick(CorruptionHandler.retryDelay) else { return }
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
            reason: file.reason, isReadable: file.isReadable, lost: file.lost, tokens: file.entry.tokens)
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
        guard table.rangeState.corruptSSTables[generation] != nil else { return TokenRanges.none }
        if let known = table.rangeState.corruptSSTables[generation]?.lost { return known }
        table.rangeState.corruptSSTables[generation]?.lost = lost
        // Cached hashes would claim rows that cannot be read.
        for run in lost.runs { table.markChanged(run) }
        reportCorruption(generation, of: table)
        return lost
    }

    /// Schedules an SSTable for reexamination if it could not be opened before and now can.
    func forgetLoss(ifReturned generation: UInt64, of table: TableStore) async throws(StorageError) {
        guard let corruptSSTable = table.rangeState.corruptSSTables[generation], !corruptSSTable.isReadable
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
        table.rangeState.corruptSSTables[generation]?.isReadable = true
        table.replaceSSTables(removing: [], adding: [LiveSSTable(file.table, entry: current.entry)])
        return lost
    }

    /// Reexamines the corrupt SSTables whose loss is known, because unreadable sectors may have become readable again.
    func examineAgain(_ table: TableStore) {
        let known: [UInt64] = table.rangeState.corruptSSTables.filter { $0.value.lost != nil }.map(\.key).sorted()
        for generation in known { table.rangeState.corruptSSTables[generation]?.lost = nil }
        scheduleExamination(at: known, of: table)
    }
}
