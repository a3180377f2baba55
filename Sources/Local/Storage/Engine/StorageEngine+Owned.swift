package import DataModel
package import Primitives

/// The token ranges that this node owns according to the ring.
extension StorageEngine {
    /// Sets the owned token ranges (nil for all tokens) of the given tables (nil for all tables). From now on,
    /// compactions omit partitions outside them, and a background cleanup removes those from SSTables and memtables.
    /// Removed data stays in a snapshot for a day.
    ///
    /// The setting is not persisted. After a restart, all data is kept until it is set again. Do not set it while any
    /// node may still need the data that it removes.
    package func setOwnedRanges(_ ranges: TokenRanges?, tables: [UUID]?) async throws(StorageError) {
        try await onEachShard("set owned ranges") { (shard) throws(StorageError) in
            for id in tables ?? shard.tableIDs {
                if let table = shard.table(id) { await shard.setOwned(ranges, of: table) }
            }
        }
    }

    /// Lets manifests record what a cleanup could not remove (`DeferredCleanup`). Called after each start.
    package func allowDeferredCleanup() async throws(StorageError) {
        try await onEachShard("allow deferred cleanup") { (shard) in shard.directory.defersCleanup = true }
    }

    /// Immediately removes unowned data from the given tables, or from all tables if nil.
    ///
    /// - Returns: the number of SSTables that were rewritten or removed.
    @discardableResult
    package func cleanup(tables: [UUID]? = nil) async throws(StorageError) -> Int {
        let counts: [Int] = try await fromEachShardAsync("clean up tables") { (shard) throws(StorageError) in
            var count = 0
            for id in tables ?? shard.tableIDs {
                if let table = shard.table(id) { count += try await shard.clean(table) }
            }
            return count
        }
        return counts.reduce(0, +)
    }
}
