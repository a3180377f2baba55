import CQL
import DataModel
import Driver
import Environment
import Primitives
import SimulatedHost
import Simulation
import Testing

/// After random metadata changes that a node cannot store, it answers like its peers or refuses. It refuses a table only
/// if that table has changed, or if a change can affect all of them.
@Suite struct HungCoordinatorTests {
    private static let tables = ["a", "b", "c", "untouched"]

    private struct Change {
        var statements: [String]
        var altersTable = true
        var affectsAll = false
        var unmasks = false
    }

    private static func create(_ table: String, _ type: String) -> [String] {
        let mask = table == "untouched" ? "" : " MASKED WITH DEFAULT"
        return [
            "CREATE TYPE IF NOT EXISTS k.\(table)_u (x int)",
            "CREATE TABLE k.\(table) (id int PRIMARY KEY, v \(type), w int, u frozen<\(table)_u>, m int\(mask))",
            "INSERT INTO k.\(table) (id, v, w, u, m) VALUES (1, 7, 7, {x: 7}, 7)",
        ]
    }

    private static func function(_ result: Int) -> String {
        "CREATE OR REPLACE FUNCTION k.f(x int) CALLED ON NULL INPUT RETURNS int LANGUAGE java AS 'return \(result);'"
    }

    private static func changes(of table: String, _ step: Int, hasLogins: Bool) -> [Change] {
        let (name, added) = ("k." + table, "x\(step)")
        let open = [
            Change(statements: [
                "ALTER TABLE \(name) ADD \(added) int", "UPDATE \(name) SET \(added) = 1 WHERE id = \(step + 2)",
            ]),
            Change(statements: [
                "ALTER TABLE \(name) DROP w", "ALTER TABLE \(name) ADD w int", "UPDATE \(name) SET w = 8 WHERE id = 1",
            ]),
            Change(statements: ["DROP TABLE \(name)"] + create(table, step % 2 == 0 ? "float" : "bigint")),
            Change(statements: create("new\(step)", "int"), altersTable: false),
            Change(
                statements: ["CREATE TYPE k.t\(step) (x int)", "DROP TYPE k.t\(step)"], altersTable: false,
                affectsAll: true),
            Change(
                statements: [
                    "ALTER TYPE \(name)_u ADD \(added) int", "UPDATE \(name) SET u = {\(added): 1} WHERE id = 1",
                ], affectsAll: true),
            Change(statements: [function(step + 1)], affectsAll: true),
        ]
        return !hasLogins
            ? open
            : open + [
                Change(statements: ["ALTER TABLE \(name) ALTER v MASKED WITH DEFAULT"]),
                Change(statements: ["GRANT UNMASK ON \(name) TO ann"], unmasks: true),
                Change(statements: [AccessFixture.createRole("r\(step)")], altersTable: false),
                Change(
                    statements: ["REVOKE SELECT ON KEYSPACE k FROM ann", "GRANT SELECT ON k.untouched TO ann"],
                    affectsAll: true),
            ]
    }

    /// The columns and values of each kind of read, and the types that a prepared write binds. Nil stands for Overloaded.
    private static func answers(_ connection: CQLConnection, _ table: String) async throws -> [String?] {
        let options = QueryOptions(consistency: .quorum)
        func text(_ result: QueryResult) -> String {
            result.rows.map { row in row.columns.indices.map { "\(row.columns[$0].name)=\(row.literal(at: $0))" } }
                .description
        }
        func answer(_ request: () async throws -> String) async throws -> String? {
            do { return try await request() } catch let error as CQLError {
                return error.code == 0x1001 ? nil : "error \(error.code)"
            }
        }
        return [
            try await answer { text(try await connection.query("SELECT * FROM k.\(table)", options: options)) },
            try await answer { text(try await connection.query("SELECT k.f(id) FROM k.\(table)", options: options)) },
            try await answer {
                let select = try await connection.prepare("SELECT * FROM k.\(table) WHERE id = ?")
                return text(try await connection.execute(select, values: [Int32(1)], options: options))
            },
            try await answer {
                let update = try await connection.prepare("UPDATE k.\(table) SET v = ? WHERE id = 0")
                return "\(update.markers.columns.map(\.type))"
            },
            try await answer {
                text(try await connection.query("UPDATE k.\(table) SET w = 1 WHERE id = 0 IF EXISTS", options: options))
            },
        ]
    }

    @Test(arguments: 0..<24 as Range<UInt64>) func itAnswersLikeItsPeersOrRefuses(seed: UInt64) throws {
        let hasLogins = seed % 2 == 0
        let settings = (hasLogins ? AccessFixture.settings : [:]).merging(["user_defined_functions_enabled": "true"]) {
            $1
        }
        let cluster = try SimulatedCluster(seed: seed, nodeCount: 3, settings: settings)
        try cluster.start()
        try cluster.run { cluster in
            @Sendable func connect(_ role: String, _ node: Int) async throws -> CQLConnection {
                hasLogins
                    ? try await cluster.logIn(role, at: node)
                    : try await cluster.clients.connect(to: cluster.nodes[node])
            }
            var random = SeededGenerator(seed: seed)
            let root = try await connect("cassandra", 0)
            let grants = [
                AccessFixture.createRole("ann"), "GRANT SELECT ON KEYSPACE k TO ann",
                "GRANT MODIFY ON KEYSPACE k TO ann", "GRANT EXECUTE ON ALL FUNCTIONS TO ann",
            ]
            for text in ["CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}"]
                + Self.tables.flatMap({ Self.create($0, "int") }) + [Self.function(0)] + (hasLogins ? grants : [])
            { _ = try await root.query(text, options: QueryOptions(consistency: .all)) }
            let (healthy, sick) = (try await connect("ann", 0), try await connect("ann", 1))
            cluster.nodes[1].machine.disk.faults.isHung = true
            var refusable: Set<String> = []
            for step in 0..<5 {
                let table = Self.tables[random.below(3)]
                let choices = Self.changes(of: table, step, hasLogins: hasLogins)
                // Each kind comes first once, before a refusal can hide it.
                let change = choices[step == 0 ? Int(seed / 2) % choices.count : random.below(choices.count)]
                for text in change.statements {
                    _ = try await root.query(text, options: QueryOptions(consistency: .quorum))
                }
                refusable.formUnion(change.affectsAll ? Self.tables : change.altersTable ? [table] : [])
                if change.unmasks { refusable.formUnion(Self.tables.dropLast()) }
                try await cluster.letTimePass(.seconds(6))
                for table in Self.tables {
                    for (expected, found) in zip(
                        try await Self.answers(healthy, table), try await Self.answers(sick, table))
                    {
                        #expect(expected != nil)
                        #expect(
                            found == expected || found == nil && refusable.contains(table),
                            "\(table) after \(change.statements)")
                    }
                }
            }
            cluster.nodes[1].machine.disk.faults.isHung = false
        }
    }
}
