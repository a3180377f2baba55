import CQL
import DataModel
import Environment
import NodeCore
import NodeRuntime
import Primitives
import SimulatedHost
import TestSupport
import Testing

@testable import Query
@testable import Simulation
@testable import Storage

/// Random bursts of small batches arrive while the disk is slow. The number that start must not depend on the number of shards.
@Suite struct BatchBurstTests {
    private enum Form { case preparedMessage, textMessage, statement, list }

    private struct Burst: CustomStringConvertible {
        static let connectionCount = 32
        static let batchCount = 150

        let shardCount: Int
        var partitionCount: Int
        let type: BatchType
        var hasView: Bool
        let form: Form

        init(seed: UInt64) {
            var random = SeededGenerator(seed: seed)
            shardCount = [32, 4, 1, 16][Int(seed % 4)]
            partitionCount = 2 + Int(random.next(upperBound: UInt64(4)))
            type = seed % 3 == 2 || seed % 5 == 3 ? .unlogged : .logged
            form = [.preparedMessage, .statement, .preparedMessage, .list, .textMessage][Int(seed % 5)]
            // Other unlogged batches need no tasks, and do not count.
            hasView = type == .unlogged || random.next(upperBound: UInt64(3)) == 0
        }

        var description: String {
            "\(shardCount) shards, \(partitionCount) partitions, \(type), view: \(hasView), \(form)"
        }

        /// The window of 8 MiB has room for 4,096 partitions, or a fifth of that with a view. Each shard may start a few batches
        /// beyond it. A logged batch begins with one write to the batchlog.
        var startedWriteLimit: Int {
            (4_096 / (hasView ? 5 : 1) / partitionCount + 16 + 5 * shardCount) * (type == .logged ? 1 : partitionCount)
        }

        func statements(from first: Int, _ insert: PreparedResult) -> [BatchedStatement] {
            (first..<first + partitionCount).map { key in
                let bytes: [UInt8] = withUnsafeBytes(of: Int32(key).bigEndian) { Array($0) }
                return form == .preparedMessage
                    ? BatchedStatement(.prepared(insert.statementID), values: [.bytes(bytes), .bytes(bytes)])
                    : BatchedStatement(.text("INSERT INTO k.t (id, v) VALUES (\(key), \(key))"))
            }
        }
    }

    @Test(arguments: seeds(4, long: 12, from: 0)) func aBurstWaitsAndThenSucceeds(seed: UInt64) throws {
        let burst = Burst(seed: seed)
        let settings = ["memory_budget": "1GiB"]
        try OperatedCluster.run(["a"], replication: "1", settings: settings, shardCount: burst.shardCount) { nodes in
            if burst.hasView {
                try await nodes.query(
                    "CREATE MATERIALIZED VIEW k.v AS SELECT * FROM k.t WHERE id IS NOT NULL AND v IS NOT NULL "
                        + "PRIMARY KEY (v, id)")
            }
            var wires: [WireClient] = []
            for _ in 0..<Burst.connectionCount { wires.append(try await nodes.cluster.clients.start(on: nodes[0])) }
            let insert = try await wires[0].prepare("INSERT INTO k.t (id, v) VALUES (?, ?)")
            let group = try #require(nodes[0].running).services.group
            let before = try await Self.writeCount(group)
            let disk = nodes[0].machine.disk
            let latency = disk.faults.latency
            disk.faults.latency = SimulatedLatency(minimum: .milliseconds(200), maximum: .milliseconds(200))
            for (number, wire) in wires.enumerated() { Self.send(burst, insert, number: number, over: wire) }
            try await nodes.letTimePass(.milliseconds(150))
            let started = try await Self.writeCount(group) - before
            #expect((1...burst.startedWriteLimit).contains(started), "\(burst)")
            disk.faults.latency = latency
            for wire in wires {
                let errors = try await wire.next(Burst.batchCount).compactMap(\.error)
                #expect(errors.first == nil, "\(burst)")
            }
            #expect(try await nodes.count(.one) == Burst.connectionCount * Burst.batchCount * burst.partitionCount)
            try await nodes.letTimePass(.seconds(1))
            #expect(group.writeMemory.isBelow(1), "\(burst)")
        }
    }

    /// Every batch waits 600 ms for one of its batchlog endpoints, while a quorum of replicas answers at once.
    @Test func aSlowBatchlogEndpointDoesNotShrinkTheWindow() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3", settings: ["memory_budget": "1GiB"]) { nodes in
            let wire = try await nodes.cluster.clients.start(on: nodes[0])
            let insert = try await wire.prepare("INSERT INTO k.t (id, v) VALUES (?, ?)")
            var burst = Burst(seed: 0)
            (burst.partitionCount, burst.hasView) = (5, false)
            // The connections between the nodes are opened first, and their capacity is no limit.
            var slow = LinkBehavior()
            slow.windowByteCount = 64 << 20
            nodes.cluster.world.network.defaultLink = slow
            Self.send(burst, insert, number: 18, over: wire)
            _ = try await wire.next(Burst.batchCount)
            slow.latency = SimulatedLatency(minimum: .milliseconds(600), maximum: .milliseconds(600))
            nodes.cluster.world.network.setLink(from: nodes[2].machine, to: nodes[0].machine, slow)
            for round in 0..<3 {
                for number in 0..<6 { Self.send(burst, insert, number: 6 * round + number, over: wire) }
                let error = try await wire.next(6 * Burst.batchCount).compactMap(\.error).first
                #expect(error == nil, "round \(round)")
            }
            let memory = try #require(nodes[0].running).services.group.writeMemory
            let taken = try memory.take(7 << 20, limit: 64 << 20)
            #expect(memory.admits(isDistant: false, limit: .max))
            memory.release(taken)
        }
    }

    private static func send(_ burst: Burst, _ insert: PreparedResult, number: Int, over wire: WireClient) {
        let bytes = wire.messages { write in
            for index in 0..<Burst.batchCount {
                let stream = number * Burst.batchCount + index
                let statements = burst.statements(
                    from: stream * burst.partitionCount, insert)
                write([.statement, .list].contains(burst.form) ? .query : .batch, Int16(stream), []) { body in
                    if burst.form == .list {
                        let keys = (0..<burst.partitionCount).map { String(stream * burst.partitionCount + $0) }
                        let text = "UPDATE k.t SET v = 1 WHERE id IN /* keys */ (\(keys.joined(separator: ",")))"
                        return body.writeQuery(text, options: QueryOptions(), version: wire.version)
                    }
                    guard burst.form == .statement else {
                        return body.writeBatch(
                            burst.type, statements: statements, options: QueryOptions(), version: wire.version)
                    }
                    var text = burst.type == .logged ? "BEGIN BATCH " : "BEGIN UNLOGGED BATCH "
                    for case .text(let insert) in statements.map(\.statement) { text += insert + "; " }
                    body.writeQuery(text + "APPLY BATCH", options: QueryOptions(), version: wire.version)
                }
            }
        }
        wire.send(bytes)
    }

    /// The writes that the table and the batchlog have applied.
    private static func writeCount(_ group: ShardGroup) async throws -> Int {
        var count = 0
        for shard in group.executors.indices {
            count += try await group.run(on: shard) { executor in
                executor.store.tables.values.filter { ["t", "batches"].contains($0.definition.name) }
                    .reduce(0) { $0 + $1.counters.writeCount }
            }
        }
        return count
    }
}
