import AdminProtocol
import CQL
import DataModel
import Driver
import Environment
import NodeCore
import SimulatedHost
import Simulation
import Testing

/// `system_views.tombstones`: how many there are, and what keeps them.
@Suite struct TombstoneViewTests {
    /// Deletes half of 20 rows, which are in another file, and says what the view has after that.
    private static func reason(copies: Int, graceSeconds: Int) throws -> [String?] {
        let cluster = try SimulatedCluster(
            seed: 1, nodeCount: copies, shardCount: 1, settings: ["continuous_repair": "false"])
        try cluster.start()
        return try cluster.run { cluster in
            let admin = AdminClient("127.0.0.1", port: 7_199, host: cluster.nodes[0].machine.host)
            let connection = try await cluster.clients.connect(to: cluster.nodes[0])
            defer { connection.close() }
            func run(_ text: String) async throws {
                _ = try await connection.query(text, options: QueryOptions(consistency: .all))
            }
            try await run(
                "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': \(copies)}")
            try await run(
                "CREATE TABLE k.t (p int, c int, v int, PRIMARY KEY (p, c)) WITH gc_grace_seconds = \(graceSeconds) "
                    + "AND compaction = {'class': 'SizeTieredCompactionStrategy', 'enabled': 'false'}")
            for row in 0..<20 { try await run("INSERT INTO k.t (p, c, v) VALUES (1, \(row), 1)") }
            _ = try await admin.operate("/flush", [HTTPRequest.Parameter("keyspace", "k")]) { _ in }
            for row in 0..<10 { try await run("DELETE FROM k.t WHERE p = 1 AND c = \(row)") }
            _ = try await admin.operate("/flush", [HTTPRequest.Parameter("keyspace", "k")]) { _ in }
            // A short grace period passes.
            try await cluster.clients.sleep(for: .seconds(120))
            let found = try await connection.query(
                "SELECT tombstones, stays_because FROM system_views.tombstones "
                    + "WHERE keyspace_name = 'k' AND table_name = 't'")
            #expect(try found.rows.map { try $0[0, as: Int64.self] } == [10])
            return try found.rows.map { try $0[1, as: String.self] }
        }
    }

    @Test func youngTombstonesWaitForTheirGrace() throws {
        #expect(try TombstoneViewTests.reason(copies: 1, graceSeconds: 864_000) == ["within gc_grace_seconds"])
    }

    @Test func tombstonesWaitForAMergeWithWhatTheyCover() throws {
        #expect(try TombstoneViewTests.reason(copies: 1, graceSeconds: 10) == ["shadows older data in other SSTables"])
    }

    @Test func tombstonesOfSeveralReplicasWaitForARepair() throws {
        let expected: [String] = ["not verified on all replicas since the deletion"]
        #expect(try TombstoneViewTests.reason(copies: 3, graceSeconds: 10) == expected)
    }
}
