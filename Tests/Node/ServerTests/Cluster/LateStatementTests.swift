import CQL
import DataModel
import Driver
import Environment
import Glibc
import NodeCore
import NodeRuntime
import Query
import SimulatedHost
import Simulation
import Testing

/// A statement whose client has got an error does not start later.
@Suite struct LateStatementTests {
    enum Scenario: CaseIterable {
        case queuedDrop, queuedGrant, truncationOnSlowLink
    }

    @Test(arguments: Scenario.allCases) func aFailedStatementHasNoLaterEffect(_ scenario: Scenario) throws {
        #expect(try !Self.takesEffect(scenario))
    }

    #if PLANTS
    @Test(.enabled(if: getenv("MARTLET_PLANT_TESTS") != nil)) func everyPlantedBugOfDeadlinesIsFound() throws {
        InjectedBug.active = .startAfterDeadline
        defer { InjectedBug.active = nil }
        for scenario in Scenario.allCases { #expect(try Self.takesEffect(scenario), "\(scenario)") }
    }
    #endif

    @Test(arguments: [false, true]) func aHungNodeDoesNotHoldUpSchemaChanges(isSeenDown: Bool) throws {
        try WriteFixture.started().run { cluster in
            cluster.nodes[2].machine.suspend()
            if isSeenDown { try await cluster.letTimePass(.seconds(40)) }
            let creations = RequestFanOut("create", to: Array(0..<40), of: cluster.clients.host) { number in
                try await cluster.execute("CREATE TYPE k.x\(number) (a int)", at: number % 2).isEmpty
            }
            #expect(await creations.confirmedTargets().count == 40)
        }
    }

    @Test(arguments: [
        "INSERT INTO k.t (id, c) VALUES (1, 1) IF NOT EXISTS", "UPDATE k.counts SET n = n + 1 WHERE id = 1",
        "BEGIN TRANSACTION INSERT INTO k.t (id, c) VALUES (1, 1); COMMIT TRANSACTION",
    ])
    func aWriteThatHasWaitedPastItsDeadlineIsNotApplied(text: String) throws {
        try WriteFixture.started().run { cluster in
            try await cluster.execute("CREATE TABLE k.counts (id int PRIMARY KEY, n counter)")
            let error: CQLError? = try await AccessFixture.refusal {
                try await cluster.nodes[0].perform { node in
                    var context = RequestContext(consistency: .quorum)
                    context.deadline = Deadline(.zero, after: 0)
                    _ = try await node.services.statements[0].query(text, context, as: nil, from: .loopback(port: 0))
                }
            }
            if case .writeTimeout? = error {} else { Issue.record("no write timeout: \(String(describing: error))") }
            for table in ["t", "counts"] {
                #expect(try await cluster.execute("SELECT id FROM k.\(table)", .all).isEmpty)
            }
        }
    }

    private static func takesEffect(_ scenario: Scenario) throws -> Bool {
        let cluster: SimulatedCluster = try AccessFixture.started(
            nodeCount: 3, settings: ["continuous_repair": "false"],
            "CREATE KEYSPACE r WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
            "CREATE TABLE r.t (id int PRIMARY KEY)", "CREATE TABLE r.u (id int PRIMARY KEY)", "CREATE ROLE reader")
        return try cluster.run { cluster in
            try await cluster.waitUntilMembersAgree()
            var options = ConnectionOptions()
            options.credentials = Credentials(user: "cassandra", password: "cassandra's")
            // The node's own timeout must come first.
            options.requestTimeout = .seconds(20)
            let client: CQLConnection = try await cluster.clients.connect(to: cluster.nodes[0], options: options)
            switch scenario {
            case .queuedDrop:
                try await failBehindOtherChanges("DROP TABLE r.t", over: client, in: cluster)
                return try await client.query(
                    "SELECT * FROM system_schema.tables WHERE keyspace_name = 'r' AND table_name = 't'"
                ).rows
                    .isEmpty
            case .queuedGrant:
                try await failBehindOtherChanges("GRANT SELECT ON r.t TO reader", over: client, in: cluster)
                return try await !client.query("LIST ALL OF reader").rows.isEmpty
            case .truncationOnSlowLink:
                _ = try await client.query("INSERT INTO r.t (id) VALUES (1)", options: QueryOptions(consistency: .all))
                // The request is sent after one round trip, and arrives after the timeout.
                cluster.delay(from: 0, to: 2, milliseconds: 600)
                try await fail("TRUNCATE r.t USING TIMEOUT 1s", over: client, in: cluster)
                let replica: CQLConnection = try await cluster.logIn("cassandra", at: 2)
                return try await replica.query("SELECT * FROM r.t", options: QueryOptions(consistency: .nodeLocal)).rows
                    .isEmpty
            }
        }
    }

    private static func failBehindOtherChanges(_ text: String, over client: CQLConnection, in cluster: SimulatedCluster)
        async throws
    {
        for node in 1...2 { cluster.delay(from: 0, to: node, milliseconds: 300) }
        let creations = RequestFanOut("create", to: Array(0..<25), of: cluster.clients.host) { number in
            // These changes cannot share an epoch.
            _ = try await client.query("ALTER TABLE r.u ADD x\(number) int")
        }
        try await cluster.letTimePass(.milliseconds(10))
        try await fail(text, over: client, in: cluster)
        _ = await creations.results()
    }

    private static func fail(_ text: String, over client: CQLConnection, in cluster: SimulatedCluster) async throws {
        let error: CQLError = try #require(try await AccessFixture.refusal { try await client.query(text) })
        #expect(error.message.contains("timed out"), "\(error)")
        try await cluster.letTimePass(.seconds(30))
    }
}
