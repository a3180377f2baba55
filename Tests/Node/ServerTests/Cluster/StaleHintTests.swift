import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import SimulatedHost
import Simulation
import Testing

@testable import NodeCore

/// Hints of a coordinator that has not heard of a schema change yet.
@Suite struct StaleHintTests {
    private let hints = ["hinted_handoff_enabled": "true"]
    private let create = "CREATE TABLE k.t (id int PRIMARY KEY, v int) WITH ID = 5a1c395e-b41f-11e5-9f22-ba0be0483c18"

    @Test(arguments: [false, true], [false, true])
    func aHintThatIsKnownToBeForADroppedTableDoesNotCountAtAny(isRecreated: Bool, isReplicaSilent: Bool) throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'b': 1", settings: hints) { nodes in
            let network = nodes.cluster.world.network
            delayToFirstNode(.milliseconds(1_500), nodes)
            if isRecreated {
                try await nodes.query("DROP TABLE k.t", create, at: 2)
            } else {
                try await nodes.query("ALTER TABLE k.t ADD w int", at: 2)
            }
            if isReplicaSilent { network.cut(from: nodes[0].machine, to: nodes[1].machine) }
            let isAcknowledged = (try? await nodes.query("INSERT INTO k.t (id, v) VALUES (1, 1)", at: 0, .any)) != nil
            network.healAll()
            delayToFirstNode(.milliseconds(1), nodes)
            try await nodes.cluster.waitUntilMembersAgree()
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            #expect(isAcknowledged == !isRecreated)
            #expect(try await nodes.count(at: 1, .all) == (isRecreated ? 0 : 1))
        }
    }

    enum Route: CaseIterable { case direct, formerReplica, successor }

    @Test(arguments: Route.allCases, [false, true])
    func hintsForADroppedTableDoNotReachTheOneThatHasItsID(route: Route, isRecreated: Bool) throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'b': 1", settings: hints) { nodes in
            try await nodes.query("DROP TABLE k.t", create)
            let (network, disk, successor) = (nodes.cluster.world.network, nodes[0].machine.disk, try nodes.id(2))
            network.split([nodes[0].machine], from: [nodes[1].machine, nodes[2].machine])
            try await nodes.cluster.waitUntilSeenDown([0], by: [1, 2])
            try await nodes.cluster.waitUntilSeenDown([1, 2], by: [0])
            if isRecreated { try await nodes.query("DROP TABLE k.t", create, at: 2) }
            try await nodes.letTimePass(.seconds(1))
            try await nodes.fill(.any)
            if route == .formerReplica {
                try await nodes.alter("'c': 1", at: 2)
                try await nodes.settle(at: 2)
            } else if route == .successor {
                try await nodes[0].perform { await $0.parts.delivery.pause() }
                try await nodes[0].perform { await $0.parts.delivery.leave(to: successor) }
            }
            // The hints are sent before their node has stored the new schema.
            (disk.faults.failingPathPart, disk.faults.failureProbability) = ("metadata", 1)
            network.healAll()
            try await nodes.letTimePass(.seconds(20))
            disk.faults = DiskFaults()
            try await nodes.cluster.waitUntilMembersAgree()
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            #expect(try await nodes.count(at: 2, .all) == (isRecreated ? 0 : OperatedCluster.rowCount))
        }
    }

    private func delayToFirstNode(_ latency: Duration, _ nodes: OperatedCluster) {
        for other in [1, 2] {
            nodes.cluster.world.network.changeLink(from: nodes[other].machine, to: nodes[0].machine) { link in
                (link.latency.minimum, link.latency.maximum) = (latency, latency)
            }
        }
    }
}
