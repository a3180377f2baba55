import CQL
import Cluster
import Coordination
import DataModel
import Driver
import Environment
import SimulatedHost
import Simulation
import Testing

@testable import NodeCore

/// Requests that are in flight when a decommission ends.
@Suite struct DecommissionDrainTests {
    /// Writes and reads until the node has left, and returns the errors that the coordinator sent.
    private func errors(_ nodes: OperatedCluster, at index: Int, key: Int, _ level: Consistency) async throws
        -> [String]
    {
        let client = try await nodes.cluster.clients.connect(to: nodes[index])
        defer { client.close() }
        let statements = [
            "UPDATE k.t SET v = 2 WHERE id = \(key)", "SELECT v FROM k.t WHERE id = \(key)", "SELECT id FROM k.t",
        ]
        var errors: [String] = []
        while nodes[index].running?.owners.count == 4 {
            // A request that is still on the wire when its coordinator leaves is never read.
            let hasArrived = Awaited<Bool>()
            _ = nodes.cluster.clients.host.loops[0].schedule(after: .milliseconds(1)) {
                hasArrived.finish(index != 3 || nodes[index].running?.owners.count == 4)
            }
            do {
                _ = try await client.query(statements[key % 3], options: QueryOptions(consistency: level))
            } catch {
                if await hasArrived.wait() { errors.append("\(statements[key % 3]): \(error)") }
            }
        }
        return errors
    }

    @Test(arguments: [(3, Consistency.quorum), (3, .all), (0, .all)])
    func requestsInFlightSucceed(coordinator: Int, level: Consistency) throws {
        try OperatedCluster.run(["a", "a", "a", "a"], replication: "3") { nodes in
            try await nodes.fill(.all)
            for source in nodes.cluster.nodes {
                for target in nodes.cluster.nodes where source !== target {
                    nodes.cluster.world.network.changeLink(from: source.machine, to: target.machine) {
                        $0.latency = SimulatedLatency(minimum: .milliseconds(5), maximum: .milliseconds(30))
                    }
                }
            }
            let host = nodes.cluster.clients.host
            let clients: [LoopWork<[String], any Error>] = (0..<24).map { key in
                LoopWork("client", on: host.loops[0], of: host) {
                    try await errors(nodes, at: coordinator, key: key, level)
                }
            }
            #expect(try await nodes[3].perform { try await $0.decommission() })
            for client in clients { for error in try await client.value() { Issue.record("\(error)") } }
        }
    }

    @Test func aNodeThatHasLeftIsDisconnectedLater() throws {
        try OperatedCluster.run(["a", "a"], replication: "1") { nodes in
            let (parts, left) = (try #require(nodes[0].running).parts, try nodes.id(1))
            #expect(try await nodes[1].perform { try await $0.decommission() })
            try await nodes.cluster.waitUntil("the node is disconnected", within: 31) {
                !parts.coordination.parts.messages.shards[0].knows(left)
            }
            #expect(!parts.gossip.liveness.isAlive(left))
        }
    }
}
