import Cluster
import DataModel
import Environment
import Logging
import NodeRuntime
import Query
import Storage

/// Checks new SSTables against the guardrails on partitions and collections. As in Cassandra, violations are only reported:
/// the data has been acknowledged.
///
/// It reads finished SSTables, so flushes and compactions do no extra work. It also logs large partitions.
struct SSTableWatch: Sendable {
    private static let interval: Duration = .seconds(10)
    private static let guardrails: [ThresholdGuardrail] = [
        .partitionSize, .partitionTombstones, .collectionSize, .itemsPerCollection,
    ]

    let services: Node.Services
    let log: Logger

    func run() async {
        let time: any TimeSource = services.host.time
        var sinceSeconds: Int64 = time.wallSeconds
        var checked: Set<String> = []
        var partitions: LargePartitionLog = LargePartitionLog()
        // These calls fail only when the node stops.
        while await time.tick(SSTableWatch.interval) {
            if let largest = try? await services.engine.largestPartitions(),
                let metadata = services.metadata.current
            {
                partitions.note(largest, metadata.schema, to: log)
            }
            if SSTableWatch.guardrails.contains(where: services.group.guardrails.settings.isSet) {
                checked = (try? await checkAll(since: sinceSeconds, except: checked)) ?? checked
            } else {
                (sinceSeconds, checked) = (time.wallSeconds, [])
            }
        }
    }

    /// - Returns: the paths of the live SSTables that have been checked.
    private func checkAll(since seconds: Int64, except checked: Set<String>) async throws -> Set<String> {
        var live: Set<String> = []
        let keyspaces: [KeyspaceDefinition] = services.metadata.current?.schema.sortedKeyspaces ?? []
        for table in keyspaces.filter({ !SystemKeyspaceNames.isSystem($0.name) }).flatMap(\.visibleTables) {
            for shard in services.group.executors.indices {
                let paths: [String] = try await sstables(of: table, shard).filter {
                    $0.statistics.createdSeconds >= seconds
                }.map(\.path)
                live.formUnion(paths)
                for path in paths where !checked.contains(path) {
                    // One at a time, because a reference keeps a compacted SSTable on disk.
                    guard let sstable = try await sstables(of: table, shard).first(where: { $0.path == path }) else {
                        continue
                    }
                    try await check(sstable, of: table)
                }
            }
        }
        return live
    }

    private func sstables(of table: TableDefinition, _ shard: Int) async throws -> [SSTable] {
        try await services.group.run(on: shard) { $0.store.table(table.id)?.liveSSTables ?? [] }
    }

    private func check(_ sstable: SSTable, of table: TableDefinition) async throws {
        do {
            var scan: SSTableScan = SSTableScan(sstable, of: table, services.group.guardrails)
            if scan.mayFindViolations { try await scan.run(services.host.time) }
        } catch let error as CancellationError { throw error } catch {
            log.warning(
                "Cannot check an SSTable against guardrails",
                metadata: ["path": "\(sstable.path)", "reason": "\(error)"])
        }
    }
}
