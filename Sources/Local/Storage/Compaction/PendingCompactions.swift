import DataModel

/// Measures the compactions that a table needs on one shard.
struct PendingCompactions {
    static let urgentDepth: Int = CompactionBackpressure.throttleDepth / 2

    let table: TableStore

    var backlog: CompactionBacklog {
        var backlog: CompactionBacklog = CompactionBacklog()
        for request in table.compactionRequests where request.kind != .clean && !request.kind.isInspection {
            backlog.compactionCount += 1
            backlog.fileCount += request.generations.count
            backlog.byteCount += request.byteCount
        }
        return backlog
    }

    /// Whether writes will soon be throttled unless the table is compacted.
    var areUrgent: Bool { depth >= PendingCompactions.urgentDepth }

    /// The maximum number of SSTables that cover one token and are being compacted or awaiting compaction.
    var depth: Int {
        var pending: Set<UInt64> = Set(table.compaction.claims.flatMap(\.backlog))
        for request in table.compactionRequests
        where [.compact, .compactWhileIdle, .survey, .removeGarbage].contains(request.kind) {
            pending.formUnion(Set(request.generations).subtracting(request.settledGenerations))
        }
        let files: [LiveSSTable] = table.sstables.filter { pending.contains($0.generation) && !$0.isShared }
        // Time windows count by themselves: a stream adds an SSTable to every one, whatever the rate of writes.
        return Dictionary(grouping: files, by: table.window).values.map { OverlapSet.depth($0.map(\.entry.tokens)) }
            .max() ?? 0
    }
}
