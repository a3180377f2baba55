import LoadGeneration

/// Tracks which server shards each client thread has a connection to.
struct ShardCoverage {
    private let threadCount: Int
    /// The shard count of each node; 0 for a node that does not advertise shards.
    private var shardCounts: [Int: Int] = [:]
    /// The connected (thread, node, shard) triples.
    private var connectedShards: Set<[Int]> = []

    init(threadCount: Int) {
        self.threadCount = threadCount
    }

    mutating func add(node: Int, _ shard: ConnectionShard?, thread: Int) {
        shardCounts[node] = max(shardCounts[node] ?? 0, Int(min(shard?.count ?? 0, 1 << 16)))
        if let shard { connectedShards.insert([thread, node, Int(clamping: shard.index)]) }
    }

    var summary: String {
        let total: Int = shardCounts.values.reduce(0, +) * threadCount
        guard total > 0 else { return "routing by node: no node advertises its shards" }
        let unshardedCount: Int = shardCounts.values.count { $0 == 0 }
        let text: String =
            "routing by node and shard"
            + (unshardedCount > 0 ? ", by node only for \(unshardedCount) of \(shardCounts.count) nodes" : "")
        guard connectedShards.count < total else { return text }
        return text
            + "; only \(connectedShards.count) of \(total) thread-shard pairs have a connection: raise --connections"
    }
}
