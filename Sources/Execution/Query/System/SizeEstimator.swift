import Cluster
import Coordination
import DataModel
import Primitives
import Storage

/// Computes `system.size_estimates` and `system.table_estimates`, which Spark, Trino and Hadoop use to split scans.
///
/// Tokens are hashes, so a table's partitions are assumed to be spread evenly over the ranges that this node
/// replicates. As in Cassandra, a partition counts once for each SSTable that contains it.
struct SizeEstimator {
    let view: ClusterView
    let group: ShardGroup

    /// Returns at least the estimates that `commands` request.
    func estimates(_ commands: [ReadCommand], of estimatesTable: CompiledTable, in schema: Schema) async throws
        -> [SizeEstimate]
    {
        let scope: Schema = SchemaScope.of(commands, in: schema, table: estimatesTable)
        let (topology, local): (Topology, NodeID) = (view.topology, view.local)
        let localRanges: [RingRange] = SizeEstimator.localPrimaryRanges(of: local, topology)
        var estimates: [SizeEstimate] = []
        for keyspace in scope.sortedKeyspaces where !keyspace.isLocal && !keyspace.isVirtual {
            let placement: Placement = try topology.placement(
                forKeyspace: keyspace.name, replication: keyspace.replication)
            let primary: [RingRange] = placement.ranges.filter { $0.replicas.natural.first == local }.map(\.range)
            let share: Double = placement.shares[local] ?? 0
            for table in keyspace.visibleTables {
                let size: TableSize = try await size(of: table.id)
                estimates += size.spread(over: primary, .primary, table, replicatedShare: share)
                estimates += size.spread(over: localRanges, .localPrimary, table, replicatedShare: share)
            }
        }
        return estimates
    }

    private static func localPrimaryRanges(of local: NodeID, _ topology: Topology) -> [RingRange] {
        let tokens: [Token] = topology.owners.filter { $0.datacenter == topology.localDatacenter }.flatMap(\.tokens)
            .sorted()
        let localTokens: Set<Token> = Set(topology.member(local)?.tokens ?? [])
        return tokens.indices.filter { localTokens.contains(tokens[$0]) }.map { index in
            RingRange(after: tokens[index == 0 ? tokens.count - 1 : index - 1], through: tokens[index])
        }
    }

    private func size(of table: UUID) async throws -> TableSize {
        var size = TableSize()
        for shard in group.executors.indices {
            let statistics: TableStatistics? = try await group.run(on: shard) { $0.store.table(table)?.statistics }
            if let statistics { size.add(statistics) }
        }
        return size
    }
}

/// The size of a table on this node.
private struct TableSize {
    private var partitionCount = 0
    private var memtablePartitionCount = 0
    private var memtableByteCount = 0
    private var sstableByteCount = 0

    mutating func add(_ statistics: TableStatistics) {
        partitionCount += statistics.estimatedPartitionCount
        memtablePartitionCount += statistics.memtablePartitionCount
        memtableByteCount += statistics.memtableByteCount
        sstableByteCount += statistics.rawByteCount
    }

    /// The size of a memtable includes its overhead, so it is used only while there is no SSTable.
    private var meanPartitionByteCount: Int {
        let flushedCount: Int = partitionCount - memtablePartitionCount
        return flushedCount > 0 ? sstableByteCount / flushedCount : memtableByteCount / max(1, partitionCount)
    }

    /// Returns one estimate per range, and two for the range that wraps around.
    ///
    /// - Parameter replicatedShare: the fraction of the ring for which this node stores the table, from 0 to 1.
    func spread(
        over ranges: [RingRange], _ type: SizeEstimate.RangeType, _ table: TableDefinition, replicatedShare: Double
    ) -> [SizeEstimate] {
        let density: Double = replicatedShare > 0 ? Double(partitionCount) / replicatedShare : 0
        var (covered, counted): (Double, Int64) = (0, 0)
        var estimates: [SizeEstimate] = []
        for range in ranges.flatMap(\.unwrapped) {
            // Round the running total, so that a small table's estimates do not all round to zero.
            covered += range.share
            let total = Int64(min(1e18, (covered * density).rounded()))
            estimates.append(
                SizeEstimate(
                    keyspace: table.keyspace, table: table.name, rangeType: type, rangeStart: range.start,
                    rangeEnd: range.end, meanPartitionByteCount: Int64(meanPartitionByteCount),
                    partitionCount: total - counted))
            counted = total
        }
        return estimates
    }
}
