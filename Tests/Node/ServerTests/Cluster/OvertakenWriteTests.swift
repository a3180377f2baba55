import CQL
import Cluster
import Coordination
import DataModel
import Driver
import Environment
import Primitives
import SimulatedHost
import Simulation
import Testing

@testable import NodeCore

/// Writes that reach a node after it has truncated their table, or has given its ID to another one.
@Suite struct OvertakenWriteTests {
    private func recreate(_ columns: String, _ nodes: OperatedCluster) async throws {
        try await nodes.query(
            "DROP TABLE k.t", "CREATE TABLE k.t (\(columns)) WITH ID = 5a1c395e-b41f-11e5-9f22-ba0be0483c18", at: 2)
    }

    private func delay(from source: Int, to target: Int, _ latency: Duration, _ nodes: OperatedCluster) {
        nodes.cluster.world.network.changeLink(from: nodes[source].machine, to: nodes[target].machine) { link in
            (link.latency.minimum, link.latency.maximum) = (latency, latency)
        }
    }

    @Test(arguments: [false, true])
    func aCounterLeaderRefusesDeltasForADroppedTable(isRecreated: Bool) throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'b': 1") { nodes in
            try await recreate("id int PRIMARY KEY, n counter", nodes)
            for other in [1, 2] { delay(from: other, to: 0, .milliseconds(1_500), nodes) }
            if isRecreated {
                try await recreate("id uuid, c uuid, v int, PRIMARY KEY (id, c)", nodes)
            } else {
                try await nodes.query("ALTER TABLE k.t ADD m counter", at: 2)
            }
            let isAcknowledged = (try? await nodes.query("UPDATE k.t SET n = n + 1 WHERE id = 1")) != nil
            #expect(isAcknowledged == !isRecreated)
            #expect(try await nodes.count(at: 1, .all) == (isRecreated ? 0 : 1))
            try await nodes.query("SELECT * FROM k.t", at: 1)
        }
    }

    @Test(arguments: [15, 70])
    func aDecisionOfAStaleDatacenterDoesNotReachARecreatedTable(seconds: Int) throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'a': 1, 'b': 1") { nodes in
            let (network, disk) = (nodes.cluster.world.network, nodes[0].machine.disk)
            try await recreate("id int PRIMARY KEY, v int", nodes)
            network.split([nodes[0].machine], from: [nodes[1].machine, nodes[2].machine])
            try await nodes.cluster.waitUntilSeenDown([0], by: [1, 2])
            try await nodes.cluster.waitUntilSeenDown([1, 2], by: [0])
            try await recreate("id uuid PRIMARY KEY, v uuid", nodes)
            try await nodes.letTimePass(.seconds(seconds))
            // The slow disk keeps a transaction in progress while the node reconnects.
            disk.faults.latency = SimulatedLatency(minimum: .milliseconds(1_500), maximum: .milliseconds(1_500))
            async let first: Void = transact(0..<2, nodes)
            try await nodes.letTimePass(.milliseconds(300))
            async let second: Void = transact(2..<4, nodes)
            network.healAll()
            _ = try await (first, second)
            disk.faults = DiskFaults()
            try await nodes.letTimePass(.seconds(15))
            #expect(try await nodes.count(at: 1, .all) == 0)
        }
    }

    @Test(arguments: [15, 70])
    func aReplicaThatLearnsOfARecreationLateLosesNoTransaction(seconds: Int) throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            let (network, disk) = (nodes.cluster.world.network, nodes[0].machine.disk)
            try await recreate("id int PRIMARY KEY, v int", nodes)
            network.split([nodes[0].machine], from: [nodes[1].machine, nodes[2].machine])
            try await nodes.cluster.waitUntilSeenDown([0], by: [1, 2])
            try await nodes.cluster.waitUntilSeenDown([1, 2], by: [0])
            try await recreate("id int PRIMARY KEY, v int", nodes)
            try await nodes.letTimePass(.seconds(seconds))
            // The returning node promises before the third one does, while it records the new table.
            disk.faults.latency = SimulatedLatency(minimum: .milliseconds(40), maximum: .milliseconds(40))
            network.healAll()
            delay(from: 2, to: 1, .milliseconds(700), nodes)
            let acknowledged = try await insertConcurrently(0..<100, nodes)
            disk.faults = DiskFaults()
            try await nodes.cluster.waitUntilMembersAgree()
            let stored = try await nodes.count(at: 1, .all)
            #expect(acknowledged == 100)
            #expect(stored == 100)
        }
    }

    /// Starts a transaction every 100 ms, and returns how many were acknowledged.
    private func insertConcurrently(_ ids: Range<Int>, _ nodes: OperatedCluster) async throws -> Int {
        guard let id = ids.first else { return 0 }
        try await nodes.letTimePass(.milliseconds(100))
        async let later = insertConcurrently(ids.dropFirst(), nodes)
        let text = "INSERT INTO k.t (id, v) VALUES (\(id), 1) IF NOT EXISTS USING TIMEOUT 30s"
        let isAcknowledged = (try? await nodes.query(text, at: 1, .quorum)) != nil
        return try await later + (isAcknowledged ? 1 : 0)
    }

    private func transact(_ ids: Range<Int>, _ nodes: OperatedCluster) async throws {
        let client = try await nodes.cluster.clients.connect(to: nodes[0])
        defer { client.close() }
        var options = QueryOptions(consistency: .localQuorum)
        options.serialConsistency = .localSerial
        for id in ids {
            _ = try? await client.query(
                "INSERT INTO k.t (id, v) VALUES (\(id), 1) IF NOT EXISTS USING TIMEOUT 30s", options: options)
        }
    }

    @Test(arguments: [0, 5], [false, true])
    func aHintOnItsWayToASuccessorDoesNotSurviveTruncation(skewSeconds: Int64, truncates: Bool) throws {
        let settings = ["hinted_handoff_enabled": "true"]
        try OperatedCluster.run(["a", "b", "c"], replication: "'b': 1", settings: settings) { nodes in
            let (network, successor) = (nodes.cluster.world.network, try nodes.id(2))
            nodes[0].machine.time.jump(byMicroseconds: skewSeconds * 1_000_000)
            network.split([nodes[0].machine], from: [nodes[1].machine])
            delay(from: 0, to: 2, .milliseconds(500), nodes)
            try await nodes.cluster.waitUntilSeenDown([1], by: [0])
            try await nodes[0].perform { await $0.services.delivery.pause() }
            try await nodes[0].perform { await $0.services.delivery.leave(to: successor) }
            try await nodes.query("INSERT INTO k.t (id, v) VALUES (1, 1) USING TIMESTAMP 5", at: 0, .any)
            try await nodes.letTimePass(.milliseconds(50))
            if truncates { try await nodes.query("TRUNCATE k.t", at: 2) }
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            #expect(try await nodes.count(at: 1, .all) == (truncates ? 0 : 1))
        }
    }

    @Test(arguments: [-40, -600])
    func aHintDoesNotReachATableThatASlowClockRecreated(skewSeconds: Int64) throws {
        let settings = ["hinted_handoff_enabled": "true"]
        try OperatedCluster.run(["a", "b", "c"], replication: "'b': 1", settings: settings) { nodes in
            let network = nodes.cluster.world.network
            try await recreate("id int PRIMARY KEY, v int", nodes)
            try await nodes.query("TRUNCATE k.t")
            nodes[2].machine.time.jump(byMicroseconds: skewSeconds * 1_000_000)
            try await nodes[0].perform { await $0.services.delivery.pause() }
            network.split([nodes[0].machine], from: [nodes[1].machine, nodes[2].machine])
            try await nodes.query("INSERT INTO k.t (id, v) VALUES (1, 1) USING TIMESTAMP 5", at: 0, .any)
            try await nodes.kill(0)
            if skewSeconds < -60 {
                let error = await #expect(throws: CQLError.self) {
                    try await recreate("id int PRIMARY KEY, v int", nodes)
                }
                #expect(String(describing: error).contains("clock is more than a minute behind"))
                return
            }
            try await recreate("id int PRIMARY KEY, v int", nodes)
            network.healAll()
            try await nodes.restart(0)
            try await nodes[0].perform { await $0.services.delivery.resume() }
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            #expect(try await nodes.count(at: 1, .all) == 0)
            try await nodes.query("INSERT INTO k.t (id, v) VALUES (1, 1) IF NOT EXISTS")
            #expect(try await nodes.count(at: 1, .all) == 1)
        }
    }
}
