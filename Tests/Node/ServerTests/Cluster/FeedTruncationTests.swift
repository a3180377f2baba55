import CQL
import DataModel
import Driver
import Environment
import SimulatedHost
import Simulation
import Testing

@testable import Coordination
@testable import NodeCore

/// Writes to a table with a change feed while it is truncated.
@Suite struct FeedTruncationTests {
    private static let writes = [
        "INSERT INTO k.t (id, c) VALUES (@, 0)",
        "INSERT INTO k.t (id, c) VALUES (@, 0) IF NOT EXISTS",
        "BEGIN BATCH INSERT INTO k.t (id, c) VALUES (@, 0); INSERT INTO k.t (id, c) VALUES (-1, @); APPLY BATCH",
        "UPDATE k.t SET n = n + 1 WHERE id = @ AND c = 0",
    ]

    /// Returns the keys whose writes were acknowledged.
    private static func write(_ text: String, keys: Range<Int>, at node: Int, _ cluster: SimulatedCluster) async throws
        -> [Int]
    {
        var acknowledged: [Int] = []
        for key in keys {
            let refusal = try await AccessFixture.refusal {
                try await cluster.execute(text.replacing("@", with: "\(key)"), at: node)
            }
            if refusal == nil { acknowledged.append(key) }
        }
        return acknowledged
    }

    @Test func aTruncationDoesNotOvertakeAWriteWhileOneNodeAnswersLate() throws {
        try OperatedCluster.run(["a", "a", "a", "b"], replication: "'a': 3") { nodes in
            let cluster = nodes.cluster
            try await cluster.execute("ALTER TABLE k.t WITH cdc = true")
            try await cluster.execute("SELECT key FROM changes(k.t)")
            cluster.delay(from: 0, to: 3, milliseconds: 1_500)
            async let operations = cluster.execute("SELECT operation FROM changes(k.t)")
            try await cluster.letTimePass(.milliseconds(100))
            cluster.delay(from: 0, to: 3, milliseconds: 1)
            try await cluster.execute("INSERT INTO k.t (id, v) VALUES (1, 1)", at: 1, .all)
            try await cluster.execute("TRUNCATE k.t", at: 1)
            #expect(try await operations == ["'insert'", "'truncate'", "'progress'"])
        }
    }

    @Test func aNewReaderDoesNotStartBeforeATruncationWhileAnOldWriteIsInFlight() throws {
        try WriteFixture.started(options: " WITH cdc = true").run { cluster in
            let shard = try #require(cluster.nodes[0].running?.services.coordination.shards.first)
            let clock = try #require(shard.replica.changes?.stamper.clock)
            let held = clock.next(atLeast: cluster.nodes[0].machine.time.wallMicroseconds, isHeld: false)
            try await cluster.execute("INSERT INTO k.t (id, c) VALUES (1, 1)")
            try await cluster.execute("TRUNCATE k.t")
            clock.hold(held)
            async let operations = cluster.execute("SELECT operation FROM changes(k.t) WHERE position = 'snapshot'")
            try await cluster.letTimePass(.seconds(4))
            clock.release(held)
            #expect(try await operations == ["'progress'"])
        }
    }

    @Test func writesGoOnAfterTheCoordinatorOfATruncationHasDied() throws {
        try WriteFixture.started(options: " WITH cdc = true").run { cluster in
            let insert = "INSERT INTO k.t (id, c) VALUES (1, 1)"
            cluster.delay(from: 0, to: 2, milliseconds: 500)
            async let truncated = try? cluster.execute("TRUNCATE k.t")
            try await cluster.letTimePass(.milliseconds(100))
            cluster.nodes[0].kill()
            let refusal = try await AccessFixture.refusal { try await cluster.execute(insert, at: 1) }
            #expect(String(describing: refusal).contains("is being truncated"))
            // The replicas stop waiting for the truncation after a timeout.
            try await cluster.letTimePass(.seconds(4))
            try await cluster.execute(insert, at: 1)
            #expect(await truncated == nil)
        }
    }

    @Test(arguments: writes) func theFeedHasEveryWriteAndReplaysToTheTable(text: String) throws {
        try WriteFixture.started(options: " WITH cdc = true").run { cluster in
            if text.hasPrefix("UPDATE") {
                try await cluster.execute("DROP TABLE k.t")
                try await cluster.execute(
                    WriteFixture.table.replacing("v text", with: "n counter") + " WITH cdc = true")
            }
            var link = LinkBehavior()
            link.latency = SimulatedLatency(minimum: .milliseconds(5), maximum: .milliseconds(40))
            for from in cluster.nodes {
                for to in cluster.nodes where to !== from {
                    cluster.world.network.setLink(from: from.machine, to: to.machine, link)
                }
            }
            let acknowledged = try await withThrowingTaskGroup(of: [Int].self) { group in
                for client in 0..<9 {
                    let keys = client * 20..<(client + 1) * 20
                    group.addTask { try await Self.write(text, keys: keys, at: client % 3, cluster) }
                }
                for round in 0..<3 {
                    try await cluster.letTimePass(.milliseconds(60))
                    try await cluster.execute("TRUNCATE k.t", at: round % 3)
                }
                return try await group.reduce([], +)
            }
            let feed = try await cluster.execute("SELECT key FROM changes(k.t)")
            #expect(acknowledged.count > 90)
            #expect(acknowledged.filter { !feed.contains("'{\"id\": \($0), \"c\": 0}'") } == [])
            // Only truncations and the progress row have no key.
            let replayed = feed.dropLast().reversed().prefix { $0.contains("id") }.filter { !$0.contains("-1") }
            let stored = try await cluster.execute("SELECT id FROM k.t", .all).filter { $0 != "-1" }
            #expect(!stored.isEmpty && Set(replayed) == Set(stored.map { "'{\"id\": \($0), \"c\": 0}'" }))
        }
    }
}
