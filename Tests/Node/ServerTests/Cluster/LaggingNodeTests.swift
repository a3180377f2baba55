import CQL
import DataModel
import Driver
import Environment
import NodeCore
import SimulatedHost
import Simulation
import Testing

/// A node that was paused acts on old metadata for a moment after it resumes.
@Suite struct LaggingNodeTests {
    private static let keys = Array(0..<12)

    /// Starts one statement for each key, a millisecond apart. Each gives its rows, or nil when it fails.
    private static func start(
        in cluster: SimulatedCluster, at node: Int = 0, _ level: Consistency,
        _ text: @escaping @Sendable (Int) -> String
    ) async throws -> [LoopWork<[String], any Error>] {
        var works: [LoopWork<[String], any Error>] = []
        let host = cluster.clients.host
        for key in keys {
            works.append(
                LoopWork("statement", on: host.loops[0], of: host) {
                    try await cluster.execute(text(key), at: node, level)
                })
            try await cluster.letTimePass(.milliseconds(1))
        }
        return works
    }

    private static func results(_ works: [LoopWork<[String], any Error>]) async -> [[String]?] {
        var results: [[String]?] = []
        for work in works { results.append(try? await work.value()) }
        return results
    }

    /// Recreates `k.u` with its id while node 1 is paused, and resumes that node with one request for each key waiting.
    private static func afterRecreation(
        _ nodes: OperatedCluster, columns: String, fill: String, _ text: @escaping @Sendable (Int) -> String
    ) async throws -> [[String]?] {
        let cluster = nodes.cluster
        try await nodes.query("CREATE TABLE k.u (id int PRIMARY KEY, \(columns))")
        for key in keys { try await cluster.execute("UPDATE k.u SET \(fill) WHERE id = \(key)", .all) }
        let ids = try await cluster.execute(
            "SELECT id FROM system_schema.tables WHERE keyspace_name = 'k' AND table_name = 'u'", .one)
        nodes[1].machine.suspend()
        try await nodes.query("DROP TABLE k.u", "CREATE TABLE k.u (id int PRIMARY KEY, \(columns)) WITH ID = \(ids[0])")
        let works = try await start(in: cluster, .all, text)
        try await cluster.letTimePass(.milliseconds(100))
        nodes[1].machine.resume()
        let found = await results(works)
        try await nodes.cluster.waitUntilMembersAgree()
        return found
    }

    @Test func itShowsNoRowOfATableThatWasRecreated() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "1") { nodes in
            let found = try await Self.afterRecreation(nodes, columns: "v int", fill: "v = 7") {
                "SELECT v FROM k.u WHERE id = \($0)"
            }
            #expect(found.allSatisfy { $0 == [] })
        }
    }

    @Test func itCountsInTheRecreatedTable() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "1") { nodes in
            let found = try await Self.afterRecreation(nodes, columns: "n counter", fill: "n = n + 7") {
                "UPDATE k.u SET n = n + 1 WHERE id = \($0)"
            }
            #expect(found.allSatisfy { $0 != nil })
            #expect(try await nodes.cluster.execute("SELECT n FROM k.u", .all) == Self.keys.map { _ in "1" })
        }
    }

    @Test func itCommitsIntoTheRecreatedTable() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            let found = try await Self.afterRecreation(nodes, columns: "v int", fill: "v = 7") {
                "INSERT INTO k.u (id, v) VALUES (\($0), 1) IF NOT EXISTS"
            }
            #expect(found.allSatisfy { $0 == ["true"] })
            let local = try await nodes.cluster.execute("SELECT v FROM k.u", at: 1, .nodeLocal)
            #expect(local == Self.keys.map { _ in "1" })
        }
    }

    @Test(arguments: [1, 2]) func aSearchOfAnIndexDoesNotWaitForIt(paused: Int) throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            try await nodes.query("CREATE INDEX ON k.t (v)")
            try await nodes.fill(.all)
            let time = nodes.cluster.clients.host.time
            nodes[paused].machine.suspend()
            let start = time.monotonicNanoseconds
            #expect(try await nodes.cluster.execute("SELECT id FROM k.t WHERE v = 1").count == OperatedCluster.rowCount)
            #expect(time.monotonicNanoseconds - start < 2_000_000_000)
            nodes[paused].machine.resume()
        }
    }

    @Test func itDoesNotSayThatADroppedTableExists() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            nodes.cluster.world.network.split([nodes[2].machine], from: [nodes[0].machine, nodes[1].machine])
            try await nodes.query("DROP TABLE k.t")
            let refusal = await #expect(throws: CQLError.self) {
                try await nodes.query("CREATE TABLE k.t (id int PRIMARY KEY)", at: 2)
            }
            #expect(refusal?.message.contains("The schema could not be changed") == true)
        }
    }

    @Test func itDoesNotCommitToFormerOwnersAlone() throws {
        try OperatedCluster.run(
            ["east", "west", "north"], replication: "'east': 1",
            settings: ["write_request_timeout": "60s", "cas_contention_timeout": "60s"]
        ) { nodes in
            var slow = LinkBehavior()
            slow.latency = SimulatedLatency(minimum: .milliseconds(100), maximum: .milliseconds(100))
            try await nodes.query("INSERT INTO k.t (id, v) VALUES (-1, 1) IF NOT EXISTS", at: 2)
            nodes.cluster.world.network.setLink(from: nodes[0].machine, to: nodes[2].machine, slow)
            let works = try await Self.start(in: nodes.cluster, at: 2, .quorum) {
                "INSERT INTO k.t (id, v) VALUES (\($0), 1) IF NOT EXISTS"
            }
            // The proposals have been accepted, and the answers are on their way.
            try await nodes.letTimePass(.milliseconds(150))
            nodes[2].machine.suspend()
            try await nodes.alter("'west': 1")
            try await nodes.settle()
            nodes[2].machine.resume()
            let applied = zip(Self.keys, await Self.results(works)).filter { $1 == ["true"] }.map { "\($0.0)" }
            #expect(Set(try await nodes.cluster.execute("SELECT id FROM k.t", .all)).isSuperset(of: applied))
        }
    }
}
