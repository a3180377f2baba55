/// Divides a node's memory among its uses (docs/operating/sizing.md). The rest is for connections, the schema, the
/// metadata of SSTables and the program.
package struct MemoryBudget: Sendable, Equatable {
    package let byteCount: Int
    private let shardCount: Int

    /// - Parameters:
    ///   - configured: the value of `memory_budget`, or nil for half of `available`. The other half is left to the page cache.
    ///   - available: the memory of the container or machine.
    package init(configured: Int?, available: Int, shardCount: Int) {
        self.shardCount = shardCount
        self.byteCount = max(configured ?? available / 2, 256 << 20, shardCount * (16 << 20))
    }

    /// Larger memtables would save little compaction, and take longer to replay.
    package var memtables: Int { min(byteCount / 4, max(2, shardCount) * (128 << 20)) }

    package var blockCache: Int { byteCount / 8 }

    /// Running reads and unsent responses, as a coordinator and as a replica.
    package var reads: Int { byteCount / 16 * 3 }

    package var requests: Int { byteCount / 16 }

    /// Compaction, repair and index builds.
    package var backgroundWork: Int { byteCount / 8 }

    package var connectionCount: Int { min(byteCount >> 16, 1_000_000) }

    /// Disk space. With less, the commit log would force flushes before the memtables are full.
    package func commitLog(freeByteCount: Int) -> Int { max(min(2 * memtables, 8 << 30, freeByteCount / 8), 1 << 30) }

    /// Returns what `auto` stands for in a setting, or nil if the budget does not determine it.
    func text(of setting: Setting, freeByteCount: Int) -> String? {
        if setting == .nativeTransportMaxConcurrentConnections { return "\(connectionCount)" }
        let shares: [Setting: Int] = [
            .memoryBudget: byteCount, .memtableHeapSpace: memtables, .fileCacheSize: blockCache,
            .nativeTransportMaxRequestDataInFlight: requests,
            .commitlogTotalSpace: commitLog(freeByteCount: freeByteCount),
        ]
        return shares[setting].map { "\($0 >> 20)MiB" }
    }
}

extension NodeConfiguration {
    /// Why the node may use more memory than the operator expects, or nil.
    package var memoryWarning: String? {
        let budget: MemoryBudget = memoryBudget
        if budget.byteCount > min(self[.memoryBudget], machine.memoryByteCount) + 1 << 20 {
            return
                "The memory budget is \(budget.byteCount >> 20) MiB, which is more than memory_budget or the machine allows. "
                + "A node needs 256 MiB, and 16 MiB for each shard"
        }
        let given: [Int] = [
            self[.memtableHeapSpace], self[.fileCacheSize], self[.nativeTransportMaxRequestDataInFlight],
        ]
        guard given.reduce(0, { $0 + $1 >> 20 }) > budget.byteCount >> 21 else { return nil }
        return
            "memtable_heap_space, file_cache_size and native_transport_max_request_data_in_flight take more than half of the "
            + "memory budget of \(budget.byteCount >> 20) MiB, so the node may exceed it. Lower them, or raise memory_budget"
    }
}
