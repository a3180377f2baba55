import AdminProtocol
import CQL
import Cluster
import DataModel
import Driver
import Environment
import Primitives
import SimulatedHost
import Simulation
import Storage
import Testing

@testable import Coordination
@testable import NodeCore

/// A write that reaches node 1 after the repair of its tombstone stays deleted when that node loses the tombstone.
@Suite struct LateMutationTests {
    private static let options = """
        gc_grace_seconds = 100 AND tombstone_gc = {'mode': 'repair', 'propagation_delay_in_seconds': '1'} \
        AND compaction = {'class': 'SizeTieredCompactionStrategy', 'enabled': 'false'} AND read_repair = 'NONE'
        """

    private func table(_ nodes: OperatedCluster) throws -> UUID {
        try #require(nodes[0].running?.services.metadata.current?.schema.table("k", "t")).id
    }

    private func rows(_ nodes: OperatedCluster, at index: Int, _ text: String = "SELECT * FROM k.t") async throws
        -> [[String]]
    {
        let client = try await nodes.cluster.clients.connect(to: nodes[index])
        defer { client.close() }
        let result = try await client.query(text, options: QueryOptions(consistency: .nodeLocal))
        return result.rows.map { row in (0..<row.count).map { row.literal(at: $0) } }
    }

    /// Returns the SSTables with the tombstones.
    private func repair(_ nodes: OperatedCluster) async throws -> [String] {
        let (table, disk) = (try table(nodes), nodes[1].machine.disk)
        let before = disk.files()
        try await nodes[1].perform { try await $0.services.engine.flush(tables: [table]) }
        let files = disk.files().filter { $0.hasSuffix(".sst") && !before.contains($0) }
        try await nodes.letTimePass(.seconds(5))
        try await nodes[0].command(.work, "/repair", [("keyspace", "k")], from: nodes.cluster.clients)
        try await nodes[1].perform { try await $0.services.engine.flush(tables: [table]) }
        try await nodes.letTimePass(.seconds(2))
        return files
    }

    private func purgeAndLose(_ files: [String], _ nodes: OperatedCluster) async throws {
        let table = try table(nodes)
        // The grace period expires.
        try await nodes.letTimePass(.seconds(110))
        try await nodes[0].perform {
            try await $0.services.engine.flush(tables: [table])
            try await $0.services.engine.compact(table: table)
        }
        let tombstones = "SELECT tombstones FROM system_views.tombstones WHERE keyspace_name = 'k'"
        #expect(try await rows(nodes, at: 0, tombstones).isEmpty)
        await nodes[1].stop()
        for path in files { nodes[1].machine.disk.deleteFile(path) }
        try await nodes.restart(1)
        try await nodes.cluster.waitUntilHealed()
    }

    /// Without the repair, only the hints bring what is not deleted.
    @Test(arguments: [false, true]) func aLateHintBringsExactlyWhatIsNotDeleted(isRepaired: Bool) throws {
        try OperatedCluster.run(["a", "a"], replication: "2", settings: ["hinted_handoff_enabled": "true"]) { nodes in
            try await nodes.query(
                "DROP TABLE k.t",
                "CREATE TABLE k.t (id int, c int, v int, s int static, m map<int, int>, PRIMARY KEY (id, c)) WITH "
                    + Self.options)
            try await nodes[0].perform { await $0.services.delivery.pause() }
            await nodes[1].stop()
            try await nodes.cluster.waitUntilSeenDown([1])
            for id in 0..<9 {
                let inserts = [2, 1].map {
                    "INSERT INTO k.t (id, c, v, s, m) VALUES (\(id), \($0), 1, 1, {1: 1, 2: 2});"
                }
                try await nodes.query("BEGIN BATCH \(inserts.joined()) APPLY BATCH")
            }
            try await nodes.restart(1)
            try await nodes.query(
                "DELETE FROM k.t WHERE id = 0", "DELETE FROM k.t WHERE id = 1 AND c = 1",
                "DELETE FROM k.t WHERE id = 2 AND c > 1", "DELETE v FROM k.t WHERE id = 3 AND c = 1",
                "DELETE s FROM k.t WHERE id = 4", "DELETE m FROM k.t WHERE id = 5 AND c = 1",
                "DELETE m[1] FROM k.t WHERE id = 6 AND c = 1",
                "INSERT INTO k.t (id, c, v, m) VALUES (7, 1, 2, null) USING TTL 1",
                "DELETE FROM k.t USING TIMESTAMP 1 WHERE id = 8", at: 0, .all)
            let files = isRepaired ? try await repair(nodes) : []
            try await nodes[0].perform { await $0.services.delivery.resume() }
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            let expected = try await rows(nodes, at: 0)
            if isRepaired { try await purgeAndLose(files, nodes) }
            #expect(try await nodes.count(at: 1, .nodeLocal) == 13)
            #expect(try await rows(nodes, at: 1) == expected)
        }
    }

    @Test func aLateHintOfACounterMergesWithNewerCounts() throws {
        try OperatedCluster.run(["a", "a"], replication: "2", settings: ["hinted_handoff_enabled": "true"]) { nodes in
            try await nodes.query(
                "DROP TABLE k.t", "CREATE TABLE k.t (id int PRIMARY KEY, n counter) WITH " + Self.options)
            try await nodes[0].perform { await $0.services.delivery.pause() }
            await nodes[1].stop()
            try await nodes.cluster.waitUntilSeenDown([1])
            try await nodes.query("UPDATE k.t SET n = n + 1 WHERE id = 1")
            try await nodes.restart(1)
            try await nodes.query("UPDATE k.t SET n = n + 2 WHERE id = 1", at: 1, .all)
            #expect(try await rows(nodes, at: 1) != rows(nodes, at: 0))
            try await nodes[0].perform { await $0.services.delivery.resume() }
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            #expect(try await rows(nodes, at: 1) == rows(nodes, at: 0))
        }
    }

    @Test(arguments: [0, 1]) func aReplayedBatchBringsExactlyWhatIsNotDeleted(batchlogNode: Int) throws {
        try OperatedCluster.run(["a", "a"], replication: "2") { nodes in
            try await nodes.query("ALTER TABLE k.t WITH " + Self.options)
            try await nodes.query("DELETE FROM k.t WHERE id = 1", at: 0, .all)
            let files = try await repair(nodes)
            let batch = StoredBatch(
                id: UUID(high: 0x1000, low: 1), mutations: try [1, 2].map { insert($0, try table(nodes)) })
            try await nodes[batchlogNode].perform {
                try await $0.services.coordination.batchLog.store(
                    batch, from: $0.services.coordination.services.host.loops[0])
            }
            try await purgeAndLose(files, nodes)
            #expect(try await nodes.count(at: 1, .nodeLocal) == 1)
        }
    }

    private func insert(_ id: UInt8, _ table: UUID) -> [UInt8] {
        let key: [UInt8] = [0, 0, 0, id]
        var output = ByteWriter()
        var mutation = MutationWriter(
            table: table, token: Token(ofKey: key.span.bytes), key: key.span.bytes, to: &output)
        mutation.beginRows(&output)
        let start = mutation.beginRow(clustering: RawSpan(), to: &output)
        let row = RowWriter(marker: RowMarker(timestamp: 5), baseTimestamp: 5, deletion: .none, to: &output)
        row.finish(&output)
        mutation.endBody(start, &output)
        mutation.beginRanges(&output)
        mutation.finish(&output)
        return output.array()
    }
}

extension BatchLog {
    fileprivate func store(_ batch: StoredBatch, from loop: any Loop) async throws {
        let failure = await withUnsafeContinuation { waiter in store(batch, from: loop) { waiter.resume(returning: $0) }
        }
        if let failure { throw failure }
    }
}
