import DataModel
import Environment
package import Primitives

/// The size and build progress of an index on this node, summed over all shards.
package struct IndexState: Sendable {
    package var byteCount = 0
    package var entryCount = 0
    package var fileCount = 0
    /// The number of SSTables that are not indexed yet. Searches scan them instead.
    package var unindexedSSTableCount = 0
    package var unindexedByteCount = 0

    package init() {}
}

extension StorageEngine {
    /// Returns the states of a table's indexes, by name.
    package func indexStates(table id: UUID) async throws(StorageError) -> [String: IndexState] {
        var states: [String: IndexState] = [:]
        for shard in shards {
            let call = LoopCall<[String: IndexState]>("look at indexes", on: shard.loop, of: host) {
                shard.table(id)?.indexStates ?? [:]
            }
            for (name, part) in try await call.value() {
                states[name, default: IndexState()].byteCount += part.byteCount
                states[name, default: IndexState()].entryCount += part.entryCount
                states[name, default: IndexState()].fileCount += part.fileCount
                states[name, default: IndexState()].unindexedSSTableCount += part.unindexedSSTableCount
                states[name, default: IndexState()].unindexedByteCount += part.unindexedByteCount
            }
        }
        return states
    }

    /// Rebuilds index files.
    ///
    /// - Parameter names: the indexes to rebuild, or empty for all indexes of the table.
    package func rebuildIndexes(table id: UUID, names: [String]) async throws(StorageError) {
        try await onEachShard("rebuild indexes") { (shard) throws(StorageError) in
            guard let table = shard.table(id) else { return }
            try await shard.maintenance.flusher.flush(table)
            for index in table.indexes where names.isEmpty || names.contains(index.definition.name) {
                for file in table.sstables {
                    try await shard.maintenance.indexBuilder.rebuild(index, for: file, of: table)
                }
            }
        }
    }
}

extension TableStore {
    fileprivate var indexStates: [String: IndexState] {
        var states: [String: IndexState] = [:]
        for index in indexes {
            var state = IndexState()
            for file in index.files.values {
                state.fileCount += 1
                state.byteCount += file.byteCount
                // One row of each file is the placeholder.
                state.entryCount += max(0, file.statistics.rowCount - 1)
            }
            let missing: [LiveSSTable] = unindexedSSTables(index)
            state.unindexedSSTableCount = missing.count
            state.unindexedByteCount = missing.reduce(0) { $0 + $1.byteCount }
            states[index.definition.name] = state
        }
        return states
    }
}
