import CQL
import Query
import Testing

@Suite struct IndexedConditionTests {
    @Test(arguments: [">", "<"], ["", "k = 1 AND"]) func boundsFollowTheOrderOfAnalyzedText(bound: String, key: String)
        throws
    {
        let node = try NodeUnderTest(
            "CREATE TABLE t (k int, c int, name text, PRIMARY KEY (k, c))",
            "CREATE INDEX ON t (name) USING 'sai' WITH OPTIONS = {'case_sensitive': 'false', 'ascii': 'true'}")
        let names = ["''", "'alder'", "'Birch'", "'cedar'", "'Érable'", "'fir'", "'Hazel'", "'ívy'"]
        for (c, name) in names.enumerated() { try node.run("INSERT INTO t (k, c, name) VALUES (1, \(c), \(name))") }
        let ordered = bound == ">" ? names : names.reversed()
        func page(_ condition: String) throws -> [String] {
            try node.rows(
                "SELECT name FROM t WHERE \(key) \(condition) ORDER BY name \(bound == ">" ? "" : "DESC") LIMIT 3 ALLOW FILTERING"
            )
        }
        for (index, last) in ordered.enumerated() {
            #expect(try page("name \(bound) \(last)") == Array(ordered[(index + 1)...].prefix(3)))
        }
        #expect(try Set(page("name BETWEEN 'birch' AND 'ERABLE'")) == Set(names[2...4]))
        #expect(try Set(page("(name >= 'IVY' OR name < 'B')")) == ["''", "'alder'", "'ívy'"])
    }

    @Test func equalitiesOnOneColumnTakeOneLookup() throws {
        let node = try NodeUnderTest(
            "CREATE TABLE t (k int PRIMARY KEY, a int, name text)", "CREATE INDEX ON t (a) USING 'sai'",
            "CREATE INDEX ON t (name) USING 'sai'")
        for k in 0..<5 { try node.run("INSERT INTO t (k, a, name) VALUES (\(k), \(k), 'n\(k)')") }
        let text = "SELECT k FROM t WHERE a = ? OR name = ? OR a = ?"
        let values: [TermValue] = [.bytes([0, 0, 0, 1]), .bytes(Array("n2".utf8)), .bytes([0, 0, 0, 4])]
        #expect(try node.rows(text, values).sorted() == ["1", "2", "4"])
        let many = (3..<500).map { "a = \($0)" }.joined(separator: " OR ")
        #expect(try node.rows("SELECT k FROM t WHERE \(many)").sorted() == ["3", "4"])
        #expect(try node.rows("EXPLAIN SELECT k FROM t WHERE \(many)").count { $0.contains("Index lookup") } == 1)
    }
}
