import DataModel
import Environment
import Primitives

/// Creating, truncating and dropping tables.
extension ShardStore {
    /// Removes all data of a table. Writes made after this call starts are kept.
    ///
    /// - Parameter isDropped: whether the table is being dropped. Its commit log records are then never replayed.
    /// - Throws: `.cancelled`, without having removed anything, if the deadline passes first.
    func truncate(_ table: TableStore, isDropped: Bool, by deadline: Deadline? = nil) async throws(StorageError) {
        // Stop logging writes to the table, because such records would never be marked as flushed.
        if isDropped { table.isDropped = true }
        await maintenance.scheduler.stopCompaction(of: table)
        defer { table.compaction.removeBarrier() }
        await maintenance.flusher.flushGate.enter()
        defer { maintenance.flusher.flushGate.leave() }
        // A drop that waited for another drop must not touch a new table with the same ID.
        guard self.table(table.id) === table else { return }
        if deadline?.forbidsStart(host.time) == true { throw .cancelled }
        // Count it even if the edit fails, because the edit may have reached the disk.
        table.counters.truncationCount += 1
        if !isDropped { observer?.truncated(table) }
        _ = maintenance.flusher.freeze(table)
        let discardedMemtables: [FrozenMemtable] = table.frozen
        let files: [LiveSSTable] = table.sstables
        let lost: [UInt64] = table.rangeState.lostFiles.map(\.entry.generation)
        let position: LogPosition = lastLogged
        do throws(StorageError) {
            try await table.change(nil) { () throws(StorageError) in
                try await directory.editManifest { manifest in
                    manifest.truncate(table.id, at: position, isDropped: isDropped)
                    ShardRanges(self).apply(.filled, to: .all, of: table, in: &manifest)
                    if !isDropped { directory.renewCounterID(of: table.definition, in: &manifest) }
                }
                for memtable in discardedMemtables {
                    maintenance.flusher.forget(memtable, of: table)
                    memtable.resumeWaiters(nil)
                }
                table.replaceSSTables(removing: files.map(\.generation) + lost, adding: [])
                ShardRanges(self).load(table)
            }
        } catch {
            if !isDropped { observer?.truncationFailed(table) }
            maintenance.flusher.startFlusher()
            throw error
        }
        table.compaction.clearFailure()
        let unlisted: [LiveSSTable] = discardedMemtables.compactMap(\.file)
        for index in table.indexes { directory.retire(index.remove(unlisted.map(\.generation))) }
        directory.retire(files + unlisted)
        for generation in lost { await directory.removeUnlisted(generation) }
        logFlushed(table.id, upTo: position)
        if isDropped { removeTable(table.id) }
    }

    /// Whether this shard's data under a table's ID belongs to a dropped table.
    func holdsPredecessor(of definition: TableDefinition) -> Bool {
        guard let table = table(definition.id) else { return false }
        return table.isDropped || directory.manifest.table(definition.id)?.incarnation ?? 0 < definition.incarnation
    }

    /// Adds a table or updates its definition. The data of a predecessor with the same ID is removed first.
    func create(_ definition: TableDefinition, isLogged: Bool) async throws(StorageError) {
        let id: UUID = definition.id
        if holdsPredecessor(of: definition), let old = table(id) { try await truncate(old, isDropped: true) }
        let entry: ShardManifest.Table? = directory.manifest.table(id)
        // Durable before the first write, so that no write of this incarnation is mistaken for a predecessor's.
        if entry?.isDropped == true || entry?.incarnation ?? 0 < definition.incarnation {
            try await directory.editManifest { manifest in
                manifest.change(id) { table in
                    table.isDropped = false
                    table.incarnation = max(table.incarnation, definition.incarnation)
                }
                directory.renewCounterID(of: definition, in: &manifest)
            }
        }
        defer { if let table = table(id) { ShardRanges(self).load(table) } }
        guard let table = table(id) else { return addTable(TableStore(definition, isLogged: isLogged, shard: self)) }
        table.replaceDefinition(definition)
        table.isLogged = isLogged
        table.isOrphan = false
    }

}
