import CQL
import Cluster
import DataModel
import Environment
import Glibc
import Primitives
import Query
import SimulatedHost
import Simulation
import Testing

@testable import Consensus
@testable import Coordination
@testable import NodeCore

/// Prepared conditional writes, which need no task.
@Suite struct ConditionalHotPathTests {
    private static func int(_ value: Int) -> BoundValue { NodeFixture.int(value) }

    /// Each statement with values for which its condition holds, fails, or is invalid. `%` stands for the table.
    private static let script: [(String, [[BoundValue]])] = [
        ("UPDATE k.% SET v = ? WHERE p = 1 AND c = ? IF EXISTS", [[int(1), int(1)]]),
        (
            "INSERT INTO k.% (p, c, v, t) VALUES (1, ?, ?, {1}) IF NOT EXISTS",
            [[int(1), int(5)], [int(1), int(6)], [int(2), .null], [.null, int(1)], [int(3), .bytes([1])]]
        ),
        (
            "UPDATE k.% SET v = ? WHERE p = 1 AND c = ? IF v = ?",
            [
                [int(6), int(1), int(5)], [int(7), int(1), int(5)], [int(7), int(1), .null], [int(7), int(2), .null],
                [int(8), int(9), .null], [int(8), int(1), .unset], [int(8), int(1), .bytes([1])],
                [.unset, int(1), int(6)],
                [.null, int(1), int(6)], [.bytes([]), int(1), .null], [int(1), int(1), .null],
                [int(2), int(1), .bytes([])],
            ]
        ),
        ("UPDATE k.% SET t = t + {2} WHERE p = 1 AND c = 1 IF v > ? AND t CONTAINS 1", [[int(1)], [int(2)], [.null]]),
        ("UPDATE k.% SET s = ? WHERE p = 1 IF s = null", [[int(1)], [int(2)]]),
        ("UPDATE k.% USING TTL ? SET v = 3 WHERE p = 1 AND c = 1 IF s = ?", [[int(-1), int(1)], [int(900), int(2)]]),
        ("DELETE v FROM k.% WHERE p = 1 AND c = ? IF v IN (7, 8)", [[int(1)], [int(9)]]),
        ("DELETE FROM k.% WHERE p = 1 AND c = ? IF EXISTS", [[int(2)], [int(2)], [int(9)]]),
        ("DELETE FROM k.% WHERE p = ? AND c > 1", [[int(1)]]),
        ("UPDATE k.% SET v = ? WHERE p = 1 AND c = 2 IF EXISTS", [[int(1)]]),
        ("SELECT c, s, v, t FROM k.% WHERE p = ?", [[int(1)]]),
    ]

    @Test(arguments: [1, 3]) func resultsAreThoseOfTheGeneralPath(nodeCount: Int) throws {
        try runOnBothPaths(nodeCount: nodeCount) { hot, general in
            for (hot, general) in zip(hot, general) { #expect(hot == general) }
            #expect(hot.count { $0.hasSuffix("[[Optional([1])]]") } >= 12)
        }
    }

    #if PLANTS
    @Test(.enabled(if: getenv("MARTLET_PLANT_TESTS") != nil)) func everyPlantedBugOfConditionsIsFound() throws {
        InjectedBug.active = .conditionIgnoresValue
        defer { InjectedBug.active = nil }
        try runOnBothPaths(nodeCount: 1) { hot, general in #expect(hot != general) }
    }
    #endif

    /// A traced request takes the general path.
    private func runOnBothPaths(nodeCount: Int, _ check: @escaping @Sendable ([String], [String]) -> Void) throws {
        try OperatedCluster.run(Array(repeating: "a", count: nodeCount), replication: "\(nodeCount)", shardCount: 2) {
            nodes in
            let client = try await nodes.cluster.clients.start(on: nodes[0], version: .v4)
            var results: [[String]] = []
            for (table, flags) in [("hot", FrameFlags()), ("general", .tracing)] {
                try await nodes.query(
                    "CREATE TABLE k.\(table) (p int, c int, s int static, v int, t set<int>, PRIMARY KEY (p, c))")
                var answers: [String] = []
                for (text, rows) in Self.script {
                    let statement = try await client.prepare(text.split(separator: "%").joined(separator: table))
                    for values in rows {
                        client.send(
                            client.messages { write in
                                write(.execute, 0, flags) {
                                    $0.writeExecute(
                                        statementID: statement.statementID,
                                        resultMetadataID: statement.resultMetadataID,
                                        options: QueryOptions(consistency: .quorum), values: values, version: .v4)
                                }
                            })
                        let answer = try await client.next()
                        answers.append("\(text) \(values): " + (try answer.error.map { "\($0)" } ?? "\(answer.rows())"))
                    }
                }
                results.append(answers)
            }
            check(results[0], results[1])
        }
    }

    /// Nodes also start tasks by their clocks, and for their commit logs. Plain writes show which those are.
    @Test(arguments: [1, 3], ["batch", "periodic"]) func anUncontendedWriteStartsNoTask(nodeCount: Int, sync: String)
        throws
    {
        try OperatedCluster.run(
            Array(repeating: "a", count: nodeCount), replication: "\(nodeCount)", settings: ["commitlog_sync": sync],
            shardCount: 2
        ) { nodes in
            let client = try await nodes.cluster.clients.start(on: nodes[0], version: .v4)
            let update = try await client.prepare("UPDATE k.t SET v = ? WHERE id = ? IF v = ?")
            let insert = try await client.prepare("INSERT INTO k.t (id, v) VALUES (?, 0)")
            var tasks: Set<String> = []
            nodes.cluster.world.taskObserver = { tasks.insert("\($0)") }
            defer { nodes.cluster.world.taskObserver = nil }
            client.send(client.executions(insert, (100..<900).map { [Self.int($0)] }))
            for answer in try await client.next(800) { #expect(answer.error == nil) }
            try await nodes.letTimePass(.seconds(15))
            let housekeeping = tasks
            for (old, new, isApplied) in [(BoundValue.null, 1, true), (Self.int(1), 2, true), (Self.int(1), 3, false)] {
                let values = (0..<40).map { [Self.int(new), Self.int($0), old] }
                client.send(client.executions(update, values, options: QueryOptions(consistency: .quorum)))
                for answer in try await client.next(40) { #expect(try answer.rows()[0][0] == [isApplied ? 1 : 0]) }
            }
            #expect(tasks.subtracting(housekeeping) == [])
        }
    }

    /// The small rows keep the statement on the hot path.
    @Test func writesToALargeRowShareRounds() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            try await nodes.query("CREATE TABLE k.large (id int PRIMARY KEY, v int, b text)")
            try await nodes.query(
                "INSERT INTO k.large (id, b) VALUES (0, '\(String(repeating: "x", count: 40_000))')", at: 0, .all)
            for id in 1...32 { try await nodes.query("INSERT INTO k.large (id) VALUES (\(id))", at: 0, .all) }
            let client = try await nodes.cluster.clients.start(on: nodes[0], version: .v4)
            let update = try await client.prepare("UPDATE k.large SET v = 1 WHERE id = ? IF EXISTS")
            let world = nodes.cluster.world
            world.network.defaultLink.latency = SimulatedLatency(minimum: .milliseconds(20), maximum: .milliseconds(20))
            let start = world.nowNanoseconds
            let values = (1...32).flatMap { [[Self.int(0)], [Self.int($0)]] }
            client.send(client.executions(update, values, options: QueryOptions(consistency: .quorum)))
            for answer in try await client.next(64) { #expect(try answer.rows() == [[[1]]]) }
            #expect((world.nowNanoseconds - start) / 40_000_000 <= 12)
        }
    }

    @Test func anInvalidLimitInATransactionIsReportedWithoutAQuorum() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            let client = try await nodes.cluster.clients.start(on: nodes[0], version: .v4)
            let select = try await client.prepare(
                "BEGIN TRANSACTION SELECT v FROM k.t WHERE id = 1 LIMIT ?; COMMIT TRANSACTION")
            try await nodes.kill(1, 2)
            client.send(client.executions(select, [[Self.int(0)]]))
            #expect(try await client.next().error?.message.contains("LIMIT") == true)
        }
    }

    /// With one replica and a periodic commit log, every message of a round is answered inline.
    @Test(arguments: [
        "UPDATE k.t SET v = 1 WHERE id = 1 IF v = null",
        "BEGIN TRANSACTION UPDATE k.t SET v = 1 WHERE id = 1; COMMIT TRANSACTION",
    ])
    func aValueThatCannotBeCommittedDoesNotBlockTheShard(statement: String) throws {
        try OperatedCluster.run(["a"], replication: "1", settings: ["commitlog_sync": "periodic"]) { nodes in
            try await nodes[0].perform { node in
                let replica = node.services.group.consensus.shards[0].replica
                let table = try #require(node.services.metadata.current?.schema.keyspace("k")?.tables["t"]).id
                let (key, now) = ([0, 0, 0, 1] as [UInt8], replica.shard.trustedMicroseconds)
                let token = Token(ofKey: key.span.bytes)
                let placement = try #require(replica.placement)
                let stamp = placement.stamp(
                    of: try #require(placement.plan(of: table, token)), incarnation: replica.incarnation(of: table))
                // No store accepts this mutation, as with a full disk.
                let value = PaxosProposal(ballot: Ballot(microseconds: now, tie: 1), mutation: table.bytes)
                let step = ProposeStep(
                    PaxosPropose(placement: stamp, table: table, key: key, proposal: value, decision: nil), token,
                    on: replica)
                await withUnsafeContinuation { waiter in step.start { _ in waiter.resume() } }
                #expect(step.failure == nil && step.refusedBy == nil)
            }
            let client = try await nodes.cluster.clients.start(on: nodes[0], version: .v4)
            client.send(client.queries([statement, "SELECT v FROM k.t WHERE id = 2"]))
            let answers = try await client.next(2)
            #expect(answers.map(\.stream) == [1, 0] && answers[0].error == nil && answers[1].error != nil)
        }
    }
}
