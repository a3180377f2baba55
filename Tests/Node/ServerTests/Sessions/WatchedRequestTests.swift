import AdminProtocol
import CQL
import DataModel
import Driver
import Environment
import NodeCore
import NodeRuntime
import Primitives
import SimulatedHost
import Simulation
import Testing

/// Timeouts, masks and auditing on the hot path.
@Suite struct WatchedRequestTests {
    private static let audited = ["audit_logging_options.enabled": "true"]
    private static let rows = (0..<8).map { [NodeFixture.int($0), NodeFixture.text("x")] }

    private static func generalCount(_ cluster: SimulatedCluster) async throws -> UInt64 {
        try await cluster.node.perform { $0.services.statements.reduce(0) { $0 + $1.arrivedCount } }
    }

    private static func slowDisk(_ cluster: SimulatedCluster, seconds: Int) {
        cluster.node.machine.disk.faults.latency = SimulatedLatency(
            minimum: .seconds(seconds), maximum: .seconds(seconds))
    }

    @Test(arguments: [false, true]) func aTimedOutWriteGetsOneResponseInTime(isServiceLevel: Bool) throws {
        let cluster = try AccessFixture.started(
            AccessFixture.createRole("ann"), "CREATE SERVICE LEVEL brief WITH timeout = 300ms",
            "ATTACH SERVICE LEVEL brief TO ann", "GRANT ALL ON k.t TO ann")
        try cluster.run { cluster in
            let client = try await cluster.clients.open(to: cluster.node, version: .v4)
            _ = try await client.logIn(isServiceLevel ? "ann" : "cassandra")
            let insert = try await client.prepare(NodeFixture.insert + (isServiceLevel ? "" : " USING TIMEOUT 300ms"))
            let (before, start) = (try await Self.generalCount(cluster), cluster.world.nowNanoseconds)
            Self.slowDisk(cluster, seconds: 1)
            client.send(client.executions(insert, Self.rows))
            #expect(try await client.next(8).allSatisfy { $0.error?.code == 0x1100 })
            #expect((300..<350).contains((cluster.world.nowNanoseconds - start) / 1_000_000))
            #expect(try await Self.generalCount(cluster) == before)
            // The writes become durable meanwhile, which must not answer the next request on their streams.
            Self.slowDisk(cluster, seconds: 0)
            try await cluster.letTimePass(.seconds(5))
            #expect(
                try await client.query("SELECT count(*) FROM k.t", stream: 3).rows() == [[[0, 0, 0, 0, 0, 0, 0, 8]]])
        }
    }

    /// Tracing sends a batch to the general path, which must give the same answer.
    @Test(arguments: [BatchType.logged, .unlogged], [(false, false), (true, false), (false, true), (true, true)])
    func aTimedOutBatchGetsOneResponseInTime(type: BatchType, form: (isServiceLevel: Bool, isTraced: Bool)) throws {
        let cluster = try AccessFixture.started(
            AccessFixture.createRole("ann"), "CREATE SERVICE LEVEL brief WITH timeout = 300ms",
            "ATTACH SERVICE LEVEL brief TO ann", "GRANT ALL ON k.t TO ann")
        try cluster.run { cluster in
            let client = try await cluster.clients.open(to: cluster.node, version: .v4)
            _ = try await client.logIn(form.isServiceLevel ? "ann" : "cassandra")
            var inserts: [PreparedResult] = []
            for suffix in form.isServiceLevel ? [""] : [" USING TIMEOUT 9s", " USING TIMEOUT 300ms", ""] {
                inserts.append(try await client.prepare(NodeFixture.insert + suffix))
            }
            let statements = Self.rows.enumerated().map {
                BatchedStatement(.prepared(inserts[$0 % inserts.count].statementID), values: $1)
            }
            let batch = client.message(.batch, stream: 1, flags: form.isTraced ? [.tracing] : []) {
                $0.writeBatch(type, statements: statements, options: QueryOptions(), version: client.version)
            }
            client.send(batch)
            #expect(try await client.next().error == nil)
            let (before, start) = (try await Self.generalCount(cluster), cluster.world.nowNanoseconds)
            Self.slowDisk(cluster, seconds: 1)
            client.send(batch)
            let error = try await client.next().error
            guard case .writeTimeout(_, _, 0, 1, let written, _)? = error else {
                Issue.record("\(String(describing: error))")
                return
            }
            #expect(written == (type == .logged ? .batchLog : .unloggedBatch))
            #expect((300..<350).contains((cluster.world.nowNanoseconds - start) / 1_000_000))
            #expect(try await Self.generalCount(cluster) - before == (form.isTraced ? 1 : 0))
            Self.slowDisk(cluster, seconds: 0)
            try await cluster.letTimePass(.seconds(5))
            #expect(
                try await client.query("SELECT count(*) FROM k.t", stream: 1).rows() == [[[0, 0, 0, 0, 0, 0, 0, 8]]])
        }
    }

    @Test func anUnpreparedStatementHasItsTimeoutOnTheHotPath() throws {
        try NodeFixture.started().run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            let insert = "INSERT INTO k.t (id, v) VALUES (1, 'x') USING TIMEOUT "
            #expect(try await client.query(insert + "5s").error == nil)
            let before = try await Self.generalCount(cluster)
            Self.slowDisk(cluster, seconds: 3)
            for (timeout, milliseconds) in [("300ms", UInt64(300)), ("1s", 1_000), ("70ms", 70)] {
                let start = cluster.world.nowNanoseconds
                #expect(try await client.query(insert + timeout).error?.code == 0x1100)
                #expect((milliseconds..<milliseconds + 50).contains((cluster.world.nowNanoseconds - start) / 1_000_000))
            }
            #expect(try await client.query(insert + "1m").error == nil)
            #expect(try await Self.generalCount(cluster) == before)
            for timeout in ["25h", "-1s"] { #expect(try await client.query(insert + timeout).error?.code == 0x2200) }
        }
    }

    @Test func aDurationConstantHasTheValueThatTheParserGivesIt() throws {
        try NodeFixture.started().run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            #expect(try await client.query("CREATE TABLE k.d (id int PRIMARY KEY, d duration)").error == nil)
            for unit in ["ms", "s", "m", "h"] {
                for text in ["0", "-0", "007", "-12", "99999", "999999", "2562047"].map({ $0 + unit }) {
                    #expect(try await client.query("INSERT INTO k.d (id, d) VALUES (1, \(text))").error == nil)
                    let stored = try await client.query("SELECT d FROM k.d WHERE id = 1").rows()
                    #expect(try stored == [[CQLDuration(text: text).valueBytes]], "\(text)")
                }
            }
            #expect(try await client.query("INSERT INTO k.d (id, d) VALUES (1, 2562048h)").error != nil)
        }
    }

    /// More requests time out than a session may have pending.
    @Test func abandonedRequestsDoNotDelayLaterOnes() throws {
        try NodeFixture.started(shardCount: 1).run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            let insert = try await client.prepare(NodeFixture.insert + " USING TIMEOUT 100ms")
            Self.slowDisk(cluster, seconds: 30)
            for _ in 0..<4 {
                let start = cluster.world.nowNanoseconds
                client.send(
                    client.executions(insert, (0..<1_000).map { [NodeFixture.int($0), NodeFixture.text("x")] }))
                #expect(try await client.next(1_000).allSatisfy { $0.error?.code == 0x1100 })
                #expect(cluster.world.nowNanoseconds - start < 200_000_000)
            }
        }
    }

    @Test func aReadWaitsForTheCommitLogAsLongAsItsOwnTimeoutAllows() throws {
        try NodeFixture.started(shardCount: 1).run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            let insert = try await client.prepare(NodeFixture.insert + " USING TIMEOUT 1m")
            let patient = try await client.prepare(NodeFixture.select + " USING TIMEOUT 1m")
            let hasty = try await client.prepare(NodeFixture.select + " USING TIMEOUT 100ms")
            let reader = try await cluster.clients.start(on: cluster.node)
            Self.slowDisk(cluster, seconds: 4)
            client.send(client.executions(insert, [Self.rows[1]]))
            try await cluster.letTimePass(.milliseconds(10))
            let start = cluster.world.nowNanoseconds
            reader.send(reader.executions(hasty, [[NodeFixture.int(1)]]))
            #expect(try await reader.next().error?.code == 0x1200)
            #expect(cluster.world.nowNanoseconds - start < 150_000_000)
            reader.send(reader.executions(patient, [[NodeFixture.int(1)]]))
            #expect(try await reader.next().rows() == [[Array("x".utf8)]])
            #expect(try await client.next().error == nil)
        }
    }

    @Test func eachRoleSeesItsOwnVariantOfAStatement() throws {
        let cluster = try AccessFixture.started(
            "CREATE TABLE k.m (id int PRIMARY KEY, v text MASKED WITH mask_inner(1, 1))",
            "UPDATE k.m SET v = 'secret' WHERE id IN (1, 2, 3, 4)", AccessFixture.createRole("ann"),
            AccessFixture.createRole("bob"), "GRANT SELECT ON k.m TO ann", "GRANT SELECT ON k.m TO bob",
            "GRANT UNMASK ON k.m TO bob")
        try cluster.run { cluster in
            let (ann, bob) = (try await cluster.logIn("ann"), try await cluster.logIn("bob"))
            for text in ["id = ?", "id = ? LIMIT 5", "id IN (?, 9)"].map({ "SELECT v FROM k.m WHERE " + $0 }) {
                let select = try await ann.prepare(text)
                let before = try await Self.generalCount(cluster)
                for id: Int32 in 1...4 {
                    for (connection, value) in [(ann, "s****t"), (bob, "secret")] {
                        #expect(
                            try await connection.execute(select, values: [id]).rows.map { try $0[0, as: String.self] }
                                == [value])
                    }
                }
                #expect(try await Self.generalCount(cluster) == before, "\(text)")
            }
            let filter = try await ann.prepare("SELECT id FROM k.m WHERE id = 1 AND v = ? ALLOW FILTERING")
            #expect(try await bob.execute(filter, values: ["secret"]).rows.count == 1)
            #expect(
                try await AccessFixture.refusal { try await ann.execute(filter, values: ["secret"]) }?.code == 0x2100)
            _ = try await cluster.logIn("cassandra").query("REVOKE UNMASK ON k.m FROM bob")
            let select = try await bob.prepare("SELECT v FROM k.m WHERE id = 1")
            #expect(try await bob.execute(select).rows.map { try $0[0, as: String.self] } == ["s****t"])
        }
    }

    @Test func everyRequestIsAuditedOnceWithItsTimeAndOutcome() throws {
        try NodeFixture.started(settings: Self.audited).run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            let insert = try await client.prepare(NodeFixture.insert + " USING TIMEOUT 300ms")
            let select = try await client.prepare(NodeFixture.select)
            try await cluster.letTimePass(.seconds(1))
            let (skipped, before) = (
                try await AuditTrail.entries(of: cluster.node).count, try await Self.generalCount(cluster)
            )
            for _ in 0..<3 {
                client.send(client.executions(insert, Self.rows))
                _ = try await client.next(8)
                try await cluster.letTimePass(.milliseconds(111))
            }
            client.send(client.executions(select, Self.rows.map { [$0[0]] }))
            _ = try await client.next(8)
            Self.slowDisk(cluster, seconds: 1)
            client.send(client.executions(insert, Self.rows))
            _ = try await client.next(8)
            Self.slowDisk(cluster, seconds: 0)
            try await cluster.letTimePass(.seconds(5))
            #expect(try await Self.generalCount(cluster) == before)
            let entries = Array(try await AuditTrail.entries(of: cluster.node).dropFirst(skipped))
            let expected = [("UPDATE k.t", 24), ("SELECT k.t", 8), ("REQUEST_FAILURE k.t", 8)]
            #expect(AuditTrail.summary(entries) == expected.flatMap { Array(repeating: $0, count: $1) })
            let times = entries.map { $0["timestamp"].plainText }
            #expect(times == times.sorted() && Set(times.prefix(24)).count >= 3)
        }
    }

    /// Tracing sends a batch to the general path, which must write the same entries.
    @Test(arguments: [BatchType.logged, .unlogged]) func aBatchIsAuditedAsOnTheGeneralPath(type: BatchType) throws {
        try NodeFixture.started(settings: Self.audited).run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            let insert = try await client.prepare(NodeFixture.insert + " USING TIMEOUT 300ms")
            let statements = Self.rows.map { BatchedStatement(.prepared(insert.statementID), values: $0) }
            var trails: [[JSONValue]] = []
            for isTraced in [false, true] {
                try await cluster.letTimePass(.seconds(1))
                let (skipped, before) = (
                    try await AuditTrail.entries(of: cluster.node).count, try await Self.generalCount(cluster)
                )
                for seconds in [0, 0, 1] {
                    Self.slowDisk(cluster, seconds: seconds)
                    client.send(
                        client.message(.batch, stream: 1, flags: isTraced ? [.tracing] : []) {
                            $0.writeBatch(
                                type, statements: statements, options: QueryOptions(), version: client.version)
                        })
                    #expect(try await client.next().error?.code == (seconds == 0 ? nil : 0x1100))
                }
                Self.slowDisk(cluster, seconds: 0)
                try await cluster.letTimePass(.seconds(5))
                #expect(try await Self.generalCount(cluster) - before == (isTraced ? 3 : 0))
                trails.append(Array(try await AuditTrail.entries(of: cluster.node).dropFirst(skipped)))
            }
            let success = ["BATCH"] + Array(repeating: "UPDATE k.t", count: 8)
            #expect(AuditTrail.summary(trails[0]) == success + success + ["REQUEST_FAILURE k.t"])
            for field in ["type", "keyspace", "scope", "user", "source", "operation"] {
                #expect(trails[0].map { $0[field].plainText } == trails[1].map { $0[field].plainText }, "\(field)")
            }
            let ids = trails[0].map { $0["batch"].plainText }
            #expect(ids[0].count == 36 && ids[0] != ids[9])
            #expect(ids == Array(repeating: ids[0], count: 9) + Array(repeating: ids[9], count: 9) + [""])
        }
    }

    @Test func requestsAreAuditedIfTheyShareAStreamOrOutliveTheirConnection() throws {
        try NodeFixture.started(settings: Self.audited).run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            let insert = try await client.prepare(NodeFixture.insert)
            try await cluster.letTimePass(.seconds(1))
            let skipped = try await AuditTrail.entries(of: cluster.node).count
            let disk = cluster.node.machine.disk
            disk.faults.latency = SimulatedLatency(minimum: .milliseconds(50), maximum: .milliseconds(50))
            client.send(Self.rows.flatMap { client.executions(insert, [$0]) })
            try await cluster.letTimePass(.milliseconds(10))
            client.close()
            try await cluster.letTimePass(.seconds(5))
            let entries = Array(try await AuditTrail.entries(of: cluster.node).dropFirst(skipped))
            #expect(AuditTrail.summary(entries) == Array(repeating: "UPDATE k.t", count: 8))
        }
    }
}
