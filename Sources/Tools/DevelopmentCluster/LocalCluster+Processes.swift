import Environment

/// A process that runs a node of the cluster.
struct NodeProcess: Sendable {
    let processID: Int32
    /// The data directory as spelled on the command line. Symbolic links can give one directory several paths.
    let dataDirectory: String
}

/// Identifies the processes of the cluster's nodes.
extension LocalCluster {
    /// Returns the process of a node, or nil if the node is not running.
    ///
    /// - Throws: if that cannot be determined.
    func runningProcess(of node: ClusterPlan.Node) async throws(ClusterFailure) -> NodeProcess? {
        let nodeDirectory: NodeFolder = nodeFolder(node)
        // The PID may have been reused since it was recorded.
        guard let number = await nodeDirectory.recordedProcessID(), let name = dataDirectory(of: number),
            try await nodeDirectory.hasData(at: name, mark: host.entropy.next())
        else { return nil }
        return NodeProcess(processID: number, dataDirectory: name)
    }

    /// Whether the process still runs the node.
    func runs(_ process: NodeProcess) -> Bool {
        dataDirectory(of: process.processID) == process.dataDirectory
    }

    /// Waits for a process to exit and then removes its PID file. Returns false on timeout.
    func awaitExit(_ node: ClusterPlan.Node, _ process: NodeProcess, within timeout: Duration) async -> Bool {
        let ended: Bool = await waitUntil(within: timeout) {
            // An exiting process no longer shows its arguments, but still holds its ports.
            processes.hasExited(process.processID)
                || processes.commandLine(of: process.processID) != nil && !runs(process)
        }
        if ended { await nodeFolder(node).removeProcessFile() }
        return ended
    }

    /// Throws if an unknown process uses a node's data, for example because the directory was renamed while the node
    /// was running.
    func checkUnused(_ node: ClusterPlan.Node) async throws(ClusterFailure) {
        let nodeDirectory: NodeFolder = nodeFolder(node)
        // A killed process may appear to have exited before it releases its files. Errors are ignored while polling;
        // the final check throws them.
        if await waitUntil(within: timeouts.kill, { (try? await nodeDirectory.isInUse()) == false }) { return }
        guard try await nodeDirectory.isInUse() else { return }
        let number: String = await nodeDirectory.recordedProcessID().map { ", perhaps \($0)" } ?? ""
        throw ClusterFailure(
            "Node \(node.number) was not removed: \(nodeDirectory.dataDirectory) is in use by another process\(number). "
                + "Stop that process first.")
    }

    /// Returns the `--data-dir` of a process, or nil if it is not a node or has exited.
    private func dataDirectory(of process: Int32) -> String? {
        guard let commandLine = processes.commandLine(of: process), commandLine.dropFirst().first == "node",
            let option = commandLine.firstIndex(of: "--data-dir")
        else { return nil }
        return commandLine[option...].dropFirst().first
    }
}
