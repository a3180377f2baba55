import CQL
import DataModel
import Environment
import Primitives
import SimulatedHost
import Simulation
import Testing

/// Prepared writes to a table with a view, which need no task.
@Suite struct ViewHotPathTests {
    private static func int(_ value: Int) -> BoundValue { NodeFixture.int(value) }
    private static let quorum = QueryOptions(consistency: .quorum)

    private func create(_ table: String, in nodes: OperatedCluster) async throws {
        try await nodes.query("CREATE TABLE k.\(table) (id int PRIMARY KEY, g int, v int, padding blob)")
        try await nodes.query(
            "CREATE MATERIALIZED VIEW k.\(table)_by_g AS SELECT g, id, v FROM k.\(table) "
                + "WHERE g IS NOT NULL AND id IS NOT NULL PRIMARY KEY (g, id)")
        try await nodes.letTimePass(.seconds(15))
    }

    @Test(arguments: [1, 5], ["batch", "periodic"]) func aSmallWriteStartsNoTask(nodeCount: Int, sync: String) throws {
        try OperatedCluster.run(
            Array(repeating: "a", count: nodeCount), replication: "\(min(3, nodeCount))",
            settings: ["commitlog_sync": sync], shardCount: 2
        ) { nodes in
            try await create("base", in: nodes)
            let client = try await nodes.cluster.clients.start(on: nodes[0], version: .v4)
            let insert = try await client.prepare("INSERT INTO k.base (id, g) VALUES (?, ?)")
            let select = try await client.prepare("SELECT id FROM k.base_by_g WHERE g = ?")
            var tasks: Set<String> = []
            defer { nodes.cluster.world.taskObserver = nil }
            for group in 0..<3 {
                nodes.cluster.world.taskObserver = { tasks.insert("\($0)") }
                client.send(
                    client.executions(insert, (0..<40).map { [Self.int($0), Self.int(group)] }, options: Self.quorum))
                for answer in try await client.next(40) { #expect(answer.error == nil) }
                nodes.cluster.world.taskObserver = nil
                for read in 0...group {
                    client.send(client.executions(select, [[Self.int(read)]], options: Self.quorum))
                    #expect(try await client.next().rows().count == (read == group ? 40 : 0))
                }
            }
            #expect(
                tasks.isDisjoint(with: [
                    "write", "write as a replica", "write that waits for room", "deliver view updates",
                ]))
        }
    }

    /// The first commits wait a second for the node. The next requests to their partitions must not wait behind them.
    @Test(arguments: 1..<4) func aViewReplicaThatFallsSilentFailsNoConditionalWrite(silent: Int) throws {
        try OperatedCluster.run(["a", "a", "a", "a"], replication: "3") { nodes in
            try await create("base", in: nodes)
            let client = try await nodes.cluster.clients.start(on: nodes[0], version: .v4)
            let update = try await client.prepare("UPDATE k.base SET g = ? WHERE id = ? IF v = null")
            nodes[silent].machine.suspend()
            defer { nodes[silent].machine.resume() }
            for round in 0..<30 {
                let values = (0..<8).map { [Self.int(8 * round + $0), Self.int($0)] }
                client.send(client.executions(update, values, options: Self.quorum))
                try await nodes.letTimePass(.milliseconds(10))
            }
            let start = nodes.cluster.world.nowNanoseconds
            for answer in try await client.next(240) { #expect(answer.error == nil) }
            #expect(nodes.cluster.world.nowNanoseconds - start < 1_000_000_000)
        }
    }

    /// The padding makes a write too large to run inline. Timestamps are random, so that many writes are late.
    @Test(arguments: [1, 5]) func theViewIsThatOfWritesWithTasks(nodeCount: Int) throws {
        try OperatedCluster.run(
            Array(repeating: "a", count: nodeCount), replication: "\(min(3, nodeCount))", shardCount: 2
        ) { nodes in
            let client = try await nodes.cluster.clients.start(on: nodes[0], version: .v4)
            var views: [Set<[[UInt8]?]>] = []
            for (table, paddingByteCount) in [("hot", 1), ("general", 5_000)] {
                try await create(table, in: nodes)
                let update = try await client.prepare(
                    "UPDATE k.\(table) USING TIMESTAMP ? SET g = ?, v = ?, padding = ? WHERE id = ?")
                var generator = SeededGenerator(seed: 7)
                let start = nodes[0].machine.host.time.wallMicroseconds
                let groups: [BoundValue] = [.null, .unset] + (0..<4).map(Self.int)
                let values: [[BoundValue]] = (0..<300).map { number in
                    let timestamp = start - 300 * Int64(generator.below(50)) - Int64(number)
                    return [
                        .bytes(withUnsafeBytes(of: timestamp.bigEndian) { [UInt8]($0) }),
                        groups[generator.below(groups.count)],
                        [BoundValue.null, .unset, Self.int(number)][generator.below(3)],
                        .bytes([UInt8](repeating: 1, count: paddingByteCount)), Self.int(generator.below(30)),
                    ]
                }
                client.send(client.executions(update, values, options: QueryOptions(consistency: .all)))
                for answer in try await client.next(values.count) { #expect(answer.error == nil) }
                try await nodes.letTimePass(.milliseconds(100))
                var rows: [[[[UInt8]?]]] = []
                for name in [table, table + "_by_g"] {
                    let select = try await client.prepare("SELECT g, id, v FROM k.\(name)")
                    client.send(client.executions(select, [[]], options: QueryOptions(consistency: .all)))
                    rows.append(try await client.next().rows())
                }
                #expect(Set(rows[0].filter { $0[0] != nil }) == Set(rows[1]))
                views.append(Set(rows[1]))
            }
            #expect(views[0] == views[1] && views[0].count > 10)
        }
    }
}
