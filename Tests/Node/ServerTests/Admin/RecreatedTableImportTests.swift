import AdminProtocol
import DataModel
import Environment
import SimulatedHost
import Simulation
import Testing

/// Snapshots are imported by column name into tables with other table and column IDs.
@Suite struct RecreatedTableImportTests {
    private static let id = "ID = 5e770000-0000-11f1-8000-000000000001"

    private static func run(_ cluster: SimulatedCluster, _ script: String) async throws {
        for text in script.split(separator: ";") { try await cluster.execute(String(text), .all) }
    }

    /// Returns why the operation failed.
    private static func operate(_ cluster: SimulatedCluster, _ route: String, _ query: [(String, String)]) async throws
        -> String?
    {
        try await AdminClient("127.0.0.1", port: 7_199, host: cluster.nodes[0].machine.host)
            .operate(route, query.map { HTTPRequest.Parameter($0.0, $0.1) }) { _ in }.reason
    }

    /// Takes a snapshot of the keyspace, drops `k.u`, runs the script and imports the snapshot.
    private static func restore(_ cluster: SimulatedCluster, after script: String, isNamed: Bool = true) async throws
        -> String?
    {
        #expect(try await operate(cluster, "/snapshot", [("keyspace", "k"), ("tag", "s")]) == nil)
        try await run(cluster, "DROP TABLE k.u;" + script)
        try await cluster.waitUntilMembersAgree()
        let names: [(String, String)] = isNamed ? [("keyspace", "k"), ("table", "u")] : []
        return try await operate(cluster, "/import", names + [("directory", "/data/snapshots/s")])
    }

    @Test(arguments: [true, false], [true, false]) func cellsReachTheColumnsOfTheirNames(isNamed: Bool, keepsID: Bool)
        throws
    {
        try WriteFixture.started().run { cluster in
            try await Self.run(
                cluster,
                """
                CREATE TABLE k.u (k int, c decimal, w int, x int, y int, z map<decimal, int>, PRIMARY KEY (k, c)) WITH \(Self.id);
                ALTER TABLE k.u ADD s text STATIC; ALTER TABLE k.u ADD a map<decimal, int>;
                INSERT INTO k.u (k, c, w, x, y, z, s, a) VALUES (1, 1.50, 1, 2, 3, {1.0: 1, 2.00: 2}, 's', {3.000: 3}) USING TIMESTAMP 5;
                ALTER TABLE k.u DROP x; ALTER TABLE k.u ADD x int;
                ALTER TABLE k.u DROP y USING TIMESTAMP 6; ALTER TABLE k.u ADD y int;
                UPDATE k.u USING TTL 9000 SET x = 7, y = 8 WHERE k = 1 AND c = 2;
                DELETE w FROM k.u WHERE k = 1 AND c = 2; DELETE FROM k.u WHERE k = 1 AND c = 3;
                DELETE FROM k.u WHERE k = 1 AND c > 4; DELETE FROM k.u WHERE k = 2
                """)
            let select = "SELECT JSON k, c, a, s, w, x, y, z, writetime(w), writetime(y) FROM k.u"
            let before: [String] = try await cluster.execute(select)
            var script =
                "CREATE TABLE k.u (k int, c decimal, a map<decimal, int>, s text STATIC, w int, x int, y int, "
                + "z map<decimal, int>, PRIMARY KEY (k, c))" + (keepsID ? " WITH \(Self.id)" : "")
            for key in ["1, 2", "1, 3", "1, 5", "2, 1"] {
                script += ";INSERT INTO k.u (k, c, w) VALUES (\(key), 9) USING TIMESTAMP 1"
            }
            #expect(try await Self.restore(cluster, after: script, isNamed: isNamed) == nil)
            #expect(try await cluster.execute(select, .all) == before)
            let ttl: [String] = try await cluster.execute("SELECT ttl(y) FROM k.u WHERE k = 1 AND c = 2")
            #expect((8_000...9_000).contains(ttl.first.flatMap { Int($0) } ?? 0))
        }
    }

    @Test(arguments: [
        ("(k int PRIMARY KEY, v counter)", "UPDATE k.u SET v = v + 7 WHERE k = 1"),
        ("(k int PRIMARY KEY, v int) WITH COMPACT STORAGE", "INSERT INTO k.u (k, v) VALUES (1, 7)"),
        ("(k int, v int, PRIMARY KEY (k, v)) WITH COMPACT STORAGE", "INSERT INTO k.u (k, v) VALUES (1, 7)"),
    ])
    func countersAndCompactTablesAreImported(columns: String, write: String) throws {
        try WriteFixture.started().run { cluster in
            try await Self.run(cluster, "CREATE TABLE k.u \(columns);\(write)")
            #expect(try await Self.restore(cluster, after: "CREATE TABLE k.u \(columns)") == nil)
            #expect(try await cluster.execute("SELECT v FROM k.u") == ["7"])
        }
    }

    @Test(arguments: [
        ("PRIMARY KEY (k, c)", "Add it to the table"), ("v text, PRIMARY KEY (k, c)", "another type"),
        ("v int, PRIMARY KEY (k)", "different primary key"), ("v int, PRIMARY KEY (c, k)", "with the order k, c"),
    ])
    func aTableThatDoesNotFitStaysEmpty(columns: String, advice: String) throws {
        try WriteFixture.started().run { cluster in
            try await Self.run(
                cluster,
                "CREATE TABLE k.u (k int, c int, v int, PRIMARY KEY (k, c)); INSERT INTO k.u (k, c, v) VALUES (1, 2, 3)"
            )
            let reason: String? = try await Self.restore(cluster, after: "CREATE TABLE k.u (k int, c int, \(columns))")
            #expect(reason?.contains(advice) == true && reason?.contains("corrupt") == false)
            #expect(try await cluster.execute("SELECT k FROM k.u") == [])
        }
    }

    @Test func importedCountsAreAddedToNewOnes() throws {
        try WriteFixture.started().run { cluster in
            let script = "CREATE TABLE k.u (k int PRIMARY KEY, v counter); UPDATE k.u SET v = v + 7 WHERE k = 1"
            try await Self.run(cluster, script)
            #expect(try await Self.restore(cluster, after: script) == nil)
            #expect(try await cluster.execute("SELECT v FROM k.u") == ["14"])
        }
    }

    @Test func theSnapshotsOfTwoTablesAreNotMerged() throws {
        try WriteFixture.started().run { cluster in
            for name in ["u", "v"] {
                try await Self.run(
                    cluster, "CREATE TABLE k.\(name) (k int PRIMARY KEY); INSERT INTO k.\(name) (k) VALUES (1)")
            }
            let reason: String? = try await Self.restore(cluster, after: "CREATE TABLE k.u (k int PRIMARY KEY)")
            #expect(reason?.contains("belong to different tables") == true)
            #expect(try await cluster.execute("SELECT k FROM k.u") == [])
        }
    }

    @Test(arguments: [true, false], [true, false])
    func columnsThatALaterDirectoryDropsStayDropped(isCreated: Bool, isReadded: Bool) throws {
        try WriteFixture.started().run { cluster in
            let scripts = [
                "CREATE TABLE k.u (j int PRIMARY KEY, gone int, v int); INSERT INTO k.u (j, gone, v) VALUES (1, 1, 1)",
                "ALTER TABLE k.u DROP gone; ALTER TABLE k.u RENAME j TO k; "
                    + (isReadded ? "ALTER TABLE k.u DROP v; ALTER TABLE k.u ADD v int; " : "")
                    + "INSERT INTO k.u (k) VALUES (2) USING TIMESTAMP 1",
            ]
            let disk = cluster.nodes[0].machine.disk
            for (tag, script) in zip(["a", "b"], scripts) {
                try await Self.run(cluster, script)
                #expect(try await Self.operate(cluster, "/snapshot", [("keyspace", "k"), ("tag", tag)]) == nil)
                for path in disk.files(under: "/data/snapshots/\(tag)") where path.contains("/k.u-") {
                    let name = try #require(path.split(separator: "/").last)
                    disk.putFile(try #require(disk.contents(of: path)), at: "/in/\(tag)/\(name)")
                }
            }
            let before = try await cluster.execute("SELECT * FROM k.u", .all)
            try await Self.run(
                cluster, "DROP TABLE k.u" + (isCreated ? "; CREATE TABLE k.u (k int PRIMARY KEY, v int)" : ""))
            try await cluster.waitUntilMembersAgree()
            #expect(try await Self.operate(cluster, "/import", [("directory", "/in")]) == nil)
            #expect(try await cluster.execute("SELECT * FROM k.u", .all) == before)
        }
    }

    @Test(arguments: ["corrupt SSTable", "corrupt schema", "old schema"], [true, false])
    func noRowIsWrittenIfTheFolderWithItsTombstoneFails(fault: String, isNamed: Bool) throws {
        try WriteFixture.started().run { cluster in
            let scripts = [
                "CREATE TABLE k.u (k int PRIMARY KEY); INSERT INTO k.u (k) VALUES (1)",
                "ALTER TABLE k.u ADD v int; INSERT INTO k.u (k, v) VALUES (2, 2); DELETE FROM k.u WHERE k = 1",
            ]
            let disk = cluster.nodes[0].machine.disk
            for (tag, script) in zip(["a", "b"], scripts) {
                try await Self.run(cluster, script)
                #expect(try await Self.operate(cluster, "/snapshot", [("keyspace", "k"), ("tag", tag)]) == nil)
                for path in disk.files(under: "/data/snapshots/\(tag)") where path.contains("/k.u-") {
                    let name = try #require(path.split(separator: "/").last)
                    disk.putFile(try #require(disk.contents(of: path)), at: "/in/\(tag)/\(name)")
                }
            }
            switch fault {
            case "corrupt SSTable": disk.putFile([1], at: "/in/b/999.sst")
            case "corrupt schema": disk.putFile(Array("CREATE TABLE (;".utf8), at: "/in/b/schema.cql")
            default: disk.putFile(try #require(disk.contents(of: "/in/a/schema.cql")), at: "/in/b/schema.cql")
            }
            try await Self.run(cluster, "DROP TABLE k.u; CREATE TABLE k.u (k int PRIMARY KEY, v int)")
            try await cluster.waitUntilMembersAgree()
            let names: [(String, String)] = isNamed ? [("keyspace", "k"), ("table", "u")] : []
            let reason: String = try await Self.operate(cluster, "/import", names + [("directory", "/in")]) ?? ""
            #expect(reason.contains("tables were not imported. ") && !reason.contains("any table"))
            #expect(try await cluster.execute("SELECT k FROM k.u", .all) == [])
        }
    }

    @Test func aMappedImportNeedsAQuorum() throws {
        try WriteFixture.started().run { cluster in
            let create = "CREATE TABLE k.u (k int PRIMARY KEY)"
            try await Self.run(cluster, create + "; INSERT INTO k.u (k) VALUES (1)")
            #expect(try await Self.restore(cluster, after: create) == nil)
            for node in cluster.nodes[1...] { await node.stop() }
            try await cluster.waitUntilSeenDown([1, 2])
            let query = [("keyspace", "k"), ("table", "u"), ("directory", "/data/snapshots/s")]
            let reason: String = try await Self.operate(cluster, "/import", query) ?? ""
            #expect(reason.contains("QUORUM, which an import needs"))
            #expect(reason.contains("Deleted rows may be visible until all its directories are imported."))
        }
    }

    @Test func aLongListIsCheckedBeforeAnyRowIsWritten() throws {
        try WriteFixture.started().run { cluster in
            try await Self.run(cluster, "CREATE TABLE k.u (k int PRIMARY KEY); INSERT INTO k.u (k) VALUES (1)")
            #expect(try await Self.operate(cluster, "/snapshot", [("keyspace", "k"), ("tag", "s")]) == nil)
            try await Self.run(cluster, "DROP TABLE k.u; CREATE TABLE k.u (k int PRIMARY KEY)")
            try await cluster.waitUntilMembersAgree()
            let query = Array(repeating: ("directory", "/data/snapshots/s"), count: 300) + [("directory", "/last")]
            #expect(try await Self.operate(cluster, "/import", query)?.contains("/last does not exist") == true)
            #expect(try await cluster.execute("SELECT k FROM k.u", .all) == [])
        }
    }
}
