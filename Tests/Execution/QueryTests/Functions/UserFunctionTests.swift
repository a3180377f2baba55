import CQL
import Cluster
import DataModel
import Primitives
import SimulatedHost
import Synchronization
import Testing

@testable import Query

/// What `udf.cqltest` does not show of user-defined functions.
@Suite struct UserFunctionTests {
    private let node: NodeUnderTest

    init() throws {
        node = try NodeUnderTest(
            shards: 1, "CREATE TABLE t (k int, c int, v int, PRIMARY KEY (k, c))", "CREATE TYPE y (a int)",
            "INSERT INTO t (k, c, v) VALUES (1, 1, 5)")
        try define("f(x int)", "return x + 1;")
    }

    private func define(_ signature: String, returns type: String = "int", _ body: String) throws {
        try node.run(
            "CREATE OR REPLACE FUNCTION \(signature) CALLED ON NULL INPUT RETURNS \(type) LANGUAGE java AS $$\(body)$$")
    }

    private var catalog: Catalog { node.group.executors[0].catalog }

    private func plan(_ text: String) throws -> PreparedStatement {
        try StatementPreparer(catalog, keyspace: "ks").prepare(text)
    }

    @Test func aStatementIsOutdatedExactlyWhenOneOfItsNamesChanges() throws {
        let statements = try ["SELECT f(v) FROM t", "DELETE FROM t WHERE k = f(1)", "SELECT abs(v) FROM t"].map(plan)
        try define("other()", "return 1;")
        #expect(statements.map { $0.isValid(in: catalog) } == [true, true, true])
        try node.run("DROP FUNCTION f")
        #expect(statements.map { $0.isValid(in: catalog) } == [false, false, true])
        try define("abs(x int)", "return 1;")
        #expect(!statements[2].isValid(in: catalog))
    }

    @Test(arguments: [("TreeSet", "x", "[0, 5]"), ("LinkedHashSet", "null", "[null, 0]")])
    func aFinalFunctionGetsTheStateObject(type: String, element: String, expected: String) throws {
        try define(
            "step(s set<int>, x int)", returns: "set<int>", "s = new \(type)<Integer>(s); s.add(\(element)); return s;")
        try define(
            "last(s set<int>)",
            #"s.add(0); if (s.toString().equals("\#(expected)")) return 1; throw new RuntimeException("" + s);"#)
        try node.run("CREATE AGGREGATE a(int) SFUNC step STYPE set<int> FINALFUNC last INITCOND {}")
        try node.run("SELECT a(v) FROM t")
    }

    @Test func theHotPathTakesNoCalls() throws {
        #expect(try plan("SELECT v FROM t WHERE k = f(?) AND c = 1").mayRunInline == false)
        #expect(try plan("INSERT INTO t (k, c, v) VALUES (?, ?, f(1))").mayRunInline == false)
    }

    @Test func nativeFunctionsAndAggregatesShareTheirNames() throws {
        try define("max(a int, b int)", "return Math.max(a, b);")
        try define("floor(x int)", "return x % 2;")
        #expect(try node.row("SELECT max(v), max(v, 9), max(max(c), 0) FROM t WHERE k = max(0, 1)") == "5 | 9 | 1")
        #expect(try node.row("SELECT v FROM t WHERE k = f(from_json('0'))") == "5")
        #expect(node.message("SELECT k FROM t GROUP BY k, floor(c)")?.hasPrefix("Only monotonic") == true)
    }

    @Test func aMaskFollowsItsFunctionAndItsErrorHidesTheValue() throws {
        var rules = AccessRules()
        rules.set(Role(name: "ann"))
        rules.set(.select, of: "ann", on: .allKeyspaces)
        var context = RequestContext(keyspace: "ks")
        context.login = Login(Principal("ann", rules, enforcesPermissions: true))
        try define("g(x int, extra y)", "return extra.getInt(\"a\");")
        try node.run("ALTER TABLE t ALTER v MASKED WITH g({a: 3})")
        try node.run("ALTER TYPE y ADD b int")
        #expect(try node.rows("SELECT v FROM t", [], context) == ["3"])
        #expect(try node.row("DESCRIBE TABLE t").contains("MASKED WITH ks.g({a: 3})"))
        try define("g(x int, extra y)", "throw new RuntimeException(\"\" + x);")
        let error = #expect(throws: CQLError.self) { try node.rows("SELECT v FROM t", [], context) }
        #expect(error?.code == 0x1400 && error?.message.contains("5") == false)
    }

    @Test func aValueWithOneFieldCanBeWrittenAsATuple() throws {
        try define("g(x y)", "return x.getInt(\"a\");")
        try node.run("CREATE TABLE u (k frozen<y> PRIMARY KEY)")
        try node.run("INSERT INTO u (k) VALUES ((7))")
        #expect(try node.row("SELECT g(k) FROM u") == "7")
    }

    @Test func aMaskStaysInTheKeyspaceOfItsFunction() throws {
        try node.run("CREATE KEYSPACE o WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
        try node.run("ALTER TABLE t ALTER v MASKED WITH f()")
        #expect(node.message("CREATE TABLE o.t LIKE ks.t")?.contains("user-defined masks") == true)
        #expect(
            node.message("CREATE TABLE o.t (k int MASKED WITH ks.f() PRIMARY KEY)")?.contains("same keyspace") == true)
    }

    @Test func aReturnTypeWidensOnlyWithoutDependents() throws {
        try define("g(x int)", returns: "ascii", "return null;")
        try node.run("CREATE AGGREGATE a() SFUNC f STYPE int FINALFUNC g")
        #expect(throws: CQLError.self) { try define("g(x int)", returns: "text", "return null;") }
        try node.run("DROP AGGREGATE a")
        try define("g(x int)", returns: "text", "return null;")
    }

    @Test(arguments: ["g(x \"a^b\")", String(repeating: "g", count: 1_000) + "()"])
    func aSignatureThatPermissionsCannotNameIsRefused(signature: String) throws {
        try node.run("CREATE TYPE \"a^b\" (a int)")
        let error = #expect(throws: CQLError.self) { try define(signature, "return 1;") }
        #expect(error?.message.contains("must fit in 1000 bytes") == true)
    }

    @Test func functionsAreEncodedAndChangeNothingOnceDropped() throws {
        try node.run("CREATE AGGREGATE a() SFUNC f STYPE int FINALFUNC f INITCOND 1")
        let schema: Schema = try #require(node.log.current).schema
        let bytes: [UInt8] = SchemaCodec.encode(schema)
        let decoded: Schema = try SchemaCodec.decode(bytes.span.bytes)
        #expect(decoded == schema && bytes[0] == 2)
        for text in ["DROP AGGREGATE a", "DROP FUNCTION f"] { try node.run(text) }
        let plain: Schema = try #require(node.log.current).schema
        #expect(SchemaCodec.encode(plain)[0] == 1 && plain.version != schema.version)
    }

    @Test func clientsHearOfEachChange() throws {
        let before: Schema = catalog.schema
        try define("f(x int)", "return x;")
        try node.run("CREATE AGGREGATE a() SFUNC f STYPE int")
        let updated = SchemaChange(.updated, keyspace: "ks", target: .function("f", argumentTypes: ["int"]))
        var other = SchemaChange(.created, keyspace: "ks", target: .aggregate("a", argumentTypes: []))
        #expect(SchemaDifference(from: before, to: catalog.schema).events == [updated, other])
        other.change = .dropped
        #expect(SchemaDifference(from: catalog.schema, to: before).events == [other, updated])
    }

    @Test(arguments: ["c = pick(4)", "c = abs(pick(4))", "c = spread(uuid())"])
    func aConditionIsCheckedOnTheRowThatIsWritten(key: String) throws {
        try define("pick(n int)", "return new Random().nextInt(n);")
        try define("spread(u uuid)", "return u.hashCode() & 3;")
        for row in 0..<4 { try node.run("INSERT INTO t (k, c, v) VALUES (1, \(row), 5)") }
        for _ in 0..<20 { try node.run("UPDATE t SET v = 0 WHERE k = 1 AND \(key) IF v = null") }
        #expect(try node.row("SELECT sum(v) FROM t") == "20")
    }

    @Test func aConstraintIsCheckedOnTheKeyThatIsWritten() throws {
        try define("pick(n int)", "return new Random().nextInt(n);")
        try node.run("CREATE TABLE u (k int CHECK k < 1 PRIMARY KEY)")
        for _ in 0..<40 { _ = node.message("INSERT INTO u (k) VALUES (pick(2))") }
        #expect(try node.rows("SELECT k FROM u") == ["0"])
    }

    @Test func aRandomFunctionDoesNotRunWithoutASeed() throws {
        try define("pick()", "return new Random().nextInt();")
        let function: UserFunction = catalog.functions.overloads(of: QualifiedName(keyspace: "ks", name: "pick"))[0]
        #expect(throws: CQLError.self) { try Query.Expression.call(function.callable, []).evaluateConstant() }
    }

    @Test func onlyTheFirstUseIsChargedForCompiling() throws {
        let function: UserFunction = catalog.functions.overloads(of: QualifiedName(keyspace: "ks", name: "f"))[0]
        let work: WorkMeter = WorkMeter()
        for isCharged in [true, false] {
            _ = try function.program(work)
            #expect((work.reset() > 0) == isCharged)
        }
    }

    @Test func largeAggregatesShareTheMemoryOfTheNode() throws {
        let others: AggregateMemory.Share = AggregateMemory.Share(of: catalog.functions.aggregateMemory)
        try define("hold(s int, n int)", "byte[] held = new byte[n]; return 1;")
        try node.run("CREATE AGGREGATE a(int) SFUNC hold STYPE int")
        try others.resize(to: AggregateMemory.byteLimit - 3_000_000)
        let error: CQLError? = #expect(throws: CQLError.self) { try node.run("SELECT a(4000000) FROM t") }
        #expect(error?.code == 0x1001)
        for _ in 0..<3 { try node.run("SELECT a(2000000) FROM t") }
        try node.run("INSERT INTO t (k, c, v) VALUES (2, 1, 2000000)")
        try node.run("INSERT INTO t (k, c, v) VALUES (2, 2, -1)")
        #expect(node.message("SELECT a(v) FROM t WHERE k = 2")?.contains("NegativeArraySize") == true)
        try others.resize(to: AggregateMemory.byteLimit)
        try node.run("SELECT a(1000) FROM t")
        try others.resize(to: 0)
    }

    private static let loop = "int n = 0; for (int i = 0; i < 40000; i++) n ^= i; return x;"

    @Test(arguments: ["slow(c) FROM t", "a() FROM t", "c FROM t WHERE v < slow(9) ALLOW FILTERING"])
    func aReadYieldsAfterEachCostlyRow(query: String) throws {
        try define("slow(x int)", Self.loop)
        try node.run("CREATE AGGREGATE a() SFUNC slow STYPE int INITCOND 0")
        for row in 0..<12 { try node.run("INSERT INTO t (k, c, v) VALUES (1, \(row), 1)") }
        try node.flush()
        try node.run("SELECT * FROM t")
        let (group, statement) = (node.group, try plan("SELECT " + query))
        let turnCount: Int = try node.world.run {
            try await group.run(on: 0) { executor in
                let turns = Atomic<Int>(0)
                return try await withThrowingTaskGroup(of: Void.self) { tasks in
                    tasks.addTask { @Sendable in
                        while turns.add(1, ordering: .relaxed).newValue < 100 { await Task.yield() }
                    }
                    _ = try await executor.execute(statement, [], RequestContext(keyspace: "ks"))
                    return turns.load(ordering: .relaxed)
                }
            }
        }
        #expect((12..<100).contains(turnCount))
    }
}
