import Administration
import CQL
import DataModel
import Driver
import Environment
import NodeCore
import SimulatedHost
import Simulation
import Storage
import Testing

/// Truncations that a node finishes after their timeout.
@Suite struct SlowTruncationTests {
    private static let insert: String = "INSERT INTO k.t (id, c) VALUES (1, 1)"

    /// Makes each snapshot of the table take at least two seconds on node 0.
    private static func slowSnapshots(_ cluster: SimulatedCluster) async throws {
        try await cluster.execute(
            "ALTER TABLE k.t WITH compaction = {'class': 'SizeTieredCompactionStrategy', 'enabled': 'false'}")
        for _ in 0..<4 {
            try await cluster.execute("INSERT INTO k.t (id, c) VALUES (1, 0)", .all)
            try await cluster.nodes[0].carryOut { try await $0.parts.engine.flush() }
        }
        cluster.nodes[0].running?.parts.engine.setSnapshotPace(linksPerSecond: 1)
    }

    private static func timesOut(_ cluster: SimulatedCluster) async throws -> Bool {
        try await AccessFixture.refusal { try await cluster.execute("TRUNCATE k.t USING TIMEOUT 900ms", at: 1) } != nil
    }

    @Test func oneThatTimedOutDoesNotRemoveWritesAfterItsRetry() throws {
        try WriteFixture.started(settings: ["auto_snapshot": "true"]).run { cluster in
            try await Self.slowSnapshots(cluster)
            var timeoutCount: Int = 0
            while timeoutCount < 20, try await Self.timesOut(cluster) { timeoutCount += 1 }
            #expect((2..<20).contains(timeoutCount))
            try await cluster.execute(Self.insert, .all)
            try await cluster.clients.sleep(for: .seconds(20))
            #expect(try await cluster.execute("SELECT c FROM k.t", .nodeLocal) == ["1"])
        }
    }

    @Test func aSlowStreamSourceDoesNotTruncateOtherMembersAgain() throws {
        try WriteFixture.started(settings: ["auto_snapshot": "true"]).run { cluster in
            for factor in [1, 3] {
                try await cluster.execute(
                    "ALTER KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': \(factor)}")
                try await cluster.clients.sleep(for: .seconds(60))
            }
            try await Self.slowSnapshots(cluster)
            #expect(try await Self.timesOut(cluster))
            try await cluster.execute(Self.insert, .all)
            try await cluster.clients.sleep(for: .seconds(20))
            #expect(try await cluster.execute("SELECT c FROM k.t") == ["1"])
        }
    }
}
