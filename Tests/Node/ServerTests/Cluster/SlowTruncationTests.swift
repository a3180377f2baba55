import AdminProtocol
import CQL
import Cluster
import DataModel
import Driver
import Environment
import NodeCore
import SimulatedHost
import Simulation
import Storage
import Testing

/// Truncations that a node cannot finish within their timeout.
@Suite struct SlowTruncationTests {
    private static let insert: String = "INSERT INTO k.t (id, c) VALUES (1, 1)"

    /// Makes each snapshot of the table take at least two seconds on node 0.
    private static func slowSnapshots(_ cluster: SimulatedCluster) async throws {
        try await cluster.execute(
            "ALTER TABLE k.t WITH compaction = {'class': 'SizeTieredCompactionStrategy', 'enabled': 'false'}")
        for _ in 0..<4 {
            try await cluster.execute("INSERT INTO k.t (id, c) VALUES (1, 0)", .all)
            try await cluster.nodes[0].perform { try await $0.services.engine.flush() }
        }
        cluster.nodes[0].running?.services.engine.setSnapshotThrottle(linksPerSecond: 1)
    }

    private static func streamBetweenAllNodes(_ cluster: SimulatedCluster) async throws {
        for factor in [1, 3] {
            try await cluster.execute(
                "ALTER KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': \(factor)}")
            try await cluster.waitUntilRingIsStable()
        }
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
            try await cluster.letTimePass(.seconds(20))
            #expect(try await cluster.execute("SELECT c FROM k.t", .nodeLocal) == ["1"])
        }
    }

    @Test func oneThatTimedOutInItsSnapshotRemovesNoLaterWrite() throws {
        try WriteFixture.started(settings: ["auto_snapshot": "true"]).run { cluster in
            try await Self.slowSnapshots(cluster)
            #expect(try await Self.timesOut(cluster))
            try await cluster.execute(Self.insert, .all)
            try await cluster.letTimePass(.seconds(20))
            #expect(try await cluster.execute("SELECT c FROM k.t WHERE id = 1 AND c = 1", .nodeLocal) == ["1"])
        }
    }

    @Test(arguments: [false, true]) func oneThatTimedOutSparesATableRecreatedWithItsID(wasStreamed: Bool) throws {
        try WriteFixture.started(settings: ["auto_snapshot": "true"]).run { cluster in
            if wasStreamed { try await Self.streamBetweenAllNodes(cluster) }
            let id = try #require(cluster.nodes[0].running?.services.metadata.current?.schema.table("k", "t")?.id)
            try await Self.slowSnapshots(cluster)
            #expect(try await Self.timesOut(cluster))
            // Without a snapshot of its own, the drop overtakes the truncation.
            try await cluster.execute("ALTER TABLE k.t WITH allow_auto_snapshot = false")
            try await cluster.execute("DROP TABLE k.t")
            try await cluster.execute("CREATE TABLE k.t (id int PRIMARY KEY, c int) WITH ID = \(id)")
            try await cluster.execute(Self.insert, .all)
            try await cluster.letTimePass(.seconds(20))
            for node in cluster.nodes.indices {
                #expect(try await cluster.execute("SELECT c FROM k.t", at: node, .nodeLocal) == ["1"], "node \(node)")
            }
        }
    }

    @Test func aSlowStreamSourceDoesNotTruncateOtherMembersAgain() throws {
        try WriteFixture.started(settings: ["auto_snapshot": "true"]).run { cluster in
            try await Self.streamBetweenAllNodes(cluster)
            try await Self.slowSnapshots(cluster)
            let host: Host = cluster.clients.host
            let truncation = LoopWork("truncate", on: host.loops[0], of: host) {
                try await cluster.execute("TRUNCATE k.t", at: 1)
            }
            try await cluster.letTimePass(.milliseconds(900))
            try await cluster.execute(Self.insert, .all)
            _ = try await truncation.value()
            for node in 1...2 { #expect(try await cluster.execute("SELECT c FROM k.t", at: node, .nodeLocal) == ["1"]) }
        }
    }
}
