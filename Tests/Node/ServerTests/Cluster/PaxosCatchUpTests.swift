import DataModel
import Driver
import Environment
import SimulatedHost
import Simulation
import Testing

/// Replicas that have missed the commit of a lightweight transaction.
@Suite struct PaxosCatchUpTests {
    @Test func aReplicaCatchesUpEvenIfThatTakesLongerThanTheContentionTimeout() throws {
        try WriteFixture.started(settings: ["hinted_handoff_enabled": "false"]).run { cluster in
            try await cluster.execute("ALTER TABLE k.t ADD flag int")
            let value = String(repeating: "x", count: 600_000)
            for c in 1...10 {
                try await cluster.execute("INSERT INTO k.t (id, c, v) VALUES (1, \(c), '\(value)')", .all)
            }
            cluster.nodes[2].kill()
            let updates = (1...10).map { "UPDATE k.t SET flag = 1 WHERE id = 1 AND c = \($0);" }.joined()
            try await cluster.execute(
                "BEGIN BATCH INSERT INTO k.t (id, c) VALUES (1, 0) IF NOT EXISTS; \(updates) APPLY BATCH")
            try await cluster.nodes[2].restart()
            cluster.nodes[1].kill()
            try await cluster.waitUntilSeenDown([1])
            try await cluster.waitUntilMembersAgree()
            cluster.delay(from: 2, to: 0, milliseconds: 100)
            let start = cluster.world.nowNanoseconds
            #expect(try await cluster.execute("SELECT c FROM k.t WHERE id = 1 AND c = 0", .serial) == ["0"])
            #expect(cluster.world.nowNanoseconds - start > 2_000_000_000)
        }
    }
}
