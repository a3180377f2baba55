import CQL
import DataModel
import Driver
import Environment
import Glibc
import Primitives
import SimulatedHost
import Simulation
import Testing

/// Rate limits for roles and partitions.
@Suite struct RateLimitTests {
    private static let limits = [
        "role_requests_per_second", "partition_writes_per_second", "partition_reads_per_second",
    ]
    private static let perSecond = 20

    /// Sends one request for a partition, on one of five paths through the server.
    private static func send(_ number: Int32, to key: Int32, path: UInt64, isRead: Bool, on client: CQLConnection)
        async throws
    {
        let text = isRead ? "SELECT v FROM m.t WHERE p = ? AND c = ?" : "INSERT INTO m.t (p, c) VALUES (?, ?)"
        let (prepared, options) = (try await client.prepare(text), QueryOptions(consistency: .quorum))
        switch (path, isRead) {
        case (0, _): _ = try await client.execute(prepared, values: [key, number], options: options)
        case (1, _): _ = try await client.query(text, values: [key, number], options: options)
        case (2, false): _ = try await client.batch([.init(prepared, values: [key, number])], options: options)
        case (3, false): _ = try await client.query(text + " IF NOT EXISTS", values: [key, number], options: options)
        // The hot path begins these two, and hands them to the general path.
        case (4, false):
            _ = try await client.query(
                "INSERT INTO m.t (p, c, v) VALUES (?, ?, ?)", values: [key, number, [Int32(2), 1]])
        case (4, true):
            _ = try await client.query(text, values: [key, number], options: QueryOptions(consistency: .serial))
        default: _ = try await client.query(text.replacing("p = ?", with: "p IN (?)"), values: [key, number])
        }
    }

    /// Ann exceeds the limit with one partition, over connections to both shards. Bob stays below it with another one.
    private static func violations(of limit: String, seed: UInt64) throws -> [Violation] {
        try GuardrailFixture.started(nodeCount: 3).run { cluster in
            let (root, bob) = (try await cluster.logIn("cassandra"), try await cluster.logIn("bob"))
            _ = try await root.query(
                "CREATE KEYSPACE m WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}")
            _ = try await root.query("CREATE TABLE m.t (p int, c int, v frozen<set<int>>, PRIMARY KEY (p, c))")
            var anns: [CQLConnection] = []
            for _ in 0..<4 { anns.append(try await cluster.logIn("ann")) }
            try await cluster.set(limit, "\(perSecond)")
            var random = SeededGenerator(seed: seed)
            var requests: [[RateLimitChecker.Request]] = [[], []]
            for number in 0..<240 {
                let (who, start) = (number % 12 == 0 ? 1 : 0, cluster.world.nowNanoseconds)
                let isRead = limit.hasPrefix("role") ? random.next() % 2 == 0 : limit.contains("reads")
                let error = try await AccessFixture.refusal {
                    try await send(
                        Int32(number), to: Int32(who), path: random.next() % 5, isRead: isRead,
                        on: who == 1 ? bob : anns[number % 4])
                }
                if let error {
                    #expect(error == .overloaded(message: error.message) && error.message.contains(limit), "\(error)")
                }
                requests[who].append(
                    .init(number: number, span: start...cluster.world.nowNanoseconds, isRefused: error != nil))
                try await cluster.clients.sleep(for: .milliseconds(number == 120 ? 1_500 : random.next() % 10))
            }
            #expect(requests[0].contains { $0.isRefused })
            let rows = try await root.query("SELECT c FROM m.t", options: QueryOptions(consistency: .all)).rows
            let stored = Set(try rows.compactMap { try $0["c", as: Int32.self] }.map { Int($0) })
            return zip(["ann", "bob"], requests).compactMap {
                RateLimitChecker.violation($1, perSecond: perSecond, stored: stored, of: $0)
            }
        }
    }

    @Test(arguments: limits, seeds(1)) func aLimitHoldsOnEveryPathAndSparesOthers(limit: String, seed: UInt64) throws {
        let violations = try Self.violations(of: limit, seed: seed)
        #expect(violations.isEmpty, "\(violations)")
    }

    #if PLANTS
    /// A planted bug is on for the whole process, so `tools/test` runs this alone.
    @Test(.enabled(if: getenv("MARTLET_PLANT_TESTS") != nil), arguments: limits)
    func everyPlantedBugOfRateLimitsIsFound(limit: String) throws {
        if let chosen = getenv("MARTLET_PLANT"), String(cString: chosen) != InjectedBug.rateLimitPerShard.rawValue {
            return
        }
        InjectedBug.active = .rateLimitPerShard
        defer { InjectedBug.active = nil }
        #expect(try Self.violations(of: limit, seed: 1).map(\.rule) == [.rateLimitHolds])
    }
    #endif

    @Test func theCheckerFindsNeedlessAndAppliedRefusals() {
        let requests: [RateLimitChecker.Request] = [
            .init(number: 0, span: 0...1, isRefused: false), .init(number: 1, span: 2...3, isRefused: true),
        ]
        #expect(RateLimitChecker.violation(requests, perSecond: 1, stored: [0], of: "") == nil)
        #expect(RateLimitChecker.violation(requests, perSecond: 2, stored: [0], of: "")?.rule == .rateLimitIsFair)
        #expect(
            RateLimitChecker.violation(requests, perSecond: 1, stored: [1], of: "")?.rule == .refusedWriteIsNotApplied)
    }

    @Test func aBatchWithAHotPartitionNeitherWritesNorChargesTheOthers() throws {
        try NodeFixture.started(settings: ["partition_writes_per_second_overrides": "k.t=1"]).run { cluster in
            let client = try await cluster.clients.connect(to: cluster.node)
            let insert = try await client.prepare(NodeFixture.insert)
            _ = try await client.execute(insert, values: [Int32(1), "x"])
            let batch = [Int32(2), 1].map { Driver.BatchStatement(insert, values: [$0, "y"]) }
            let error = try await AccessFixture.refusal { try await client.batch(batch, type: .unlogged) }
            #expect(error?.message.hasPrefix("Rate limit partition_writes_per_second_overrides exceeded") == true)
            #expect(try await client.query("SELECT v FROM k.t").rows.count == 1)
            _ = try await client.execute(insert, values: [Int32(2), "x"])
            for _ in 0..<3 { _ = try await client.query("INSERT INTO k.r (p, c) VALUES (1, 1)") }
        }
    }

    @Test func aRolePaysForEachStatementOfABatchUnlessItIsExempt() throws {
        let settings = ["role_requests_per_second": "2", "role_requests_per_second_overrides": "bob = 0"]
        try GuardrailFixture.started(settings: settings).run { cluster in
            for name in ["ann", "bob", "cassandra"] {
                let client = try await cluster.logIn(name)
                let insert = try await client.prepare(NodeFixture.insert)
                _ = try await client.batch((Int32(0)..<10).map { .init(insert, values: [$0, "x"]) })
                try await cluster.clients.sleep(for: .seconds(2))
                #expect(
                    try await client.outcome("SELECT v FROM k.t").hasPrefix(name == "ann" ? "error Rate limit" : "ok"))
                #expect(try await client.outcome("SELECT key FROM system.local") == "ok")
                try await cluster.clients.sleep(for: .seconds(3))
                #expect(try await client.outcome("SELECT v FROM k.t") == "ok")
            }
        }
    }
}
