/// Where a node of a cluster on this machine listens.
package struct LocalEndpoint: Equatable, Sendable {
    package let address: String
    package let nativePort: UInt16
    package let adminPort: UInt16
}

extension LocalCluster {
    /// Returns the endpoints of all nodes, running or not, for tools that are not given a port. Returns none if the
    /// directory holds no cluster.
    ///
    /// Running nodes come first, because the first endpoint is the default. `localhost` comes last.
    package func endpoints() async -> [LocalEndpoint] {
        guard let plan = try? await knownPlan() else { return [] }
        var running: [String] = []
        var stopped: [String] = []
        for node in plan.nodes {
            // A node whose state cannot be determined still has known ports.
            if (try? await runningProcess(of: node)) != nil {
                running.append(node.address)
            } else {
                stopped.append(node.address)
            }
        }
        let names: [String] = plan.nodes.contains { $0.number == 1 } ? ["localhost"] : []
        return (running + stopped + names).map { name in
            LocalEndpoint(address: name, nativePort: plan.ports.native, adminPort: plan.ports.admin)
        }
    }
}
