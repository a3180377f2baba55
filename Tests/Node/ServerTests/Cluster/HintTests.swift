import AntiEntropy
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import SimulatedHost
import Simulation
import Testing

@testable import NodeCore

/// Hints that are stale, lost or expired.
@Suite struct HintTests {
    // MARK: Stale hints

    // Hints of a coordinator that has not heard of a schema change yet.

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
                try await nodes[0].perform { await $0.services.delivery.pause() }
                try await nodes[0].perform { await $0.services.delivery.leave(to: successor) }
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

    // MARK: Lost hints

    /// Repair after hint files were lost, which marks the ranges of all tables.
    @Test func userTablesAreRepairedBeforeSystemTables() throws {
        let settings = ["hinted_handoff_enabled": "true", "continuous_repair": "true", "num_tokens": "16"]
        try OperatedCluster.run(["a", "a", "a"], replication: "3", settings: settings) { nodes in
            // Tables that were never repaired are otherwise taken by name.
            try await nodes.query(
                "CREATE KEYSPACE z WITH replication = \(OperatedCluster.options("3"))",
                "CREATE TABLE z.t (id int PRIMARY KEY)", "DROP KEYSPACE k")
            try await nodes.kill(2)
            for id in 0..<10 { try await nodes.query("INSERT INTO z.t (id) VALUES (\(id))", at: 0, .quorum) }
            await nodes[0].stop()
            let disk = nodes[0].machine.disk
            for path in disk.files() where path.hasSuffix(".hints") { disk.deleteFile(path) }
            try await nodes.restart(0, 2)
            // This is too short to repair the system tables first.
            try await nodes.letTimePass(.seconds(15))
            try await nodes.kill(0, 1)
            #expect(try await nodes.count("z.t", at: 2, .one) == 10)
        }
    }

    // MARK: Hints of read repair

    /// Rows that a read repairs during a ring change go on to the new replicas as hints.
    @Test(arguments: [false, true])
    func theHintExpiresWhateverTheAgeOfItsRow(isOld: Bool) throws {
        try OperatedCluster.run(["east", "east", "west"], replication: "'east': 2") { nodes in
            try await nodes.fillLarge()
            try await nodes.query("CREATE TABLE k.r (id int PRIMARY KEY)")
            try await nodes.kill(1)
            try await nodes.query("INSERT INTO k.r (id) VALUES (1)" + (isOld ? " USING TIMESTAMP 1" : ""))
            try nodes[1].configuration.set("hinted_handoff_enabled", "true")
            try await nodes.restart(1)
            try await nodes[1].perform { await $0.services.delivery.pause() }
            try await nodes[0].perform {
                await $0.services.streams.source.setThroughput(bytesPerSecond: 65_536, interDatacenter: 65_536)
            }
            try await nodes.alter("'east': 2, 'west': 1")
            #expect(try await nodes.count("k.r", .quorum) == 1)
            try await nodes.settle()
            try await nodes[1].perform { await $0.services.delivery.resume() }
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            let counters = try await nodes[1].perform { await $0.services.delivery.currentCounters() }
            #expect(counters.expired == 1)
            #expect(counters.delivered == 0)
        }
    }
}
