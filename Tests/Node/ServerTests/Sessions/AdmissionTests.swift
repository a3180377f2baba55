import CQL
import DataModel
import NodeCore
import NodeRuntime
import Primitives
import Query
import Storage
import Testing

@testable import Simulation

@Suite struct AdmissionTests {
    private static let large = "SELECT \(Array(repeating: "v", count: 32).joined(separator: ", ")) FROM k.b"

    private static func send(_ texts: [String], over wire: WireClient) {
        wire.send(
            texts.enumerated().flatMap { stream, text in
                wire.message(.query, stream: Int16(stream)) {
                    $0.writeQuery(text, options: QueryOptions(), version: wire.version)
                }
            })
    }

    /// Runs a node with 32 MiB for its coordinator's reads, and a table for which `large` returns 2 MiB.
    private static func withTable(_ body: @escaping @Sendable (OperatedCluster, WireClient) async throws -> Void) throws
    {
        try OperatedCluster.run(["a"], replication: "1", settings: ["memory_budget": "256MiB"], shardCount: 2) {
            nodes in
            let wire = try await nodes.cluster.clients.start(on: nodes[0])
            _ = try await wire.query("CREATE TABLE k.b (k int PRIMARY KEY, v text)")
            for key in 0..<32 {
                _ = try await wire.query(
                    "UPDATE k.b SET v = '\(String(repeating: "v", count: 2_048))' WHERE k = \(key)")
            }
            #expect(try await wire.query(large).rows().count == 32)
            try await body(nodes, wire)
        }
    }

    private static func stalledClient(_ nodes: OperatedCluster, readCount: Int) async throws -> WireClient {
        let wire = try await nodes.cluster.clients.start(on: nodes[0])
        wire.pause(true)
        send(Array(repeating: large, count: readCount), over: wire)
        return wire
    }

    @Test func aSlowClientBlocksNobodyAndLosesNothing() throws {
        try Self.withTable { nodes, wire in
            let slow = try await Self.stalledClient(nodes, readCount: 24)
            try await nodes.letTimePass(.seconds(8))
            #expect(try await wire.query(Self.large).rows().count == 32)
            slow.pause(false)
            #expect(try await slow.next(24).allSatisfy { $0.error == nil })
        }
    }

    @Test func stalledClientsLeaveRoomForSmallReadsAndAreDisconnectedForLargeOnes() throws {
        try Self.withTable { nodes, wire in
            var stalled: [WireClient] = []
            for _ in 0..<24 { stalled.append(try await Self.stalledClient(nodes, readCount: 1)) }
            try await nodes.letTimePass(.seconds(2))
            #expect(try await wire.query("SELECT key FROM system.local").rows().count == 1)
            #expect(try await nodes[0].perform { $0.engine.shards[0].reads.coordinators.isExhausted })
            let rows = try await wire.query(Self.large).rows()
            #expect(rows.count == 32)
            for client in stalled { client.close() }
        }
    }

    @Test(arguments: [
        "SELECT k FROM k.l", "INSERT INTO k.l (k) VALUES (1) IF NOT EXISTS", "SELECT * FROM changes(k.c)",
        "UPDATE k.l SET l = l - [1] WHERE k = 1",
        "SELECT c FROM k.c WHERE k IN (\((0..<300).map(String.init).joined(separator: ",")))",
        "BEGIN TRANSACTION SELECT c FROM k.c WHERE k IN (1, 2, 3, 4, 5, 6, 7, 8, 9); COMMIT TRANSACTION",
        "BEGIN TRANSACTION SELECT c FROM k.c WHERE k = 1 AND c IN (\((0..<300).map(String.init).joined(separator: ","))); "
            + "COMMIT TRANSACTION",
        "SELECT c FROM k.c WHERE k = 2 AND v = 'common'",
        "BEGIN TRANSACTION SELECT * FROM k.l WHERE k = 1; COMMIT TRANSACTION",
        "BEGIN TRANSACTION UPDATE k.c SET v = '\(String(repeating: "v", count: 9_000))' "
            + "WHERE k = 1 AND c IN (1, 2, 3); COMMIT TRANSACTION",
        "UPDATE k.c SET v = '\(String(repeating: "v", count: 30_000))' WHERE k = 1 AND c IN (1, 2, 3)",
        "UPDATE k.l SET v = '\(String(repeating: "v", count: 500))' WHERE k IN (\((0..<99).map(String.init).joined(separator: ",")))",
    ])
    func aStatementWithLargeInputWaitsForMemory(text: String) throws {
        try OperatedCluster.run(["a"], replication: "1") { nodes in
            let wire = try await nodes.cluster.clients.start(on: nodes[0])
            _ = try await wire.query("CREATE TABLE k.c (k int, c int, v text, PRIMARY KEY (k, c)) WITH cdc = true")
            if text.contains("common") {
                try await nodes.query(
                    "CREATE INDEX ON k.c (v)",
                    "UPDATE k.c SET v = 'common' WHERE k = 2 AND c IN (\((0..<400).map(String.init).joined(separator: ",")))"
                )
            }
            _ = try await wire.query("CREATE TABLE k.l (k int PRIMARY KEY, v text, l list<int>)")
            _ = try await wire.query("UPDATE k.l SET v = '\(String(repeating: "v", count: 60_000))' WHERE k = 1")
            let memory = try await nodes[0].perform { node in
                try await node.engine.flush()
                return node.engine.shards[0].reads.coordinators
            }
            memory.addBuffered(memory.limit)
            #expect(try await wire.query(text).error?.message.contains("waiting for memory") == true)
            memory.addBuffered(-memory.limit)
            #expect(try await wire.query(text).error == nil)
        }
    }

    @Test(
        arguments: [
            "INSERT INTO k.b (k) VALUES (1) IF NOT EXISTS",
            "BEGIN TRANSACTION SELECT * FROM k.b WHERE k = 1; COMMIT TRANSACTION",
        ], [Opcode.execute, .query, .batch])
    func aSerialStatementThatHasReadMuchWaitsForMemory(text: String, opcode: Opcode) throws {
        try Self.withTable { nodes, wire in
            _ = try await wire.query("UPDATE k.b SET v = '\(String(repeating: "v", count: 60_000))' WHERE k = 1")
            let statement = try await wire.prepare(text)
            let memory = try await nodes[0].perform { $0.engine.shards[0].reads.coordinators }
            for byteCount in [0, memory.limit, -memory.limit] {
                memory.addBuffered(byteCount)
                switch opcode {
                case .execute: wire.send(wire.executions(statement, [[]], options: QueryOptions()))
                case .batch where text.hasPrefix("INSERT"):
                    wire.send(
                        wire.message(.batch, stream: 1) {
                            $0.writeBatch(
                                .logged, statements: [BatchedStatement(.text(text))], options: QueryOptions(),
                                version: wire.version)
                        })
                default: Self.send([text], over: wire)
                }
                let error = try await wire.next().error
                #expect((error != nil) == (byteCount > 0))
            }
        }
    }

    @Test(arguments: [
        "BEGIN TRANSACTION DELETE FROM k.w WHERE k IN (1, 2, 3, 4) AND c > 0; COMMIT TRANSACTION",
        "DELETE FROM k.w WHERE k IN (1, 2, 3, 4) AND c > 0",
    ])
    func aSerialDeletionOfManyRowsWaitsForMemory(text: String) throws {
        try Self.withTable { nodes, wire in
            try await nodes.query(
                "CREATE TABLE k.w (k int, c int, v text, PRIMARY KEY (k, c)) WITH transactional_mode = 'full'",
                "UPDATE k.w SET v = '\(String(repeating: "v", count: 4_000))' WHERE k IN (1, 2, 3, 4) "
                    + "AND c IN (\((0..<40).map(String.init).joined(separator: ",")))")
            let memory = try await nodes[0].perform { $0.engine.shards[0].reads.coordinators }
            let select = "BEGIN TRANSACTION SELECT c FROM k.w WHERE k IN (1, 2, 3, 4); COMMIT TRANSACTION"
            memory.addBuffered(memory.limit)
            #expect(try await wire.query(text).error?.promisesNoEffect == true)
            memory.addBuffered(-memory.limit)
            #expect(try await wire.query(select).rows().count == 160)
            #expect(try await wire.query(text).error == nil)
            #expect(try await wire.query(select).rows().count == 4)
        }
    }

    @Test func aBurstOfWideCounterUpdatesWaitsAndIsCountedExactly() throws {
        try Self.withTable { _, wire in
            _ = try await wire.query("CREATE TABLE k.n (k int PRIMARY KEY, n counter)")
            let text = "UPDATE k.n SET n = n + 1 WHERE k IN (\((0..<500).map(String.init).joined(separator: ",")))"
            let statement = try await wire.prepare(text)
            wire.send(wire.executions(statement, Array(repeating: [], count: 20), options: QueryOptions()))
            let errors = try await wire.next(20).compactMap(\.error)
            #expect(errors == [])
            #expect(try await wire.query(text).error == nil)
            #expect(
                try await wire.query("SELECT k FROM k.n WHERE n = 21 ALLOW FILTERING").rows().count
                    == 500)
        }
    }

    /// Each partition counts 2 KiB toward the window of 8 MiB.
    @Test(arguments: [(2, 2_048), (5, 820), (32, 128)])
    func aLoggedBatchCountsBeforeItRuns(partitionCount: Int, expectedCount: Int) throws {
        try Self.withTable { nodes, wire in
            let insert = try await wire.prepare("INSERT INTO k.b (k, v) VALUES (?, ?)")
            let statements = (0..<UInt8(partitionCount)).map {
                BatchedStatement(.prepared(insert.statementID), values: [.bytes([0, 0, 0, $0]), .bytes([97])])
            }
            var writer = ByteWriter()
            writer.writeBatch(.logged, statements: statements, options: QueryOptions(), version: .v4)
            let body: [UInt8] = writer.array()
            let group = try #require(nodes[0].running).services.group
            // The second round shows that batches which never ran have returned their memory.
            for _ in 0..<2 {
                let count: Int = try await group.run(on: 0) { try Self.acceptedCount(ofBatch: body, on: $0) }
                #expect(count == expectedCount)
            }
        }
    }

    /// Four rows with one view count 40 KiB, so 205 batches fill the window.
    @Test func anUnloggedBatchWithViewUpdatesCountsBeforeItRuns() throws {
        try Self.withTable { nodes, wire in
            _ = try await wire.query(
                "CREATE MATERIALIZED VIEW k.bv AS SELECT * FROM k.b WHERE k IS NOT NULL AND v IS NOT NULL PRIMARY KEY (v, k)"
            )
            let insert = try await wire.prepare("INSERT INTO k.b (k, v) VALUES (?, ?)")
            let statements = (0..<UInt8(4)).map {
                BatchedStatement(.prepared(insert.statementID), values: [.bytes([0, 0, 0, $0]), .bytes([97])])
            }
            var writer = ByteWriter()
            writer.writeBatch(.unlogged, statements: statements, options: QueryOptions(), version: .v4)
            let body: [UInt8] = writer.array()
            let group = try #require(nodes[0].running).services.group
            let count: Int = try await group.run(on: 0) { try Self.acceptedCount(ofBatch: body, on: $0) }
            #expect(count == 205)
        }
    }

    private static func acceptedCount(ofBatch body: [UInt8], on executor: ShardExecutor) throws -> Int {
        let request = try BatchRequest(decoding: body.span.bytes, version: .v4)
        var writes: [SplitWrite] = []
        while writes.count < 3_000 {
            executor.hotPath.beginTurn()
            guard let write = body.withUnsafeBytes({ executor.splitter.splitBatch(request, $0, .v4, nil) }) else {
                break
            }
            writes.append(write)
        }
        return writes.count
    }

    @Test func aWriteThatGetsNoMemoryInTimeIsNeverApplied() throws {
        try Self.withTable { nodes, wire in
            let group = try #require(nodes[0].running).services.group
            let charge = try await group.run(on: 0) {
                try await $0.takeWriteMemory(statementCount: 20_000, isCounter: false, at: .one)
            }
            // The queue admits a conditional batch as a read, so it waits only after it has started.
            let updates = String(repeating: "UPDATE k.b SET v = 'late' WHERE k = 99 IF v = null; ", count: 20)
            #expect(
                try await wire.query("BEGIN BATCH \(updates) APPLY BATCH").error?.message.contains("large batches")
                    == true)
            try await group.run(on: 0) { $0.releaseWriteMemory(charge, hasEnded: false) }
            try await nodes.letTimePass(.seconds(1))
            #expect(try await wire.query("SELECT v FROM k.b WHERE k = 99").rows().isEmpty)
        }
    }

    @Test(arguments: ["c = 1 AND k", "k = 1 AND c"]) func aBurstOfWideWritesToATableWithAViewWaits(
        key: String
    ) throws {
        try Self.withTable { nodes, wire in
            try await nodes.query(
                "CREATE TABLE k.p (k int, c int, v int, PRIMARY KEY (k, c))",
                "CREATE MATERIALIZED VIEW k.v AS SELECT * FROM k.p WHERE v IS NOT NULL AND k IS NOT NULL "
                    + "AND c IS NOT NULL PRIMARY KEY (v, k, c)"
            )
            let statement = try await wire.prepare(
                "UPDATE k.p SET v = 1 WHERE \(key) IN (\((0..<250).map(String.init).joined(separator: ",")))")
            wire.send(wire.executions(statement, Array(repeating: [], count: 40), options: QueryOptions()))
            let errors = try await wire.next(40).compactMap(\.error)
            #expect(errors == [])
        }
    }

    @Test(arguments: [
        "x = '\(String(repeating: "x", count: 8_000))'", "s = {\((0..<50).map(String.init).joined(separator: ","))}",
    ])
    func aSmallWriteToLargeRowsOfAViewWaitsForMemory(assignment: String) throws {
        try Self.withTable { nodes, wire in
            let rows = "WHERE k = 1 AND c IN (1, 2, 3, 4, 5, 6, 7, 8)"
            try await nodes.query(
                "CREATE TABLE k.p (k int, c int, v int, x text, s set<int>, PRIMARY KEY (k, c))",
                "CREATE MATERIALIZED VIEW k.v AS SELECT * FROM k.p WHERE k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, k)",
                "UPDATE k.p SET \(assignment) \(rows)")
            let memory = try await nodes[0].perform { $0.engine.shards[0].reads.replicas }
            memory.addBuffered(memory.limit)
            #expect(try await wire.query("UPDATE k.p SET v = 1 \(rows)").error != nil)
            memory.addBuffered(-memory.limit)
            #expect(try await wire.query("UPDATE k.p SET v = 2 \(rows)").error == nil)
        }
    }

    @Test func theRequestsOfAStalledClientDoNotKeepOthersPaused() throws {
        try Self.withTable { nodes, wire in
            let padding = " /* \(String(repeating: "x", count: 100_000)) */"
            let stalled = try await nodes.cluster.clients.start(on: nodes[0])
            stalled.pause(true)
            let memory = try await nodes[0].perform { $0.engine.shards[0].reads.coordinators }
            memory.addBuffered(memory.limit)
            Self.send(Array(repeating: Self.large + padding, count: 200), over: stalled)
            try await nodes.letTimePass(.milliseconds(400))
            memory.addBuffered(-memory.limit)
            try await nodes.letTimePass(.seconds(1))
            Self.send(Array(repeating: "SELECT k FROM k.b" + padding, count: 200), over: wire)
            let errors = try await wire.next(200).compactMap(\.error)
            #expect(errors == [])
            stalled.close()
        }
    }

    @Test(arguments: [false, true]) func onlyAClientThatAsksForItIsRefusedEarly(throwsOnOverload: Bool) throws {
        try Self.withTable { nodes, _ in
            let wire = try await nodes.cluster.clients.start(
                on: nodes[0], options: throwsOnOverload ? ["THROW_ON_OVERLOAD": "1"] : [:])
            _ = try await wire.query(Self.large)
            let memory = try await nodes[0].perform { $0.engine.shards[0].reads.coordinators }
            memory.addBuffered(memory.limit)
            for stream: Int16 in 0..<2 {
                wire.send(
                    wire.message(.query, stream: stream) {
                        $0.writeQuery(Self.large, options: QueryOptions(), version: wire.version)
                    })
                try await nodes.letTimePass(.seconds(4))
            }
            memory.addBuffered(-memory.limit)
            #expect(try await wire.next(2).compactMap(\.error).count == (throwsOnOverload ? 2 : 0))
        }
    }

    @Test func aKeyspaceAppliesFromItsUseOnward() throws {
        try Self.withTable { _, wire in
            let first = ["USE k"] + Array(repeating: "SELECT k FROM b", count: 100)
            Self.send(first + ["USE system"] + Array(repeating: "SELECT key FROM local", count: 100), over: wire)
            let responses = try await wire.next(202)
            #expect(responses.allSatisfy { $0.error == nil })
        }
    }

    @Test(
        arguments: [
            (nil, 8 << 30, 2, 4 << 30), (nil, 128 << 20, 2, 256 << 20), (1 << 30, 8 << 30, 2, 1 << 30),
            (1 << 30, 8 << 30, 128, 2 << 30),
        ] as [(Int?, Int, Int, Int)])
    func theBudgetLeavesAQuarterUnassigned(configured: Int?, available: Int, shardCount: Int, expected: Int) {
        let budget = MemoryBudget(configured: configured, available: available, shardCount: shardCount)
        let parts = [budget.memtables, budget.blockCache, budget.reads, budget.requests, budget.backgroundWork]
        #expect(budget.byteCount == expected && parts.reduce(0, +) <= expected / 4 * 3)
    }

    @Test(arguments: [(Int.max, 8 << 30), (16 << 30, 2 << 30), (0, 1 << 30)])
    func theCommitLogGrowsOnlyIntoFreeSpace(free: Int, expected: Int) {
        #expect(
            MemoryBudget(configured: nil, available: 256 << 30, shardCount: 64).commitLog(freeByteCount: free)
                == expected)
    }

    @Test(arguments: [
        ("delete from t where k='a'if exists", true), ("UPDATE t SET motif = ' if ', if_1 = 2", false),
        ("CREATE TABLE IF NOT EXISTS t", false), ("BEGIN\nTRANSACTION ", true), ("insert if", false),
    ])
    func conditionsAreRecognizedWithoutParsing(text: String, reads: Bool) {
        #expect((Array(text.utf8).withUnsafeBytes(StatementStart.of) == .read) == reads)
    }

    @Test func statementsThatDifferInValuesHaveOneShape() {
        func shape(_ text: String) -> UInt64 { Array(text.utf8).withUnsafeBytes(StatementStart.shape) }
        let values = ["-17", "'it''s'", "0xCAFE", "e13d09a2-3f90-11e7-a919-92ebcb67fe33"]
        #expect(Set(values.map { shape("SELECT * FROM t1 WHERE k = \($0)") }).count == 1)
        #expect(shape("SELECT * FROM t1") != shape("SELECT * FROM t2"))
    }
}
