import Cluster
import DataModel
import Environment
import Primitives
import SimulatedHost
import Simulation
import Testing

@testable import NodeCore
@testable import RingChanges

/// Ring changes that meet a dead member, a joining node or a full disk.
@Suite struct BlockedChangeTests {
    /// Runs four nodes while a fifth joins slowly.
    private static func duringJoin(_ body: @escaping @Sendable (OperatedCluster, ChangePlan) async throws -> Void)
        throws
    {
        try OperatedCluster.run(Array(repeating: "a", count: 6), running: 4, replication: "3") { nodes in
            try await nodes.query("CREATE KEYSPACE single WITH replication = \(OperatedCluster.options("1"))")
            try await nodes.fillLarge()
            try await nodes.throttle(to: 1_024)
            start(4, nodes)
            let log = try #require(nodes[0].running).services.metadata
            try await nodes.cluster.waitUntil("the join begins", within: 30) { log.current?.changes.isEmpty == false }
            let metadata = try #require(log.current)
            try await body(nodes, ChangePlan(of: metadata.changes[0], in: metadata) { _ in true })
        }
    }

    private static func start(_ index: Int, _ nodes: OperatedCluster) {
        let host = nodes.cluster.clients.host
        _ = LoopWork<Void, any Error>("start", on: host.loops[0], of: host) { try await nodes[index].start() }
    }

    @Test func aLostJoinerIsRolledBackWhileTheOnlyReplicaOfOneOfItsRangesIsDown() throws {
        try Self.duringJoin { nodes, plan in
            let owners = plan.groups.filter { $0.keyspaces.contains("single") }.flatMap(\.moves).flatMap(\.before)
            let dead = try #require(try (1..<4).first { try owners.contains(nodes.id($0)) })
            nodes[4].kill()
            try await nodes.kill(dead)
            try await nodes.cluster.waitUntil("the join is rolled back", within: 120) {
                nodes[0].running?.isRingChanging == false
            }
            try await nodes.fill(.quorum)
        }
    }

    @Test func aReplacementSaysThatItWaitsForAJoin() throws {
        try Self.duringJoin { nodes, _ in
            try await nodes.kill(3)
            try nodes[5].configuration.set("replace_address_first_boot", nodes[3].address.hostText)
            Self.start(5, nodes)
            try await nodes.cluster.waitUntil("it names the way out", within: 60) {
                nodes[5].logLines.contains { $0.contains("abort it with 'nodetool abortbootstrap --node ") }
            }
        }
    }

    @Test func aReceiverWithoutSpaceSaysSoItself() throws {
        try OperatedCluster.run(["a", "b", "b"], replication: "'a': 1") { nodes in
            try await nodes.fillLarge()
            let disks = (1...2).map { nodes[$0].machine.disk }
            for disk in disks { disk.faults.capacityByteCount = disk.usedByteCount + 500_000 }
            try await nodes.alter("'a': 1, 'b': 2")
            for index in 1...2 {
                try await nodes.cluster.waitUntil("the reason is shown", within: 60) {
                    try await nodes.ring(at: index) {
                        await $0.reports.first?.waitReason.contains("disk space") == true
                    }
                }
                #expect(nodes[index].logLines.contains { $0.contains("Not enough disk space") })
            }
            for disk in disks { disk.faults.capacityByteCount = nil }
            try await nodes.settle()
            #expect(try await nodes.count("k.large", at: 1, .localOne) == 40)
        }
    }
}
