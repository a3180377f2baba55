import Environment
package import Primitives

extension StorageEngine {
    /// Returns a number that changes with every write and truncation.
    package func changeCount() async -> Int {
        var total: Int = 0
        for shard in shards {
            total &+= await shard.loop.value { () -> Int in
                shard.tableIDs.compactMap(shard.table).reduce(0) { (sum: Int, table: TableStore) -> Int in
                    sum &+ table.counters.writeCount &+ Int(table.counters.truncationCount)
                }
            }
        }
        return total
    }

    /// Returns the largest partitions in the SSTables of each table that has any. It reads nothing from disk.
    package func largestPartitions() async throws(StorageError) -> [UUID: [LargePartition]] {
        let parts: [[(UUID, [LargePartition])]] = try await fromEachShard("list large partitions") { shard in
            shard.tableIDs.compactMap(shard.table).compactMap { table in
                let found: [LargePartition] = table.sstables.flatMap(\.table.visibleLargePartitions)
                return found.isEmpty ? nil : (table.id, found)
            }
        }
        return Dictionary(parts.joined(), uniquingKeysWith: +).mapValues(LargePartition.largest)
    }
}
