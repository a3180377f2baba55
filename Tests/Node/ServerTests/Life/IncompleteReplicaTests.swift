import AdminProtocol
import CQL
import DataModel
import Driver
import Environment
import NodeCore
import SimulatedHost
import Simulation
import Storage
import Testing

/// Replicas that have lost data: how they heal, and what they say and refuse until then.
@Suite struct IncompleteReplicaTests {
    private struct Answer: Report {
        let json: JSONValue
    }

    private func started(nodeCount: Int = 3) throws -> SimulatedCluster {
        let cluster = try SimulatedCluster(
            seed: 6, nodeCount: nodeCount, shardCount: 1,
            settings: ["hinted_handoff_enabled": "false", "continuous_repair": "false"])
        try cluster.start()
        try cluster.run { cluster in
            try await cluster.rowIndices(
                "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': \(nodeCount)}")
            try await cluster.rowIndices("CREATE TABLE k.t (id int PRIMARY KEY)")
        }
        return cluster
    }

    /// Writes rows to all replicas and flushes them; returns each node's new SSTable.
    private static func flushed(_ ids: Range<Int>, in cluster: SimulatedCluster) async throws -> [String] {
        for id in ids { try await cluster.rowIndices("INSERT INTO k.t (id) VALUES (\(id))") }
        var paths: [String] = []
        for node in cluster.nodes {
            let before: [String] = node.machine.disk.files()
            _ = try await admin(node).operate("/flush", [HTTPRequest.Parameter("keyspace", "k")]) { _ in }
            paths.append(try #require(node.machine.disk.files().first { $0.hasSuffix(".sst") && !before.contains($0) }))
        }
        return paths
    }

    private static func lose(_ path: String, of node: SimulatedNode) async {
        await node.stop()
        node.machine.disk.deleteFile(path)
    }

    private static func admin(_ node: SimulatedNode) -> AdminClient {
        AdminClient("127.0.0.1", port: 7_199, host: node.machine.host).withTimeout(for: .seconds(120))
    }

    private static func incomplete(_ node: SimulatedNode) async throws -> [String] {
        try await node.perform { $0.engine.health.incompleteTables }
    }

    private static func suggestsAcceptingLoss(_ node: SimulatedNode) async throws -> Bool {
        let status = try await admin(node).get("/verify/status", [], as: Answer.self)
        return status.json["damaged"].elements.first?["waits_for"].plainText.contains("--accept-loss") == true
    }

    private static func waitUntilHealingIsBlocked(on node: SimulatedNode, in cluster: SimulatedCluster) async throws {
        try await cluster.waitUntil("healing waits for an operator", within: 60) {
            try await suggestsAcceptingLoss(node)
        }
    }

    /// Runs an operation and returns why it has failed; nil if it has not.
    private static func failure(_ path: String, _ flag: String? = nil, on node: SimulatedNode) async -> String? {
        let query = [HTTPRequest.Parameter("keyspace", "k")] + (flag.map { [HTTPRequest.Parameter($0, "true")] } ?? [])
        do {
            let report: OperationReport = try await admin(node).operate(path, query) { _ in }
            return report.state == .done ? nil : report.reason
        } catch { return "\(error)" }
    }

    @Test func twoIncompleteReplicasHealFromEachOtherAndTheThird() throws {
        try started().run { cluster in
            let first: [String] = try await IncompleteReplicaTests.flushed(0..<20, in: cluster)
            let second: [String] = try await IncompleteReplicaTests.flushed(20..<40, in: cluster)
            await IncompleteReplicaTests.lose(first[0], of: cluster.nodes[0])
            await IncompleteReplicaTests.lose(second[1], of: cluster.nodes[1])
            for node in cluster.nodes[0...1] { try await node.restart() }
            try await cluster.waitUntilMembersAgree()
            try await cluster.waitUntilHealed()
            for number in 0...1 {
                #expect(try await cluster.rowIndices("SELECT id FROM k.t", on: number, at: .one).count == 40)
            }
        }
    }

    @Test func rowsThatOnlyTheHealingReplicaHasStay() throws {
        try started().run { cluster in
            let old: [String] = try await IncompleteReplicaTests.flushed(0..<1, in: cluster)
            for node in cluster.nodes[1...] { await node.stop() }
            for id in 1..<20 { try await cluster.rowIndices("INSERT INTO k.t (id) VALUES (\(id))", at: .one) }
            await IncompleteReplicaTests.lose(old[0], of: cluster.nodes[0])
            for node in cluster.nodes.reversed() { try await node.restart() }
            try await cluster.waitUntilMembersAgree()
            try await cluster.waitUntilHealed()
            #expect(try await cluster.rowIndices("SELECT id FROM k.t").count == 20)
        }
    }

    @Test func noCommandSucceedsWhileHealingWaitsUntilTheLossIsAccepted() throws {
        try started().run { cluster in
            let paths: [String] = try await IncompleteReplicaTests.flushed(0..<20, in: cluster)
            let node: SimulatedNode = cluster.nodes[0]
            await cluster.nodes[2].stop()
            await IncompleteReplicaTests.lose(paths[0], of: node)
            try await node.restart()
            try await IncompleteReplicaTests.waitUntilHealingIsBlocked(on: node, in: cluster)
            let down: String = cluster.nodes[2].address.hostText
            #expect(await IncompleteReplicaTests.failure("/scrub", on: node)?.contains("down: \(down)") == true)
            #expect(await IncompleteReplicaTests.failure("/snapshot", on: node)?.contains("k.t") == true)
            #expect(try await IncompleteReplicaTests.suggestsAcceptingLoss(node))
            #expect(await IncompleteReplicaTests.failure("/scrub", "accept_loss", on: node) == nil)
            #expect(try await IncompleteReplicaTests.incomplete(node).isEmpty)
            #expect(try await cluster.rowIndices("SELECT id FROM k.t", at: .one).count == 20)
        }
    }

    @Test func replicasThatHaveAllLostTheSameTokensWaitAndNoOtherMayStop() throws {
        try started().run { cluster in
            let paths: [String] = try await IncompleteReplicaTests.flushed(0..<20, in: cluster)
            for (path, node) in zip(paths, cluster.nodes) { await IncompleteReplicaTests.lose(path, of: node) }
            for node in cluster.nodes { try await node.restart() }
            // Healing is attempted several times.
            try await cluster.clients.sleep(for: .seconds(40))
            for node in cluster.nodes { #expect(try await IncompleteReplicaTests.incomplete(node) == ["k.t"]) }
            let refusal: AdminClientError? = await #expect(throws: AdminClientError.self) {
                try await IncompleteReplicaTests.admin(cluster.nodes[0]).get("/stop", [], as: Answer.self)
            }
            #expect("\(String(describing: refusal))".contains("has incomplete data"))
            #expect(await IncompleteReplicaTests.failure("/scrub", "accept_loss", on: cluster.nodes[0]) == nil)
            try await cluster.waitUntilHealed()
        }
    }

    @Test(arguments: ["comment = ''", "gc_grace_seconds = 864000", "tombstone_gc = {'mode': 'disabled'}"])
    func rowsWhoseTombstonesWerePurgedStayDeletedAfterACrashAndNewOptions(option: String) throws {
        try started().run { cluster in
            try await cluster.rowIndices(
                "ALTER TABLE k.t WITH gc_grace_seconds = 1 "
                    + "AND tombstone_gc = {'mode': 'repair', 'propagation_delay_in_seconds': '1'}")
            _ = try await IncompleteReplicaTests.flushed(0..<20, in: cluster)
            for id in 1..<20 { try await cluster.rowIndices("DELETE FROM k.t WHERE id = \(id)") }
            let tombstones: [String] = try await IncompleteReplicaTests.flushed(0..<0, in: cluster)
            // The grace period passes.
            try await cluster.clients.sleep(for: .seconds(5))
            #expect(await IncompleteReplicaTests.failure("/repair", on: cluster.nodes[0]) == nil)
            await IncompleteReplicaTests.lose(tombstones[2], of: cluster.nodes[2])
            for node in cluster.nodes[...1] {
                #expect(await IncompleteReplicaTests.failure("/compact", on: node) == nil)
                node.kill()
            }
            for node in cluster.nodes[...1] { try await node.restart() }
            try await cluster.clients.sleep(for: .seconds(100))
            try await cluster.rowIndices("ALTER TABLE k.t WITH \(option)")
            try await cluster.nodes[2].restart()
            try await cluster.waitUntilMembersAgree()
            try await cluster.waitUntilHealed()
            #expect(try await cluster.rowIndices("SELECT id FROM k.t").count == 1)
        }
    }

    @Test func aReplicaThatHasAcceptedALossCostsTheOtherNoRow() throws {
        try started(nodeCount: 2).run { cluster in
            try await cluster.rowIndices(
                "ALTER TABLE k.t WITH gc_grace_seconds = 1 "
                    + "AND tombstone_gc = {'mode': 'repair', 'propagation_delay_in_seconds': '1'}")
            let rows: [String] = try await IncompleteReplicaTests.flushed(0..<20, in: cluster)
            try await cluster.rowIndices("DELETE FROM k.t WHERE id = 99")
            let tombstones: [String] = try await IncompleteReplicaTests.flushed(0..<0, in: cluster)
            // The grace period passes.
            try await cluster.clients.sleep(for: .seconds(5))
            #expect(await IncompleteReplicaTests.failure("/repair", on: cluster.nodes[0]) == nil)
            await IncompleteReplicaTests.lose(tombstones[0], of: cluster.nodes[0])
            await IncompleteReplicaTests.lose(rows[1], of: cluster.nodes[1])
            try await cluster.nodes[1].restart()
            try await IncompleteReplicaTests.waitUntilHealingIsBlocked(on: cluster.nodes[1], in: cluster)
            #expect(await IncompleteReplicaTests.failure("/scrub", "accept_loss", on: cluster.nodes[1]) == nil)
            try await cluster.nodes[0].restart()
            try await cluster.waitUntilMembersAgree()
            try await cluster.waitUntilHealed()
            #expect(try await cluster.rowIndices("SELECT id FROM k.t").count == 20)
        }
    }

    @Test func aLeaderThatHasLostItsCommitLogTakesNoCountAway() throws {
        try started().run { cluster in
            let add = "UPDATE k.c SET n = n + 1 WHERE id = 1"
            try await cluster.rowIndices("CREATE TABLE k.c (id int PRIMARY KEY, n counter)")
            for _ in 0..<20 { try await cluster.rowIndices(add) }
            let node: SimulatedNode = cluster.nodes[0]
            await cluster.nodes[2].stop()
            node.kill()
            for path in node.machine.disk.files() where path.contains("commitlog-0") {
                node.machine.disk.deleteFile(path)
            }
            try node.configuration.set("commit_failure_policy", "ignore")
            try await node.restart()
            try await cluster.clients.sleep(for: .seconds(20))
            // Another replica leads while this one is incomplete.
            #expect(try await IncompleteReplicaTests.incomplete(node).contains("k.c"))
            try await cluster.rowIndices(add, at: .quorum)
            try await cluster.nodes[2].restart()
            try await cluster.waitUntilMembersAgree()
            try await cluster.waitUntilHealed()
            try await cluster.rowIndices(add)
            #expect(
                try await cluster.rowIndices("SELECT id FROM k.c WHERE id = 1 AND n = 22 ALLOW FILTERING").count == 1)
        }
    }

    @Test func aTableRecreatedWithItsIDIsEmptyOnANodeThatWasDown() throws {
        try started().run { cluster in
            let create = "CREATE TABLE k.r (id int PRIMARY KEY) WITH ID = 5a1c395e-b41f-11e5-9f22-ba0be0483c18"
            try await cluster.rowIndices(create)
            try await cluster.rowIndices("INSERT INTO k.r (id) VALUES (1)")
            await cluster.nodes[2].stop()
            try await cluster.rowIndices("DROP TABLE k.r")
            try await cluster.rowIndices(create)
            try await cluster.nodes[2].restart()
            try await cluster.waitUntilMembersAgree()
            try await cluster.rowIndices("INSERT INTO k.r (id) VALUES (2)")
            // Users can neither remove nor raise the incarnation.
            try await cluster.rowIndices(
                "ALTER TABLE k.r WITH extensions = {'martlet_incarnation': 0x7f\(String(repeating: "00", count: 15))}")
            #expect(try await cluster.rowIndices("SELECT id FROM k.r").count == 1)
        }
    }
}

extension SimulatedCluster {
    /// Runs a statement on a node and returns one element for each row.
    @discardableResult
    fileprivate func rowIndices(_ text: String, on node: Int = 0, at level: Consistency = .all) async throws -> Range<
        Int
    > {
        let connection = try await clients.connect(to: nodes[node])
        defer { connection.close() }
        return 0..<(try await connection.query(text, options: QueryOptions(consistency: level)).rows.count)
    }
}
