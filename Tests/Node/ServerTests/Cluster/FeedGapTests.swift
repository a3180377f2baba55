import CQL
import DataModel
import Driver
import Environment
import Glibc
import NodeCore
import NodeRuntime
import Primitives
import SimulatedHost
import Simulation
import Testing

/// A consumer in `b`, whose datacenter misses writes at LOCAL_QUORUM in `a`.
@Suite struct FeedGapTests {
    private struct Consumer {
        let nodes: OperatedCluster
        var index: Int
        var position = "'oldest'"

        /// Returns the operations up to the end of the feed.
        mutating func read() async throws -> [String] {
            let client = try await nodes.cluster.clients.connect(to: nodes[index])
            defer { client.close() }
            var operations: [String] = []
            while true {
                let query = "SELECT operation, position, details FROM changes(k.t) WHERE position = \(position)"
                let rows = Array(try await client.query(query, options: QueryOptions(consistency: .localQuorum)).rows)
                operations += rows.dropLast().map { $0.literal(at: 0) }
                position = try #require(rows.last).literal(at: 1)
                if rows.last?.literal(at: 2).contains("true") == true { return operations }
            }
        }
    }

    private let all = OperatedCluster.rowCount

    private func run(
        replicas: Int = 1, down: [Int]? = nil, settings: [String: String] = [:], ttl: Int = 86_400,
        _ body: @escaping @Sendable (OperatedCluster, inout Consumer) async throws -> Void
    ) throws {
        try OperatedCluster.run(
            ["a", "a"] + Array(repeating: "b", count: replicas), replication: "'a': 2, 'b': \(replicas)",
            settings: settings, shardCount: 2
        ) { nodes in
            try await nodes.query("ALTER TABLE k.t WITH cdc = {'enabled': true, 'ttl': \(ttl)}")
            try await nodes.query("DELETE FROM k.t WHERE id = -1", at: 0, .all)
            var consumer = Consumer(nodes: nodes, index: 2)
            #expect(try await consumer.read() == ["'delete'"])
            let absent = down ?? Array(2..<2 + replicas)
            for index in absent { try await nodes.kill(index) }
            try await nodes.fill(.localQuorum)
            try await nodes.letTimePass(.seconds(10))
            for index in absent { try await nodes[index].restart() }
            try await nodes.cluster.waitUntilMembersAgree()
            try await body(nodes, &consumer)
        }
    }

    private func repair(_ nodes: OperatedCluster) async throws {
        try await nodes[0].command(.work, "/repair", [("keyspace", "k")], from: nodes.cluster.clients)
    }

    @Test(arguments: [1, 3]) func aRepairBringsTheChanges(replicas: Int) throws {
        try run(replicas: replicas, ttl: 100) { nodes, consumer in
            #expect(try await consumer.read() == [])
            try await repair(nodes)
            #expect((all...all * replicas).contains(try await consumer.read().count))
            try await repair(nodes)
            try await nodes.letTimePass(.seconds(120))
            #expect(try await consumer.read() == [])
        }
    }

    @Test func continuousRepairBringsThemAtOnce() throws {
        try run(settings: ["continuous_repair": "true"]) { nodes, consumer in
            let early = try await consumer.read()
            try await nodes.letTimePass(.seconds(60))
            #expect(try await early.count + consumer.read().count == all)
        }
    }

    #if PLANTS
    @Test(.enabled(if: getenv("MARTLET_PLANT_TESTS") != nil)) func everyPlantedBugOfFeedGapsIsFound() throws {
        InjectedBug.active = .repairChangeSilently
        defer { InjectedBug.active = nil }
        try run { nodes, consumer in
            #expect(try await consumer.read() == [])
            try await repair(nodes)
            #expect(try await consumer.read() == [])
        }
    }
    #endif

    @Test(arguments: [false, true]) func aRepairRepeatsNothingThatReadersHaveGot(byHints: Bool) throws {
        try run(replicas: byHints ? 1 : 3, down: [2], settings: ["hinted_handoff_enabled": "\(byHints)"]) {
            nodes, consumer in
            let early = try await consumer.read()
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            #expect(try await early.count + consumer.read().count == all)
            try await repair(nodes)
            #expect(try await consumer.read() == [])
        }
    }

    @Test func changesThatExpireBeforeARepairAreAnErrorOnlyForTheirReaders() throws {
        try run(ttl: 60) { nodes, consumer in
            var other = Consumer(nodes: nodes, index: 1)
            #expect(try await other.read().count == all + 1)
            #expect(try await consumer.read() == [])
            try await nodes.restart(0)
            try await nodes.letTimePass(.seconds(70))
            var stale = consumer
            let failure = await #expect(throws: CQLError.self) { try await stale.read() }
            #expect(String(describing: failure).contains("before a repair"))
            #expect(try await other.read() == [])
            consumer.position = "'now'"
            for _ in 0..<2 { #expect(try await consumer.read() == []) }
        }
    }

    @Test func aConsumerThatMovesGetsWhatItsDatacenterLacked() throws {
        try run { nodes, consumer in
            #expect(try await consumer.read() == [])
            try await nodes.kill(2)
            consumer.index = 0
            #expect(try await consumer.read() == Array(repeating: "'insert'", count: all))
            #expect(try await consumer.read() == [])
        }
    }

    @Test func aRebuildDoesNotHideTheGap() throws {
        try run { nodes, consumer in
            #expect(try await consumer.read() == [])
            try await nodes[2].command(.work, "/ring/rebuild", [], from: nodes.cluster.clients)
            try await repair(nodes)
            #expect(try await consumer.read().count == all)
        }
    }

    @Test func onlyReadersThatNeedALostChangeAreRefused() throws {
        try run(ttl: 60) { nodes, consumer in
            let client = try await nodes.cluster.clients.connect(to: nodes[0])
            let first = try await client.query(
                "SELECT position FROM changes(k.t) LIMIT 2", options: QueryOptions(consistency: .localQuorum))
            var mover = Consumer(nodes: nodes, index: 2, position: try #require(Array(first.rows).last).literal(at: 0))
            consumer.position = "'now'"
            #expect(try await mover.read() + consumer.read() == [])
            try await nodes.letTimePass(.seconds(70))
            #expect(try await consumer.read() == [])
            let error = await #expect(throws: CQLError.self) { try await mover.read() }
            #expect(String(describing: error).contains("before a repair"))
        }
    }

    @Test(arguments: ["", "USING TIMESTAMP 1"]) func aHintForOneReplicaBringsItsRowToTheLocalQuorum(age: String) throws
    {
        try run(replicas: 3, settings: ["hinted_handoff_enabled": "true"]) { nodes, consumer in
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            try await nodes.kill(2, 3, 4)
            try await nodes.query("INSERT INTO k.t (id, v) VALUES (1000, 1) \(age)", at: 0, .localQuorum)
            try await nodes.letTimePass(.seconds(15))
            try await nodes[0].command(.post, "/hints/pause", [], from: nodes.cluster.clients)
            for index in [3, 4] {
                try await nodes[0].command(
                    .post, "/hints/truncate", [("node", nodes[index].address.hostText)],
                    from: nodes.cluster.clients)
            }
            try await nodes.restart(2, 3, 4)
            _ = try await consumer.read()
            try await nodes[0].command(.post, "/hints/resume", [], from: nodes.cluster.clients)
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            try await nodes.kill(2)
            #expect(try await nodes.count(at: 3, .localQuorum) == all + 1)
        }
    }

}
