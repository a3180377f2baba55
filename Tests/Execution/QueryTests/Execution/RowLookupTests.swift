import CQL
import Cluster
import DataModel
import Testing

@testable import Query

/// Reads of several single rows in one request, compared with reads of one row at a time.
@Suite struct RowLookupTests {
    @Test(arguments: [3, 5], [10, 300_000]) func groupedReadsMergeAndRepairLikeSingleOnes(nodes: Int, byteCount: Int)
        throws
    {
        let cluster = try ClusterUnderTest(
            nodes: nodes, formats: .newest,
            "CREATE TABLE t (k int, c int, s int STATIC, v int, b text, PRIMARY KEY (k, c))",
            "CREATE INDEX ON t (v)")
        let (keys, filler) = (0..<20, String(repeating: "x", count: byteCount))
        for key in keys { try cluster.run("INSERT INTO t (k, c, s, v, b) VALUES (\(key), 1, 1, 1, '\(filler)')", .all) }
        cluster.kill(2)
        for key in keys {
            let changes = [
                "DELETE FROM t WHERE k = \(key)", "UPDATE t SET s = 2 WHERE k = \(key)",
                "DELETE FROM t WHERE k = \(key) AND c = 1", "INSERT INTO t (k, c, v) VALUES (\(key), 2, 1)",
            ]
            try cluster.run(changes[key % changes.count])
        }
        try cluster.restart(2)
        let list = keys.map(String.init).joined(separator: ", ")
        let grouped = try cluster.rows("SELECT k, c, s FROM t WHERE k IN (\(list)) AND c IN (1, 2)", on: 2, .all)
        func single(_ level: Consistency) throws -> [String] {
            try keys.flatMap { try cluster.rows("SELECT k, c, s FROM t WHERE k = \($0) AND c IN (1, 2)", on: 2, level) }
        }
        #expect(grouped.count == 15)
        #expect(try single(.one) == grouped)
        #expect(try single(.all) == grouped)
        #expect(try cluster.pages("SELECT k, c, s FROM t WHERE v = 1", size: 4).joined().sorted() == grouped.sorted())
    }

    @Test(arguments: ["", " AND c = 1"]) func eachDeletedPartitionOrRowIsOneTombstone(row: String) throws {
        var limits = QueryLimits()
        limits.tombstoneWarnCount = 3
        let cluster = try ClusterUnderTest(
            limits: limits, formats: .newest, "CREATE TABLE t (k int, c int, PRIMARY KEY (k, c))")
        try cluster.run("DELETE FROM t WHERE k IN (1, 2, 3, 4, 5)\(row)", .all)
        for rows in ["c = 1", "c >= 1"] {
            let warnings = try cluster.run("SELECT c FROM t WHERE k IN (1, 2, 3, 4, 5) AND \(rows)").warnings
            #expect(warnings.first?.hasPrefix("Read 0 live rows and 5 tombstone cells") == true)
        }
    }
}
