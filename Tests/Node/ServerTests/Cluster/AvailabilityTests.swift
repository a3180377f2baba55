import CQL
import DataModel
import Driver
import Environment
import SimulatedHost
import Simulation
import Testing

/// `system_views.availability`, compared with what executing the statement does.
@Suite struct AvailabilityTests {
    private static let levels: [Consistency] = [
        .any, .one, .localOne, .two, .three, .localQuorum, .quorum, .eachQuorum, .all, .localSerial, .serial,
    ]
    private static let batch =
        "BEGIN BATCH INSERT INTO k.t (id) VALUES (1); INSERT INTO k.t (id) VALUES (2); APPLY BATCH"
    private static let statements = [
        "SELECT v FROM k.t WHERE id = 1", "SELECT v FROM k.t WHERE id IN (2, 3)", "SELECT count(*) FROM k.t",
        "INSERT INTO k.t (id) VALUES (3)", "UPDATE k.t SET l = l - [1] WHERE id = 4", batch,
        "UPDATE k.t SET v = null WHERE id = 5 IF v = null", "UPDATE k.c SET n = n + 1 WHERE id = 6",
    ]

    private static func started(_ shape: ClusterShape) throws -> (SimulatedCluster, CQLConnection) {
        let cluster = try SimulatedCluster(seed: 1, shape: shape, shardCount: 1)
        try cluster.start()
        return try cluster.run { cluster in
            let connection = try await cluster.clients.connect(to: cluster.node)
            for text in [
                "CREATE KEYSPACE k WITH replication = \(shape.replication)",
                "CREATE TABLE k.t (id int PRIMARY KEY, v text, l list<int>)",
                "CREATE TABLE k.c (id int PRIMARY KEY, n counter)",
            ] { _ = try await connection.query(text) }
            return (cluster, connection)
        }
    }

    private static func report(_ text: String, _ connection: CQLConnection) async throws -> [Consistency: Driver.Row] {
        let result = try await connection.query(
            "SELECT * FROM system_views.availability WHERE statement = ?", values: [text])
        var rows: [Consistency: Driver.Row] = [:]
        for level in levels { rows[level] = try result.rows.first { try $0[1, as: String.self] == level.name } }
        return rows
    }

    @Test(arguments: [[1], [1, 2], [3, 4], [2, 3, 4, 5]])
    func aLevelIsAvailableExactlyWhenTheStatementSucceeds(killed: [Int]) throws {
        let (cluster, connection) = try Self.started(
            ClusterShape(twoDatacentersOf: 6, replicationFactor: 2, rackCount: 1))
        try cluster.run { cluster in
            for node in killed { cluster.nodes[node].kill() }
            try await cluster.waitUntilSeenDown(killed)
            for text in Self.statements {
                let rows = try await Self.report(text, connection)
                #expect(rows.count >= 8)
                for level in Self.levels {
                    guard let row = rows[level], let isAvailable = try row["available", as: Bool.self] else { continue }
                    let isConditional = try row["conditional", as: Bool.self] == true
                    if isConditional, level.isSerial { continue }
                    for serial in isConditional ? [Consistency.serial, .localSerial] : [nil] {
                        var options = QueryOptions(consistency: level)
                        options.serialConsistency = serial
                        let hasQuorum = try serial.map { try rows[$0]?["available", as: Bool.self] == true } ?? true
                        let error = try await AccessFixture.refusal {
                            try await connection.query(text, options: options)
                        }
                        #expect(error?.code == (isAvailable && hasQuorum ? nil : 0x1000), "\(text) at \(level.name)")
                    }
                }
            }
        }
    }

    @Test func aStalledReplicaIsNamedBeforeItIsKnownToBeDown() throws {
        let (cluster, connection) = try Self.started(ClusterShape(nodeCount: 3, replicationFactor: 3))
        try cluster.run { cluster in
            cluster.nodes[1].kill()
            try await cluster.waitUntilSeenDown([1])
            cluster.nodes[2].machine.suspend()
            let quorum = try #require(try await Self.report("INSERT INTO k.t (id) VALUES (1)", connection)[.quorum])
            let addresses = cluster.nodes.map(\.address.hostText)
            #expect(try quorum["replicas", as: [String].self] == addresses.sorted())
            #expect(try quorum["down", as: [String].self] == [addresses[1]])
            #expect(try quorum["silent", as: [String].self] == [addresses[2]])
            #expect(try [quorum["required", as: Int.self], quorum["usable", as: Int.self]] == [2, 1])
            let one = try #require(try await Self.report(Self.batch, connection)[.one])
            #expect(try one["available", as: Bool.self] == nil)
            #expect(try await connection.query("SELECT id FROM k.t").rows.isEmpty)
        }
    }

    @Test func statementsWithUnknownReplicasOrWithoutPermissionAreRefused() throws {
        let cluster = try AccessFixture.started(
            settings: ["authorizer": "CassandraAuthorizer"], AccessFixture.createRole("ann"),
            "CREATE TABLE k.u (id uuid PRIMARY KEY)", "GRANT MODIFY ON k.u TO ann")
        try cluster.run { cluster in
            let ann = try await cluster.logIn("ann")
            for (text, message) in [
                ("INSERT INTO k.u (id) VALUES (uuid())", "differs"), ("INSERT INTO k.u (id) VALUES (?)", "markers"),
                ("TRUNCATE k.u", "is not a SELECT"), ("SELECT * FROM system.local", "not replicated"),
                ("SELECT * FROM k.u", "no SELECT permission on <table k.u>"),
            ] {
                let error = try await AccessFixture.refusal { try await Self.report(text, ann) }
                #expect(error?.message.contains(message) == true, "\(text)")
            }
        }
    }
}
