import CQL
import Cluster
import DataModel
import NodeCore
import SimulatedHost
import Simulation
import Testing

@testable import Views

/// The write path alone: no view check can run in these tests.
@Suite struct ViewDeliveryTests {
    private func createWideView(_ nodes: OperatedCluster, baseOptions: String = "") async throws {
        try await nodes.query(
            "CREATE TABLE k.wide (p int, id int, v int, x text, PRIMARY KEY (p, id)) \(baseOptions)",
            "CREATE MATERIALIZED VIEW k.by_v AS SELECT * FROM k.wide WHERE p IS NOT NULL AND id IS NOT NULL "
                + "AND v IS NOT NULL PRIMARY KEY (v, p, id)")
        try await nodes.waitUntilViewsAreIdle()
        for node in nodes.cluster.nodes { try await node.perform { await $0.services.views.stopBackgroundWork() } }
    }

    private func key(ownedBy index: Int, of nodes: OperatedCluster) throws -> Int32 {
        let (metadata, id) = (try #require(nodes[0].running?.services.metadata.current), try nodes.id(index))
        let placement = try Topology(metadata, local: id).placement(
            forKeyspace: "k", replication: metadata.schema.keyspaces["k"]?.replication ?? [:])
        let found = (0..<Int32(1_000)).first { number in
            let bytes = withUnsafeBytes(of: number.bigEndian) { Array($0) }
            return placement.replicas(of: Token(ofKey: bytes.span.bytes)).natural == [id]
        }
        return try #require(found)
    }

    @Test func anUndeliveredUpdateIsReplayedAfterBothNodesCrash() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "1", settings: ["hinted_handoff_enabled": "true"]) {
            nodes in
            try await nodes.createView()
            let (id, value) = (try key(ownedBy: 0, of: nodes), try key(ownedBy: 1, of: nodes))
            try await nodes.kill(2)
            nodes[1].machine.suspend()
            try await nodes.query("INSERT INTO k.t (id, v) VALUES (\(id), \(value))")
            #expect(try await nodes.cluster.execute("SELECT count(*) FROM system.view_updates") == ["1"])
            nodes[0].kill()
            nodes[1].kill()
            try await nodes.restart(1, 0)
            try await nodes.cluster.waitUntil("the update is replayed", within: 30) {
                try await nodes.cluster.execute("SELECT count(*) FROM system.view_updates") == ["0"]
            }
            #expect(try await nodes.cluster.execute("SELECT id FROM k.by_v WHERE v = \(value)") == ["\(id)"])
        }
    }

    @Test(arguments: [false, true]) func aDeletionOfManyPagesReachesTheView(isFlushed: Bool) throws {
        try OperatedCluster.run(["a"], replication: "1", shardCount: 2) { nodes in
            try await createWideView(nodes)
            for value in 0..<10 {
                let ids = (0..<100).map { "\($0 * 10 + value)" }.joined(separator: ", ")
                try await nodes.query(
                    "UPDATE k.wide USING TIMESTAMP \(value) SET v = \(value) WHERE p = 1 AND id IN (\(ids))")
            }
            if isFlushed { try await nodes[0].command(.work, "/flush", [], from: nodes.cluster.clients) }
            #expect(try await nodes.count("k.by_v", .one) == 1_000)
            try await nodes.query("DELETE FROM k.wide USING TIMESTAMP 8 WHERE p = 1")
            try await nodes.waitUntilViewUpdatesAreDelivered()
            #expect(try await nodes.count("k.by_v", .one) == 100)
            #expect(try await nodes.cluster.execute("SELECT count(*) FROM system.view_updates") == ["0"])
        }
    }

    @Test(arguments: [2, 1_000]) func aPurgedValueDoesNotReturnWithItsRow(laterGrace: Int) throws {
        try OperatedCluster.run(["a"], replication: "1") { nodes in
            try await createWideView(nodes, baseOptions: "WITH gc_grace_seconds = 2")
            try await nodes.query(
                "INSERT INTO k.wide (p, id, v, x) VALUES (1, 1, 1, 'deleted')",
                "UPDATE k.wide SET v = 2 WHERE p = 1 AND id = 1", "DELETE FROM k.wide WHERE p = 1")
            // The grace period passes.
            try await nodes.letTimePass(.seconds(5))
            for path in ["/flush", "/compact"] {
                try await nodes[0].command(.work, path, [("keyspace", "k")], from: nodes.cluster.clients)
            }
            try await nodes.query("ALTER TABLE k.wide WITH gc_grace_seconds = \(laterGrace)")
            try await nodes.query("INSERT INTO k.wide (p, id, v) VALUES (1, 1, 1)")
            #expect(try await nodes.cluster.execute("SELECT x FROM k.by_v") == ["null"])
        }
    }

    @Test func aLargeDeletionHoldsBackOnlyOtherLargeDeletions() throws {
        try OperatedCluster.run(["a", "a"], replication: "1") { nodes in
            try await createWideView(nodes)
            let (own, other) = (try key(ownedBy: 0, of: nodes), try key(ownedBy: 1, of: nodes))
            func update(_ ids: Range<Int>) -> String {
                "UPDATE k.wide SET v = \(other) WHERE p = \(own) AND id IN (\(ids.map(String.init).joined(separator: ", ")))"
            }
            let delete = "DELETE FROM k.wide WHERE p = \(own) AND id "
            try await nodes.query(update(0..<600))
            nodes[1].machine.suspend()
            // The batch's other rows make one deletion fill the backlog.
            let filler = update(-(ViewBacklog.byteLimit / ViewBacklog.mutationOverhead)..<0)
            try await nodes.query("BEGIN BATCH \(delete) >= 300; \(filler); APPLY BATCH")
            try await nodes.query(update(0..<1))
            let error = await #expect(throws: CQLError.self) { try await nodes.query(delete + ">= 0") }
            #expect(String(describing: error).contains("overloaded"))
            nodes[1].machine.resume()
            try await nodes.waitUntilViewUpdatesAreDelivered()
            try await nodes.query(delete + ">= 0")
        }
    }

    @Test func aFullBacklogHoldsWritersBack() throws {
        try OperatedCluster.run(["a", "a"], replication: "1") { nodes in
            try await createWideView(nodes)
            let (own, other) = (try key(ownedBy: 0, of: nodes), try key(ownedBy: 1, of: nodes))
            let rowCount = ViewBacklog.byteLimit / ViewBacklog.mutationOverhead
            let update = "UPDATE k.wide SET v = \(other) WHERE p = \(own) AND id IN "
            nodes[1].machine.suspend()
            try await nodes.query(update + "(\((0..<rowCount).map(String.init).joined(separator: ", ")))")
            let error = await #expect(throws: CQLError.self) { try await nodes.query(update + "(-1)") }
            #expect(String(describing: error).contains("overloaded"))
            nodes[1].machine.resume()
            try await nodes.waitUntilViewUpdatesAreDelivered()
            try await nodes.query(update + "(-2)")
            #expect(try await nodes.count("k.wide", .one) == rowCount + 1)
        }
    }
}
