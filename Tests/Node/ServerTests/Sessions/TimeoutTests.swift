import AdminProtocol
import CQL
import DataModel
import Environment
import NodeCore
import Primitives
import SimulatedHost
import Simulation
import Testing

/// Requests that a slow disk keeps waiting.
@Suite struct TimeoutTests {
    private func slow(_ cluster: SimulatedCluster) {
        let duration: Duration = .seconds(30)
        cluster.node.machine.disk.faults.latency = SimulatedLatency(minimum: duration, maximum: duration)
        cluster.node.machine.disk.faults.cacheMissProbability = 1
    }

    /// What an answer is and after how many milliseconds it came.
    private func timed(
        _ cluster: SimulatedCluster, _ body: () async throws -> WireResponse
    ) async throws -> (error: CQLError?, milliseconds: UInt64) {
        let start: UInt64 = cluster.world.nowNanoseconds
        let answer = try await body()
        return (answer.error, (cluster.world.nowNanoseconds - start) / 1_000_000)
    }

    @Test func aWriteThatDoesNotGetToTheDiskTimesOut() throws {
        let cluster = try NodeFixture.started(settings: ["write_request_timeout": "1s"])
        try cluster.run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            let insert = try await client.prepare(NodeFixture.insert)
            slow(cluster)
            for key in 0..<4 {
                let hot = try await timed(cluster) {
                    client.send(client.executions(insert, [[NodeFixture.int(key), NodeFixture.text("x")]]))
                    return try await client.next()
                }
                guard case .writeTimeout(_, .one, 0, 1, .simple, nil)? = hot.error else {
                    Issue.record("\(String(describing: hot.error))")
                    continue
                }
                #expect(hot.milliseconds >= 1_000 && hot.milliseconds < 1_600)
            }
            let cold = try await timed(cluster) {
                try await client.query(
                    "BEGIN BATCH INSERT INTO k.t (id, v) VALUES (1, 'a'); INSERT INTO k.t (id, v) VALUES (2, 'a'); APPLY BATCH"
                )
            }
            // A node alone keeps its batches itself, before it writes them.
            guard case .writeTimeout(_, .one, 0, 1, .batchLog, nil)? = cold.error else {
                Issue.record("\(String(describing: cold.error))")
                return
            }
        }
    }

    @Test func aRaisedWriteTimeoutReachesTheWaitForTheCommitLog() throws {
        let cluster = try NodeFixture.started()
        try cluster.run { cluster in
            let admin = AdminClient("127.0.0.1", port: 7_199, host: cluster.node.machine.host)
            try await admin.post("/settings", [.init("name", "write_request_timeout"), .init("value", "20s")])
            let client = try await cluster.clients.start(on: cluster.node)
            cluster.node.machine.disk.faults.latency = SimulatedLatency(minimum: .seconds(3), maximum: .seconds(3))
            let write = try await timed(cluster) { try await client.query("INSERT INTO k.t (id, v) VALUES (1, 'a')") }
            #expect(write.error == nil && write.milliseconds >= 3_000)
        }
    }

    /// A simple statement is sent three times, since it would otherwise take the hot path from the second time on.
    @Test(arguments: [
        ("INSERT INTO k.t (id, v) VALUES (1, 'a') USING TIMEOUT 300ms", 0x1100),
        ("UPDATE k.t USING TIMEOUT 300ms SET v = 'a' WHERE id = 1", 0x1100),
        ("DELETE FROM k.t USING TIMEOUT 300ms WHERE id = 1", 0x1100),
        ("BEGIN BATCH USING TIMEOUT 300ms DELETE FROM k.t WHERE id IN (1, 2) APPLY BATCH", 0x1100),
        ("BEGIN BATCH USING TIMEOUT 9s DELETE FROM k.t USING TIMEOUT 300ms WHERE id = 1 APPLY BATCH", 0x1100),
        ("INSERT INTO k.t (id, v) VALUES (1, 'a') IF NOT EXISTS USING TIMEOUT 300ms", 0x1700),
        ("TRUNCATE k.t USING TIMEOUT 300ms", 0x1003),
    ])
    func usingTimeoutShortensAWrite(_ text: String, _ code: Int) throws {
        let cluster = try NodeFixture.started()
        try cluster.run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            slow(cluster)
            for _ in 0..<(text.contains("BATCH") || code != 0x1100 ? 1 : 3) {
                let write = try await timed(cluster) { try await client.query(text) }
                #expect(write.error.map { Int($0.code) } == code)
                #expect(write.milliseconds >= 250 && write.milliseconds < 400)
            }
        }
    }

    @Test func aBoundTimeoutMayBeLongerThanTheConfiguredOne() throws {
        let cluster = try NodeFixture.started()
        try cluster.run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            let insert = try await client.prepare(NodeFixture.insert + " USING TIMEOUT ?")
            // No months, no days, and 60 s in nanoseconds, each as a zigzag vint.
            let minute: BoundValue = .bytes([0, 0, 0xF8, 0x1B, 0xF0, 0x8E, 0xB0, 0x00])
            cluster.node.machine.disk.faults.latency = SimulatedLatency(minimum: .seconds(3), maximum: .seconds(3))
            let write = try await timed(cluster) {
                client.send(client.executions(insert, [[NodeFixture.int(1), NodeFixture.text("x"), minute]]))
                return try await client.next()
            }
            #expect(write.error == nil && write.milliseconds >= 3_000)
        }
    }

    @Test func aConditionalWriteThatDoesNotGetToTheDiskIsUncertain() throws {
        let cluster = try NodeFixture.started()
        try cluster.run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            slow(cluster)
            let answer = try await client.query("INSERT INTO k.t (id, v) VALUES (1, 'a') IF NOT EXISTS")
            #expect(answer.error?.code == 0x1700)
            // Older versions do not know that error.
            let older = try await cluster.clients.start(on: cluster.node, version: .v4)
            let response = try await older.query("INSERT INTO k.t (id, v) VALUES (2, 'a') IF NOT EXISTS")
            #expect(response.error?.code == 0x1100)
        }
    }

    @Test func aReadThatWaitsForTheDiskTimesOut() throws {
        let cluster = try NodeFixture.started(
            settings: ["read_request_timeout": "1s", "range_request_timeout": "2s"])
        try cluster.run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            for key in 0..<50 {
                _ = try await client.query("INSERT INTO k.t (id, v) VALUES (\(key), 'v')")
            }
            // What is in memory goes into files, of which nothing is cached afterwards.
            await cluster.node.stop()
            try await cluster.node.restart()
            let again = try await cluster.clients.start(on: cluster.node)
            slow(cluster)
            let read = try await timed(cluster) { try await again.query("SELECT v FROM k.t WHERE id = 1") }
            #expect(read.error?.code == 0x1200)
            #expect(read.milliseconds >= 1_000 && read.milliseconds < 1_200, "\(read.milliseconds)")
            let range = try await timed(cluster) { try await again.query("SELECT v FROM k.t") }
            #expect(range.error?.code == 0x1200)
            #expect(range.milliseconds >= 2_000 && range.milliseconds < 2_200, "\(range.milliseconds)")
            for limit: UInt64 in [300, 4_000] {
                let own = try await timed(cluster) {
                    try await again.query("SELECT v FROM k.t WHERE id = 1 USING TIMEOUT \(limit)ms")
                }
                #expect(own.error?.code == 0x1200)
                #expect(own.milliseconds >= limit && own.milliseconds < limit + 200, "\(own.milliseconds)")
            }
        }
    }

    @Test func othersHaveTheirTurnDuringALongScan() throws {
        let cluster = try NodeFixture.started(shardCount: 1)
        try cluster.run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            let insert = try await client.prepare("INSERT INTO k.r (p, c, v) VALUES (?, ?, ?)")
            for start in stride(from: 0, to: 10_000, by: 500) {
                let values = (start..<(start + 500)).map {
                    [NodeFixture.int($0 % 7), NodeFixture.int($0), NodeFixture.text("v")]
                }
                client.send(client.executions(insert, values))
                _ = try await client.next(values.count)
            }
            client.send(
                client.messages { write in
                    write(.query, 1, []) {
                        $0.writeQuery("SELECT count(*) FROM k.r", options: QueryOptions(), version: .v5)
                    }
                    write(.query, 2, []) {
                        $0.writeQuery("SELECT v FROM k.r WHERE p = 1 AND c = 1", options: QueryOptions(), version: .v5)
                    }
                })
            let answers = try await client.next(2)
            #expect(answers.map(\.stream) == [2, 1])
            #expect(try answers[1].rows() == [[[0, 0, 0, 0, 0, 0, 0x27, 0x10]]])
        }
    }
}
