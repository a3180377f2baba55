import CQL
import Cluster
import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import Definitions
@testable import Query

/// Who may give which statement: for each kind of them exactly the rights that it takes.
@Suite struct StatementRightsTests {
    typealias Line = (text: String, takes: [(Permission, AccessResource)])

    private static let t = AccessResource.table(keyspace: "ks", name: "t")
    private static let u = AccessResource.table(keyspace: "ks", name: "u")
    private static let gone = AccessResource.table(keyspace: "ks", name: "gone")
    private static let tables = AccessResource.allTables(keyspace: "ks")
    private static let functions = AccessResource.functions(keyspace: "ks")

    private static let ofData: [Line] = [
        ("SELECT v FROM t WHERE k = 1", [(.select, t)]),
        ("SELECT count(*) FROM ks.t", [(.select, t)]),
        ("EXPLAIN ANALYZE SELECT v FROM t", [(.select, t)]),
        ("SELECT role FROM system_auth.roles", [(.select, .table(keyspace: "system_auth", name: "roles"))]),
        ("SELECT * FROM system_views.clients", [(.select, .table(keyspace: "system_views", name: "clients"))]),
        ("SELECT * FROM system.local", []),
        ("SELECT * FROM system.peers", []),
        ("SELECT * FROM system.peers_v2", []),
        ("SELECT * FROM system_schema.columns", []),
        ("SELECT * FROM system_virtual_schema.tables", []),
        ("INSERT INTO t (k, v) VALUES (1, 2)", [(.modify, t)]),
        ("INSERT INTO t (k, v) VALUES (1, 2) IF NOT EXISTS", [(.modify, t), (.select, t)]),
        ("INSERT INTO t JSON '{\"k\": 1}'", [(.modify, t)]),
        ("UPDATE t SET v = 1 WHERE k = 1", [(.modify, t)]),
        ("UPDATE t SET v = 1 WHERE k = 1 IF v = 2", [(.modify, t), (.select, t)]),
        ("DELETE FROM t WHERE k = 1", [(.modify, t)]),
        ("DELETE FROM t WHERE k = 1 IF EXISTS", [(.modify, t), (.select, t)]),
        (
            "BEGIN BATCH UPDATE t SET v = 1 WHERE k = 1; DELETE FROM u WHERE k = 1; APPLY BATCH",
            [(.modify, t), (.modify, u)]
        ),
        ("BEGIN BATCH DELETE FROM t WHERE k = 1 IF EXISTS APPLY BATCH", [(.modify, t), (.select, t)]),
        ("SELECT total() FROM t", [(.select, t), (.execute, total), (.execute, same)]),
        ("BEGIN BATCH DELETE FROM t WHERE k = abs(same(1)) APPLY BATCH", [(.modify, t), (.execute, same)]),
        ("BEGIN TRANSACTION SELECT v FROM t WHERE k = 1; COMMIT TRANSACTION", [(.select, t)]),
        ("BEGIN TRANSACTION UPDATE t SET v = 1 WHERE k = 1; COMMIT TRANSACTION", [(.modify, t)]),
        ("BEGIN TRANSACTION UPDATE t SET v += 1 WHERE k = 1; COMMIT TRANSACTION", [(.modify, t), (.select, t)]),
        (
            "BEGIN TRANSACTION LET a = (SELECT v FROM t WHERE k = 1); "
                + "IF a.v = 7 THEN DELETE FROM u WHERE k = 1; END IF COMMIT TRANSACTION",
            [(.select, t), (.modify, u)]
        ),
        ("TRUNCATE t", [(.modify, t)]),
        ("USE ks", []),
        ("DESCRIBE TABLE t", []),
        ("DESCRIBE SCHEMA", []),
    ]

    private static let ofSchema: [Line] = [
        ("CREATE KEYSPACE IF NOT EXISTS ks WITH replication = \(simple)", [(.create, .allKeyspaces)]),
        ("ALTER KEYSPACE ks WITH replication = \(simple)", [(.alter, .keyspace("ks"))]),
        ("DROP KEYSPACE IF EXISTS gone", [(.drop, .keyspace("gone"))]),
        ("CREATE TABLE IF NOT EXISTS t (k int PRIMARY KEY)", [(.create, tables)]),
        ("CREATE TABLE IF NOT EXISTS t LIKE u", [(.select, u), (.create, tables)]),
        ("ALTER TABLE t WITH comment = 'x'", [(.alter, t)]),
        ("DROP TABLE IF EXISTS gone", [(.drop, gone)]),
        ("CREATE TYPE IF NOT EXISTS y (a int)", [(.create, tables)]),
        ("ALTER TYPE y ADD IF NOT EXISTS a int", [(.alter, tables)]),
        ("DROP TYPE IF EXISTS gone", [(.drop, tables)]),
        ("CREATE INDEX IF NOT EXISTS ON t (v)", [(.alter, t)]),
        (createView, [(.alter, base)]),
        ("ALTER MATERIALIZED VIEW w WITH comment = 'x'", [(.alter, base)]),
        ("SELECT * FROM w", [(.select, base)]),
        ("INSERT INTO base (k) VALUES (1)", [(.modify, base), (.select, base)]),
        ("CREATE FUNCTION IF NOT EXISTS \(function)", [(.create, functions)]),
        ("CREATE OR REPLACE FUNCTION \(function)", [(.alter, same)]),
        ("CREATE AGGREGATE IF NOT EXISTS \(aggregate)", [(.create, functions), (.execute, same)]),
        ("CREATE OR REPLACE AGGREGATE \(aggregate)", [(.alter, total), (.execute, same)]),
        // Of these there are none.
        ("DROP INDEX IF EXISTS i", []),
        ("DROP MATERIALIZED VIEW IF EXISTS gone", []),
        ("DROP FUNCTION IF EXISTS f", []),
        ("DROP AGGREGATE IF EXISTS a", []),
        ("CREATE TRIGGER g ON t USING 'x'", []),
        ("DROP TRIGGER IF EXISTS g ON t", []),
    ]

    private static let ofRoles: [Line] = [
        ("CREATE ROLE new", [(.create, .allRoles)]),
        ("CREATE USER new WITH PASSWORD 'x'", [(.create, .allRoles)]),
        ("ALTER ROLE bob WITH LOGIN = true", [(.alter, .role("bob"))]),
        ("ALTER USER bob WITH PASSWORD 'x'", [(.alter, .role("bob"))]),
        ("ALTER ROLE ann WITH PASSWORD = 'x'", []),
        ("DROP ROLE bob", [(.drop, .role("bob"))]),
        ("DROP USER bob", [(.drop, .role("bob"))]),
        ("GRANT bob TO cat", [(.authorize, .role("bob"))]),
        ("REVOKE staff FROM cat", [(.authorize, .role("staff"))]),
        ("LIST ROLES", []),
        ("LIST ROLES OF bob", [(.describe, .allRoles)]),
        ("LIST USERS", []),
        ("LIST SUPERUSERS", []),
        ("LIST EFFECTIVE SERVICE LEVEL OF ann", []),
        ("ADD IDENTITY 'new' TO ROLE 'bob'", [(.create, .allRoles)]),
        ("DROP IDENTITY 'known'", [(.drop, .allRoles)]),
        ("GRANT MODIFY ON t TO bob", [(.authorize, t), (.modify, t)]),
        ("GRANT EXECUTE ON ALL MBEANS TO bob", [(.authorize, .allBeans), (.execute, .allBeans)]),
        ("REVOKE DROP ON ROLE bob FROM cat", [(.authorize, .role("bob")), (.drop, .role("bob"))]),
        ("LIST ALL PERMISSIONS OF ann", []),
    ]

    private static let ofBackups: [Line] = [
        ("BACKUP TABLE t TO 'u'", [(.backup, t)]),
        ("CREATE BACKUP SCHEDULE s FOR KEYSPACE ks TO 'u'", [(.backup, .keyspace("ks"))]),
        ("DROP BACKUP 'b' IN 'u'", [(.backup, .allKeyspaces)]),
        ("RESTORE KEYSPACE ks FROM 'u'", [(.restore, .keyspace("ks")), (.create, .allKeyspaces)]),
        ("RESTORE TABLE t FROM 'u' WITH overwrite = true", [(.restore, t), (.create, tables), (.drop, t)]),
        (
            "RESTORE TABLE t FROM 'u' AS u",
            [(.restore, t), (.restore, u), (.create, tables), (.select, t), (.unmask, t)]
        ),
    ]

    private static let function = "same(x int) CALLED ON NULL INPUT RETURNS int LANGUAGE java AS 'return x;'"
    private static let aggregate = "total() SFUNC same STYPE int"
    private static let same = AccessResource.function(keyspace: "ks", name: "same", types: ["int"])
    private static let total = AccessResource.function(keyspace: "ks", name: "total", types: [])
    private static let base: AccessResource = .table(keyspace: "ks", name: "base")
    private static let createView: String =
        "CREATE MATERIALIZED VIEW IF NOT EXISTS w AS SELECT * FROM base WHERE k IS NOT NULL PRIMARY KEY (k)"
    private static let simple = "{'class': 'SimpleStrategy', 'replication_factor': 1}"
    private static let matrix: [Line] = ofData + ofSchema + ofRoles + ofBackups

    /// What is answered to those who may ask where this server does not have what they want.
    private static let absences = ["are disabled.", "couldn't be loaded", "has no backups."]

    private let node: NodeUnderTest

    init() throws {
        node = try NodeUnderTest(
            "CREATE TABLE t (k int PRIMARY KEY, v int)", "CREATE TABLE u (k int PRIMARY KEY)", "CREATE TYPE y (a int)",
            "CREATE TABLE base (k int PRIMARY KEY)", Self.createView)
        try node.run("CREATE FUNCTION \(Self.function)")
        try node.run("CREATE AGGREGATE \(Self.aggregate)")
    }

    /// Ann with some rights, among others.
    private func ann(_ grants: [(PermissionSet, AccessResource)], enforcesPermissions: Bool = true) -> Principal {
        var rules = AccessRules()
        for name in ["ann", "bob", "staff", "cat"] { rules.set(Role(name: name)) }
        var cat = Role(name: "cat")
        cat.memberOf = ["staff"]
        rules.set(cat)
        rules.bind("known", to: "bob")
        for (permissions, resource) in grants {
            rules.set(permissions.union(rules.grants[resource]?["ann"] ?? []), of: "ann", on: resource)
        }
        return Principal("ann", rules, enforcesPermissions: enforcesPermissions)
    }

    /// The sentence with which somebody is refused; nil when he is not.
    private func refusal(_ text: String, by principal: Principal, isPrepared: Bool = false) throws -> String? {
        // A schema change is checked again, against the rules in the metadata.
        try node.world.run { [log = node.log] in
            _ = try await log.change(timeout: .seconds(10)) { before in
                var after = before
                after.access = principal.rules
                return before.access == principal.rules ? nil : after
            }
        }
        let group: ShardGroup = node.group
        do {
            try node.world.run {
                try await group.run(on: 0) { executor in
                    var context = RequestContext(keyspace: "ks")
                    context.login = Login(principal)
                    let statement =
                        isPrepared
                        ? try await executor.prepare(text, keyspace: "ks") : try executor.parse(text, keyspace: "ks")
                    if case .access(let change) = statement.plan {
                        try Self.apply(change, by: principal, executor.catalog.schema)
                    } else {
                        _ = try await executor.execute(statement, [], context)
                    }
                }
            }
            return nil
        } catch CQLError.unauthorized(let message) { return message } catch let error as CQLError {
            let isAbsence: Bool = Self.absences.contains(where: error.message.hasSuffix)
            #expect(isAbsence, "\(text): \(error.message)")
            return nil
        }
    }

    /// The rules of the actor are those of no cluster.
    private static func apply(_ change: Statement, by principal: Principal, _ schema: Schema) throws {
        if try RoleLists(principal: principal, schema: schema, keyspace: "ks").result(to: change) != nil { return }
        let address = SocketAddress.loopback(port: 7000)
        let founder = Member(
            id: NodeID(UUID(high: 1, low: 2)), internode: address, native: address, datacenter: "dc1", rack: "rack1",
            tokens: [Token(0)], state: .normal, releaseVersion: "1")
        var metadata = ClusterMetadata(
            founder: founder, clusterID: UUID(high: 1, low: 1), clusterName: "one", schema: schema, formats: .roles)
        metadata.access = principal.rules
        let context = RoleTransition.Context(principal: principal, keyspace: "ks", passwordHash: "hash")
        #expect(try RoleTransition.applying(change, to: metadata, context) != nil)
    }

    private static func sentence(_ kind: StatementKind, _ missing: (Permission, AccessResource)) -> String {
        if kind == .listRoles { return "You are not authorized to view roles granted to bob " }
        return kind.isOfRoles
            ? "User ann does not have sufficient privileges to perform the requested operation"
            : "User ann has no \(missing.0.rawValue) permission on \(missing.1) or any of its parents"
    }

    private static func kind(_ text: String) throws -> StatementKind {
        StatementKind(try CQLParser.parse(text).statement)
    }

    @Test func describeOnARoleAllowsListingItsPermissions() throws {
        let text = "LIST ALL PERMISSIONS OF bob"
        #expect(try refusal(text, by: ann([(.describe, .role("bob"))])) == nil)
        #expect(
            try refusal(text, by: ann([(.describe, .role("cat"))]))
                == "You are not authorized to view bob's permissions")
    }

    @Test(
        arguments: [
            "BACKUP CLUSTER TO 'u'", "RESTORE CLUSTER FROM 'u'", "CREATE BACKUP SCHEDULE s FOR CLUSTER TO 'u'",
        ], [true, false])
    func theClusterScopeNeedsASuperuser(text: String, enforcesPermissions: Bool) throws {
        let principal: Principal = ann(
            [(.all, .allKeyspaces), (.all, .allRoles)], enforcesPermissions: enforcesPermissions)
        #expect(try refusal(text, by: principal)?.hasPrefix("Only superusers") == true)
    }

    @Test(arguments: ["SHOW BACKUPS IN 'u'", "VERIFY BACKUP IN 'u'"], [Permission.backup, .restore])
    func readingADestinationNeedsEitherPermissionOnAllKeyspaces(text: String, permission: Permission) throws {
        #expect(try refusal(text, by: ann([(permission.set, .allKeyspaces)])) == nil)
        #expect(try refusal(text, by: ann([(permission.set, .keyspace("ks"))])) != nil)
    }

    @Test func backupPermissionsCannotBeGrantedBeforeTheUpgrade() throws {
        let grant: Statement = try CQLParser.parse("GRANT SELECT, BACKUP ON ALL KEYSPACES TO bob").statement
        let schema: Schema = try #require(node.log.current).schema
        let error = #expect(throws: CQLError.self) { try Self.apply(grant, by: ann([(.all, .allKeyspaces)]), schema) }
        #expect(error?.message.hasSuffix("formats 6: see nodetool upgrade") == true)
    }

    @Test func everyKindOfStatementIsInTheMatrix() throws {
        let kinds: Set<StatementKind> = Set(try Self.matrix.map { try Self.kind($0.text) })
        #expect(Set(StatementKind.allCases).subtracting(kinds) == [])
    }

    @Test func exactlyTheseRightsAreEnoughAtEachLevel() throws {
        for (text, takes) in Self.matrix {
            if takes.isEmpty { #expect(try refusal(text, by: ann([])) == nil, "\(text)") }
            for (index, (permission, resource)) in takes.enumerated() {
                var others: [(PermissionSet, AccessResource)] = takes.map { ($0.0.set, $0.1) }
                others.remove(at: index)
                for level in resource.chain {
                    let message: String? = try refusal(text, by: ann(others + [(permission.set, level)]))
                    #expect(message == nil, "\(text) with \(permission) on \(level)")
                }
            }
        }
    }

    /// All others to everything, and the same to everything beside it, are not enough.
    @Test(arguments: [false, true]) func withoutOneOfThemItIsRefused(isPrepared: Bool) throws {
        let beside: [AccessResource] = [
            .table(keyspace: "ks", name: "beside"), .keyspace("beside"), .functions(keyspace: "beside"), .role("ann"),
            .bean("beside"),
        ]
        for (text, takes) in Self.matrix {
            for (index, missing) in takes.enumerated() {
                var grants: [(PermissionSet, AccessResource)] = takes.map { ($0.0.set, $0.1) }
                grants.remove(at: index)
                for resource: AccessResource in [.allKeyspaces, .allFunctions, .allRoles, .allBeans] {
                    grants.append((PermissionSet.all.subtracting(missing.0.set), resource))
                }
                grants += beside.map { (missing.0.set, $0) }
                let message: String? = try refusal(text, by: ann(grants), isPrepared: isPrepared)
                let kind: StatementKind = try Self.kind(text)
                #expect(message == Self.sentence(kind, missing), "\(text) without \(missing)")
            }
        }
    }

    /// Rights to roles would be worth something once somebody asks for them.
    @Test func whereNobodyAsksForRightsSuperusersAloneChangeRoles() throws {
        for (text, takes) in Self.matrix {
            let message: String? = try refusal(text, by: ann([(.all, .allRoles)], enforcesPermissions: false))
            let isChange: Bool = Self.ofRoles.contains { $0.text == text } && !takes.isEmpty
            #expect((message != nil) == isChange, "\(text)")
        }
    }
}
