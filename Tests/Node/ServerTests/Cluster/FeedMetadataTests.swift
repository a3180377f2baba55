import CQL
import DataModel
import Driver
import Environment
import SimulatedHost
import Simulation
import Testing

/// Writes to a table with a change feed while the cluster metadata changes.
@Suite struct FeedMetadataTests {
    @Test func aCounterUpdateFromALeaderThatHasNotHeardOfTheFeedHasTheWholeValue() throws {
        try WriteFixture.started().run { cluster in
            try await cluster.execute("CREATE TABLE k.c (id int PRIMARY KEY, n counter)")
            for node in 0..<3 { try await cluster.execute("UPDATE k.c SET n = n + 100 WHERE id = 1", at: node, .all) }
            for node in 0..<2 { cluster.delay(from: node, to: 2, milliseconds: 900) }
            async let altered = cluster.execute("ALTER TABLE k.c WITH cdc = true")
            try await cluster.letTimePass(.milliseconds(500))
            try await cluster.execute("UPDATE k.c SET n = n + 1 WHERE id = 1", at: 2, .one)
            _ = try await altered
            for node in 0..<2 { cluster.delay(from: node, to: 2, milliseconds: 1) }
            try await cluster.waitUntilMembersAgree()
            #expect(Set(try await cluster.execute("SELECT data FROM changes(k.c)").dropLast()) == ["'{\"n\": 301}'"])
        }
    }

    @Test(arguments: ["", " WITH cdc = true"])
    func aReplicaThatHasNotHeardOfTheFeedDoesNotConfirmADecision(options: String) throws {
        try WriteFixture.started(options: options).run { cluster in
            cluster.nodes[2].machine.disk.faults.failingPathPart = "metadata/"
            cluster.nodes[2].machine.disk.faults.failureProbability = 1
            for isOn in [false, true] { try await cluster.execute("ALTER TABLE k.t WITH cdc = \(isOn)") }
            cluster.nodes[1].kill()
            let refusal = try await AccessFixture.refusal {
                try await cluster.execute("INSERT INTO k.t (id, c) VALUES (1, 1) IF NOT EXISTS")
            }
            #expect(refusal != nil)
            cluster.nodes[2].machine.disk.faults.failureProbability = 0
            try await cluster.waitUntilMembersAgree()
            try await cluster.execute("INSERT INTO k.t (id, c) VALUES (2, 1) IF NOT EXISTS")
            #expect(try await cluster.execute("SELECT key FROM changes(k.t)").contains("'{\"id\": 2, \"c\": 1}'"))
        }
    }

    @Test func aReplicaThatHasJustRestartedIsAskedIfTheLevelNeedsIt() throws {
        try WriteFixture.started(options: " WITH cdc = true").run { cluster in
            cluster.nodes[2].kill()
            for id in 0..<5 {
                try await cluster.execute("INSERT INTO k.t (id, c) VALUES (\(id), 1)")
                try await cluster.letTimePass(.milliseconds(100))
            }
            try await cluster.nodes[2].restart()
            while try await AccessFixture.refusal({ try await cluster.execute("DELETE FROM k.t WHERE id = 1", .all) })
                != nil
            {
                try await cluster.letTimePass(.milliseconds(5))
            }
            #expect(try await cluster.execute("SELECT key FROM changes(k.t) WHERE position = 'now'", .all).count == 1)
        }
    }

    /// Returns the `data` of the writes that were acknowledged.
    private static func write(as client: Int, until end: UInt64, _ cluster: SimulatedCluster) async throws -> [String] {
        var acknowledged: [String] = []
        for value in (client * 100_000)... {
            guard cluster.world.nowNanoseconds < end else { break }
            let update = "UPDATE k.t SET v = \(value) WHERE id = \(client * 100 + value % 5) IF v != -1"
            let refusal = try await AccessFixture.refusal { try await cluster.execute(update, at: client % 3) }
            if refusal == nil { acknowledged.append("'{\"v\": \(value)}'") }
        }
        return acknowledged
    }

    /// How often each `data` is in the feed. The pages are short, because a page hides the repeats within it.
    private static func counts(_ cluster: SimulatedCluster) async throws -> [String: Int] {
        let connection = try await cluster.clients.connect(to: cluster.nodes[0])
        var (counts, position): ([String: Int], String) = ([:], "'oldest'")
        while true {
            let query = "SELECT data, position FROM changes(k.t) WHERE position = \(position) LIMIT 5"
            let rows = try await connection.query(query).rows.map { ($0.literal(at: 0), $0.literal(at: 1)) }
            guard rows.count > 1, let last = rows.last else { return counts }
            for (data, _) in rows { counts[data, default: 0] += 1 }
            position = last.1
        }
    }

    @Test func changesOfReplicationRepeatNoConditionalWrite() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "2", settings: ["hinted_handoff_enabled": "true"]) {
            nodes in
            let cluster = nodes.cluster
            for node in 0..<3 { cluster.delay(from: node, to: (node + 1) % 3, milliseconds: 20) }
            try await nodes.query("ALTER TABLE k.t WITH cdc = true")
            let end = cluster.world.nowNanoseconds + 20_000_000_000
            let acknowledged = try await withThrowingTaskGroup(of: [String].self) { group in
                for client in 0..<6 { group.addTask { try await Self.write(as: client, until: end, cluster) } }
                group.addTask {
                    while cluster.world.nowNanoseconds < end {
                        _ = try await AccessFixture.refusal {
                            try await cluster.execute("SELECT id FROM changes(k.t) WHERE position = 'now'")
                        }
                    }
                    return []
                }
                for round in 0..<10 {
                    try await nodes.letTimePass(.seconds(1))
                    try await nodes.alter("\(3 - round % 2)")
                }
                return try await group.reduce([], +)
            }
            try await nodes.settle()
            // A late replay would repeat a change.
            try await nodes.letTimePass(.seconds(15))
            let counts = try await Self.counts(cluster)
            #expect(acknowledged.count > 1_000)
            #expect(acknowledged.filter { counts[$0] != 1 } == [])
        }
    }
}
