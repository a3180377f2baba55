import AdminProtocol
import Environment

/// Imitates slow nodes and distant datacenters. The delays are stored in the plan, so that they outlast a restart.
extension LocalCluster {
    package func slow(_ numbers: [Int], byMilliseconds delay: Int) async throws(ClusterFailure) {
        try await changeDelays { (plan) throws(ClusterFailure) in
            for number in numbers { try plan.slow(number, byMilliseconds: delay) }
        }
        for number in numbers {
            logProgress(
                delay == 0
                    ? "Node \(number) has no delay." : "Node \(number) delays its messages to peers by \(delay) ms.")
        }
    }

    package func separateDatacenters(byMilliseconds roundTrip: Int) async throws(ClusterFailure) {
        try await changeDelays { (plan) throws(ClusterFailure) in
            guard plan.datacenters.count > 1 || roundTrip == 0 else {
                throw ClusterFailure("The cluster has one datacenter. Add a node to another with 'add --dc NAME'.")
            }
            plan.distanceMilliseconds = roundTrip
        }
        logProgress(
            roundTrip == 0
                ? "The datacenters have no delay between them."
                : "A round trip between datacenters takes \(roundTrip) ms longer.")
    }

    private func changeDelays(_ change: (inout ClusterPlan) throws(ClusterFailure) -> Void) async throws(ClusterFailure)
    {
        _ = try await knownPlan()
        try await withDirectoryLock { () async throws(ClusterFailure) in
            var plan: ClusterPlan = try await knownPlan()
            try change(&plan)
            try await store(plan)
            for node in plan.nodes where try await runningProcess(of: node) != nil {
                try await applyDelays(at: node, plan)
            }
        }
    }

    private func applyDelays(at node: ClusterPlan.Node, _ plan: ClusterPlan) async throws(ClusterFailure) {
        let client = AdminClient(node.address, port: plan.ports.admin, timeout: .seconds(10), host: host)
        for (name, value) in plan.delaySettings(of: node) {
            do throws(AdminClientError) {
                try await client.post(
                    "/settings", [HTTPRequest.Parameter("name", name), HTTPRequest.Parameter("value", value)])
            } catch {
                throw ClusterFailure(
                    "Node \(node.number) has not taken its delay: \(error). The delays are stored, and apply when the nodes restart."
                )
            }
        }
    }
}
