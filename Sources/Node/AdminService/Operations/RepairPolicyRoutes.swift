import AdminProtocol
import AntiEntropy
import Cluster
import DataModel
import Environment
import NodeCore
import NodeRuntime

/// The routes for the background repair of the whole cluster: its status by table, its pause and its preferred hours.
struct RepairPolicyRoutes: Sendable {
    private static let changeTimeout: Duration = .seconds(10)
    private static let counts: [String] = ["ranges", "missed", "overdue", "due", "current", "running", "waiting"]

    let reports: ClusterReports

    var routes: [AdminRoute] {
        [
            .get("/repair/tables") { (request) throws(AdminFailure) in try await tables(request) },
            .get("/repair/policy") { (_) throws(AdminFailure) in
                RepairPolicyRoutes.json(try reports.source.current().metadata.repairPolicy)
            },
            .change("/repair/pause") { (_) throws(AdminFailure) in try await change { $0.isPaused = true } },
            .change("/repair/unpause") { (_) throws(AdminFailure) in try await change { $0.isPaused = false } },
            .change("/repair/hours") { (request) throws(AdminFailure) in
                let text: String = request.parameter("hours") ?? ""
                let hours: RepairPolicy.Hours? = RepairPolicy.Hours(text)
                guard hours != nil || text == "any" else {
                    throw .invalid(
                        "The hours must be 'any', or two different times in UTC such as 22:00-06:00, not '\(text)'.")
                }
                try await change { $0.hours = hours }
            },
        ]
    }

    static func json(_ policy: RepairPolicy) -> JSONValue {
        .record(["paused": .boolean(policy.isPaused), "hours": .optional(policy.hours?.description)])
    }

    private func change(_ body: @escaping @Sendable (inout RepairPolicy) -> Void) async throws(AdminFailure) {
        let (services, metadata): (Node.Services, ClusterMetadata) = try reports.source.current()
        guard metadata.formats >= .repairPolicies else {
            throw .unavailable(
                "This needs formats \(FormatVersion.repairPolicies). Finish the upgrade of all nodes, "
                    + "or use 'nodetool repair --off' on each."
            )
        }
        try await withAdminFailure {
            _ = try await services.metadata.change(by: Deadline(RepairPolicyRoutes.changeTimeout, services.host.time)) {
                before in
                var after: ClusterMetadata = before
                body(&after.repairPolicy)
                return after
            }
        }
    }

    /// This node's part of the status: the ranges of which it is the first live replica.
    func ownTables() async throws(AdminFailure) -> JSONValue {
        let (services, metadata): (Node.Services, ClusterMetadata) = try reports.source.current()
        guard let continuous = services.repair.current?.continuous else { throw .unavailable("it is starting") }
        let now: Int64 = services.host.time.wallSeconds
        let tables: [JSONValue] = await continuous.summaries(isFirstOnly: true).map { summary in
            .record([
                "keyspace": .string(summary.table.keyspace), "table": .string(summary.table.name),
                "ranges": .integer(summary.rangeCount), "missed": .integer(summary.missedCount),
                "overdue": .integer(summary.overdueCount), "due": .integer(summary.states[.due] ?? 0),
                "current": .integer(summary.states[.current] ?? 0), "running": .integer(summary.states[.running] ?? 0),
                "waiting": .integer(summary.waitingCount),
                "verified_seconds_ago": .optional(summary.verifiedAtSeconds.map { Int(clamping: max(0, now - $0)) }),
                "waits_for": .texts(summary.waitsFor.map { NodeRepair.name(of: $0, in: metadata) }),
            ])
        }
        let marked: [JSONValue] = await continuous.markedRangeCounts().filter { $0.count > 0 }.map {
            .record([
                "keyspace": .string($0.table.keyspace), "table": .string($0.table.name), "marked": .integer($0.count),
            ])
        }
        return .record(["enabled": .boolean(continuous.isEnabled), "tables": .array(tables + marked)])
    }

    private func tables(_ request: HTTPRequest) async throws(AdminFailure) -> JSONValue {
        let metadata: ClusterMetadata = try reports.source.current().metadata
        let (keyspace, names): (String?, [String]) = (request.parameter("keyspace"), request.parameters("table"))
        if let keyspace {
            guard metadata.schema.keyspace(keyspace) != nil else {
                throw .invalid("Keyspace [\(keyspace)] does not exist.")
            }
            for name in names where metadata.schema.table(keyspace, name) == nil {
                throw .invalid("Unknown keyspace/cf pair (\(keyspace).\(name))")
            }
        }
        let parts: ClusterReports.Parts = try await reports.collect(.record(["name": .string("repair")]))
        let byTable: [[String]: [JSONValue]] = Dictionary(
            grouping: parts.answers.flatMap { $0.json["tables"].elements }
        ) {
            [$0["keyspace"].plainText, $0["table"].plainText]
        }.filter { (keyspace == nil || $0.key[0] == keyspace) && (names.isEmpty || names.contains($0.key[1])) }
        return .record([
            "policy": RepairPolicyRoutes.json(metadata.repairPolicy), "missing": .array(parts.missing),
            "disabled_on": .texts(parts.answers.filter { !$0.json["enabled"].isTrue }.map(\.address)),
            "tables": .array(
                byTable.sorted { $0.key.lexicographicallyPrecedes($1.key) }.map { RepairPolicyRoutes.sum($0.value) }),
        ])
    }

    /// Adds up the parts of one table.
    private static func sum(_ parts: [JSONValue]) -> JSONValue {
        let ages: [JSONValue] = parts.filter { $0["marked"] == .null }.map { $0["verified_seconds_ago"] }
        let marked: Int = parts.map { $0["marked"].integerValue }.max() ?? 0
        var values: [(String, JSONValue)] = [("keyspace", parts[0]["keyspace"]), ("table", parts[0]["table"])]
        for name in counts {
            let sum: Int = parts.reduce(0) { $0 &+ $1[name].integerValue }
            values.append((name, .integer(name == "missed" ? max(sum, marked) : sum)))
        }
        values.append(
            ("verified_seconds_ago", ages.contains(.null) ? .null : .optional(ages.map(\.integerValue).max())))
        values.append(("waits_for", .texts(Set(parts.flatMap { $0["waits_for"].elements.map(\.plainText) }).sorted())))
        return .object(values.map { JSONValue.Member(name: $0, value: $1) })
    }
}
