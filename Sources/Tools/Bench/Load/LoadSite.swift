import CQL
import Driver
import Environment
import LoadGeneration

/// The environment of a load: the nodes, tables, prepared statements and connections.
struct LoadSite: Sendable {
    let workload: WorkloadPlan
    let group: LoadGroup
    let control: CQLConnection
    let routes: RouteTable?
    let targets: [LoadTarget]
    let setup: BenchSetup
    /// Warnings about the nodes and the workload.
    let warnings: [String]
    private let options: ConnectionOptions
    private let host: Host
    /// All statements, kept to prepare them again on restarted nodes.
    private let texts: [String]

    static func open(_ plan: BenchPlan, on host: Host, logProgress: (String) -> Void) async throws -> LoadSite {
        var survey: ClusterSurvey = try await .connect(plan, on: host)
        let (control, options): (CQLConnection, ConnectionOptions) = (survey.control, survey.options)
        let workload: WorkloadPlan = try await LoadSchema(plan: plan, control: control).workload()
        try await survey.inspect(for: workload)
        let targets: [LoadTarget] = survey.targets
        // The statements are about to be prepared on the other nodes, which must know a table that was just created.
        if targets.contains(where: { $0.address != control.address }) {
            let addresses: [SocketAddress] = targets.map(\.address)
            if let warning = await control.awaitSchemaAgreement(host.time, isAwaited: addresses.contains) {
                logProgress(warning)
            }
        }
        let verifyOperation: OperationPlan? = plan.isVerified ? workload.verifyOperation : nil
        let all: [OperationPlan?] =
            workload.operations + workload.operations.flatMap(\.following) + [
                workload.preloadOperation, verifyOperation,
            ]
        let texts: [String] = all.compactMap { $0 }.flatMap { operation in
            [workload.useStatement(for: operation)].compactMap { $0 } + operation.statements.map(\.text)
        }
        for target in targets where target.address != control.address {
            try await LoadSite.prepare(texts, at: target, options, host)
        }
        let group = try await LoadGroup.connect(to: targets, plan: plan, options, host: host)
        return LoadSite(
            workload: workload, group: group, control: control, routes: survey.routes, targets: targets,
            setup: survey.setup, warnings: survey.warnings + workload.warnings, options: options, host: host,
            texts: texts)
    }

    var version: ProtocolVersion { control.version }
    var isTokenAware: Bool { routes != nil && version.reportsKeyIndexes }

    /// Returns the number of partitions. With verification, it is rounded up so that the workers get equal shares.
    func partitionCount(_ plan: BenchPlan) -> Int {
        let count: Int = workload.shape.partitionCount(forRows: plan.rowCount)
        guard plan.isVerified else { return count }
        return (count + group.workerCount - 1) / group.workerCount * group.workerCount
    }

    /// Prepares the statements on one node. Statement IDs are the same on all nodes.
    private static func prepare(
        _ texts: [String], at target: LoadTarget, _ options: ConnectionOptions, _ host: Host
    ) async throws {
        let connection: CQLConnection = try await target.connect(options, on: host)
        defer { connection.close() }
        for text in texts {
            if text.hasPrefix("USE ") {
                _ = try await connection.query(text)
            } else {
                _ = try await connection.prepare(text)
            }
        }
    }

    /// Reopens lost connections to their original node, so that a restarted node gets its share again. Prepares the
    /// statements again on nodes that responded with UNPREPARED.
    func restoreConnections() async {
        for targetIndex in await group.takeUnpreparedTargets().sorted() {
            do {
                try await LoadSite.prepare(texts, at: targets[targetIndex], self.options, host)
            } catch {
                // The node will respond with UNPREPARED again, which triggers another attempt.
                let reason: String = (error as? CQLError)?.message ?? "\(error)"
                await group.noteError(.unprepared, "A statement could not be prepared again: \(reason)")
            }
        }
        let broken: [Int: Int] = await group.brokenTargets()
        for targetIndex in broken.keys.sorted() { await reconnect(targetIndex, to: targetIndex) }
        for targetIndex in targets.indices where !broken.isEmpty && broken[targetIndex] == nil {
            if await group.hasStrandedWorker() { await reconnect(nil, to: targetIndex) }
        }
    }

    private func reconnect(_ brokenTarget: Int?, to targetIndex: Int) async {
        var options: ConnectionOptions = self.options
        options.connectTimeout = .seconds(1)
        // An unresponsive node is retried later.
        guard (try? await LoadSite.prepare(texts, at: targets[targetIndex], options, host)) != nil else { return }
        await group.reconnect(brokenTarget, to: targets[targetIndex], targetIndex)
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
        guard var targetSecurity = security else { return LoadTarget(address: first, security: nil) }
        targetSecurity.hostName = name
        do throws(NetworkError) {
            return LoadTarget(address: first, security: try await host.network.prepare(targetSecurity))
        } catch {
            guard case .insecure(let fault) = error else { throw error }
            throw BenchError("TLS cannot be set up: \(fault).")
        }
    }
}
