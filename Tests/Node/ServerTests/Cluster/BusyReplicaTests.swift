import CQL
import Coordination
import DataModel
import NodeCore
import NodeRuntime
import SimulatedHost
import Storage
import Testing

@testable import Simulation

/// Requests whose replicas have no memory or time for them.
@Suite struct BusyReplicaTests {
    private static let all = QueryOptions(consistency: .all)

    private static func withTable(
        settings: [String: String] = [:], _ body: @escaping @Sendable (OperatedCluster, WireClient) async throws -> Void
    ) throws {
        try OperatedCluster.run(["a", "a"], replication: "2", settings: settings, shardCount: 2) { nodes in
            try await nodes.query("CREATE TABLE k.l (k int PRIMARY KEY, g int, v text)", "CREATE INDEX ON k.l (g)")
            try await body(nodes, try await nodes.cluster.clients.start(on: nodes[0]))
        }
    }

    @Test(arguments: ["", "WHERE k = 1", "WHERE g = 7"])
    func aReplicaWithoutMemoryCountsAsSlow(clause: String) throws {
        let (count, size) = clause.contains("g") ? (200, 1) : (4, 200_000)
        let keys = (1...count).map(String.init).joined(separator: ",")
        try Self.withTable { nodes, wire in
            try await nodes.query(
                "UPDATE k.l SET v = '\(String(repeating: "v", count: size))', g = 7 WHERE k IN (\(keys))", at: 0, .all)
            let memory = try await nodes[1].perform { node in
                try await node.engine.flush()
                return node.engine.shards[0].reads.replicas
            }
            for (byteCount, code) in [(memory.limit, 0x1200), (-memory.limit, nil)] {
                memory.addBuffered(byteCount)
                let error = try await wire.query("SELECT * FROM k.l \(clause)", options: Self.all).error
                #expect(error.map { Int($0.code) } == code)
            }
        }
    }

    @Test func aSerialReadWaitsForTheMemoryOfItsReplicas() throws {
        try Self.withTable { nodes, wire in
            try await nodes.query(
                "UPDATE k.l SET v = '\(String(repeating: "v", count: 200_000))' WHERE k = 1", at: 0, .all)
            let memory = try await nodes[1].perform { $0.engine.shards[0].reads.replicas }
            for byteCount in [memory.limit, -memory.limit] {
                memory.addBuffered(byteCount)
                let error = try await wire.query(
                    "SELECT * FROM k.l WHERE k = 1", options: QueryOptions(consistency: .serial)
                ).error
                #expect((error != nil) == (byteCount > 0))
            }
        }
    }

    @Test func aReadThatWasSmallReservesMemoryBeforeItAsksForLargePages() throws {
        try Self.withTable { nodes, wire in
            let rows = (0..<200).map(String.init).joined(separator: ",")
            try await nodes.query(
                "CREATE TABLE k.w (k int, c int, v text, PRIMARY KEY (k, c))",
                "UPDATE k.w SET v = '\(String(repeating: "v", count: 1_000))' WHERE k IN (1, 2, 3, 4) AND c IN (\(rows))",
                at: 0, .all)
            func read(_ keys: String) async throws -> WireResponse {
                try await wire.query(
                    "SELECT c FROM k.w WHERE k IN (\(keys)) AND v > '' ALLOW FILTERING", options: Self.all)
            }
            #expect(try await read("5, 6, 7, 8").rows().isEmpty)
            let reads = try await nodes[0].perform { $0.engine.shards[0].reads }
            for memory in [reads.coordinators, reads.replicas] { memory.addBuffered(memory.limit) }
            #expect(try await read("1, 2, 3, 4").error != nil)
            #expect(!reads.replicas.hasShortage(at: 0))
            for memory in [reads.coordinators, reads.replicas] { memory.addBuffered(-memory.limit) }
            #expect(try await read("1, 2, 3, 4").rows().count == 800)
        }
    }

    /// Only one shard's window is closed, so a part of the last statement is written.
    @Test(arguments: [false, true]) func aWriteIsRefusedOnlyIfNothingWasWritten(isPrepared: Bool) throws {
        try Self.withTable(settings: ["write_request_timeout": "100ms"]) { nodes, wire in
            var outcomes: Set<[Int]> = []
            for keys in (0..<8).map(String.init) + [(8..<24).map(String.init).joined(separator: ",")] {
                let text = "UPDATE k.l SET g = 1 WHERE k IN (\(keys))"
                try await nodes[0].perform { node in
                    let gate = node.services.coordination.shards[0].writes.gate(for: QueryOptions().consistency)
                    gate.window.begin(byteCount: 1 << 30)
                    gate.window.noteSlowSuccess()
                }
                wire.send(
                    isPrepared
                        ? wire.executions(try await wire.prepare(text), [[]], options: QueryOptions())
                        : wire.queries([text]))
                let code = try await wire.next().error.map { Int($0.code) } ?? 0
                let rows = try await wire.query("SELECT k FROM k.l WHERE k IN (\(keys))").rows()
                if code != 0x1100 || !rows.isEmpty { outcomes.insert([code, min(1, rows.count)]) }
            }
            #expect(outcomes.subtracting([[0x1001, 0]]) == [[0, 1], [0x1100, 1]])
        }
    }

    @Test func aBurstOfLargeWritesWaitsForTheSendQueues() throws {
        try Self.withTable { nodes, wire in
            let statement = try await wire.prepare("UPDATE k.l SET v = ? WHERE k = 1")
            let value = [UInt8](repeating: 0x76, count: 100_000)
            wire.send(wire.executions(statement, Array(repeating: [.bytes(value)], count: 200), options: Self.all))
            let errors = try await wire.next(200).compactMap(\.error)
            #expect(errors == [])
        }
    }
}
