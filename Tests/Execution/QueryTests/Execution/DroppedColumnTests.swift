import CQL
import Cluster
import Coordination
import DataModel
import Testing

@testable import Query

/// Columns that are dropped and come back.
@Suite struct DroppedColumnTests {
    @Test func aColumnThatWasDroppedAtATimeHasWhatWasWrittenLater() throws {
        let node = try NodeUnderTest(
            "CREATE TABLE t (k int PRIMARY KEY, v int, l list<int>)",
            "INSERT INTO t (k, v, l) VALUES (1, 10, [1]) USING TIMESTAMP 10000",
            "INSERT INTO t (k, v, l) VALUES (2, 20, [2]) USING TIMESTAMP 30000",
            "UPDATE t USING TIMESTAMP 20000 SET v = 30, l = [3] WHERE k = 3",
            "UPDATE t USING TIMESTAMP 20001 SET l = l + [4] WHERE k = 1")
        try node.run("ALTER TABLE t DROP (v, l) USING TIMESTAMP 20000")
        #expect(try node.rows("SELECT * FROM t").sorted() == ["1", "2"])
        try node.flush()
        try node.run("ALTER TABLE t ADD (v int, l list<int>)")
        for _ in 0..<2 {
            #expect(try node.rows("SELECT k, v, l FROM t").sorted() == ["1 | null | [4]", "2 | 20 | [2]"])
            #expect(try node.rows("SELECT v FROM t WHERE k = 1") == ["null"])
            #expect(try node.rows("SELECT v FROM t WHERE k = 2") == ["20"])
            #expect(try node.row("UPDATE t SET l[0] = 5 WHERE k = 1 IF v = null") == "true")
            #expect(try node.rows("SELECT l, writetime(v) FROM t WHERE k = 1") == ["[5] | null"])
            try node.run("UPDATE t SET l[0] = 4 WHERE k = 1")
            try node.flush()
        }
    }

    @Test(arguments: ["SELECT k, v FROM t", "SELECT k, v FROM t WHERE k IN (1, 2)"])
    func readsDoNotRepairTheCellsOfADroppedColumn(select: String) throws {
        let cluster = try ClusterUnderTest(
            seed: 1, formats: .newest,
            "CREATE TABLE ks.t (k int, c int, old int, v int, s int STATIC, PRIMARY KEY (k, c))")
        try cluster.run("UPDATE t USING TIMESTAMP 2 SET v = 7 WHERE k = 1 AND c = 1", .all)
        // The other replicas are as they will be once they have compacted.
        try cluster.alone(1) {
            try $0.run("UPDATE t USING TIMESTAMP 1 SET old = 1, s = 1 WHERE k IN (1, 2) AND c IN (0, 1)", on: 1, .one)
        }
        try cluster.change("ALTER TABLE ks.t DROP (old, s)")
        #expect(try cluster.rows(select, .all) == ["1 | 7"])
        let executors = try #require(cluster.nodes[0]).group.executors
        #expect(executors.allSatisfy { $0.coordination.reads.repairCounts.attempted == 0 })
    }

    @Test func oneThatWasDroppedWithoutATimeComesBackEmpty() throws {
        let node = try NodeUnderTest(
            "CREATE TABLE t (k int PRIMARY KEY, v int)",
            "INSERT INTO t (k, v) VALUES (1, 10) USING TIMESTAMP 4000000000000000", "ALTER TABLE t DROP v",
            "ALTER TABLE t ADD v int")
        #expect(try node.rows("SELECT k, v FROM t") == ["1 | null"])
    }
}
