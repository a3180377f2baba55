import AdminProtocol
import Driver
import Environment

extension LocalCluster {
    /// The number of log lines shown when a node fails to start.
    private static let logTailLineCount = 20

    /// Starts nodes concurrently; `finish` waits for them.
    ///
    /// - Parameters:
    ///   - limit: how long `finish` waits; nil for the default.
    ///   - replaces: whether the nodes replace themselves in the ring, without their previous data.
    func begin(
        _ nodes: [ClusterPlan.Node], of plan: ClusterPlan, within limit: Duration? = nil, replaces: Bool = false
    ) async throws(ClusterFailure) -> StartingNodes {
        processes.prepare(settings: plan.settings)
        try await checkPorts(of: nodes, plan)
        var started: [StartedNode] = []
        for node in nodes {
            let nodeDirectory: NodeFolder = nodeFolder(node)
            try await nodeDirectory.create()
            let logStart: Int = await nodeDirectory.logByteCount()
            var arguments: [String] = plan.arguments(of: node, dataDirectory: nodeDirectory.dataDirectory)
            if replaces { arguments += ["--set", "replace_address_first_boot=\(node.address)"] }
            let number: Int32 = try processes.start(arguments, log: nodeDirectory.log)
            try await nodeDirectory.recordProcessID(number)
            let process = NodeProcess(processID: number, dataDirectory: nodeDirectory.dataDirectory)
            started.append(StartedNode(node: node, folder: nodeDirectory, process: process, logStart: logStart))
        }
        return StartingNodes(
            plan: plan, nodes: started, limit: limit ?? (replaces ? timeouts.streaming : timeouts.start))
    }

    /// Waits until all started nodes respond to CQL and the running nodes see each other.
    func finish(_ launched: StartingNodes) async throws(ClusterFailure) {
        for started in launched.nodes { try await awaitCQL(of: started, launched.plan, within: launched.limit) }
        if !launched.nodes.isEmpty { await awaitGossip(launched.plan) }
    }

    /// A set of nodes that are starting.
    struct StartingNodes: Sendable {
        let plan: ClusterPlan
        let nodes: [StartedNode]
        let limit: Duration
        /// Whether the cluster was just created.
        var isNew = false
    }

    /// A node that was started and has not responded yet.
    struct StartedNode: Sendable {
        let node: ClusterPlan.Node
        let folder: NodeFolder
        let process: NodeProcess
        /// The log offset at which this start begins.
        let logStart: Int
    }

    /// Throws if one of a node's ports is already in use. Another process's responses must not be mistaken for the
    /// node's.
    func checkPorts(of nodes: [ClusterPlan.Node], _ plan: ClusterPlan) async throws(ClusterFailure) {
        for node in nodes {
            for port in plan.ports.all {
                do throws(NetworkError) {
                    let listener: any Listener = try await host.network.listen(
                        at: address(node, port), on: [host.loops[0]]
                    ) { _ in ClosingHandler() }
                    await listener.close()
                } catch {
                    if case .addressInUse = error {
                        throw ClusterFailure("Port \(port) of \(node.address) is in use by another program.")
                    }
                    let advice: String =
                        port < 1_024
                        ? " Ports below 1024 may require root: choose a higher one." : ""
                    throw ClusterFailure("Cannot listen on \(node.address):\(port): \(error).\(advice)")
                }
            }
        }
    }

    private func awaitCQL(
        of started: StartedNode, _ plan: ClusterPlan, within limit: Duration
    ) async throws(ClusterFailure) {
        let node: ClusterPlan.Node = started.node
        let deadline: UInt64 = deadline(after: limit)
        while true {
            if await respondsToCQL(address(node, plan.ports.native)) { break }
            guard runs(started.process) else {
                await started.folder.removeProcessFile()
                let logTail: String = await started.folder.logTail(
                    after: started.logStart, lineCount: LocalCluster.logTailLineCount)
                let advice: String =
                    logTail.contains("cancelling join")
                    ? " Its data is gone: run 'martlet cluster start \(node.number) --replace' to replace it."
                    : ""
                throw await failureWithLog("Node \(node.number) exited during startup.\(advice)", started)
            }
            guard host.time.monotonicNanoseconds < deadline, await pause() else {
                throw await failureWithLog(
                    "Node \(node.number) does not accept CQL connections after \(limit).", started)
            }
        }
        logProgress("Node \(node.number) is listening on \(node.address):\(plan.ports.native).")
    }

    private func failureWithLog(_ message: String, _ started: StartedNode) async -> ClusterFailure {
        let lines: String = await started.folder.logTail(
            after: started.logStart, lineCount: LocalCluster.logTailLineCount)
        return ClusterFailure("\(message) The end of \(started.folder.log):\n\(lines)")
    }

    /// Waits until every running node sees all running nodes as up, so that the first statement finds its replicas. A
    /// timeout is not an error, because the nodes already respond to CQL.
    private func awaitGossip(_ plan: ClusterPlan) async {
        var running: [ClusterPlan.Node] = []
        for node in plan.nodes where (try? await runningProcess(of: node)) != nil {
            let client = AdminClient(node.address, port: plan.ports.admin, timeout: .seconds(2), host: host)
            // A node that has left the ring keeps running, but no peer lists it.
            if let ring = try? await client.get("/status", as: RingReport.self),
                !ring.nodes.contains(where: { $0.endpoint.address == node.address })
            {
                continue
            }
            running.append(node)
        }
        let addresses: [String] = running.map(\.address)
        for node in running {
            _ = await waitUntil(within: timeouts.gossip) {
                let client = AdminClient(node.address, port: plan.ports.admin, timeout: .seconds(2), host: host)
                guard let ring = try? await client.get("/status", as: RingReport.self) else { return false }
                let up: [String] = ring.nodes.filter(\.isUp).map(\.endpoint.address)
                return addresses.allSatisfy(up.contains)
            }
        }
    }

    /// Waits until every node of a new cluster has the initial superuser, so that a client can log in immediately.
    func awaitFirstLogin(_ launched: StartingNodes) async throws(ClusterFailure) {
        guard let login = launched.plan.superuserCredentials else { return }
        for started in launched.nodes {
            let address: SocketAddress = address(started.node, launched.plan.ports.native)
            guard await waitUntil(within: timeouts.login, { await acceptsLogin(login, address) }) else {
                throw await failureWithLog("Node \(started.node.number) rejected the login of \(login.user).", started)
            }
        }
        let passwordText: String = login.password == "cassandra" ? login.password : "the value of initial_password"
        logProgress("Authentication is enabled: use 'martlet cql -u \(login.user)'; the password is \(passwordText).")
    }

    /// Runs `work` with an exclusive lock on the cluster's directory.
    func withDirectoryLock<Value: Sendable>(
        _ work: () async throws(ClusterFailure) -> Value
    ) async throws(ClusterFailure) -> Value {
        var failure: ClusterFailure?
        let endedInTime: Bool = await waitUntil(within: timeouts.lock) {
            do throws(DiskError) {
                try await host.disk.lockDirectory(folder)
            } catch {
                if case .locked = error { return false }
                failure = ClusterFailure(SmallFile.message(error))
            }
            return true
        }
        if let failure { throw failure }
        guard endedInTime else {
            throw ClusterFailure(
                "Another command is using the cluster in \(folder): try again when it has finished.")
        }
        let result: Result<Value, ClusterFailure>
        do throws(ClusterFailure) {
            result = .success(try await work())
        } catch { result = .failure(error) }
        await host.disk.unlockDirectory(folder)
        return try result.get()
    }

    /// Polls a condition. Returns false if it does not hold before the timeout.
    func waitUntil(within timeout: Duration, _ condition: () async -> Bool) async -> Bool {
        let deadline: UInt64 = deadline(after: timeout)
        while !(await condition()) {
            guard host.time.monotonicNanoseconds < deadline, await pause() else { return false }
        }
        return true
    }

    private func deadline(after timeout: Duration) -> UInt64 {
        let (seconds, attoseconds) = timeout.components
        return host.time.monotonicNanoseconds &+ UInt64(clamping: seconds) &* 1_000_000_000
            &+ UInt64(clamping: attoseconds / 1_000_000_000)
    }

    /// Sleeps for one poll interval. Returns false if cancelled.
    private func pause() async -> Bool {
        do throws(CancellationError) {
            try await host.time.sleep(for: timeouts.interval)
            return true
        } catch { return false }
    }

    func address(_ node: ClusterPlan.Node, _ port: UInt16) -> SocketAddress {
        SocketAddress(ipv4: 127, 0, 0, UInt8(clamping: node.number), port: port)
    }
}

/// Closes every connection.
private final class ClosingHandler: ConnectionHandler {
    func opened(_ connection: any Connection) { connection.close() }
    func received(_ bytes: UnsafeRawBufferPointer) -> Int { bytes.count }
    func receiveCompleted() {}
    func drained() {}
    func closed(_ error: NetworkError?) {}
}
