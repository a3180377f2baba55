import AdminProtocol
import Cluster
import Environment
import NodeCore

extension Node.Services {
    private static let fillingPollInterval: Duration = .milliseconds(250)

    /// Waits until no node is still fetching ranges of these keyspaces that it gained without streaming, since it would
    /// reject a repair or rebuild. Does not wait while any node is down, because the fetch might never finish.
    func waitForNewRanges(of keyspaces: [String], _ operation: Job) async throws {
        while let clusterMetadata = metadata.current, let node = await fillingMember(of: keyspaces, in: clusterMetadata)
        {
            try operation.checkCancellation()
            operation.note(
                wait:
                    "Waiting for \(node.internode.hostText) to fetch its new ranges; see nodetool verify --status there. "
                    + "If they have no source, nodetool scrub --accept-loss there ends the wait")
            try await host.time.sleep(for: Node.Services.fillingPollInterval)
        }
        operation.note(wait: nil)
    }

    /// Ends a repair's wait for a replication change if a live node has lost data of the keyspace. That node can be neither
    /// repaired nor streamed from, and may need the operator before the change can end.
    func requireNoLoss(in keyspace: String, _ clusterMetadata: ClusterMetadata) async throws(AdminFailure) {
        let conditions: [NodeID: NodeHealth] = await conditions()
        for member in clusterMetadata.members where member.state != .left && gossip.liveness.isAlive(member.id) {
            guard let condition = conditions[member.id], !condition.isFilling,
                condition.isIncomplete(keyspace: keyspace)
            else { continue }
            throw .unavailable(
                "Nothing was repaired: the replication change of \(keyspace) has not ended, and \(member.internode.hostText) "
                    + "has incomplete data. Run 'nodetool verify --status' there to see whether it recovers by itself, "
                    + "and repair again afterwards.")
        }
    }

    private func conditions() async -> [NodeID: NodeHealth] {
        var conditions: [NodeID: NodeHealth] = [:]
        for endpoint in await gossip.endpoints() {
            conditions[endpoint.id] = endpoint[.condition].map { NodeHealth($0) }
        }
        return conditions
    }

    private func fillingMember(of keyspaces: [String], in clusterMetadata: ClusterMetadata) async -> Member? {
        let members: [Member] = clusterMetadata.members.filter { $0.state != .left }
        guard members.allSatisfy({ gossip.liveness.isAlive($0.id) }) else { return nil }
        let conditions: [NodeID: NodeHealth] = await conditions()
        return members.first { member in
            guard let condition = conditions[member.id], condition.isFilling else { return false }
            return keyspaces.contains { condition.isIncomplete(keyspace: $0) }
        }
    }
}
