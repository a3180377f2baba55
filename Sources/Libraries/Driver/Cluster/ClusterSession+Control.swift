import CQL
import Environment
import Synchronization

/// Tracks changes in the cluster's topology, node status and keyspaces.
extension ClusterSession {
    /// Connects to the first node that responds and reads the cluster topology from it.
    ///
    /// - Throws: `NoNodeAvailable` if none responds.
    func openControl(_ addresses: [SocketAddress]) async throws -> ControlConnection {
        var failures: [NoNodeAvailable.Attempt] = []
        for address in addresses {
            do {
                let control = try await ControlConnection.open(to: address, options: options.connection, host: host)
                do {
                    try await refreshTopology(control)
                } catch {
                    control.connection.close()
                    throw error
                }
                let isClosed: Bool = state.withLock { state in
                    if !state.isClosed { state.control = control }
                    return state.isClosed
                }
                if isClosed {
                    control.connection.close()
                    throw ClientError.connectionClosed(nil)
                }
                return control
            } catch {
                failures.append(.init(address: address, error: error))
            }
        }
        throw NoNodeAvailable(attempts: failures)
    }

    /// Reads nodes and keyspaces, and adjusts the pools to them.
    private func refreshTopology(_ control: ControlConnection) async throws {
        let nodes: [ClusterNode] = try await control.nodes()
        let topology = ClusterTopology(nodes: nodes, replication: try await control.replication())
        let controlDataCenter: String = nodes.first { $0.address == control.connection.address }?.dataCenter ?? ""
        let obsolete: [NodePool] = state.withLock { state in
            if state.isClosed { return [] }
            if state.localDataCenter.isEmpty {
                state.localDataCenter = options.routing.localDataCenter ?? controlDataCenter
            }
            state.topology = topology
            let local: String = state.localDataCenter
            let addresses: [SocketAddress] = topology.nodes.filter {
                options.routing.usesNode($0, in: topology, local: local)
            }.map(\.address)
            var currentPools: [SocketAddress: NodePool] = [:]
            for address in addresses {
                currentPools[address] =
                    state.pools.removeValue(forKey: address) ?? NodePool(address: address, options: options, host: host)
            }
            // Sort, so that the order does not depend on hashing.
            let obsoletePools: [NodePool] = state.pools.values.sorted {
                $0.address.description < $1.address.description
            }
            state.pools = currentPools
            return obsoletePools
        }
        for pool in obsolete { pool.close() }
    }

    private var sortedPools: [NodePool] {
        let (topology, pools) = state.withLock { ($0.topology, $0.pools) }
        return topology.nodes.compactMap { pools[$0.address] }
    }

    /// Connects to all nodes concurrently. Unreachable nodes are retried in the background.
    func connectPools() async {
        let pools: [NodePool] = sortedPools
        await withTaskGroup(of: Void.self) { group in
            for pool in pools {
                group.addTask {
                    if !(await pool.connect()) { pool.reconnect() }
                }
            }
        }
    }

    /// Starts tracking the cluster, replacing the control connection whenever it is lost.
    func trackCluster(_ first: ControlConnection) {
        let host: Host = self.host
        let reconnection: ReconnectionSchedule = options.reconnection
        let hasCredentialSource: Bool = options.connection.credentialSource != nil
        // Retain the session only during each step, so that an unreferenced session is deinitialized.
        let work: any BackgroundWork = host.background.run("cluster", on: host.loops[0]) { [weak self] in
            var control: ControlConnection? = first
            var schedule: ReconnectionSchedule = reconnection
            while !Task.isCancelled {
                if let current = control {
                    for await signal in current.signals { await self?.react(to: signal, current) }
                    control = nil
                }
                guard let isClosed = self?.state.withLock({ $0.isClosed }), !isClosed else { return }
                do {
                    control = try await self?.reopenControl()
                    schedule.reset()
                } catch {
                    let pause: Duration = schedule.nextDelay(
                        after: hasCredentialSource ? nil : error, random: host.entropy.next())
                    self?.options.onNotice?(.topologyUnavailable(error, pause: pause))
                    guard await host.time.tick(pause) else { return }
                }
            }
        }
        let isClosed: Bool = state.withLock { state in
            if !state.isClosed { state.controlTask = work }
            return state.isClosed
        }
        if isClosed { work.cancel() }
    }

    /// Opens a control connection to any known node, trying live nodes first.
    ///
    /// - Throws: `NoNodeAvailable` if none responds.
    private func reopenControl() async throws -> ControlConnection {
        let pools: [NodePool] = sortedPools
        let known: [SocketAddress] = pools.filter(\.isUp).map(\.address) + pools.filter { !$0.isUp }.map(\.address)
        let others: [SocketAddress] = contactPoints.filter { !known.contains($0) }
        let control = try await openControl(known + others)
        for pool in sortedPools where !pool.isUp { pool.reconnect() }
        return control
    }

    private func react(to signal: ControlConnection.Signal, _ control: ControlConnection) async {
        guard case .event(let event) = signal else { return }
        switch event {
        case .topology:
            // If the topology cannot be read now, the next control connection reads it again.
            guard (try? await refreshTopology(control)) != nil else { return control.connection.close() }
            for pool in sortedPools where !pool.isUp { pool.reconnect() }
        case .status(.up, let endpoint):
            let address = SocketAddress(host: endpoint.address.bytes, port: UInt16(clamping: endpoint.port))
            let pool: NodePool? = state.withLock { $0.pools[address] }
            if pool == nil { _ = try? await refreshTopology(control) }
            if let pool = pool ?? state.withLock({ $0.pools[address] }), !pool.isUp { pool.reconnect() }
        // A node counts as down only when this session's connections to it are closed, whatever other nodes report.
        case .status(.down, _): break
        case .schema(let change):
            guard case .keyspace = change.target, let replication = try? await control.replication() else { break }
            state.withLock { $0.topology = $0.topology.with(replication: replication) }
        }
        options.onEvent?(event)
    }

    /// Waits until all nodes not known to be down agree on the schema, or until the timeout.
    ///
    /// - Returns: a warning if agreement was not confirmed.
    func awaitSchemaAgreement() async -> String? {
        guard let control = state.withLock({ $0.control }) else {
            return "Schema agreement could not be checked: there is no control connection"
        }
        return await control.connection.awaitSchemaAgreement(within: options.schemaAgreementLimit, host.time) {
            address in
            state.withLock { $0.pools[address] }?.isUp ?? true
        }
    }
}
