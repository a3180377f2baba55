package import Cluster
package import Environment

extension MessageService {
    /// Returns the nodes that do not answer a ping in time. The failure detector needs seconds to notice a stall.
    package func silentNodes(among nodes: [NodeID], within timeout: Duration, _ host: Host) async -> Set<NodeID> {
        let pings: [Result<Void, any Error>] = await RequestFanOut("ping", to: nodes, of: host) { node in
            _ = try await self.request(.ping, [], to: node, timeout: timeout)
        }.results()
        var silent: Set<NodeID> = []
        for (node, ping) in zip(nodes, pings) {
            do {
                try ping.get()
            } catch MessageFailure.refused {
                // A ping without a heartbeat is rejected, which still counts as a response.
            } catch { silent.insert(node) }
        }
        return silent
    }
}
