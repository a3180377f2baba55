import Testing

@testable import Query

/// Statements whose cost is the product of two sizes.
@Suite struct StatementCostTests {
    @Test func manyPassesOverALargeCollectionAreRefused() throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int PRIMARY KEY, v int, l list<text>)")
        let large = String(repeating: "a", count: 1_900_000)
        try node.run("INSERT INTO t (k, l) VALUES (1, ['a', '\(large)'])")
        func change(_ count: Int) -> String? {
            node.message(
                "UPDATE t SET \(repeatElement("l[0] = 'a'", count: count).joined(separator: ", ")) WHERE k = 1")
        }
        func check(_ count: Int) -> String? {
            let conditions: String = (0..<count).map { "l[0] != '\($0)'" }.joined(separator: " AND ")
            return node.message("UPDATE t SET v = 1 WHERE k = 1 IF \(conditions)")
        }
        #expect([change(30), check(30)] == [nil, nil])
        for message in [change(1_000), check(6_000)] { #expect(message?.contains("too much CPU time") == true) }
    }

    @Test func hundredsOfElementsOfALargeMapCanBeSelected() throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int PRIMARY KEY, m map<int, text>)")
        try node.run("INSERT INTO t (k, m) VALUES (1, {0: 'a', 1: '\(String(repeating: "a", count: 1_000_000))'})")
        let selectors = repeatElement("m[0]", count: 500).joined(separator: ", ")
        #expect(try node.rows("SELECT \(selectors) FROM t").count == 1)
    }

    @Test func aLongLikeValueIsFoundAfterPartialMatches() throws {
        let run = String(repeating: "ab", count: 20)
        let pattern = try LikePattern([UInt8]("%\(run)c%".utf8))
        let values: [String] = ["\(run)c", "abab\(run)cd", "\(run)a\(run)c", "\(run)\(run)", "\(run)bc", "c"]
        #expect(values.map { pattern.matches([UInt8]($0.utf8)) } == [true, true, true, false, false, false])
    }

    @Test func aLikeValueHasAtMostAThousandWords() throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int PRIMARY KEY, v text)")
        try node.run(
            "CREATE CUSTOM INDEX ON t (v) USING 'org.apache.cassandra.index.sasi.SASIIndex' WITH OPTIONS = "
                + "{'analyzer_class': 'org.apache.cassandra.index.sasi.analyzer.StandardAnalyzer'}")
        func search(_ count: Int) -> String? {
            node.message("SELECT k FROM t WHERE v LIKE '\((0..<count).map { String($0) }.joined(separator: " "))'")
        }
        #expect(search(1_000) == nil)
        #expect(search(1_001) == "LIKE value has 1001 different words; at most 1000 are allowed")
    }

    @Test func anIndexReadKeepsTheRowsThatALargeInNames() throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int, c int, v int, PRIMARY KEY (k, c))")
        try node.run("CREATE INDEX ON t (v)")
        try node.run("UPDATE t SET v = 1 WHERE k = 1 AND c IN (-1, 0, 1, 500, 501, 1998, 1999)")
        let even: String = (0..<1_000).map { (half: Int) in String(2 * half) }.joined(separator: ", ")
        #expect(
            try node.rows("SELECT c FROM t WHERE v = 1 AND c IN (\(even)) ALLOW FILTERING") == ["0", "500", "1998"])
    }
}
