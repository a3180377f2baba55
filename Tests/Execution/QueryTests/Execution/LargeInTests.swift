import CQL
import DataModel
import SimulatedHost
import Testing

@testable import Query

/// IN restrictions with many values.
@Suite struct LargeInTests {
    private func list(_ count: Int) -> String { "(\((0..<count).map { "\($0)" }.joined(separator: ", ")))" }

    @Test func theLargestInIsReadFromReplicasThatDiffer() throws {
        let cluster = try ClusterUnderTest(
            nodes: 2, replication: ClusterUnderTest.simple(2),
            "CREATE TABLE ks.t (k int, a int, b int, c int, s int STATIC, PRIMARY KEY (k, a, b, c)) WITH read_repair = 'NONE'"
        )
        // Enough dead rows for the partition to be compared in parts, all of which differ by the static row.
        try cluster.run("DELETE FROM t WHERE k = 1 AND a IN \(list(80)) AND b IN \(list(100)) AND c = 0", .all)
        try cluster.alone(0) { try $0.run("INSERT INTO t (k, a, b, c, s) VALUES (1, 200, 0, 0, 7)", .one) }
        #expect(
            try cluster.rows("SELECT s FROM t WHERE k = 1 AND a IN \(list(255)) AND b IN \(list(257))", .all) == ["7"])
    }

    @Test(arguments: ["(a, b), k", "k, a, b", "k, b, a"]) func combinationsWithTooManyBytesAreRefused(key: String)
        throws
    {
        let node = try NodeUnderTest("CREATE TABLE ks.t (k int, a text, b int, PRIMARY KEY (\(key)))")
        let relation: String = "a \(key == "k, b, a" ? ">" : "=") '\(String(repeating: "x", count: 60_000))'"
        #expect(try node.rows("SELECT b FROM t WHERE k = 1 AND \(relation) AND b IN \(list(3))") == [])
        let message: String = "The keys of the IN restrictions are larger than 134217728 bytes in total"
        #expect(throws: CQLError.invalid(message: message)) {
            try node.run("SELECT b FROM t WHERE k = 1 AND \(relation) AND b IN \(list(2_300))")
        }
    }

    @Test func aFilterComparesByValue() throws {
        let node = try NodeUnderTest("CREATE TABLE ks.t (k int, c int, v decimal, PRIMARY KEY (k, c))")
        for (row, value) in ["0.0", "1.5", "999.00", "1000", "null"].enumerated() {
            try node.run("INSERT INTO t (k, c, v) VALUES (1, \(row), \(value))")
        }
        #expect(try node.rows("SELECT c FROM t WHERE v IN \(list(1_000)) ALLOW FILTERING") == ["0", "2"])
        #expect(try node.rows("SELECT c FROM t WHERE v NOT IN \(list(1_000)) ALLOW FILTERING") == ["1", "3"])
    }
}
