import AdminProtocol
import Cluster
import Coordination
import Environment
import NodeCore
import NodeRuntime
import Query

extension Node.Services {
    func laggards(among members: [Member]) -> Laggards { messages.service.laggards(among: members) }

    /// Returns the internode traffic, excluding the messages that the node sends to itself as a replica.
    func peerTraffic() async -> [PeerTraffic] {
        await messages.service.traffic().filter { $0.node != NodeID(local.hostID) }
    }

    /// Returns the number of reads that found a mismatch, and the number that then had to write to a replica.
    func readRepairs() async throws(AdminFailure) -> (attempted: Int, repaired: Int) {
        try await withAdminFailure {
            var sum: (attempted: Int, repaired: Int) = (0, 0)
            for shard in group.executors.indices {
                let counts = try await group.run(on: shard) { $0.coordination.reads.repairCounts }
                sum = (sum.attempted + counts.attempted, sum.repaired + counts.repaired)
            }
            return sum
        }
    }

    func clientHistory() async -> ClientHistory {
        var sum = ClientHistory()
        for (index, shard) in sessions.enumerated() {
            sum.add(await host.loops[index].value { shard.counts })
        }
        return sum
    }
}
