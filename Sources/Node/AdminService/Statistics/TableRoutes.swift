import AdminProtocol
import Cluster
import Coordination
import DataModel
import Environment
import NodeCore
import NodeMetrics
import NodeRuntime
import Primitives
import Query
import Storage
import Synchronization

/// Per-table statistics, histograms, top partitions and token ranges.
final class TableRoutes: Sendable {
    private let source: ServiceSource<any TableServices>
    private let time: any TimeSource
    private let coverage: RepairCoverage
    /// Whether a `toppartitions` sampling is running.
    private let isSampling = Atomic<Bool>(false)

    init(_ lifecycle: NodeLifecycle, time: any TimeSource, coverage: RepairCoverage) {
        self.source = ServiceSource(lifecycle) { $0 }
        self.time = time
        self.coverage = coverage
    }

    var routes: [AdminRoute] {
        [
            AdminRoute(
                .get, "/tablestats",
                forCaller: { (request, caller) throws(AdminFailure) in
                    .json(try await self.tableStatistics(request, caller))
                }),
            .get("/tablehistograms") { (request) throws(AdminFailure) in try await self.tableHistograms(request) },
            AdminRoute(
                .get, "/toppartitions",
                forCaller: { (request, caller) throws(AdminFailure) in
                    .json(try await self.topPartitions(request, caller))
                }),
            .get("/describering") { (request) throws(AdminFailure) in try self.describeRing(request) },
            .get("/rangekeysample") { (_) throws(AdminFailure) in try await self.rangeKeySample() },
        ]
    }

    // MARK: Statistics

    /// The metrics of one table, summed over all shards.
    struct TableMeasurements: Sendable {
        let table: TableDefinition
        let statistics: TableStatistics
        let meters: TableMeters
        let snapshotByteCount: Int
        let pendingCompactionCount: Int
        /// From 0 to 1; nil if the table has a single replica.
        var repairedShare: Double?
        var speculationCount = 0
        var largestPartitions: [(name: String, value: Int)] = []
    }

    func measurements(of tables: [TableDefinition]) async throws(AdminFailure) -> [TableMeasurements] {
        let engine: StorageEngine = try source.current().services.engine
        let snapshots: [Snapshot] = try await withAdminFailure { try await engine.snapshots() }
        var snapshotByteCounts: [UUID: Int] = [:]
        for snapshot in snapshots { snapshotByteCounts[snapshot.tableID, default: 0] += snapshot.exclusiveByteCount }
        return try await withAdminFailure {
            let pending: [UUID: Int] = try await engine.pendingCompactions()
            let tableIDs: [UUID] = tables.map(\.id)
            let all = try await engine.tableMetrics(of: tableIDs)
            return zip(tables, zip(all.statistics, all.meters)).map { table, measurements in
                TableMeasurements(
                    table: table, statistics: measurements.0, meters: measurements.1,
                    snapshotByteCount: snapshotByteCounts[table.id] ?? 0,
                    pendingCompactionCount: pending[table.id] ?? 0)
            }
        }
    }

    /// Each `name` parameter is KEYSPACE or KEYSPACE.TABLE. With `ignore`, the named tables are excluded instead.
    private func tableStatistics(_ request: HTTPRequest, _ caller: AdminCaller) async throws(AdminFailure) -> JSONValue
    {
        let names: [String] = request.parameters("name")
        let ignores: Bool = request.flag("ignore")
        var tables: [TableDefinition] = StoredTables.all(in: try source.current().metadata)
        let count: Int = tables.count
        for name in names {
            guard tables.contains(where: { $0.keyspace == name || "\($0.keyspace).\($0.name)" == name }) else {
                throw .invalid(
                    name.contains(".")
                        ? "Unknown table: \(name)" : "Unknown keyspace: \(name)")
            }
        }
        if !names.isEmpty {
            tables = tables.filter { table in
                (names.contains(table.keyspace) || names.contains("\(table.keyspace).\(table.name)")) != ignores
            }
        }
        var measurements: [TableMeasurements] = try await withCoordination(try await measurements(of: tables))
        let largest: [UUID: [(name: String, value: Int)]] = try await largestPartitions(for: caller)
        for index in measurements.indices { measurements[index].largestPartitions = largest[tables[index].id] ?? [] }
        var members: [JSONValue.Member] = [
            JSONValue.Member(name: "total_number_of_tables", value: .integer(count))
        ]
        var firstIndex = 0
        while firstIndex < measurements.count {
            let keyspace: String = measurements[firstIndex].table.keyspace
            let keyspaceTables: [TableMeasurements] = measurements[firstIndex...].prefix {
                $0.table.keyspace == keyspace
            }.map { $0 }
            members.append(JSONValue.Member(name: keyspace, value: TableRoutes.keyspaceJSON(keyspaceTables)))
            firstIndex += keyspaceTables.count
        }
        return .object(members)
    }

    /// Adds the metrics that do not come from storage: speculative retries and repair coverage.
    private func withCoordination(_ measurements: [TableMeasurements]) async throws(AdminFailure) -> [TableMeasurements]
    {
        let group: ShardGroup = try source.current().services.group
        let counts: [UUID: Int] = try await withAdminFailure {
            var sums: [UUID: Int] = [:]
            for shard in group.executors.indices {
                let (pages, rows) = try await group.run(on: shard) { executor in
                    (executor.coordination.reads.speculationCounts, executor.coordination.rowReads.speculationCounts)
                }
                sums.merge(pages, uniquingKeysWith: +)
                sums.merge(rows, uniquingKeysWith: +)
            }
            return sums
        }
        let shares: [UUID: Double] = (try? await coverage.repairedShares()) ?? [:]
        return measurements.map { measurements in
            var combined: TableMeasurements = measurements
            combined.repairedShare = shares[measurements.table.id]
            combined.speculationCount = counts[measurements.table.id] ?? 0
            return combined
        }
    }

    private static func keyspaceJSON(_ measurements: [TableMeasurements]) -> JSONValue {
        var reads = LogHistogram()
        var writes = LogHistogram()
        for table in measurements {
            reads.add(table.meters.readNanoseconds)
            reads.add(table.meters.rangeNanoseconds)
            writes.add(table.meters.writeNanoseconds)
        }
        return .record([
            "read_count": .integer(measurements.reduce(0) { $0 + $1.statistics.readCount + $1.statistics.rangeCount }),
            "read_latency_ms": ReportedNumber.milliseconds(reads),
            "write_count": .integer(measurements.reduce(0) { $0 + $1.statistics.writeCount }),
            "write_latency_ms": ReportedNumber.milliseconds(writes),
            "pending_flushes": .integer(measurements.count { $0.statistics.isFlushPending }),
            "tables": .object(
                measurements.map { JSONValue.Member(name: $0.table.name, value: $0.json) }),
        ])
    }

    // MARK: Histograms

    private func tableHistograms(_ request: HTTPRequest) async throws(AdminFailure) -> JSONValue {
        let tables: [TableDefinition] = try source.chosenTables(request)
        let all: [JSONValue] = try await measurements(of: tables).map { measurements in
            .record([
                "keyspace": .string(measurements.table.keyspace), "table": .string(measurements.table.name),
                "read_latency_micros": ReportedNumber.percentiles(measurements.meters.readNanoseconds, divisor: 1_000),
                "write_latency_micros": ReportedNumber.percentiles(
                    measurements.meters.writeNanoseconds, divisor: 1_000),
                "range_latency_micros": ReportedNumber.percentiles(
                    measurements.meters.rangeNanoseconds, divisor: 1_000),
                "sstables_per_read": ReportedNumber.percentiles(measurements.meters.filesPerRead),
                "partition_size_bytes": ReportedNumber.percentiles(measurements.statistics.partitionByteCounts),
                "cell_count": ReportedNumber.percentiles(measurements.statistics.partitionCellCounts),
                "live_rows_per_read": ReportedNumber.percentiles(measurements.meters.rowsPerRead),
                "tombstones_per_read": ReportedNumber.percentiles(measurements.meters.tombstonesPerRead),
            ])
        }
        return .record(["tables": .array(all)])
    }

    // MARK: Top partitions

    /// Returns the keys and sizes of each user table's largest partitions.
    private func largestPartitions(for caller: AdminCaller) async throws(AdminFailure) -> [UUID: [(
        name: String, value: Int
    )]] {
        let (services, metadata): (any TableServices, ClusterMetadata) = try source.current()
        let visibility: KeyVisibility = KeyVisibility(caller, services.authenticator, metadata.schema)
        let largest: [UUID: [LargePartition]] = try await withAdminFailure {
            try await services.engine.largestPartitions()
        }
        return metadata.schema.userTables.reduce(into: [:]) { result, table in
            result[table.id] = largest[table.id]?.map {
                (
                    PartitionKeyText.logText(of: $0.label, table, showsKey: visibility.includes(table)),
                    $0.byteCount
                )
            }
        }
    }

    /// The rows of `system.top_partitions`, before the reader's permissions are applied.
    func topPartitionRows() async throws(AdminFailure) -> [NodeStateTables.Row] {
        let largest: [UUID: [(name: String, value: Int)]] = try await largestPartitions(for: AdminCaller())
        return try source.current().metadata.schema.userTables.compactMap { table in
            guard let top = largest[table.id] else { return nil }
            return [
                "keyspace_name": .text(table.keyspace), "table_name": .text(table.name), "top_type": .text("SIZES"),
                "top": .ranking(top), "last_update": .timestamp(time.wallMicroseconds / 1_000),
            ]
        }
    }

    /// Parameters: `duration` in milliseconds, `size` for the sampler's capacity, and `top` for the number of results.
    private func topPartitions(_ request: HTTPRequest, _ caller: AdminCaller) async throws(AdminFailure) -> JSONValue {
        let (services, metadata): (any TableServices, ClusterMetadata) = try source.current()
        let visibility: KeyVisibility = KeyVisibility(caller, services.authenticator, metadata.schema)
        let engine: StorageEngine = services.engine
        let tables: [TableDefinition] = try source.chosenVisibleTables(request)
        let duration: Int = try request.number("duration", defaultValue: 10_000, in: 1...600_000)
        let capacity: Int = try request.number("size", defaultValue: 1_024, in: 1...65_536)
        let top: Int = try request.number("top", defaultValue: 10, in: 1...1_000)
        guard isSampling.compareExchange(expected: false, desired: true, ordering: .acquiringAndReleasing).exchanged
        else { throw .unavailable("Another toppartitions sampling is already running.") }
        defer { isSampling.store(false, ordering: .releasing) }
        let chosen: Set<UUID> = Set(tables.map(\.id))
        let time: any TimeSource = self.time
        let counts: [PartitionSampler.Counts] = try await withAdminFailure {
            try await engine.beginSampling(tables: chosen, capacity: capacity)
            try? await time.sleep(for: .milliseconds(duration))
            return try await engine.endSampling()
        }
        let names: [UUID: TableDefinition] = Dictionary(tables.map { ($0.id, $0) }) { first, _ in first }
        let samplers: [(String, PartitionSampler.Kind)] = [
            ("reads", .reads), ("writes", .writes), ("write_size", .writtenBytes),
        ]
        var members: [JSONValue.Member] = [JSONValue.Member(name: "duration_ms", value: .integer(duration))]
        for (name, kind) in samplers {
            let counted: PartitionSampler.Counts = counts[kind.rawValue]
            let entries: [JSONValue] = counted.top(top).map { entry in
                let table: TableDefinition? = names[entry.partition.table]
                let key: [UInt8] = entry.partition.key
                let text: String =
                    visibility.includesStoredKeys(of: table)
                    ? PartitionKeyText.text(of: key, table?.partitionKey ?? [])
                    : "token \(Token(ofKey: key.span.bytes).value)"
                return .record([
                    "keyspace": .optional(table?.keyspace), "table": .optional(table?.name),
                    "partition": .string(text),
                    "count": .integer(entry.count), "error": .integer(counted.error),
                ])
            }
            members.append(
                JSONValue.Member(
                    name: name,
                    value: .record([
                        "total": .integer(counted.total), "cardinality": .integer(counted.byPartition.count),
                        "partitions": .array(entries),
                    ])))
        }
        return .object(members)
    }

    private func rangeKeySample() async throws(AdminFailure) -> JSONValue {
        let engine: StorageEngine = try source.current().services.engine
        let ids: [UUID] = StoredTables.all(in: try source.current().metadata).map(\.id)
        let tokens: [Int64] = try await withAdminFailure { try await engine.boundaryTokens(of: ids) }
        return .record(["tokens": .texts(tokens.map { String($0) })])
    }

    // MARK: Ranges

    /// Returns the token ranges of a keyspace, each with its replicas.
    private func describeRing(_ request: HTTPRequest) throws(AdminFailure) -> JSONValue {
        let (services, metadata) = try source.current()
        let schema: Schema = LiveSchema.withLocalKeyspaces(metadata.schema)
        guard let name = request.parameter("keyspace") else { throw .invalid("The parameter keyspace is required.") }
        guard let keyspace = schema.keyspace(name), !keyspace.isVirtual else {
            throw .invalid("The keyspace \(name) does not exist.")
        }
        let topology = Topology(metadata, local: NodeID(services.local.hostID))
        guard let placement = try? topology.placement(forKeyspace: keyspace.name, replication: keyspace.replication)
        else {
            throw .invalid("The keyspace \(name) has no replicas.")
        }
        let ranges: [JSONValue] = placement.ranges.map { placed in
            let replicas: [JSONValue] = placed.replicas.natural.compactMap { topology.member($0) }.map { member in
                .record([
                    "host": .string(member.internode.hostText), "port": .integer(Int(member.internode.port)),
                    "rpc_address": .string(member.native.hostText), "rpc_port": .integer(Int(member.native.port)),
                    "datacenter": .string(member.datacenter), "rack": .string(member.rack),
                ])
            }
            return .record([
                "start_token": .string(placed.range.start.description),
                "end_token": .string(placed.range.end.description), "replicas": .array(replicas),
            ])
        }
        return .record(["schema_version": .string(schema.version.description), "ranges": .array(ranges)])
    }
}

extension TableRoutes.TableMeasurements {
    /// Uses the field names of Cassandra's `tablestats --format json`.
    var json: JSONValue {
        let partitions: LogHistogram = statistics.partitionByteCounts
        let ratio: Double =
            statistics.rawByteCount == 0 ? -1 : Double(statistics.diskByteCount) / Double(statistics.rawByteCount)
        let droppable: Double =
            statistics.cellCount == 0
            ? 0 : Double(statistics.droppableTombstoneCount) / Double(max(1, statistics.cellCount))
        return .record([
            "table_id": .string(table.id.description), "sstable_count": .integer(statistics.sstableCount),
            "max_sstable_size": .integer(statistics.largestFileByteCount),
            "space_used_live": .integer(statistics.diskByteCount),
            "space_used_total": .integer(statistics.diskByteCount),
            "space_used_by_snapshots_total": .integer(snapshotByteCount),
            "off_heap_memory_used_total": .integer(statistics.residentByteCount + statistics.memtableByteCount),
            "sstable_compression_ratio": .decimal((ratio * 100_000).rounded() / 100_000),
            "number_of_partitions_estimate": .integer(statistics.estimatedPartitionCount),
            "memtable_cell_count": .integer(statistics.memtableCellCount),
            "memtable_data_size": .integer(statistics.memtableByteCount),
            "memtable_switch_count": .integer(statistics.flushCount),
            "speculative_retries": .integer(speculationCount),
            "local_read_count": .integer(statistics.readCount + statistics.rangeCount),
            "local_range_read_count": .integer(statistics.rangeCount),
            "local_read_latency_ms": ReportedNumber.milliseconds(meters.readNanoseconds),
            "local_range_latency_ms": ReportedNumber.milliseconds(meters.rangeNanoseconds),
            "local_write_count": .integer(statistics.writeCount),
            "local_write_latency_ms": ReportedNumber.milliseconds(meters.writeNanoseconds),
            "local_read_write_ratio": .decimal(
                ReportedNumber.ratio(statistics.readCount + statistics.rangeCount, of: statistics.writeCount)),
            "pending_flushes": .integer(statistics.isFlushPending ? 1 : 0),
            "pending_compactions": .integer(pendingCompactionCount),
            "compactions_completed": .integer(statistics.compactionCount),
            "bytes_flushed": .integer(statistics.flushedByteCount),
            "compaction_bytes_written": .integer(statistics.compactedByteCount),
            "write_amplification": .decimal((statistics.writeAmplification * 100).rounded() / 100),
            "space_reclaimable_estimate": .integer(statistics.reclaimableByteCount),
            // A table with a single replica counts as fully repaired.
            "percent_repaired": .decimal(ReportedNumber.percent(repairedShare ?? 1)),
            "bloom_filter_false_positives": .integer(statistics.filterFalsePositiveCount),
            "bloom_filter_false_ratio": .decimal(
                ReportedNumber.ratio(statistics.filterFalsePositiveCount, of: statistics.filterPassCount)),
            "bloom_filter_space_used": .integer(statistics.filterByteCount),
            "file_memory_used": .integer(statistics.residentByteCount),
            "compacted_partition_minimum_bytes": .big(partitions.minimum),
            "compacted_partition_maximum_bytes": .big(partitions.maximum),
            "compacted_partition_mean_bytes": .integer(Int(partitions.mean)),
            "average_live_cells_per_slice": meters.rowsPerRead.isEmpty ? .null : .decimal(meters.rowsPerRead.mean),
            "maximum_live_cells_per_slice": .big(meters.rowsPerRead.maximum),
            "average_tombstones_per_slice": meters.tombstonesPerRead.isEmpty
                ? .null : .decimal(meters.tombstonesPerRead.mean),
            "maximum_tombstones_per_slice": .big(meters.tombstonesPerRead.maximum),
            "droppable_tombstone_ratio": .decimal((droppable * 100_000).rounded() / 100_000),
            "top_size_partitions": .object(
                largestPartitions.map { JSONValue.Member(name: $0.name, value: .integer($0.value)) }),
        ])
    }
}

/// The node services that `TableRoutes` uses.
protocol TableServices: Sendable {
    var local: LocalNode { get }
    var engine: StorageEngine { get }
    var group: ShardGroup { get }
    var authenticator: Authenticator { get }
}

extension Node.Services: TableServices {}
