import CQL
import DataModel
import Driver
import Environment
import LoadGeneration

/// Discovers the target nodes and queries the settings that a result depends on.
struct ClusterSurvey {
    let plan: BenchPlan
    let host: Host
    let control: CQLConnection
    /// Includes the protocol version that the control connection negotiated.
    let options: ConnectionOptions
    private(set) var targets: [LoadTarget]
    private(set) var routes: RouteTable?
    private(set) var setup: BenchSetup = BenchSetup()
    private(set) var warnings: [String] = []

    /// Connects to the first contact point; with token-aware routing, to the first that responds.
    static func connect(_ plan: BenchPlan, on host: Host) async throws -> ClusterSurvey {
        var options: ConnectionOptions = ConnectionOptions()
        options.version = plan.version
        options.credentials = plan.credentials
        options.compression = plan.compression
        options.driverName = "martlet bench"
        var targets: [LoadTarget] = []
        for (name, port) in [(plan.host, plan.port)] + plan.otherTargets {
            targets.append(try await LoadTarget.find(name, port, plan.security, on: host))
        }
        var failure: ClientError = .noHosts
        for target in targets {
            do {
                let control: CQLConnection = try await target.connect(options, on: host)
                options.version = control.version
                return ClusterSurvey(plan: plan, host: host, control: control, options: options, targets: targets)
            } catch let error as ClientError where plan.isTokenAware && error.isNodeDown {
                failure = error
            }
        }
        throw failure
    }

    /// Determines the targets and describes the cluster. The workload's keyspace must exist.
    mutating func inspect(for workload: WorkloadPlan) async throws {
        var topology: ClusterTopology = ClusterTopology(nodes: [])
        do {
            topology = try await .read(over: control)
        } catch let error as CQLError where !plan.isTokenAware {
            warnings.append("The nodes and the replication factor are unknown: \(error.message)")
        }
        let controlDataCenter: String? = topology.nodes.first { $0.address == control.address }?.dataCenter
        setup.dataCenter = (plan.isTokenAware ? plan.dataCenter : nil) ?? controlDataCenter ?? ""
        if plan.isTokenAware {
            routes = RouteTable(topology, keyspace: workload.keyspace, targets: try await discover(topology))
            if !control.version.reportsKeyIndexes {
                warnings.append("Requests are not routed to replicas: that requires protocol version 4 or later.")
            }
        } else {
            for target in targets { try await describe(target) }
        }
        setup.nodeCount = topology.nodes.count
        setup.statements = workload.operations.map { operation in
            (operation.name, ([operation] + operation.following).map { $0.statements.map(\.text) })
        }
        // The server does not name the table of a write without markers.
        guard !workload.table.isEmpty else { return }
        setup.keyspace = workload.keyspace
        switch topology.replication[workload.keyspace] ?? Replication.none {
        case .simple(let factor): setup.factors = [BenchSetup.anyDataCenter: factor]
        case .network(let factors): setup.factors = factors.filter { $0.value > 0 }
        case .none: break
        }
        let keyspace: String = "system_schema.keyspaces WHERE keyspace_name = \(CQLType.quoted(workload.keyspace))"
        let isDurable: Bool? = try await Self.value("SELECT durable_writes FROM \(keyspace)", control)
        if isDurable == false { setup.durabilityModes = ["durable_writes false"] }
    }

    /// Selects the live nodes of the datacenter as the targets, and returns them.
    private mutating func discover(_ topology: ClusterTopology) async throws -> [ClusterNode] {
        let nodes: [ClusterNode] = topology.nodes.filter { $0.dataCenter == setup.dataCenter }
        guard !nodes.isEmpty else {
            let names: String = Set(topology.nodes.map(\.dataCenter)).sorted().joined(separator: ", ")
            throw BenchError("There is no datacenter \(setup.dataCenter): the cluster has \(names).")
        }
        var live: [ClusterNode] = []
        targets = []
        for node in nodes {
            let target: LoadTarget = try await .find(node.address.hostText, node.address.port, plan.security, on: host)
            do {
                try await describe(target)
                targets.append(target)
                live.append(node)
            } catch let error as ClientError where error.isNodeDown {
                warnings.append("\(node.address) is left out of this run: \(error).")
            }
        }
        if live.isEmpty {
            throw BenchError("No node of \(setup.dataCenter) answers. " + warnings.joined(separator: " "))
        }
        return live
    }

    private mutating func describe(_ target: LoadTarget) async throws {
        let isControl: Bool = target.address == control.address
        let connection: CQLConnection = isControl ? control : try await target.connect(options, on: host)
        defer { if !isControl { connection.close() } }
        let release: String? = try await Self.value("SELECT release_version FROM system.local", connection)
        let martletRelease: String? = try await connection.supportedOptions()["MARTLET_RELEASE"]?.first
        let sync: String? = try await Self.value(
            "SELECT value FROM system_views.settings WHERE name = 'commitlog_sync'", connection)
        setup.versions.insert(martletRelease.map { "Martlet \($0)" } ?? "release_version \(release ?? "unknown")")
        setup.durabilityModes.insert("commitlog_sync \(sync ?? "unknown")")
    }

    /// Returns nil if the server lacks the table or the role may not read it. The report then says "unknown".
    static func value<Value: CQLDecodable>(_ query: String, _ connection: CQLConnection) async throws -> Value? {
        do {
            return try await connection.query(query).rows.compactMap { try $0[0, as: Value.self] }.first
        } catch is CQLError {
            return nil
        }
    }
}

extension ProtocolVersion {
    /// Whether a prepared statement specifies which of its markers form the partition key.
    var reportsKeyIndexes: Bool { rawValue >= 4 }
}

extension ClientError {
    fileprivate var isNodeDown: Bool {
        switch self {
        case .unreachable(_, .insecure): false
        case .unreachable, .timedOut, .connectionClosed: true
        default: false
        }
    }
}
