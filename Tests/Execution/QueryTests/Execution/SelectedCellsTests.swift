import CQL
import Cluster
import DataModel
import Testing

@testable import Query

/// Statements that select little of large rows.
@Suite struct SelectedCellsTests: HotReads {
    private static let columns = "(k int, c int, n int, b text, m map<int, int>, s set<int> STATIC, PRIMARY KEY (k, c))"
    private static let keys = "{" + (0..<4_000).map(String.init).joined(separator: ", ") + "}"
    private static let entries = "{" + (0..<4_000).map { "\($0): \(-$0)" }.joined(separator: ", ") + "}"
    private static let text = String(repeating: "large", count: 30_000)

    @Test func elementsAndLivenessAreRightInMemtablesAndSSTables() throws {
        let node = try NodeUnderTest(
            "CREATE TABLE t \(Self.columns)", "UPDATE t SET s = s + \(Self.keys) WHERE k IN (1, 2)",
            "UPDATE t SET m = m + \(Self.entries) WHERE k = 0 AND c IN (1, 2, 3)",
            "UPDATE t SET b = '\(Self.text)' WHERE k = 0 AND c = 4",
            "UPDATE t USING TTL 1 SET b = '\(Self.text)', m = \(Self.entries) WHERE k = 0 AND c = 5")
        try node.flush()
        try node.pause(.seconds(2))
        try node.run("UPDATE t SET m = m - \(Self.keys) WHERE k = 0 AND c IN (2, 3)")
        try node.run("UPDATE t SET m[3999] = 1 WHERE k = 0 AND c = 3")
        try node.run("UPDATE t SET s = s - \(Self.keys) WHERE k = 2")
        for _ in 0..<2 {
            #expect(try node.rows("SELECT c, m[3999] FROM t WHERE k = 0") == ["1 | -3999", "3 | 1", "4 | null"])
            #expect(try node.rows("SELECT c FROM t WHERE k = 0 ORDER BY c DESC") == ["4", "3", "1"])
            #expect(try node.rows("SELECT k, n FROM t WHERE k IN (1, 2)") == ["1 | null"])
            #expect(try node.row("SELECT count(*) FROM t") == "4")
            #expect(try node.row("SELECT s[2000], s[4000] FROM t WHERE k = 1") == "2000 | null")
            #expect(try node.row("SELECT m[?] FROM t WHERE k = 0 AND c = 1", [.bytes([0, 0, 1, 0])]) == "-256")
            #expect(
                try node.row(
                    "SELECT collection_count(m[10..2999]), collection_count(m[3990..]) FROM t WHERE k = 0 AND c = 1")
                    == "2990 | 10")
            #expect(try node.rows("SELECT c, m[1] FROM t WHERE m CONTAINS -3000 ALLOW FILTERING") == ["1 | -1"])
            #expect(try node.row("SELECT b FROM t WHERE k = 0 AND c = 4") == "'\(Self.text)'")
            try node.flush()
        }
    }

    @Test func readRepairSendsTheValuesThatAReadHasNotSelected() throws {
        let cluster = try ClusterUnderTest(seed: 1, formats: .newest, "CREATE TABLE ks.t \(Self.columns)")
        let insert = "INSERT INTO t (k, c, n, b, m) VALUES (0, 1, 7, '\(Self.text)', \(Self.entries))"
        try cluster.alone(1) { try $0.run(insert, on: 1, .one) }
        try cluster.flush()
        #expect(try cluster.rows("SELECT n FROM t WHERE k = 0 AND c = 1", on: 1, .all) == ["7"])
        for node in 0..<3 {
            #expect(try cluster.own("SELECT b, collection_count(m) FROM t", node) == ["'\(Self.text)' | 4000"])
        }
        // Only one replica has split the row, and all have the same digest.
        let found = try #require(try hotRows("SELECT n FROM t WHERE k = 0 AND c = 1", cluster, on: 1))
        #expect(texts(found.rows) == ["7"])
    }
}
