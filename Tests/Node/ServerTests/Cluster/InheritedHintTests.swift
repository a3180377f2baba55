import AntiEntropy
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import RingChanges
import SimulatedHost
import Simulation
import Testing

@testable import NodeCore

/// Writes at ANY that exist only as hints, while those hints pass from one node or process to another.
@Suite struct InheritedHintTests {
    private let all = OperatedCluster.rowCount
    private let hints = ["hinted_handoff_enabled": "true"]

    private func recreate(_ nodes: OperatedCluster, at index: Int = 0) async throws {
        try await nodes.query(
            "DROP TABLE k.t",
            "CREATE TABLE k.t (id int PRIMARY KEY, v int) WITH ID = 5a1c395e-b41f-11e5-9f22-ba0be0483c18", at: index)
    }

    enum Wipe: CaseIterable { case nothing, truncate, recreate }

    @Test(arguments: Wipe.allCases)
    func aSuccessorThatLearnedLateOfARecreationKeepsHintsUntilTheNextWipe(wipe: Wipe) throws {
        try OperatedCluster.run(["a", "a", "b", "c", "c"], replication: "'b': 1", settings: hints) { nodes in
            try await nodes.kill(1)
            try await recreate(nodes)
            try await nodes.kill(2)
            try await nodes.fill(.any)
            try await nodes.restart(1)
            #expect(try await nodes[0].perform { try await $0.decommission(isForced: true) })
            try await nodes.kill(0, 1)
            try await nodes.restart(1)
            try await nodes[1].perform { await $0.services.delivery.pause() }
            try await nodes.restart(2)
            if wipe == .truncate { try await nodes.query("TRUNCATE k.t", at: 2) }
            if wipe == .recreate { try await recreate(nodes, at: 2) }
            try await nodes[1].perform { await $0.services.delivery.resume() }
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            #expect(try await nodes.count(at: 2, .all) == (wipe == .nothing ? all : 0))
        }
    }

    @Test func aNodeThatLeavesWithDeliveryPausedLosesNoHint() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "1", settings: hints) { nodes in
            try await nodes[0].perform { await $0.services.delivery.pause() }
            try await nodes.kill(1, 2)
            try await nodes.fill(.any)
            try await nodes.restart(1, 2)
            #expect(try await nodes[0].perform { try await $0.decommission() })
            try await nodes.kill(0)
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            #expect(try await nodes.count(at: 1, .all) == all)
        }
    }

    @Test func aFormerReplicaThatLearnedLateOfARecreationForwardsHints() throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'b': 1", settings: hints) { nodes in
            try await nodes[0].perform { await $0.services.delivery.pause() }
            try await nodes.kill(1)
            try await recreate(nodes)
            try await nodes.fill(.any)
            try await nodes.restart(1)
            try await nodes.alter("'c': 1")
            try await nodes.settle()
            try await nodes[0].perform { await $0.services.delivery.resume() }
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            #expect(try await nodes.count(at: 2, .all) == all)
        }
    }

    /// The slow links stretch the time between the last check of the backlog and the end of the change.
    @Test func aLeavingNodeAcknowledgesNoHintAfterItsLastDelivery() throws {
        try OperatedCluster.run(["a", "a", "b", "c", "c"], replication: "'b': 1", settings: hints) { nodes in
            try await nodes.kill(2)
            for other in [1, 3, 4] { delay(from: 0, to: other, .milliseconds(300), nodes) }
            async let hasLeft = nodes[0].perform { try await $0.decommission(isForced: true) }
            var count = 0
            while count < 2_000,
                (try? await nodes.query("INSERT INTO k.t (id, v) VALUES (\(count), 1)", at: 0, .any)) != nil
            {
                count += 1
                try await nodes.letTimePass(.milliseconds(100))
            }
            #expect(try await hasLeft)
            try await nodes.restart(2)
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            #expect(try await nodes.count(at: 2, .all) >= max(1, count))
        }
    }

    @Test func aSuccessorTakesHintsForANodeThatWasRemovedWhileTheyWereOnTheirWay() throws {
        try OperatedCluster.run(["a", "a", "b", "b", "c"], replication: "'b': 1", settings: hints) { nodes in
            let (successor, dead) = (try nodes.id(3), try nodes.id(2))
            try await nodes.kill(2)
            try await nodes.fill(.any)
            try await nodes[0].perform { await $0.services.hints.flush() }
            delay(from: 0, to: 3, .seconds(1), nodes)
            try await nodes[0].perform { await $0.services.delivery.leave(to: successor) }
            try await nodes.ring(at: 4) { try await $0.assassinate(dead) }
            delay(from: 0, to: 3, .milliseconds(1), nodes)
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            #expect(try await nodes.count(at: 3, .all) == all)
        }
    }

    @Test func aHintFileThatCannotBeReadAtStartupIsDeliveredOnceItCan() throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'b': 1", settings: hints) { nodes in
            try await nodes.kill(1)
            try await nodes.fill(.any)
            await nodes[0].stop()
            let disk = nodes[0].machine.disk
            (disk.faults.failingPathPart, disk.faults.failureProbability) = (".hints", 1)
            try await nodes.restart(0, 1)
            try await nodes.letTimePass(.seconds(15))
            #expect(try await nodes.count(at: 1, .all) == 0)
            disk.faults = DiskFaults()
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            #expect(try await nodes.count(at: 1, .all) == all)
        }
    }

    @Test(arguments: [true, false])
    func aLeavingNodeWaitsAWhileForAHintFileThatItCannotOpen(recovers: Bool) throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'b': 1", settings: hints) { nodes in
            try await nodes.kill(1)
            try await nodes.fill(.any)
            await nodes[0].stop()
            let disk = nodes[0].machine.disk
            (disk.faults.failingPathPart, disk.faults.failureProbability) = (".hints", 1)
            try await nodes.restart(0, 1)
            #expect(try await nodes[0].perform { await $0.services.hints.backlog() }.map(\.fileCount) == [1])
            async let hasLeft = nodes[0].perform { try await $0.decommission(isForced: true) }
            try await nodes.letTimePass(.seconds(15))
            if recovers { disk.faults = DiskFaults() }
            #expect(try await hasLeft)
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            #expect(try await nodes.count(at: 1, .all) == (recovers ? all : 0))
        }
    }

    private func delay(from source: Int, to target: Int, _ latency: Duration, _ nodes: OperatedCluster) {
        nodes.cluster.world.network.changeLink(from: nodes[source].machine, to: nodes[target].machine) { link in
            (link.latency.minimum, link.latency.maximum) = (latency, latency)
        }
    }
}
