import CQL
import DataModel
import Driver
import Environment

/// Where a load takes place: the nodes, the tables, the statements that they have prepared, and the connections.
struct LoadSite: Sendable {
    let workload: WorkloadPlan
    let group: LoadGroup
    let control: CQLConnection
    let operations: [LoadOperation]
    /// Writes the rows that the others need; nil where somebody else does.
    let filling: LoadOperation?
    /// Reads a row to look at it; nil when nobody wants to.
    let checking: LoadOperation?
    let routes: RouteTable?
    private let targets: [LoadTarget]
    private let options: ConnectionOptions
    private let host: Host
    /// Every statement, to teach nodes that come back.
    private let texts: [String]

    static func open(_ plan: BenchPlan, on host: Host, tell: (String) -> Void) async throws -> LoadSite {
        var options = ConnectionOptions()
        options.version = plan.version
        options.credentials = plan.credentials
        options.compression = plan.compression
        options.driverName = "martlet bench"
        var targets: [LoadTarget] = []
        for (name, port) in [(plan.host, plan.port)] + plan.others {
            targets.append(try await LoadTarget.find(name, port, plan.security, on: host))
        }
        let control = try await CQLConnection.connect(
            to: targets[0].address, on: host.loops[0], network: host.network, options: targets[0].options(options))
        options.version = control.version
        let schema = LoadSchema(plan: plan, control: control)
        let workload: WorkloadPlan = try await schema.workload()
        var routes: RouteTable?
        if plan.isTokenAware {
            let topology: ClusterTopology = try await .read(over: control)
            let nodes: [ClusterNode] = try LoadSite.nodes(of: topology, plan, near: control.address)
            targets = []
            for node in nodes {
                targets.append(
                    try await LoadTarget.find(node.address.hostText, node.address.port, plan.security, on: host))
            }
            routes = RouteTable(topology, keyspace: workload.keyspace, targets: nodes)
        }
        // The statements are about to be prepared on the other nodes, which must know a table that was just created.
        if targets.count > 1 {
            let addresses: [SocketAddress] = targets.map(\.address)
            if let warning = await control.awaitSchemaAgreement(host.time, isAwaited: addresses.contains) {
                tell(warning)
            }
        }
        let binder = StatementBinder(plan: plan, control: control, shape: workload.shape)
        let operations: [LoadOperation] = try await binder.operations(workload.operations)
        let filling: [LoadOperation] = try await binder.operations(workload.filling.map { [$0] } ?? [])
        let checking: OperationPlan? = plan.isVerified ? workload.checking : nil
        let check: [LoadOperation] = try await binder.operations(checking.map { [$0] } ?? [])
        let all: [OperationPlan?] =
            workload.operations + workload.operations.flatMap(\.following) + [workload.filling, checking]
        let home: [String] = workload.usesKeyspace ? ["USE \(CQLIdentifier.quoted(workload.keyspace))"] : []
        let texts: [String] = home + all.compactMap { $0 }.flatMap { $0.statements.map(\.text) }
        for target in targets where target.address != control.address {
            try await LoadSite.prepare(texts, at: target, options, host)
        }
        let group = try await LoadGroup.connect(to: targets, plan: plan, options, host: host)
        return LoadSite(
            workload: workload, group: group, control: control, operations: operations, filling: filling.first,
            checking: check.first, routes: routes, targets: targets, options: options, host: host, texts: texts)
    }

    var version: ProtocolVersion { control.version }

    /// The nodes of one datacenter, that of the node that was named unless the plan names another.
    private static func nodes(
        of topology: ClusterTopology, _ plan: BenchPlan, near address: SocketAddress
    ) throws(BenchError) -> [ClusterNode] {
        let own: String? = plan.dataCenter ?? topology.nodes.first { $0.address == address }?.dataCenter
        let found: [ClusterNode] = topology.nodes.filter { $0.dataCenter == own }
        guard found.isEmpty else { return found }
        let names: String = Set(topology.nodes.map(\.dataCenter)).sorted().joined(separator: ", ")
        throw BenchError("There is no datacenter \(own ?? ""): the cluster has \(names).")
    }

    /// Statements are known by the same names on all nodes, once each has prepared them.
    private static func prepare(
        _ texts: [String], at target: LoadTarget, _ options: ConnectionOptions, _ host: Host
    ) async throws {
        let connection = try await CQLConnection.connect(
            to: target.address, on: host.loops[0], network: host.network, options: target.options(options))
        defer { connection.close() }
        for text in texts {
            _ = text.hasPrefix("USE ") ? try await connection.query(text) : nil
            if !text.hasPrefix("USE ") { _ = try await connection.prepare(text) }
        }
    }

    /// Connects anew what has lost its node: to that node, or where requests may go anywhere to the first one that answers.
    /// Prepares the statements again on nodes that have forgotten them.
    func mend() async {
        for place in await group.takeForgetfulTargets().sorted() {
            do {
                try await LoadSite.prepare(texts, at: targets[place], self.options, host)
            } catch {
                // The node answers UNPREPARED again, which leads to another attempt.
                let reason: String = (error as? CQLError)?.message ?? "\(error)"
                await group.noteError("A statement could not be prepared again: \(reason)")
            }
        }
        let broken: [Int: Int] = await group.brokenTargets()
        guard !broken.isEmpty else { return }
        var options: ConnectionOptions = self.options
        options.connectTimeout = .seconds(1)
        for (place, target) in targets.enumerated() where routes == nil || broken[place] != nil {
            // Who does not answer now is asked again a little later.
            guard (try? await LoadSite.prepare(texts, at: target, options, host)) != nil else { continue }
            await group.reconnect(routes == nil ? nil : place, to: target, place)
            if routes == nil { return }
        }
    }
}

extension LoadTarget {
    static func find(
        _ name: String, _ port: UInt16, _ security: ClientSecurity?, on host: Host
    ) async throws -> LoadTarget {
        let found: [SocketAddress]
        do {
            found = try await host.network.resolve(name, port: port)
        } catch {
            throw BenchError("The host \"\(name)\" is not known.")
        }
        guard let first = found.first(where: { $0.host.count == 4 }) ?? found.first else {
            throw BenchError("The host \"\(name)\" has no address.")
        }
        guard var wanted = security else { return LoadTarget(address: first, security: nil) }
        wanted.hostName = name
        do throws(NetworkError) {
            return LoadTarget(address: first, security: try await host.network.prepare(wanted))
        } catch {
            guard case .insecure(let fault) = error else { throw error }
            throw BenchError("TLS cannot be set up: \(fault).")
        }
    }
}

/// Prepares the statements of operations.
private struct StatementBinder {
    let plan: BenchPlan
    let control: CQLConnection
    let shape: PartitionShape

    /// The operations in their order, and behind them those that others go on with.
    func operations(_ plans: [OperationPlan]) async throws -> [LoadOperation] {
        var operations: [LoadOperation] = []
        var later: [LoadOperation] = []
        for each in plans {
            var following: Int?
            for next in each.following {
                following = plans.count + later.count
                later.append(try await operation(next, following: nil))
            }
            operations.append(try await operation(each, following: following))
        }
        return operations + later
    }

    private func operation(_ operation: OperationPlan, following: Int?) async throws -> LoadOperation {
        var options = QueryOptions(consistency: plan.consistency)
        if operation.isSerial { options.consistency = plan.consistency.isDatacenterLocal ? .localSerial : .serial }
        if case .applied = operation.answer {
            options.serialConsistency = plan.consistency.isDatacenterLocal ? .localSerial : nil
        }
        options.skipsMetadata = operation.answer.isRows
        options.pageSize = operation.pageSize.map { Int32(clamping: $0) }
        var statements: [BoundStatement] = []
        for statement in operation.statements {
            let prepared: PreparedStatement
            do {
                prepared = try await control.prepare(statement.text)
            } catch let error as CQLError {
                throw BenchError("The server refused \"\(statement.text)\": \(error.message)")
            }
            statements.append(BoundStatement(statement, prepared, options: options, version: control.version))
        }
        return LoadOperation(
            operation, statements, shape: shape, following: following,
            options: QueryOptions(consistency: plan.consistency), version: control.version)
    }
}
