import Environment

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
}
