import AntiEntropy
import Cluster
import DataModel
import Environment
import Primitives
import Simulation
import Storage
import Testing

@testable import NodeCore

/// A change that takes replicas away waits until those that stay are complete.
@Suite struct IncompleteStayerTests {
    /// Node 0 has lost its rows, and node 2, the only other replica, is down.
    private func withIncompleteReplica(_ body: @escaping @Sendable (OperatedCluster) async throws -> Void) throws {
        try OperatedCluster.run(["east", "north", "west"], replication: "'east': 1, 'west': 1") { nodes in
            try await nodes.fill(.all)
            try await nodes.kill(2)
            try await nodes.loseFiles(of: 0)
            let parts = try #require(nodes[0].running).parts
            try await nodes.cluster.waitUntil("self-healing is blocked", within: 30) {
                parts.engine.health.setAside.contains { $0.name == "k.t" && parts.healer.waitReason(of: $0) != nil }
            }
            try await body(nodes)
        }
    }

    /// Only the node that drives a change knows what it waits for.
    private func expectWaitForHealing(_ nodes: OperatedCluster) async throws {
        try await nodes.letTimePass(.seconds(30))
        var words: [String] = []
        for index in 0..<2 { words += try await nodes.ring(at: index) { await $0.reports.map(\.waitReason) } }
        #expect(words.contains { $0.contains("self-healing of k") && $0.contains("--accept-loss") }, "\(words)")
    }

    @Test func aDatacenterThatIsDownIsNotRemovedWhileItHasTheOnlyCompleteReplica() throws {
        try withIncompleteReplica { nodes in
            try await nodes.alter("'east': 1")
            try await expectWaitForHealing(nodes)
            let parts = try #require(nodes[0].running).parts
            let file = try #require(parts.engine.health.setAside.first { $0.name == "k.t" })
            #expect(parts.healer.waitReason(of: file)?.contains("down: \(nodes[2].address.hostText)") == true)
            try await nodes.restart(2)
            try await nodes.settle()
            try await nodes.kill(2)
            #expect(try await nodes.count(.one) == OperatedCluster.rowCount)
        }
    }

    @Test(arguments: [false, true]) func anOperatorEndsTheWaitForADeadDatacenter(isForced: Bool) throws {
        try withIncompleteReplica { nodes in
            try await nodes.alter("'east': 1")
            try await expectWaitForHealing(nodes)
            if isForced {
                let report = try #require(try await nodes.ring { await $0.reports }.first)
                _ = try await nodes.ring { try await $0.goOnWithoutMissingReplicas(report) }
            } else {
                try await nodes[0].command(
                    .work, "/scrub", [("keyspace", "k"), ("accept_loss", "true")], from: nodes.cluster.clients)
            }
            try await nodes.settle()
        }
    }

    @Test func aRemovalWithoutASuccessorWaitsUntilTheLossIsGivenUp() throws {
        try withIncompleteReplica { nodes in
            let dead = try #require(nodes[0].running?.parts.metadata.current?.members.first { $0.datacenter == "west" })
                .id
            _ = try await nodes.ring { try await $0.remove(dead) }
            try await expectWaitForHealing(nodes)
            try await nodes[0].command(
                .work, "/scrub", [("keyspace", "k"), ("accept_loss", "true")], from: nodes.cluster.clients)
            try await nodes.settle()
        }
    }
}
