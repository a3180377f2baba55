import AdminProtocol
import DataModel
import Environment
import SimulatedHost
import Simulation
import Testing

@Suite struct WrongClockTests {
    @Test func aSnapshotThroughAnOutvotedNodeHasUnexpiredRows() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            try await nodes.query("ALTER TABLE k.t WITH cdc = true")
            try await nodes.query("INSERT INTO k.t (id, v) VALUES (1, 1) USING TTL 1800", at: 0, .all)
            nodes[0].machine.time.jump(byMicroseconds: 3_600_000_000)
            try await nodes.cluster.waitUntilClockIsMeasured(of: 0)
            let rows = try await nodes.cluster.execute("SELECT operation FROM changes(k.t) WHERE position = 'snapshot'")
            #expect(rows == ["'snapshot'", "'progress'"])
        }
    }

    @Test func changesWithImagesKeepTheirOrderDespiteClockSkew() throws {
        try OperatedCluster.run(["a", "a", "a", "b"], replication: "'a': 3") { nodes in
            try await nodes.query("ALTER TABLE k.t WITH cdc = {'postimage': true}")
            nodes[0].machine.time.jump(byMicroseconds: 300_000)
            try await nodes.query("INSERT INTO k.t (id, v) VALUES (1, 1)", at: 0, .quorum)
            try await nodes.query("DELETE FROM k.t WHERE id = 1", at: 3, .quorum)
            let operations = try await nodes.cluster.execute("SELECT operation FROM changes(k.t)")
            #expect(operations == ["'insert'", "'delete'", "'progress'"])
        }
    }

    @Test(arguments: [7_200, -7_200] as [Int64]) func anOutvotedClockExpiresNoValueEarly(seconds: Int64) throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            nodes[0].machine.time.jump(byMicroseconds: seconds * 1_000_000)
            try await nodes.cluster.waitUntilClockIsMeasured(of: 0)
            // Repeating a statement puts it on the hot path.
            for id in 0..<6 {
                try await nodes.query(
                    "INSERT INTO k.t (id, v) VALUES (\(id), 1) USING TTL 3600 AND TIMESTAMP 1", at: id % 2, .all)
            }
            for path in ["/flush", "/compact"] {
                try await nodes[0].command(.work, path, [("keyspace", "k")], from: nodes.cluster.clients)
            }
            nodes[0].machine.time.jump(byMicroseconds: -seconds * 1_000_000)
            try await nodes.cluster.waitUntilClockIsMeasured(of: 0)
            #expect(try await nodes.count(.all) == 6)
        }
    }

    @Test(arguments: [[0], [0, 1]]) func aRepairUnderAWrongClockDoesNotVouchForLaterDeletions(wrong: [Int]) throws {
        try OperatedCluster.run(["a", "a"], replication: "2") { nodes in
            func run(_ path: String) async throws {
                try await nodes[0].command(.work, path, [("keyspace", "k")], from: nodes.cluster.clients)
            }
            try await nodes.query(
                "ALTER TABLE k.t WITH gc_grace_seconds = 0 AND tombstone_gc = {'mode': 'repair', 'propagation_delay_in_seconds': 1}"
            )
            try await nodes.fill(.all)
            for index in wrong { nodes[index].machine.time.jump(byMicroseconds: 100_000_000) }
            try await run("/repair")
            for index in wrong { nodes[index].machine.time.jump(byMicroseconds: -100_000_000) }
            try await nodes.kill(1)
            try await nodes.query("DELETE FROM k.t WHERE id = 0")
            try await nodes.letTimePass(.seconds(120))
            for path in ["/flush", "/compact"] { try await run(path) }
            try await nodes.restart(1)
            #expect(try await nodes.count(.all) == OperatedCluster.rowCount - 1)
        }
    }
}
