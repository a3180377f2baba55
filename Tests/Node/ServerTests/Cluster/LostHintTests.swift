import DataModel
import SimulatedHost
import Simulation
import Testing

/// Repair after hint files were lost, which marks the ranges of all tables.
@Suite struct LostHintTests {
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
}
