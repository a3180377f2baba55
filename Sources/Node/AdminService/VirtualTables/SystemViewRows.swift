import AdminProtocol
import CQL
import Cluster
import DataModel
import Environment
import NodeCore
import NodeRuntime
import Primitives
import Query
import Storage
import Views

/// Produces the rows of the `system_views` tables that show the node's live state.
struct SystemViewRows: Sendable {
    let source: ServiceSource<any SystemViewServices>
    let time: any TimeSource
    private let uptime: Uptime
    let logs: DeferredLog
    private let statistics: NodeStatistics
    private let tableRoutes: TableRoutes
    private let hints: HintRoutes
    let cluster: ClusterStatus
    private let repairs: RepairRoutes
    private let jobs: JobRoutes

    init(
        _ lifecycle: NodeLifecycle, time: any TimeSource, uptime: Uptime, logs: DeferredLog, statistics: NodeStatistics,
        tableRoutes: TableRoutes, hints: HintRoutes, cluster: ClusterStatus, repairs: RepairRoutes, jobs: JobRoutes
    ) {
        self.source = ServiceSource(lifecycle) { $0 }
        self.time = time
        self.uptime = uptime
        self.logs = logs
        self.statistics = statistics
        self.tableRoutes = tableRoutes
        self.hints = hints
        self.cluster = cluster
        self.repairs = repairs
        self.jobs = jobs
    }

    /// - Throws: if the rows are unavailable, as while the node is starting or stopping.
    func viewRows(_ table: String) async throws(CQLError) -> [NodeStateTables.Row] {
        do throws(AdminFailure) {
            switch table {
            case "caches": return try await cacheRows()
            case "thread_pools": return try await statistics.stages().map { SystemViewRows.row($0) }
            case "sstable_tasks": return try await taskRows()
            case "compaction_state": return try await compactionRows()
            case "disk_ledger": return try await DiskLedgerRows.rows(of: source.current().services.engine.ledger)
            case "cql_metrics": return SystemViewRows.statementRows(try await statistics.requests())
            case "batch_metrics": return SystemViewRows.batchRows(try await statistics.requests())
            case "repair_status": return try await repairs.repairRows()
            case "jobs": return try await jobs.rows()
            case "range_states": return try rangeStateRows()
            case "top_partitions": return try await tableRoutes.topPartitionRows()
            case "tombstones": return try await tombstoneRows()
            case "pending_hints": return try await hintRows()
            case "internode_outbound": return try await trafficRows()
            case "internode_inbound": return try await inboundRows()
            case "gossip_info": return try await gossipRows()
            case "queries": return try await queryRows()
            case "system_logs": return logRows()
            case "streaming": return try await streamRows()
            case "repairs": return try repairs.repairReportRows()
            case "indexes", "sai_column_indexes": return try await indexRows(all: table == "indexes")
            case "materialized_views", "built_views", "view_builds_in_progress":
                return try await source.current().services.views.statuses().compactMap { $0.row(in: table) }
            case "change_consumers": return try await consumerRows()
            case "snapshots": return try await snapshotRows()
            default: return try await tableRows(table)
            }
        } catch {
            throw .serverError(message: "Cannot read system_views.\(table): \(error.reason)")
        }
    }

    private func consumerRows() async throws(AdminFailure) -> [NodeStateTables.Row] {
        let group: ShardGroup = try source.current().services.group
        guard let statuses = await ConsumerStatus.all(in: group) else {
            throw .unavailable("The positions in system_distributed.change_consumers could not be read in time.")
        }
        return statuses.map(\.row)
    }

    private func cacheRows() async throws(AdminFailure) -> [NodeStateTables.Row] {
        let engine: StorageEngine = try source.current().services.engine
        let work: [ShardWork] = try await withAdminFailure { try await engine.work() }
        func sum(_ value: (ShardWork) -> Int) -> Int { work.reduce(0) { $0 + value($1) } }
        let hits: Int = sum(\.cache.hitCount)
        let requests: Int = hits + sum(\.cache.missCount)
        return [
            [
                "name": .text("chunks"), "capacity_bytes": .bigint(sum(\.cacheByteLimit)),
                "size_bytes": .bigint(sum(\.cacheByteCount)), "entry_count": .int(sum(\.cacheEntryCount)),
                "request_count": .bigint(requests), "hit_count": .bigint(hits),
                "hit_ratio": .double(requests == 0 ? 0 : Double(hits) / Double(requests)),
            ]
        ]
    }

    private static func row(_ stage: NodeStatistics.Stage) -> NodeStateTables.Row {
        [
            "name": .text(stage.name), "active_tasks": .int(stage.active), "active_tasks_limit": .int(stage.limit),
            "pending_tasks": .int(stage.pending), "completed_tasks": .bigint(stage.completed),
            "blocked_tasks": .bigint(stage.blocked), "blocked_tasks_all_time": .bigint(stage.allTimeBlocked),
        ]
    }

    private static func row(_ snapshot: Snapshot) -> NodeStateTables.Row {
        var row: NodeStateTables.Row = [
            "name": .text(snapshot.name), "keyspace_name": .text(snapshot.keyspace),
            "table_name": .text(snapshot.table), "created_at": .timestamp(snapshot.createdMilliseconds),
            "ephemeral": .boolean(false), "size_on_disk": .bigint(snapshot.byteCount),
            "true_size": .bigint(snapshot.exclusiveByteCount),
        ]
        row["expires_at"] = snapshot.expiresMilliseconds.map { .timestamp($0) }
        return row
    }

    private func taskRows() async throws(AdminFailure) -> [NodeStateTables.Row] {
        let engine: StorageEngine = try source.current().services.engine
        return try await withAdminFailure { try await engine.compactions() }.map { running in
            let total: Double = Double(max(1, running.totalByteCount))
            return [
                "keyspace_name": .text(running.keyspace), "table_name": .text(running.table),
                "task_id": .uuid(running.id), "completion_ratio": .double(Double(running.doneByteCount) / total),
                "kind": .text(running.kind.displayName.lowercased()), "progress": .bigint(running.doneByteCount),
                "sstables": .int(running.inputCount), "total": .bigint(running.totalByteCount), "unit": .text("bytes"),
            ]
        }
    }

    private func compactionRows() async throws(AdminFailure) -> [NodeStateTables.Row] {
        let tables: [TableDefinition] = StoredTables.all(in: try source.current().metadata)
        return try await tableRoutes.measurements(of: tables).map { measurements in
            let statistics: TableStatistics = measurements.statistics
            let name: String = measurements.table.options.compaction["class"] ?? ""
            var row: NodeStateTables.Row = [
                "keyspace_name": .text(measurements.table.keyspace), "table_name": .text(measurements.table.name),
                "strategy": .text(name.split(separator: ".").last.map(String.init) ?? name),
                "sstables": .int(statistics.sstableCount), "read_depth": .int(statistics.readDepth),
                "running": .boolean(statistics.isCompacting),
                "pending_compactions": .int(statistics.pendingCompactionCount),
                "pending_sstables": .int(statistics.waitingFileCount),
                "pending_bytes": .bigint(statistics.waitingByteCount),
                "dropped_sstables": .bigint(statistics.droppedFileCount),
            ]
            row["postponed"] = statistics.compactionFailure.map { .text(StorageFailure.message($0)) }
            return row
        }
    }

    private static func statementRows(_ requests: RequestStatistics) -> [NodeStateTables.Row] {
        let prepared = Double(requests.preparedStatementCount)
        let regular = Double(requests.textStatementCount)
        let measurements: [(String, Double)] = [
            ("prepared_statements_executed", prepared), ("regular_statements_executed", regular),
            ("prepared_statements_ratio", prepared + regular == 0 ? 0 : prepared / (prepared + regular)),
        ]
        return measurements.map { ["name": .text($0), "value": .double($1)] }
    }

    private static func batchRows(_ requests: RequestStatistics) -> [NodeStateTables.Row] {
        let names: [String] = [
            "partitions_per_logged_batch", "partitions_per_unlogged_batch", "partitions_per_counter_batch",
        ]
        return zip(names, requests.batchPartitions).map { name, histogram in
            [
                "name": .text(name), "p50th": .double(Double(histogram.percentile(0.5))),
                "p99th": .double(Double(histogram.percentile(0.99))),
                "p999th": .double(Double(histogram.percentile(0.999))),
                "max": .bigint(Int(clamping: histogram.maximum)),
            ]
        }
    }

    private func hintRows() async throws(AdminFailure) -> [NodeStateTables.Row] {
        try await hints.pendingHints().targets.compactMap { target in
            guard let id = UUID(text: target.id) else { return nil }
            var row: NodeStateTables.Row = [
                "host_id": .uuid(id), "files": .int(target.fileCount), "total_size": .bigint(target.byteCount),
                "status": .text(target.endpoint == nil ? "UNKNOWN" : target.isUp ? "UP" : "DOWN"),
            ]
            row["address"] = target.endpoint.flatMap { InetAddress(text: $0.address) }.map { .inet($0) }
            row["port"] = target.endpoint.map { .int($0.port) }
            row["dc"] = target.datacenter.map { .text($0) }
            row["rack"] = target.rack.map { .text($0) }
            row["oldest"] = target.oldestMicroseconds.map { .timestamp(Int64($0 / 1_000)) }
            row["newest"] = target.newestMicroseconds.map { .timestamp(Int64($0 / 1_000)) }
            return row
        }
    }

    private func trafficRows() async throws(AdminFailure) -> [NodeStateTables.Row] {
        let (services, metadata) = try source.current()
        var sums: [NodeID: PeerTraffic] = [:]
        for peer in await services.peerTraffic() {
            sums[peer.node, default: PeerTraffic(node: peer.node, lane: peer.lane)].add(peer)
        }
        return metadata.members.compactMap { member in
            guard let sum = sums[member.id], let address = InetAddress(bytes: member.internode.host) else { return nil }
            let counts: TrafficCounts = sum.counts
            func big(_ value: UInt64) -> VirtualTableValue { .bigint(Int(clamping: value)) }
            return [
                "address": .inet(address), "port": .int(Int(member.internode.port)), "dc": .text(member.datacenter),
                "rack": .text(member.rack), "active_connections": .bigint(sum.openConnections),
                "connection_attempts": big(counts.attempts), "error_count": big(counts.undelivered),
                "expired_count": big(counts.expiredOutgoing), "overload_count": big(counts.overloadedOutgoing),
                "pending_bytes": .bigint(sum.pendingBytes), "pending_count": .bigint(sum.outstandingRequests),
                "sent_bytes": big(counts.sentBytes), "sent_count": big(counts.sentMessages),
                "successful_connection_attempts": big(counts.connections),
            ]
        }
    }

    private func tableRows(_ view: String) async throws(AdminFailure) -> [NodeStateTables.Row] {
        let tables: [TableDefinition] = StoredTables.all(in: try source.current().metadata)
        let measurements: [TableRoutes.TableMeasurements] = try await tableRoutes.measurements(of: tables)
        let requests: [UUID: TableRequests] =
            view.hasPrefix("coordinator") ? try await statistics.requests(byTable: true).byTable : [:]
        let seconds: Double = max(1, Double(uptime.nanoseconds) / 1e9)
        return measurements.map { measurements in
            let tableRequests: TableRequests = requests[measurements.table.id] ?? TableRequests()
            let statistics: TableStatistics = measurements.statistics
            var row: NodeStateTables.Row
            switch view {
            case "disk_usage": row = ["mebibytes": .bigint(statistics.diskByteCount >> 20)]
            case "max_partition_size":
                row = ["mebibytes": .bigint(Int(clamping: statistics.partitionByteCounts.maximum >> 20))]
            case "max_sstable_size": row = ["mebibytes": .bigint(statistics.largestFileByteCount >> 20)]
            case "rows_per_read": row = SystemViewRows.perRead(measurements.meters.rowsPerRead)
            case "tombstones_per_read": row = SystemViewRows.perRead(measurements.meters.tombstonesPerRead)
            case "local_read_latency":
                row = SystemViewRows.latency(measurements.meters.readNanoseconds, statistics.readCount, seconds)
            case "local_write_latency":
                row = SystemViewRows.latency(measurements.meters.writeNanoseconds, statistics.writeCount, seconds)
            case "local_scan_latency":
                row = SystemViewRows.latency(measurements.meters.rangeNanoseconds, statistics.rangeCount, seconds)
            case "coordinator_read_latency": row = SystemViewRows.latency(tableRequests.readNanoseconds, nil, seconds)
            case "coordinator_write_latency": row = SystemViewRows.latency(tableRequests.writeNanoseconds, nil, seconds)
            default: row = SystemViewRows.latency(tableRequests.rangeNanoseconds, nil, seconds)
            }
            row["keyspace_name"] = .text(measurements.table.keyspace)
            row["table_name"] = .text(measurements.table.name)
            return row
        }
    }

    /// - Parameter count: the total number of requests, if the histogram is only a sample.
    private static func latency(_ histogram: LogHistogram, _ count: Int?, _ seconds: Double) -> NodeStateTables.Row {
        let count: Int = count ?? Int(clamping: histogram.count)
        func milliseconds(_ nanoseconds: UInt64) -> VirtualTableValue { .double(Double(nanoseconds) / 1_000_000) }
        return [
            "count": .bigint(count), "max_ms": milliseconds(histogram.maximum),
            "p50th_ms": milliseconds(histogram.percentile(0.5)), "p99th_ms": milliseconds(histogram.percentile(0.99)),
            "per_second": .double(Double(count) / seconds),
        ]
    }

    private static func perRead(_ histogram: LogHistogram) -> NodeStateTables.Row {
        [
            "count": .bigint(Int(clamping: histogram.count)), "max": .double(Double(histogram.maximum)),
            "p50th": .double(Double(histogram.percentile(0.5))), "p99th": .double(Double(histogram.percentile(0.99))),
        ]
    }

    private func snapshotRows() async throws(AdminFailure) -> [NodeStateTables.Row] {
        let engine: StorageEngine = try source.current().services.engine
        return try await withAdminFailure { try await engine.snapshots() }.map { SystemViewRows.row($0) }
    }
}

/// The node services that `SystemViewRows` uses.
protocol SystemViewServices: Sendable {
    var views: NodeViews { get }
    var host: Host { get }
    var engine: StorageEngine { get }
    var repair: NodeRepair { get }
    var streams: NodeStreams { get }
    var group: ShardGroup { get }
    var statements: [StatementService] { get }
    func peerTraffic() async -> [PeerTraffic]
}

extension Node.Services: SystemViewServices {}
