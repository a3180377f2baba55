import AdminProtocol
import AntiEntropy
import Cluster
import Coordination
import DataModel
import Environment
import NodeCore
import NodeRuntime
import Primitives
import Query
import Storage

/// The routes that start and monitor repairs, and report the verification status of ranges.
struct RepairRoutes: Sendable {
    private let source: ServiceSource<any RepairServices>
    private let operations: Operations
    private let settings: SettingRoutes
    private let slot: ClusterRepairSlot = ClusterRepairSlot()

    init(_ lifecycle: NodeLifecycle, operations: Operations, settings: SettingRoutes) {
        self.source = ServiceSource(lifecycle) { $0 }
        self.operations = operations
        self.settings = settings
    }

    var routes: [AdminRoute] {
        [
            .work("/repair") { (request) throws(AdminFailure) in try self.repair(request) },
            // Not parameters of /repair: an older node would ignore them and report success for its own ranges.
            .work("/repair/cluster") { (request) throws(AdminFailure) in try self.repairCluster(request) },
            .work("/repair/resume") { (request) throws(AdminFailure) in try await self.resume(request) },
            .get("/repair/status") { (request) throws(AdminFailure) in
                try await self.repairStatus(request)
            },
            .get("/repairs") { (request) throws(AdminFailure) in
                guard let id = request.parameter("id") else {
                    return .record(["repairs": .array(try self.repairReports())])
                }
                let reports: [RepairReport] = try self.repairs().coordinator.reports()
                guard let report = reports.first(where: { $0.id.description == id }) else {
                    throw .invalid("There is no repair \(id).")
                }
                return report.detailedJSON(try self.source.current().metadata)
            },
            .change("/repairs/cancel") { (request) throws(AdminFailure) in
                guard let text = request.parameter("id"), let id = UUID(text: text),
                    try self.repairs().coordinator.cancel(id)
                else { throw .invalid("There is no running repair \(request.parameter("id") ?? "without an id").") }
            },
            .change("/repair/continuous") { (request) throws(AdminFailure) in
                let isEnabled: Bool? = try request.boolean("enabled")
                if isEnabled == nil { try request.refuseParameters(except: "enabled") }
                _ = try await self.settings.change("continuous_repair", String(isEnabled ?? true))
            },
        ]
    }

    private func repairs() throws(AdminFailure) -> NodeRepair.Running {
        guard let running = try source.current().services.repair.current else {
            throw .unavailable("The node is starting.")
        }
        return running
    }

    // MARK: Starting

    private func repair(_ request: HTTPRequest) throws(AdminFailure) -> Job {
        let repair: ManualRepair = try manualRepair(request, isClusterWide: false)
        return operations.begin("repair") { try await repair.run($0) }
    }

    private func repairCluster(_ request: HTTPRequest) throws(AdminFailure) -> Job {
        try request.refuseParameters(
            except: "keyspace", "table", "keyspaces", "tables", "kind", "parallelism", "primary", "start_token",
            "end_token", "datacenter", "host", "force", "jobs")
        try request.refuseEmpty("keyspace", "table")
        let repair: ManualRepair = try manualRepair(request, isClusterWide: true)
        if repair.options.repairStrategy.isPreview { return operations.begin("repair") { try await repair.run($0) } }
        return try begin(
            repair,
            from: RepairCheckpoint(startedAtSeconds: repair.services.host.time.wallSeconds, parameters: request.query))
    }

    private func resume(_ request: HTTPRequest) async throws(AdminFailure) -> Job {
        try request.refuseParameters(except: "wait")
        if let running = slot.running { return running }
        guard let checkpoint = try await slot.load(try source.current().services) else {
            throw .invalid(
                "There is nothing to resume: this node has completed its last cluster repair, or has started none. "
                    + "'nodetool repair_admin' lists its repairs, and 'nodetool repair --cluster' starts one.")
        }
        var original: HTTPRequest = request
        original.query = checkpoint.parameters
        do throws(AdminFailure) {
            return try begin(try manualRepair(original, isClusterWide: true), from: checkpoint)
        } catch {
            guard case .invalid(let reason) = error else { throw error }
            throw .unavailable("The repair cannot be resumed; start again with 'nodetool repair --cluster'. \(reason)")
        }
    }

    private func begin(_ repair: ManualRepair, from checkpoint: RepairCheckpoint) throws(AdminFailure) -> Job {
        try slot.claim { operations.begin("repair") { try await repair.run($0, from: checkpoint, in: slot) } }
    }

    private func manualRepair(_ request: HTTPRequest, isClusterWide: Bool) throws(AdminFailure) -> ManualRepair {
        let (services, metadata): (any RepairServices, ClusterMetadata) = try source.current()
        let coordinator: RepairCoordinator = try repairs().coordinator
        let tables: [RepairTable] = try repairTables(request, services.repair.tables(), metadata.schema)
        var options: RepairOptions = try repairOptions(request, metadata)
        options.isClusterWide = isClusterWide
        return try ManualRepair(options, tables, services, coordinator)
    }

    /// Returns the shared tables that a request names, or by default all except the repair history.
    private func repairTables(
        _ request: HTTPRequest, _ all: [RepairTable], _ schema: Schema
    ) throws(AdminFailure) -> [RepairTable] {
        if !request.parameters("tables").isEmpty || !request.parameters("keyspaces").isEmpty {
            let ids: Set<UUID> = Set(try source.chosenTablesWithLogs(request).map(\.id))
            return all.filter { ids.contains($0.id) }
        }
        guard let keyspace = request.parameter("keyspace") else {
            guard request.parameters("table").isEmpty else { throw .invalid("The parameter keyspace is required.") }
            // Each repair writes to its history tables, so it would always find them different.
            return all.filter {
                $0.keyspace != SystemKeyspaceNames.distributed || $0.id == ChangeConsumers.definition.id
            }
        }
        guard LiveSchema.withLocalKeyspaces(schema).keyspace(keyspace) != nil else {
            throw .invalid("Keyspace [\(keyspace)] does not exist.")
        }
        let names: [String] = request.parameters("table")
        let tableNames: [String] = names + names.compactMap { schema.table(keyspace, $0)?.changeLogName }
        let chosen: [RepairTable] = all.filter {
            $0.keyspace == keyspace && (names.isEmpty || tableNames.contains($0.name))
        }
        for name in names where !chosen.contains(where: { $0.name == name }) {
            throw .invalid("Unknown keyspace/cf pair (\(keyspace).\(name))")
        }
        return chosen
    }

    private func repairOptions(_ request: HTTPRequest, _ metadata: ClusterMetadata) throws(AdminFailure)
        -> RepairOptions
    {
        var options = RepairOptions(keyspace: request.parameter("keyspace") ?? "")
        options.tables = request.parameters("table") + request.parameters("tables")
        if let text = request.parameter("kind") {
            guard let kind = RepairOptions.Kind(rawValue: text) else { throw .invalid("There is no repair \(text).") }
            options.kind = kind
        }
        if let text = request.parameter("parallelism") {
            guard let found = RepairStrategy.Parallelism(rawValue: text) else {
                throw .invalid("There is no parallelism \(text).")
            }
            options.parallelism = found
        }
        options.isPrimaryOnly = request.flag("primary")
        options.isForced = request.parameter("force") == "true"
        options.datacenters = request.parameters("datacenter")
        for text in request.parameters("host") { options.hosts.append(try repairHost(text, metadata)) }
        if let text = request.parameter("jobs") {
            guard let count = Int(text), (1...RepairOptions.jobLimit).contains(count) else {
                throw .invalid("The number of jobs must be from 1 to \(RepairOptions.jobLimit).")
            }
            options.jobCount = count
        }
        options.range = try repairRange(request)
        return options
    }

    private func repairRange(_ request: HTTPRequest) throws(AdminFailure) -> RingRange? {
        func token(_ name: String) throws(AdminFailure) -> Token? {
            guard let text = request.parameter(name) else { return nil }
            guard let value = Int64(text) else { throw .invalid("\(text) is not a token.") }
            return Token(value)
        }
        let start: Token? = try token("start_token")
        let end: Token? = try token("end_token")
        guard start != nil || end != nil else { return nil }
        guard start != end else { throw .invalid("Start and end tokens must be different.") }
        return RingRange(after: start ?? .minimum, through: end ?? .minimum)
    }

    private func repairHost(_ text: String, _ metadata: ClusterMetadata) throws(AdminFailure) -> NodeID {
        let member: Member? = metadata.members.first { member in
            member.state != .left
                && (member.id.description == text || member.internode.hostText == text
                    || member.internode.description == text)
        }
        guard let member else { throw .invalid("Unknown host specified \(text).") }
        return member.id
    }

    // MARK: Monitoring

    func repairReports() throws(AdminFailure) -> [JSONValue] {
        try repairs().coordinator.reports().map(\.json)
    }

    private func repairStatus(_ request: HTTPRequest) async throws(AdminFailure) -> JSONValue {
        let (services, metadata) = try source.current()
        let (keyspace, tables): (String?, [String]) = (request.parameter("keyspace"), request.parameters("table"))
        // Rejects unknown names.
        if keyspace != nil { _ = try repairTables(request, services.repair.tables(), metadata.schema) }
        let running: [RepairReport] = try repairs().coordinator.reports().filter { $0.state == .running }
        let continuous: ContinuousRepair = try repairs().continuous
        let now: Int64 = services.host.time.wallSeconds
        let ranges: [RangeStatus] = await continuous.status {
            (keyspace == nil || $0.keyspace == keyspace) && (tables.isEmpty || tables.contains($0.name))
        }
        let clusterRepair: JSONValue = await slot.status(services)
        let counters: ContinuousRepair.Counters = continuous.counters
        return .record([
            "enabled": .boolean(continuous.isEnabled), "policy": RepairPolicyRoutes.json(metadata.repairPolicy),
            "window_seconds": .integer(Int(clamping: continuous.windowSeconds)),
            "ranges_verified": .integer(counters.rangesVerified), "ranges_failed": .integer(counters.rangesFailed),
            "rows_compared": .integer(counters.counts.rowsCompared),
            "rows_streamed": .integer(counters.counts.rowsStreamed),
            "bytes_streamed": .integer(counters.counts.bytesStreamed),
            "last_failure": .optional(counters.lastFailure), "cluster_repair": clusterRepair,
            "running_repairs": .array(running.map(\.json)),
            "ranges": .array(
                ranges.map { range in
                    .record([
                        "keyspace": .string(range.keyspace), "table": .string(range.table),
                        "start_token": .string(range.range.start.description),
                        "end_token": .string(range.range.end.description), "state": .string(range.state.rawValue),
                        "verified_seconds_ago": .optional(range.verifiedAtSeconds.map { Int(clamping: now - $0) }),
                        "watermark": .optional(range.watermarkSeconds.map { Int(clamping: $0) }),
                        "missed": .boolean(range.isMissed), "overdue": .boolean(range.isOverdue),
                        "waits_for": .texts(
                            range.waitsFor.map { metadata.member($0)?.internode.description ?? $0.description }),
                    ])
                }),
        ])
    }

    /// The rows of `system_views.repair_status`.
    func repairRows() async throws(AdminFailure) -> [NodeStateTables.Row] {
        let (services, metadata) = try source.current()
        let continuous: ContinuousRepair = try repairs().continuous
        let now: Int64 = services.host.time.wallSeconds
        return await continuous.status().map { range in
            var row: NodeStateTables.Row = [
                "keyspace_name": .text(range.keyspace), "table_name": .text(range.table),
                "start_token": .text(range.range.start.description), "end_token": .text(range.range.end.description),
                "state": .text(range.state.rawValue), "missed": .boolean(range.isMissed),
                "waits_for": .text(
                    range.waitsFor.map { metadata.member($0)?.internode.description ?? $0.description }
                        .joined(separator: ",")),
                "window_seconds": .bigint(Int(clamping: continuous.windowSeconds)),
            ]
            row["age_seconds"] = range.verifiedAtSeconds.map { .bigint(Int(clamping: now - $0)) }
            row["verified_at"] = range.verifiedAtSeconds.map { .timestamp($0 &* 1_000) }
            row["watermark"] = range.watermarkSeconds.map { .timestamp($0 &* 1_000) }
            return row
        }
    }

    /// The rows of `system_views.repairs`.
    func repairReportRows() throws(AdminFailure) -> [NodeStateTables.Row] {
        let (services, metadata) = try source.current()
        guard let running = services.repair.current else { return [] }
        return running.coordinator.reports().map { report in
            let options: RepairOptions = report.options
            let started: Int64 = report.startedAtMicroseconds / 1_000
            let updated: Int64 = started &+ report.durationMilliseconds
            var row: NodeStateTables.Row = [
                "id": .uuid(report.id), "completed": .boolean(report.state != .running),
                "duration_millis": .bigint(Int(clamping: report.durationMilliseconds)),
                "last_updated_at": .timestamp(updated), "keyspace_name": .text(options.keyspace),
                "type": .text(options.kind.rawValue), "table_names": .texts(options.tables),
                "options_parallelism": .text(options.parallelism.rawValue.uppercased()),
                "options_primary_range": .boolean(options.isPrimaryOnly),
                "options_force_repair": .boolean(options.isForced), "options_job_threads": .int(options.jobCount),
                "options_incremental": .boolean(options.kind.rawValue == "incremental"),
                "options_subrange_repair": .boolean(options.range != nil),
                "options_data_centers": .textSet(options.datacenters),
                "options_hosts": .textSet(
                    options.hosts.map { metadata.member($0)?.internode.description ?? $0.description }),
                "options_column_families": .textSet(options.tables), "state_init_timestamp": .timestamp(started),
                "state_start_timestamp": .timestamp(started), "state_repair_start_timestamp": .timestamp(started),
            ]
            switch report.state {
            case .running:
                row["status"] = .text("repair_start")
            case .completed:
                row["status"] = .text("success")
                row["state_success_timestamp"] = .timestamp(updated)
                let (differences, mismatches): (Int, Int) = (report.counts.differences, report.counts.wrongLeaves)
                let outcome: String =
                    options.repairStrategy.isPreview && differences + mismatches > 0
                    ? "were compared: \(differences) differences, \(mismatches) hash mismatches" : "are in sync"
                row["success_message"] = .text("\(report.doneRangeCount) ranges \(outcome)")
            case .failed, .cancelled:
                row["status"] = .text("failure")
                row["state_failure_timestamp"] = .timestamp(updated)
                let reasons: String = report.failures.joined(separator: "; ")
                row["failure_cause"] = .text(report.state == .cancelled ? "It was stopped." : reasons)
            }
            return row
        }
    }
}

/// The node services that `RepairRoutes` uses.
protocol RepairServices: Sendable {
    var host: Host { get }
    var local: LocalNode { get }
    var metadata: MetadataLog { get }
    var engine: StorageEngine { get }
    var gossip: GossipLoop { get }
    var repair: NodeRepair { get }
    func waitForNewRanges(of keyspaces: [String], _ operation: Job) async throws
    func requireNoLoss(in keyspace: String, _ clusterMetadata: ClusterMetadata) async throws(AdminFailure)
    func history(of options: RepairOptions) -> RepairHistory
}

extension Node.Services: RepairServices {
    func history(of options: RepairOptions) -> RepairHistory { RepairHistory(self, options) }
}
