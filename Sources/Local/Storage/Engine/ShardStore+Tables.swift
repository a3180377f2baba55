import DataModel
import Environment
import Primitives

/// Creating, truncating and dropping tables.
extension ShardStore {
    /// Removes everything that a table has. What is written from this call on stays.
    ///
    /// - Parameter isDropped: the table is not to come back: what the log has of it is not replayed either.
    func truncate(_ table: TableStore, isDropped: Bool) async throws(StorageError) {
        // From here on nothing is logged for it: nobody would ever mark such a record as flushed.
        if isDropped { table.isDropped = true }
        await maintenance.scheduler.stopCompaction(of: table)
        defer { table.compactionBarrierCount -= 1 }
        await maintenance.flusher.flushGate.enter()
        defer { maintenance.flusher.flushGate.leave() }
        // A drop that has waited for another one must not touch a new table with the same id.
        guard self.table(table.id) === table else { return }
        // Counted even when the edit fails: the disk may have taken it.
        table.truncationCount += 1
        if !isDropped { observer?.truncated(table) }
        _ = maintenance.flusher.freeze(table)
        let doomed: [FrozenMemtable] = table.frozen
        let files: [LiveSSTable] = table.sstables
        let lost: [UInt64] = table.lostFiles.map(\.entry.generation)
        let position: LogPosition = lastLogged
        do throws(StorageError) {
            try await table.change(nil) { () throws(StorageError) in
                try await directory.editManifest { manifest in
                    manifest.truncate(table.id, at: position, isDropped: isDropped)
                    if !isDropped { directory.renewCounterID(of: table.definition, in: &manifest) }
                }
                for memtable in doomed {
                    maintenance.flusher.forget(memtable, of: table)
                    memtable.tellWaiting(nil)
                }
                table.replaceSSTables(removing: files.map(\.generation) + lost, adding: [])
            }
        } catch {
            if !isDropped { observer?.truncationFailed(table) }
            maintenance.flusher.startFlusher()
            throw error
        }
        table.postponed = nil
        let unlisted: [LiveSSTable] = doomed.compactMap(\.file)
        for index in table.indexes { directory.retire(index.remove(unlisted.map(\.generation))) }
        directory.retire(files + unlisted)
        for generation in lost { await directory.removeUnlisted(generation) }
        logFlushed(table.id, upTo: position)
        if isDropped { removeTable(table.id) }
    }

    /// Whether what this shard has under a table's id belongs to a table that was dropped.
    func holdsPredecessor(of definition: TableDefinition) -> Bool {
        guard let table = table(definition.id) else { return false }
        return table.isDropped || directory.manifest.table(definition.id)?.incarnation ?? 0 < definition.incarnation
    }

    /// Takes in a table, or a new definition of it. The data of a predecessor with the same id is removed first.
    func create(_ definition: TableDefinition, isLogged: Bool) async throws(StorageError) {
        let id: UUID = definition.id
        if holdsPredecessor(of: definition), let old = table(id) { try await truncate(old, isDropped: true) }
        let entry: ShardManifest.Table? = directory.manifest.table(id)
        // Durable before the first write, so that no write of this incarnation is ever taken for a predecessor's.
        if entry?.isDropped == true || entry?.incarnation ?? 0 < definition.incarnation {
            try await directory.editManifest { manifest in
                manifest.change(id) { table in
                    table.isDropped = false
                    table.incarnation = max(table.incarnation, definition.incarnation)
                }
                directory.renewCounterID(of: definition, in: &manifest)
            }
        }
        guard let table = table(id) else { return addTable(TableStore(definition, isLogged: isLogged, shard: self)) }
        table.replaceDefinition(definition)
        table.isLogged = isLogged
        table.isOrphan = false
    }

}
