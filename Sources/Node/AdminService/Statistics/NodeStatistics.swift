import AdminProtocol
import CQL
import Cluster
import Coordination
import DataModel
import Environment
import NodeCore
import NodeRuntime
import Primitives
import Query
import Storage

/// Node-wide statistics of requests, stages, compactions and clients.
struct NodeStatistics: Sendable {
    let source: ServiceSource<any StatisticsServices>
    private let settings: LiveSettings
    private let tableRoutes: TableRoutes

    init(_ lifecycle: NodeLifecycle, settings: LiveSettings, tableRoutes: TableRoutes) {
        self.source = ServiceSource(lifecycle) { $0 }
        self.settings = settings
        self.tableRoutes = tableRoutes
    }

    var routes: [AdminRoute] {
        [
            .get("/proxyhistograms") { (_) throws(AdminFailure) in try await self.proxyHistograms() },
            .get("/tpstats") { (_) throws(AdminFailure) in try await self.threadPools() },
            .get("/compactionstats") { (_) throws(AdminFailure) in try await self.compactions() },
            .get("/compactionhistory") { (_) throws(AdminFailure) in
                .record(["compactions": .array(try await self.compactionHistory())])
            },
            .get("/clientstats") { (_) throws(AdminFailure) in try await self.clients() },
            .change("/clientstats/clear") { (_) throws(AdminFailure) in
                let services: any StatisticsServices = try self.source.current().services
                for (index, sessions) in services.sessions.enumerated() {
                    services.host.loops[index].execute { sessions.clearHistory() }
                }
            },
        ]
    }

    // MARK: Requests

    /// Returns the request statistics summed over all shards.
    func requests(byTable: Bool = false) async throws(AdminFailure) -> RequestStatistics {
        let group: ShardGroup = try source.current().services.group
        return try await withAdminFailure {
            var sum = RequestStatistics()
            for shard in group.executors.indices {
                sum.add(try await group.run(on: shard) { byTable ? $0.requests : $0.requests.withoutTables })
            }
            return sum
        }
    }

    private func proxyHistograms() async throws(AdminFailure) -> JSONValue {
        let requests: RequestStatistics = try await requests()
        func percentiles(_ kind: RequestKind) -> JSONValue {
            ReportedNumber.percentiles(requests[kind].nanoseconds, divisor: 1_000)
        }
        func counts(_ kind: RequestKind) -> JSONValue {
            .record([
                "requests": .big(requests[kind].nanoseconds.count), "timeouts": .big(requests[kind].timeouts),
                "unavailables": .big(requests[kind].unavailables), "failures": .big(requests[kind].failures),
            ])
        }
        return .record([
            "read_latency_micros": percentiles(.read), "write_latency_micros": percentiles(.write),
            "range_latency_micros": percentiles(.range), "cas_read_latency_micros": percentiles(.conditionalRead),
            "cas_write_latency_micros": percentiles(.conditionalWrite),
            "counts": .object(RequestKind.allCases.map { JSONValue.Member(name: $0.name, value: counts($0)) }),
        ])
    }

    // MARK: Stages

    /// A stage of request or background processing, under the name of its Cassandra thread pool.
    struct Stage: Sendable {
        var name: String
        var active = 0
        var pending = 0
        var completed = 0
        /// The tasks blocked by overload: currently, and since startup.
        var blocked = 0
        var allTimeBlocked = 0
        /// The maximum number of active tasks; 0 if unlimited.
        var limit = 0
    }

    func stages() async throws(AdminFailure) -> [Stage] {
        let (services, metadata) = try source.current()
        let ids: [UUID] = StoredTables.all(in: metadata).map(\.id)
        let (tables, work): ([TableStatistics], [ShardWork]) = try await withAdminFailure {
            (
                try await services.engine.tableMetrics(of: ids, withPartitions: false).statistics,
                try await services.engine.work()
            )
        }
        return try await stages(tables, work)
    }

    func stages(_ tables: [TableStatistics], _ work: [ShardWork]) async throws(AdminFailure) -> [Stage] {
        let services: any StatisticsServices = try source.current().services
        let clients: ClientHistory = await services.clientHistory()
        let delivery = await services.delivery.currentCounters()
        let gossip = await services.gossip.currentCounters()
        func sum(_ value: (TableStatistics) -> Int) -> Int { tables.reduce(0) { $0 + value($1) } }
        let shardCount: Int = services.host.loops.count
        return [
            Stage(
                name: "Native-Transport-Requests", active: clients.inFlightCount,
                completed: Int(clamping: clients.requestCount) - clients.inFlightCount, blocked: clients.pausedCount,
                allTimeBlocked: clients.allTimePausedCount),
            Stage(name: "ReadStage", completed: sum { $0.readCount + $0.rangeCount }, limit: shardCount),
            Stage(
                name: "MutationStage", completed: sum(\.writeCount), blocked: work.reduce(0) { $0 + $1.waitingWrites },
                allTimeBlocked: work.reduce(0) { $0 + $1.allTimeWaitingWrites }, limit: shardCount),
            Stage(
                name: "MemtableFlushWriter", active: work.count(where: \.isFlushing),
                pending: work.reduce(0) { $0 + max(0, $1.flushQueueCount - ($1.isFlushing ? 1 : 0)) },
                completed: sum(\.flushCount), limit: shardCount),
            Stage(
                name: "CompactionExecutor", active: work.reduce(0) { $0 + $1.compactionCount },
                pending: work.reduce(0) { $0 + $1.compactionQueueCount }, completed: sum(\.compactionCount),
                limit: shardCount),
            Stage(name: "GossipStage", completed: gossip.rounds, limit: 1),
            Stage(name: "HintsDispatcher", completed: delivery.delivered),
        ]
    }

    private func threadPools() async throws(AdminFailure) -> JSONValue {
        let stages: [JSONValue] = try await stages().map { stage in
            .record([
                "name": .string(stage.name), "active": .integer(stage.active), "pending": .integer(stage.pending),
                "completed": .integer(stage.completed), "blocked": .integer(stage.blocked),
                "all_time_blocked": .integer(stage.allTimeBlocked),
            ])
        }
        return .record(["thread_pools": .array(stages), "dropped_messages": .array(try await droppedMessages())])
    }

    /// Messages that were not delivered or not read in time, by lane.
    private func droppedMessages() async throws(AdminFailure) -> [JSONValue] {
        let traffic: [PeerTraffic] = try await source.current().services.peerTraffic()
        return Lane.allCases.map { lane in
            var sum = PeerTraffic(node: .none, lane: lane)
            for peer in traffic where peer.lane == lane { sum.add(peer) }
            let counts: TrafficCounts = sum.counts
            return .record([
                "lane": .string("\(lane)"), "expired_before_sending": .big(counts.expiredOutgoing),
                "expired_before_reading": .big(counts.expiredIncoming),
                "refused": .big(counts.overloadedOutgoing &+ counts.overloadedIncoming),
                "undelivered": .big(counts.undelivered), "timed_out_requests": .big(counts.timedOutRequests),
            ])
        }
    }

    // MARK: Compactions

    private func compactions() async throws(AdminFailure) -> JSONValue {
        let (services, metadata) = try source.current()
        let tables: [TableDefinition] = StoredTables.all(in: metadata)
        let measurements: [TableRoutes.TableMeasurements] = try await tableRoutes.measurements(of: tables)
        let running: [CompactionProgress] = try await withAdminFailure { try await services.engine.compactions() }
        let work: [ShardWork] = try await withAdminFailure { try await services.engine.work() }
        let throughput: Int = services.engine.rates.compactionBytesPerSecond
        let pending: [JSONValue] = measurements.filter { $0.pendingCompactionCount > 0 }.map { measurements in
            .record([
                "keyspace": .string(measurements.table.keyspace), "table": .string(measurements.table.name),
                "tasks": .integer(measurements.pendingCompactionCount),
                "files": .integer(measurements.statistics.waitingFileCount),
                "bytes": .integer(measurements.statistics.waitingByteCount),
                "read_depth": .integer(measurements.statistics.readDepth),
            ])
        }
        let postponed: [JSONValue] = measurements.compactMap { measurements in
            guard let reason = measurements.statistics.compactionFailure else { return nil }
            return .record([
                "keyspace": .string(measurements.table.keyspace), "table": .string(measurements.table.name),
                "reason": .string(StorageFailure.message(reason)),
            ])
        }
        let remainingByteCount: Int = running.reduce(0) { $0 + $1.totalByteCount - $1.doneByteCount }
        return .record([
            "concurrent_compactors": .integer(services.host.loops.count * CompactionScheduler.concurrencyLimit),
            "pending_tasks": .integer(measurements.reduce(0) { $0 + $1.pendingCompactionCount }),
            "pending_by_table": .array(pending), "postponed": .array(postponed),
            "slowed_shards": .integer(work.count(where: \.areWritesThrottled)),
            "pending_files": .integer(work.reduce(0) { $0 + $1.compactionBacklog.fileCount }),
            "pending_bytes": .integer(work.reduce(0) { $0 + $1.compactionBacklog.byteCount }),
            "compactions_completed": .integer(measurements.reduce(0) { $0 + $1.statistics.compactionCount }),
            "data_compacted": .integer(measurements.reduce(0) { $0 + $1.statistics.compactedByteCount }),
            "compaction_throughput": .integer(throughput),
            "compactions": .array(running.map { NodeStatistics.json($0) }),
            "remaining_seconds": throughput == 0 || running.isEmpty ? .null : .integer(remainingByteCount / throughput),
        ])
    }

    static func json(_ running: CompactionProgress) -> JSONValue {
        .record([
            "id": .string(running.id.description), "compaction_type": .string(running.kind.displayName),
            "keyspace": .string(running.keyspace), "table": .string(running.table),
            "completed": .integer(running.doneByteCount), "total": .integer(running.totalByteCount),
            "unit": .string("bytes"), "sstables": .integer(running.inputCount), "shard": .integer(running.shard),
        ])
    }

    // MARK: Clients

    private func clients() async throws(AdminFailure) -> JSONValue {
        let services: any StatisticsServices = try source.current().services
        let history: ClientHistory = await services.clientHistory()
        let connections: [JSONValue] = services.sessions.flatMap(\.descriptions).map { client in
            .record([
                "address": .string("\(client.endpoint.address)"), "port": .integer(Int(client.endpoint.port)),
                "ssl": .boolean(client.isEncrypted), "cipher": .optional(client.cipherSuite),
                "protocol": .optional(client.encryptionProtocol), "version": .integer(Int(client.protocolVersion)),
                "user": .optional(client.username), "keyspace": .optional(client.keyspace),
                "requests": .big(client.requestCount), "driver_name": .optional(client.options["DRIVER_NAME"]),
                "driver_version": .optional(client.options["DRIVER_VERSION"]), "stage": .string(client.connectionStage),
                "client_options": .object(
                    client.options.keys.sorted().map {
                        JSONValue.Member(name: $0, value: .string(client.options[$0] ?? ""))
                    }),
            ])
        }
        let seen = history.lastSeen.sorted {
            ($0.key.version, $0.key.address) < ($1.key.version, $1.key.address)
        }
        return .record([
            "total": .integer(connections.count), "requests": .big(history.requestCount),
            "in_flight": .integer(history.inFlightCount), "paused_connections": .integer(history.pausedCount),
            "connections": .array(connections),
            "by_protocol": .array(
                seen.map { origin, milliseconds in
                    .record([
                        "version": .integer(Int(origin.version)), "address": .string(origin.address),
                        "last_seen_ms": .big(milliseconds),
                    ])
                }),
        ])
    }
}

/// The node services that `NodeStatistics` uses.
protocol StatisticsServices: Sendable {
    var host: Host { get }
    var engine: StorageEngine { get }
    var gossip: GossipLoop { get }
    var delivery: HintDelivery { get }
    var group: ShardGroup { get }
    var sessions: [any ClientSessions] { get }
    func peerTraffic() async -> [PeerTraffic]
    func clientHistory() async -> ClientHistory
}

extension Node.Services: StatisticsServices {}
