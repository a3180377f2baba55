import AdminProtocol
import DataModel
package import Driver
package import Environment

/// A development cluster on this machine, with one process per node at 127.0.0.1, 127.0.0.2 and so on.
///
///     FOLDER/cluster.json      the nodes and their settings
///     FOLDER/node1/            martlet.pid   martlet.log   data/
///
/// All state is in the directory and the node processes, so each command can run in a separate process. A command locks
/// the directory (`lockDirectory`) while it decides and starts its changes, but not while it waits for nodes: a node
/// can be killed while another joins. A process that is recorded in a PID file but does not run that node is left
/// alone.
package struct LocalCluster: Sendable {
    /// The timeouts of cluster commands.
    package struct ClusterTimeouts: Sendable {
        package var start: Duration = .seconds(120)
        /// For a node to bootstrap or to decommission.
        package var streaming: Duration = .seconds(3_600)
        package var stop: Duration = .seconds(60)
        package var kill: Duration = .seconds(10)
        /// For the nodes to see each other once they respond to CQL.
        package var gossip: Duration = .seconds(15)
        /// For the initial superuser to be created.
        package var login: Duration = .seconds(30)
        /// For another command to release the directory lock.
        package var lock: Duration = .seconds(10)
        package var interval: Duration = .milliseconds(100)

        package init() {}
    }

    let folder: String
    let host: Host
    let processes: any NodeProcesses
    let timeouts: ClusterTimeouts
    let respondsToCQL: @Sendable (SocketAddress) async -> Bool
    let acceptsLogin: @Sendable (Credentials, SocketAddress) async -> Bool
    let logProgress: @Sendable (String) -> Void

    /// - Parameter folder: an absolute path. Nodes started through another path to it are recognized too.
    package init(
        folder: String, host: Host, processes: any NodeProcesses, timeouts: ClusterTimeouts = ClusterTimeouts(),
        respondsToCQL: (@Sendable (SocketAddress) async -> Bool)? = nil,
        acceptsLogin: (@Sendable (Credentials, SocketAddress) async -> Bool)? = nil,
        logProgress: @escaping @Sendable (String) -> Void
    ) {
        self.folder = folder
        self.host = host
        self.processes = processes
        self.timeouts = timeouts
        self.respondsToCQL = respondsToCQL ?? { await CQLProbe.responds(at: $0, host) }
        self.acceptsLogin = acceptsLogin ?? { await CQLProbe.accepts($0, at: $1, host) }
        self.logProgress = logProgress
    }

    // MARK: Commands

    /// Starts all stopped nodes of the existing cluster, or creates a cluster. Returns when they respond to CQL.
    ///
    /// - Parameters:
    ///   - requested: the plan for a new cluster. An existing cluster adopts only its settings.
    ///   - mustMatch: whether an existing cluster must have as many nodes and, if `byName`, the same datacenters.
    package func up(
        _ requested: ClusterPlan, mustMatch: Bool, byName: Bool = true
    ) async throws(ClusterFailure) {
        try await SmallFile.attempt { () async throws(DiskError) in try await host.disk.createDirectory(folder) }
        let launched: StartingNodes = try await withDirectoryLock { () async throws(ClusterFailure) in
            try await beginAll(requested, mustMatch: mustMatch, byName)
        }
        try await finish(launched)
        if launched.isNew { return try await awaitFirstLogin(launched) }
        if requested.settings.isEmpty { return }
        // Settings are stored only once the nodes have accepted them: a mistyped key would prevent every later start.
        try await withDirectoryLock { () async throws(ClusterFailure) in
            var plan: ClusterPlan = try await knownPlan()
            plan.adoptSettings(of: requested)
            try await store(plan)
        }
    }

    private func beginAll(
        _ requested: ClusterPlan, mustMatch: Bool, _ byName: Bool
    ) async throws(ClusterFailure) -> StartingNodes {
        let plan: ClusterPlan
        let existingPlan: ClusterPlan? = try await loadPlan()
        if let existingPlan {
            if requested.superuserCredentials != nil, existingPlan.superuserCredentials == nil {
                throw ClusterFailure(
                    "\(folder) contains a cluster without authentication. Run up without options to start it, or destroy it first."
                )
            }
            let matchesExisting: Bool =
                byName
                ? existingPlan.datacenters == requested.datacenters : existingPlan.nodes.count == requested.nodes.count
            if mustMatch, !matchesExisting {
                let sizes: String = existingPlan.datacenters.map { "\($0.name):\($0.count)" }.joined(separator: ",")
                throw ClusterFailure(
                    "\(folder) contains a different cluster, \(sizes). Run up without options to start it, or destroy it first."
                )
            }
            plan = try await updated(existingPlan, with: requested)
        } else {
            plan = requested
            processes.prepare(settings: plan.settings)
            try await store(plan)
        }
        var stopped: [ClusterPlan.Node] = []
        var starting: [StartedNode] = []
        for node in plan.nodes {
            guard let process = try await runningProcess(of: node) else {
                stopped.append(node)
                continue
            }
            // Another command has started it.
            if await respondsToCQL(address(node, plan.ports.native)) { continue }
            starting.append(StartedNode(node: node, folder: nodeFolder(node), process: process, logStart: 0))
        }
        if stopped.isEmpty {
            logProgress("All \(plan.nodes.count) nodes are already running.")
        }
        let launched: StartingNodes = try await begin(stopped, of: plan)
        return StartingNodes(
            plan: plan, nodes: launched.nodes + starting, limit: launched.limit, isNew: existingPlan == nil)
    }

    private func updated(_ existing: ClusterPlan, with requested: ClusterPlan) async throws(ClusterFailure)
        -> ClusterPlan
    {
        if requested.ports != ClusterPorts(), requested.ports != existing.ports {
            let ports: ClusterPorts = existing.ports
            logProgress(
                "The existing cluster keeps its ports: CQL \(ports.native), internode \(ports.internode), admin \(ports.admin)."
            )
        }
        var plan: ClusterPlan = existing
        plan.adoptSettings(of: requested)
        if plan.settings == existing.settings { return plan }
        for node in plan.nodes {
            guard try await runningProcess(of: node) != nil else { continue }
            throw ClusterFailure(
                "Node \(node.number) is running with other settings. Run down, and then repeat this command.")
        }
        return plan
    }

    /// - Parameter replaces: whether the nodes have lost their data and replace themselves in the ring.
    package func start(_ numbers: [Int], replaces: Bool = false) async throws(ClusterFailure) {
        _ = try await knownPlan()
        // Replacing nodes start one at a time, because each streams its data from the others.
        let groups: [[Int]] = replaces ? numbers.map { [$0] } : [numbers]
        for group in groups {
            let launched: StartingNodes = try await withDirectoryLock { () async throws(ClusterFailure) in
                try await begin(group, replaces: replaces)
            }
            try await finish(launched)
        }
    }

    private func begin(_ numbers: [Int], replaces: Bool) async throws(ClusterFailure) -> StartingNodes {
        let plan: ClusterPlan = try await knownPlan()
        var nodes: [ClusterPlan.Node] = []
        for number in numbers {
            let node: ClusterPlan.Node = try plan.node(number)
            if let process = try await runningProcess(of: node) {
                throw ClusterFailure("Node \(number) is already running (process \(process.processID)).")
            }
            nodes.append(node)
        }
        return try await begin(nodes, of: plan, replaces: replaces)
    }

    /// Adds a node and starts it. Returns when it has bootstrapped and responds to CQL.
    package func add(to datacenter: String?) async throws(ClusterFailure) {
        _ = try await knownPlan()
        let launched: StartingNodes = try await withDirectoryLock { () async throws(ClusterFailure) in
            var plan: ClusterPlan = try await knownPlan()
            processes.prepare(settings: plan.settings)
            let node: ClusterPlan.Node = try plan.add(to: datacenter)
            try await checkPorts(of: [node], plan)
            try await store(plan)
            return try await begin([node], of: plan, within: timeouts.streaming)
        }
        try await finish(launched)
    }

    /// Removes nodes one at a time: decommissions each, stops it and deletes its directory. A node that has already
    /// left the ring skips the decommission.
    package func remove(_ numbers: [Int]) async throws(ClusterFailure) {
        for number in numbers {
            let plan: ClusterPlan = try await knownPlan()
            let node: ClusterPlan.Node = try plan.node(number)
            if let process = try await runningProcess(of: node) {
                if !(await hasLeft(node, plan)) { try await decommission(node, plan) }
                processes.terminate(process.processID)
                guard await awaitExit(node, process, within: timeouts.stop) else {
                    throw ClusterFailure(
                        "Node \(number) has left, but its process \(process.processID) has not exited.")
                }
            } else {
                guard try await isGone(node, plan) == true else {
                    throw ClusterFailure(
                        "Node \(number) is not running but is still in the ring: start it first, or run "
                            + "'martlet nodetool removenode' on another node.")
                }
            }
            try await withDirectoryLock { () async throws(ClusterFailure) in
                try await checkUnused(node)
                try await nodeFolder(node).remove()
                var plan: ClusterPlan = try await knownPlan()
                plan.remove(number)
                try await store(plan)
            }
            logProgress("Node \(number) has left.")
        }
    }

    private func decommission(_ node: ClusterPlan.Node, _ plan: ClusterPlan) async throws(ClusterFailure) {
        logProgress("Decommissioning node \(node.number).")
        let client = AdminClient(node.address, port: plan.ports.admin, timeout: timeouts.streaming, host: host)
        let report: OperationReport
        do throws(AdminClientError) {
            report = try await client.operate("/ring/decommission", []) { _ in }
        } catch {
            throw ClusterFailure("Node \(node.number) cannot leave: \(error)")
        }
        guard report.state == .done else {
            throw ClusterFailure("Node \(node.number) cannot leave: \(report.reason ?? "it was stopped").")
        }
    }

    /// Shuts nodes down gracefully and waits until they have exited.
    package func stop(_ numbers: [Int]) async throws(ClusterFailure) {
        for (node, process) in try await running(numbers) {
            processes.terminate(process.processID)
            guard await awaitExit(node, process, within: timeouts.stop) else {
                throw ClusterFailure(
                    "Node \(node.number) (process \(process.processID)) did not exit within \(timeouts.stop); use kill."
                )
            }
            logProgress("Node \(node.number) has stopped.")
        }
    }

    /// Kills nodes without a graceful shutdown.
    package func kill(_ numbers: [Int]) async throws(ClusterFailure) {
        for (node, process) in try await running(numbers) {
            try await killAndWait(node, process)
            logProgress("Node \(node.number) was killed.")
        }
    }

    private func killAndWait(_ node: ClusterPlan.Node, _ process: NodeProcess) async throws(ClusterFailure) {
        processes.kill(process.processID)
        guard await awaitExit(node, process, within: timeouts.kill) else {
            throw ClusterFailure("Node \(node.number) (process \(process.processID)) cannot be killed.")
        }
    }

    /// Stops all nodes and keeps their data.
    package func down() async throws(ClusterFailure) {
        _ = try await knownPlan()
        try await withDirectoryLock { () async throws(ClusterFailure) in try await stopAll() }
    }

    private func stopAll() async throws(ClusterFailure) {
        let plan: ClusterPlan = try await knownPlan()
        var stopping: [(node: ClusterPlan.Node, process: NodeProcess)] = []
        for node in plan.nodes {
            guard let process = try await runningProcess(of: node) else { continue }
            processes.terminate(process.processID)
            stopping.append((node, process))
        }
        if stopping.isEmpty { return logProgress("No node is running.") }
        for (node, process) in stopping where !(await awaitExit(node, process, within: timeouts.stop)) {
            logProgress(
                "Node \(node.number) did not exit and was killed; its acknowledged writes are in its commit log.")
            try await killAndWait(node, process)
        }
        logProgress(stopping.count == 1 ? "1 node has stopped." : "\(stopping.count) nodes have stopped.")
    }

    /// Kills all nodes and deletes their files.
    package func destroy() async throws(ClusterFailure) {
        _ = try await knownPlan()
        try await withDirectoryLock { () async throws(ClusterFailure) in try await removeAll() }
    }

    private func removeAll() async throws(ClusterFailure) {
        let plan: ClusterPlan = try await knownPlan()
        for node in plan.nodes {
            if let process = try await runningProcess(of: node) { try await killAndWait(node, process) }
            try await checkUnused(node)
        }
        for node in plan.nodes { try await nodeFolder(node).remove() }
        try await SmallFile.attempt { () async throws(DiskError) in
            try await host.disk.remove(planFile)
            // The directory may contain unrelated files.
            if try await host.disk.list(folder).isEmpty { try await host.disk.remove(folder) }
        }
        logProgress("The cluster was destroyed.")
    }

    // MARK: Stored state

    func knownPlan() async throws(ClusterFailure) -> ClusterPlan {
        if let plan = try await loadPlan() { return plan }
        throw ClusterFailure("There is no cluster in \(folder); create one with up.")
    }

    func nodeFolder(_ node: ClusterPlan.Node) -> NodeFolder {
        NodeFolder("\(folder)/node\(node.number)", host.disk)
    }

    private var planFile: String { folder + "/cluster.json" }

    private func loadPlan() async throws(ClusterFailure) -> ClusterPlan? {
        let disk: any Disk = host.disk
        let kind: DiskEntryKind? = try await SmallFile.attempt { () async throws(DiskError) in
            try await disk.kind(of: planFile)
        }
        if kind == nil { return nil }
        let bytes: [UInt8] = try await SmallFile.attempt { () async throws(DiskError) in
            try await SmallFile.read(planFile, disk)
        }
        do {
            return try ClusterPlan(json: try JSONValue(parsing: String(decoding: bytes, as: UTF8.self)))
        } catch {
            throw ClusterFailure("\(planFile) is corrupt: \(error)")
        }
    }

    func store(_ plan: ClusterPlan) async throws(ClusterFailure) {
        let bytes = Array((plan.json.indentedText + "\n").utf8)
        try await SmallFile.attempt { () async throws(DiskError) in
            try await SmallFile.write(bytes, to: planFile, host.disk)
        }
    }

    private func running(
        _ numbers: [Int]
    ) async throws(ClusterFailure) -> [(node: ClusterPlan.Node, process: NodeProcess)] {
        let plan: ClusterPlan = try await knownPlan()
        var found: [(node: ClusterPlan.Node, process: NodeProcess)] = []
        for number in numbers {
            let node: ClusterPlan.Node = try plan.node(number)
            guard let process = try await runningProcess(of: node) else {
                throw ClusterFailure("Node \(number) is not running.")
            }
            found.append((node, process))
        }
        return found
    }
}
