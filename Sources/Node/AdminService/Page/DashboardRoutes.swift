import AdminProtocol
import AntiEntropy
import CQL
import Cluster
import Coordination
import DataModel
import Environment
import NodeCore
import NodeRuntime
import Primitives
import Query
import RingChanges
import Storage
import Views

/// Serves the dashboard at `/`, and the data that it polls.
struct DashboardRoutes: Sendable {
    private let source: ServiceSource<any DashboardServices>
    private let time: any TimeSource
    private let uptime: Uptime
    private let memory: MemoryProbe?
    private let operations: Operations
    private let slowRequests: SlowRequests
    private let statistics: NodeStatistics
    private let cluster: ClusterStatus
    private let membership: MembershipRoutes
    private let repairs: RepairRoutes
    private let draining: DrainState
    /// The maximum number of tables listed, and of result rows shown.
    private static let maximumTableCount = 20
    private static let maximumRowCount = 100
    private static let statementTimeout: Duration = .seconds(30)

    init(
        _ lifecycle: NodeLifecycle, time: any TimeSource, uptime: Uptime, memory: MemoryProbe?, operations: Operations,
        slowRequests: SlowRequests, statistics: NodeStatistics, cluster: ClusterStatus, membership: MembershipRoutes,
        repairs: RepairRoutes, draining: DrainState
    ) {
        self.source = ServiceSource(lifecycle) { $0 }
        self.time = time
        self.uptime = uptime
        self.memory = memory
        self.operations = operations
        self.slowRequests = slowRequests
        self.statistics = statistics
        self.cluster = cluster
        self.membership = membership
        self.repairs = repairs
        self.draining = draining
    }

    var routes: [AdminRoute] {
        [
            AdminRoute(.get, "/") { (_) throws(AdminFailure) in .page(Array(DashboardPage.text.utf8)) },
            .get("/overview") { (_) throws(AdminFailure) in try await self.overview() },
            .get("/overview/tables") { (request) throws(AdminFailure) in try await self.topTables(request) },
            .get("/slow") { (_) throws(AdminFailure) in .record(["requests": .array(self.slowReports())]) },
            AdminRoute(
                .post, "/query",
                forCaller: { (request, caller) throws(AdminFailure) in
                    .json(try await self.query(request, caller))
                }),
        ]
    }

    // MARK: Overview

    /// Returns the node's current activity, and cumulative counters from which the page computes rates.
    private func overview() async throws(AdminFailure) -> JSONValue {
        let (services, metadata) = try source.current()
        let ring: RingReport = try await cluster.ring(keyspace: nil, includesTokens: false)
        let requests: RequestStatistics = try await statistics.requests()
        let work: [ShardWork] = try await withAdminFailure { try await services.engine.work() }
        let running: [CompactionProgress] = try await withAdminFailure { try await services.engine.compactions() }
        let backlog: [HintStore.Backlog] = await services.hints.backlog()
        var operations: [JSONValue] = []
        for operation in self.operations.known {
            operations.append(KeyVisibility.filteringSampleKeys(await operation.currentReport().json) { _, _ in false })
        }
        let keyspaces: [String] = metadata.schema.sortedKeyspaces.map(\.name).filter {
            !SystemKeyspaceNames.isSystem($0)
        }
        let consumers: JSONValue = await ConsumerStatus.all(in: services.group).map { .array($0.map(\.json)) } ?? .null
        let used: (resident: Int, machine: Int)? = memory?()
        return .record([
            "now_ms": .big(time.wallMicroseconds / 1_000), "uptime_ms": .big(uptime.nanoseconds / 1_000_000),
            "cluster": .string(metadata.clusterName), "host_id": .string("\(services.local.hostID)"),
            "release": .string(ServerVersions.release), "shards": .integer(services.host.loops.count),
            "resident_memory": .optional(used?.resident), "machine_memory": .optional(used?.machine),
            "clients": .integer(services.sessions.reduce(0) { $0 + $1.descriptions.count }),
            "asks_for_login": .boolean(!services.authenticator.options.methods.isEmpty),
            "nodes": .array(ring.nodes.map(\.json)),
            "requests": .object(
                RequestKind.allCases.map { JSONValue.Member(name: $0.name, value: Self.json(requests[$0])) }),
            "compactions": .array(running.map { NodeStatistics.json($0) }),
            "pending_compactions": .integer(work.reduce(0) { $0 + $1.compactionQueueCount }),
            "slowed_shards": .integer(work.count(where: \.areWritesThrottled)),
            "hint_bytes": .integer(backlog.reduce(0) { $0 + $1.byteCount }), "operations": .array(operations),
            "changes": .array(try await membership.ringChanges()),
            "streams": .array(try await membership.streamReports()),
            "repairs": .array(services.repair.current == nil ? [] : try repairs.repairReports()),
            "slow": .array(slowReports()), "epoch": .big(metadata.epoch), "keyspaces": .texts(keyspaces),
            "continuous_repair": .boolean(services.repair.current?.continuous.isEnabled ?? false),
            "views": .array(await services.views.statuses().map(\.json)), "consumers": consumers,
            "drain": .optional(draining.phase?.rawValue), "gossip": .boolean(await services.gossip.isGossipRunning()),
        ])
    }

    /// Latencies are pairs of an upper bound in microseconds and a count. A bucket spans at most 1/8 of its bound.
    private static func json(_ counts: RequestCounts) -> JSONValue {
        let latencies: [JSONValue] = counts.nanoseconds.filledBuckets.map { bucket, count in
            .array([.decimal(Double(LogHistogram.upperBound(of: bucket)) / 1_000), .big(count)])
        }
        return .record([
            "count": .big(counts.nanoseconds.count), "timeouts": .big(counts.timeouts),
            "unavailables": .big(counts.unavailables), "failures": .big(counts.failures),
            "latencies": .array(latencies),
        ])
    }

    private func slowReports() -> [JSONValue] {
        slowRequests.all.map { request in
            .record([
                "ended_ms": .big(request.endedMilliseconds), "count": .integer(request.count),
                "duration_ms": .decimal((Double(request.durationNanoseconds) / 100_000).rounded() / 10),
                "statement": .string(request.statement), "client": .string(request.client),
                "reason": .string(request.reason),
            ])
        }
    }

    // MARK: Tables

    /// Returns the top tables by `size`, `reads`, `writes` or `tombstones`.
    private func topTables(_ request: HTTPRequest) async throws(AdminFailure) -> JSONValue {
        let (services, metadata) = try source.current()
        let order: String = request.parameter("by") ?? "size"
        let measures: [String: @Sendable (TableStatistics, TableMeters) -> Double] = [
            "size": { statistics, _ in Double(statistics.diskByteCount + statistics.memtableByteCount) },
            "reads": { statistics, _ in Double(statistics.readCount + statistics.rangeCount) },
            "writes": { statistics, _ in Double(statistics.writeCount) },
            "tombstones": { _, meters in meters.tombstonesPerRead.mean },
        ]
        guard let measure = measures[order] else {
            throw .invalid("by must be one of \(measures.keys.sorted().joined(separator: ", ")), not \(order).")
        }
        let tables: [TableDefinition] = StoredTables.all(in: metadata)
        let tableIDs: [UUID] = tables.map(\.id)
        let measurements = try await withAdminFailure {
            try await services.engine.tableMetrics(of: tableIDs, withPartitions: false)
        }
        let sorted: [Int] = tables.indices.sorted { left, right in
            let (first, second): (Double, Double) = (
                measure(measurements.statistics[left], measurements.meters[left]),
                measure(measurements.statistics[right], measurements.meters[right])
            )
            return first == second ? left < right : first > second
        }
        // Hide unused tables: in a new cluster most are empty.
        let inUse: [Int] = sorted.filter { index in
            let statistics: TableStatistics = measurements.statistics[index]
            return statistics.diskByteCount + statistics.memtableByteCount > 0 || statistics.readCount > 0
        }
        let rows: [JSONValue] = inUse.prefix(Self.maximumTableCount).map { index in
            let (statistics, meters): (TableStatistics, TableMeters) = (
                measurements.statistics[index], measurements.meters[index]
            )
            return .record([
                "keyspace": .string(tables[index].keyspace), "table": .string(tables[index].name),
                "size": .integer(statistics.diskByteCount), "files": .integer(statistics.sstableCount),
                "reads": .integer(statistics.readCount + statistics.rangeCount),
                "writes": .integer(statistics.writeCount), "memtable_size": .integer(statistics.memtableByteCount),
                "tombstones": .decimal(meters.tombstonesPerRead.isEmpty ? 0 : meters.tombstonesPerRead.mean),
            ])
        }
        return .record(["count": .integer(tables.count), "in_use": .integer(inUse.count), "tables": .array(rows)])
    }

    // MARK: Statements

    /// Executes a statement like any other client, with a login if one is required and with its permissions.
    private func query(_ request: HTTPRequest, _ caller: AdminCaller) async throws(AdminFailure) -> JSONValue {
        let services: any DashboardServices = try source.current().services
        let record: JSONRecord
        let input: (text: String, level: String?)
        let needsConfirmation: Bool
        let login: StatementService.Credentials?
        do {
            record = try JSONRecord(try JSONValue(parsing: String(decoding: request.body, as: UTF8.self)))
            input = (try record.text("statement"), try record.optionalText("consistency"))
            needsConfirmation = try record["ask_first"] != nil && record.boolean("ask_first")
            let headerCredentials: (user: String, password: String)? = request.header("authorization").flatMap {
                BasicCredentials.parse($0)
            }
            let bodyCredentials: StatementService.Credentials? = try record.optionalText("user").map {
                (user) throws(MalformedReport) in
                (user: user, password: try record.optionalText("password") ?? "")
            }
            login = bodyCredentials ?? headerCredentials
        } catch {
            throw .invalid("The body is not a JSON object with a statement: \(error).")
        }
        guard await services.clientListener.isOpen else {
            throw .unavailable("The node is not accepting clients (nodetool enablebinary).")
        }
        let statement: ConsoleStatement = try ConsoleStatement(input.text, level: input.level)
        if needsConfirmation, let destructiveWarning: String = statement.destructiveWarning {
            return .record(["needs_confirmation": .string(destructiveWarning)])
        }
        let startNanoseconds: UInt64 = time.monotonicNanoseconds
        let result: QueryResult = try await Self.run(statement, as: login, from: caller.address, on: services)
        let microseconds = Int((time.monotonicNanoseconds &- startNanoseconds) / 1_000)
        return Self.json(result, at: statement.consistency, microseconds: microseconds)
    }

    private static func json(_ result: QueryResult, at level: Consistency, microseconds: Int) -> JSONValue {
        let warnings: JSONValue = .array(result.warnings.map { .string($0) })
        func done(_ message: String) -> JSONValue {
            .record([
                "message": .string(message), "microseconds": .integer(microseconds), "warnings": warnings,
                "consistency": .string(level.name),
            ])
        }
        switch result.kind {
        case .void: return done("Done.")
        case .schemaChange: return done("The schema has changed.")
        case .setKeyspace: return done("Each statement runs in its own session: qualify table names with the keyspace.")
        case .rows(let page):
            let (columns, rows): ([ColumnSpecification], [[[UInt8]?]]) = (page.metadata.columns, page.values)
            let hasMore: Bool = page.pagingState != nil
            let shown: [JSONValue] = rows.prefix(Self.maximumRowCount).map { row in
                .array(
                    zip(columns, row).map { column, value in
                        value.map { .string(Self.text($0, column.type)) } ?? .null
                    })
            }
            return .record([
                "columns": .array(
                    columns.map { .record(["name": .string($0.name), "type": .string($0.type.frozen.cqlName)]) }),
                "rows": .array(shown), "has_more": .boolean(hasMore || rows.count > Self.maximumRowCount),
                "microseconds": .integer(microseconds), "warnings": warnings, "consistency": .string(level.name),
            ])
        }
    }

    private static func run(
        _ statement: ConsoleStatement, as login: StatementService.Credentials?, from address: SocketAddress?,
        on services: any DashboardServices
    ) async throws(AdminFailure) -> QueryResult {
        let result: QueryResult?
        do {
            result = try await services.group.run(on: 0) { executor in
                var context = RequestContext(consistency: statement.consistency, pageSize: maximumRowCount)
                context.deadline = Deadline(statementTimeout, services.host.time)
                return try await services.host.within(statementTimeout, on: executor.loop, "request") { [context] in
                    try await services.statements[0].query(
                        statement.text, context, as: login, from: address ?? .loopback(port: 0))
                }
            }
        } catch { throw .invalid(StorageFailure.cqlError(error).message) }
        guard let result else { throw .invalid("Timed out waiting for the statement. It may still be running.") }
        return result
    }

    /// Formats a value for display: text unquoted, everything else as a CQL literal.
    private static func text(_ value: [UInt8], _ type: CQLType) -> String {
        switch type {
        case .text, .ascii: String(decoding: value, as: UTF8.self)
        case .blob, .custom: type.cqlLiteral(of: value.span.bytes)
        // An empty value has no literal, and is not null.
        default: value.isEmpty ? "" : type.cqlLiteral(of: value.span.bytes)
        }
    }
}

/// The node services that `DashboardRoutes` uses.
protocol DashboardServices: Sendable {
    var views: NodeViews { get }
    var host: Host { get }
    var local: LocalNode { get }
    var engine: StorageEngine { get }
    var hints: HintStore { get }
    var gossip: GossipLoop { get }
    var repair: NodeRepair { get }
    var group: ShardGroup { get }
    var authenticator: Authenticator { get }
    var statements: [StatementService] { get }
    var sessions: [any ClientSessions] { get }
    var clientListener: any ClientListener { get }
}

extension Node.Services: DashboardServices {}
