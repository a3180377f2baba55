import CQL
import DataModel
import Testing

@testable import Query

/// What clients see of masked columns, by what they may.
@Suite struct MaskedReadTests {
    private static func people() throws -> NodeUnderTest {
        try NodeUnderTest(
            "CREATE TABLE p (id int, c int MASKED WITH mask_replace(-1), s text static MASKED WITH DEFAULT, "
                + "name text MASKED WITH mask_inner(1, null), pin int MASKED WITH DEFAULT, "
                + "m map<text, int> MASKED WITH DEFAULT, note text, PRIMARY KEY (id, c))",
            "INSERT INTO p (id, c, s, name, pin, m, note) VALUES (1, 2, 'st', 'Alice', 1234, {'a': 7}, 'x') "
                + "USING TIMESTAMP 5",
            "INSERT INTO p (id, c, name, pin, note) VALUES (1, 15, 'Bob', 99, 'y')")
    }

    private static func context(_ rights: MaskAccess) -> RequestContext {
        var context = RequestContext(keyspace: "ks")
        var permissions: PermissionSet = [.select, .modify]
        if rights == .clear { permissions.insert(.unmask) }
        if rights == .filtering { permissions.insert(.selectMasked) }
        var rules = AccessRules()
        rules.set(Role(name: "ann", canLogin: true))
        rules.set(permissions, of: "ann", on: .allKeyspaces)
        context.login = Login(Principal("ann", rules, enforcesPermissions: true))
        return context
    }

    private static func refusal(_ node: NodeUnderTest, _ text: String, _ rights: MaskAccess) -> CQLError? {
        do {
            _ = try node.run(text, [], context(rights))
            return nil
        } catch { return StorageFailure.cqlError(error) }
    }

    @Test func masksStandEverywhereInASelection() throws {
        let node = try Self.people()
        let cases: [(text: String, clear: [String], masked: [String])] = [
            (
                "SELECT * FROM p",
                ["1 | 2 | 'st' | {'a': 7} | 'Alice' | 'x' | 1234", "1 | 15 | 'st' | null | 'Bob' | 'y' | 99"],
                ["1 | -1 | '****' | {} | 'A****' | 'x' | 0", "1 | -1 | '****' | {} | 'B**' | 'y' | 0"]
            ),
            ("SELECT note, id FROM p LIMIT 1", ["'x' | 1"], ["'x' | 1"]),
            (
                "SELECT name AS n, pin + 1, CAST(pin AS text), mask_outer(name, 1, 0), m['a'] FROM p LIMIT 1",
                ["'Alice' | 1235 | '1234' | '*lice' | 7"], ["'A****' | 1 | '0' | '*****' | null"]
            ),
            (
                "SELECT JSON c, name, m FROM p LIMIT 1", [#"'{"c": 2, "name": "Alice", "m": {"a": 7}}'"#],
                [#"'{"c": -1, "name": "A****", "m": {}}'"#]
            ),
            ("SELECT writetime(name), writetime(m['a']) FROM p LIMIT 1", ["5 | 5"], ["5 | null"]),
            (
                "SELECT max(pin), min(name), count(c), count(*) FROM p", ["1234 | 'Alice' | 2 | 2"],
                ["0 | 'A****' | 2 | 2"]
            ),
            ("SELECT c, name, sum(pin) FROM p GROUP BY id", ["2 | 'Alice' | 1333"], ["-1 | 'A****' | 0"]),
            ("SELECT DISTINCT id, s FROM p", ["1 | 'st'"], ["1 | '****'"]),
        ]
        for item in cases {
            #expect(try node.rows(item.text, [], Self.context(.clear)) == item.clear, "\(item.text)")
            #expect(try node.rows(item.text, [], Self.context(.masked)) == item.masked, "\(item.text)")
            #expect(try node.rows(item.text, [], Self.context(.filtering)) == item.masked, "\(item.text)")
        }
    }

    @Test func groupsAreThoseOfMaskedValuesWhereAFunctionMakesThem() throws {
        let node = try NodeUnderTest(
            "CREATE TABLE g (id int, at timestamp MASKED WITH DEFAULT, PRIMARY KEY (id, at))",
            "INSERT INTO g (id, at) VALUES (1, '2024-01-01 00:10+0000')",
            "INSERT INTO g (id, at) VALUES (1, '2024-01-01 05:00+0000')")
        let text = "SELECT count(*) FROM g GROUP BY id, floor(at, 1h)"
        #expect(try node.rows(text, [], Self.context(.clear)) == ["1", "1"])
        #expect(try node.rows(text, [], Self.context(.masked)) == ["2"])
        #expect(try node.rows("SELECT count(*) FROM g GROUP BY id, at", [], Self.context(.masked)) == ["1", "1"])
    }

    @Test func theOrderOfMaskedVectorsNeedsARight() throws {
        let node = try NodeUnderTest(
            "CREATE TABLE v (id int PRIMARY KEY, at vector<float, 2> MASKED WITH DEFAULT)",
            "CREATE INDEX ON v (at) USING 'sai'")
        try node.run("INSERT INTO v (id, at) VALUES (1, [1, 2])")
        let text = "SELECT id FROM v ORDER BY at ANN OF [1, 1] LIMIT 1"
        #expect(Self.refusal(node, text, .masked) != nil)
        #expect(try node.rows(text, [], Self.context(.filtering)) == ["1"])
    }

    @Test func conditionsAboutMaskedColumnsNeedARight() throws {
        let node = try Self.people()
        let refused: [(condition: String, columns: String)] = [
            ("id = 1 AND c = 2", "c"), ("id = 1 AND c > 1", "c"), ("id = 1 AND c IN (2, 3)", "c"),
            ("id = 1 AND (c) >= (2)", "c"), ("c = 2 ALLOW FILTERING", "c"), ("s = 'st' ALLOW FILTERING", "s"),
            ("pin > 9 AND c = 2 AND name = 'Alice' ALLOW FILTERING", "c, name, pin"),
            ("m CONTAINS 7 ALLOW FILTERING", "m"), ("m['a'] = 7 ALLOW FILTERING", "m"),
        ]
        for item in refused {
            let text = "SELECT name FROM p WHERE \(item.condition)"
            let refusal: CQLError = .unauthorized(
                message: "User ann has no UNMASK nor SELECT_MASKED permission on table ks.p, cannot query masked "
                    + "columns [\(item.columns)]")
            #expect(Self.refusal(node, text, .masked) == refusal, "\(text)")
            #expect(try node.rows(text, [], Self.context(.filtering)).first == "'A****'", "\(text)")
            #expect(try node.rows(text, [], Self.context(.clear)).first == "'Alice'", "\(text)")
        }
        #expect(
            try node.rows("SELECT c FROM p WHERE id = 1 AND note = 'x' ALLOW FILTERING", [], Self.context(.masked)) == [
                "-1"
            ])
    }

    @Test func aMaskedPartitionKeyIsNoneToAskFor() throws {
        let node = try NodeUnderTest(
            "CREATE TABLE k (id int MASKED WITH DEFAULT PRIMARY KEY, v int)", "INSERT INTO k (id, v) VALUES (7, 1)",
            "INSERT INTO k (id, v) VALUES (8, 2)")
        for condition in ["id = 7", "id IN (7)", "token(id) = token(7)"] {
            let text = "SELECT id, v FROM k WHERE \(condition)"
            let message: String? = Self.refusal(node, text, .masked)?.message
            #expect(message?.hasSuffix("masked columns [id]") == true, "\(text)")
            #expect(try node.rows(text, [], Self.context(.filtering)) == ["0 | 1"], "\(text)")
            #expect(try node.rows(text, [], Self.context(.clear)) == ["7 | 1"], "\(text)")
        }
        #expect(try node.rows("SELECT id, v FROM k", [], Self.context(.masked)).sorted() == ["0 | 1", "0 | 2"])
    }

    @Test func rowsAreInTheOrderOfTheirValues() throws {
        let node = try Self.people()
        try node.run("INSERT INTO p (id, c, note) VALUES (2, 5, 'z')")
        let text = "SELECT c, note FROM p WHERE id IN (1, 2) ORDER BY c DESC"
        #expect(try node.rows(text, [], Self.context(.masked)) == ["-1 | 'y'", "-1 | 'z'", "-1 | 'x'"])
    }

    @Test func whatIfDoesNotFindShowsMasks() throws {
        let node = try Self.people()
        let insert = "INSERT INTO p (id, c) VALUES (1, 2) IF NOT EXISTS"
        #expect(
            try node.rows(insert, [], Self.context(.clear)) == [
                "false | 1 | 2 | null | {'a': 7} | 'Alice' | 'x' | 1234"
            ])
        #expect(
            try node.rows(insert, [], Self.context(.masked)) == ["false | 1 | -1 | '****' | {} | 'A****' | 'x' | 0"])
        let update = "UPDATE p SET note = 'z' WHERE id = 1 AND c = 2 IF pin > 5000 AND note = 'x'"
        #expect(try node.rows(update, [], Self.context(.clear)) == ["false | 1234 | 'x'"])
        #expect(try node.rows(update, [], Self.context(.filtering)) == ["false | 0 | 'x'"])
        #expect(Self.refusal(node, update, .masked)?.message.hasSuffix("masked columns [pin]") == true)
        let open = "UPDATE p SET pin = 3 WHERE id = 1 AND c = 2 IF note = 'x'"
        #expect(try node.rows(open, [], Self.context(.masked)) == ["true"])
    }
}
