import CQL
import Cluster
import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import Query

/// What is right on a plain table stays right with a `transactional_mode`.
@Suite struct SerialTableTests {
    private static let columns = "(k int, c int, s int static, v int, m set<int>, PRIMARY KEY (k, c))"

    private static func run(_ text: String, _ context: RequestContext, on index: Int, of cluster: ClusterUnderTest)
        throws -> [String]
    {
        let node = try #require(cluster.nodes[index])
        guard case .rows(let rows) = try cluster.world.run({ try await node.execute(text, [], context) }).kind else {
            return []
        }
        return NodeUnderTest.texts(rows)
    }

    @Test(arguments: [1, 3]) func historiesWithCopiesGiveTheSameRowsInEveryMode(factor: Int) throws {
        let cluster = try ClusterUnderTest(
            replication: ClusterUnderTest.simple(factor), formats: .newest,
            "CREATE TABLE plain \(Self.columns)", "CREATE TABLE serial \(Self.columns) WITH transactional_mode = 'full'"
        )
        var random = SeededGenerator(seed: 1)
        var sent: [(start: String, rest: String)] = []
        for step in 0..<120 {
            let keys = ["k = 0", "k = 1", "k IN (0, 1, 2)"][random.below(3)]
            let row = "\(keys) AND c = \(random.below(3))"
            let isCopy = step > 0 && random.oneIn(3)
            if !isCopy {
                let choices: [(String, String)] = [
                    ("UPDATE", "SET v = \(random.below(3)) WHERE \(row)"),
                    ("UPDATE", "USING TTL 9999 SET s = \(step) WHERE \(keys)"),
                    ("UPDATE", "SET m = {\(step)} WHERE \(row)"), ("UPDATE", "SET m = m + {\(step)} WHERE \(row)"),
                    ("DELETE FROM", "WHERE \(row)"), ("DELETE FROM", "WHERE \(keys) AND c > 0"),
                    ("DELETE FROM", "WHERE \(keys)"),
                ]
                sent.append(choices[random.below(choices.count)])
            }
            let index = isCopy ? random.below(sent.count) : sent.count - 1
            let context = RequestContext(consistency: .quorum, timestamp: Int64(1_000 + 10 * index), keyspace: "ks")
            let results = try ["plain", "serial"].map { table in
                _ = try Self.run(
                    "\(sent[index].start) \(table) \(sent[index].rest)", context, on: random.below(3), of: cluster)
                return try cluster.rows("SELECT * FROM \(table) WHERE k IN (0, 1, 2)")
            }
            try #require(results[0] == results[1], "step \(step)")
            try cluster.world.run(for: .milliseconds(300))
            if step == 60 { try cluster.flush() }
        }
    }

    @Test(arguments: ["l = [1, 2]", "u = uuid()", "l[0] = 1"], ["k = 1", "k IN (1, 2)"])
    func aCopyChangesNeitherALaterWriteNorAList(change: String, keys: String) throws {
        let cluster = try ClusterUnderTest(
            formats: .newest,
            "CREATE TABLE t (k int PRIMARY KEY, v int, u uuid, l list<int>) WITH transactional_mode = 'full'")
        let changes = ["l = [1, 2]", "v = 1, \(change)", "v = 2"]
        for (node, index) in [0, 1, 2, 1].enumerated() {
            let context = RequestContext(consistency: .quorum, timestamp: Int64(index), keyspace: "ks")
            _ = try Self.run("UPDATE t SET \(changes[index]) WHERE \(keys)", context, on: node % 3, of: cluster)
        }
        #expect(
            try cluster.rows("SELECT v FROM t WHERE k = 1") + cluster.rows("SELECT l FROM t WHERE k = 1") == [
                "2", "[1, 2]",
            ])
    }

    @Test(arguments: ["", "IF NOT EXISTS"]) func aKeyAndAValueHaveTheSameCurrentTime(condition: String) throws {
        let cluster = try ClusterUnderTest(
            formats: .newest,
            "CREATE TABLE t (k int, c timestamp, v timestamp, PRIMARY KEY (k, c)) WITH transactional_mode = 'full'")
        cluster.world.network.defaultLink.latency = SimulatedLatency(
            minimum: .milliseconds(5), maximum: .milliseconds(5))
        try cluster.run("INSERT INTO t (k, c, v) VALUES (1, currentTimestamp(), currentTimestamp()) \(condition)")
        #expect(try cluster.rows("SELECT toUnixTimestamp(v) - toUnixTimestamp(c) FROM t") == ["0"])
    }

    @Test(arguments: ["k = 1", "k IN (1, 2)"]) func aReadAlsoMeetsItsOwnLevel(keys: String) throws {
        let cluster = try ClusterUnderTest(
            datacenters: ["dc1", "dc1", "dc2"],
            replication: ["class": "org.apache.cassandra.locator.NetworkTopologyStrategy", "dc1": "2", "dc2": "1"],
            formats: .newest,
            "CREATE TABLE t \(Self.columns) WITH transactional_mode = 'full' AND read_repair = 'NONE'")
        var context = RequestContext(consistency: .quorum, serialConsistency: .localSerial, keyspace: "ks")
        cluster.kill(2)
        _ = try Self.run("UPDATE t SET v = 7 WHERE k = 1 AND c = 1", context, on: 0, of: cluster)
        try cluster.restart(2)
        for (level, expected) in [(Consistency.localQuorum, []), (.quorum, ["7"]), (.all, ["7"])] {
            context.consistency = level
            #expect(try Self.run("SELECT v FROM t WHERE \(keys)", context, on: 2, of: cluster) == expected)
        }
    }

    @Test func aReadThatIsNotOneTransactionWarns() throws {
        let cluster = try ClusterUnderTest(
            formats: .newest, "CREATE TABLE t \(Self.columns) WITH transactional_mode = 'full'")
        try cluster.run("UPDATE t SET v = 1 WHERE k IN (1, 2) AND c IN (1, 2, 3)")
        let listed = "SELECT c FROM t WHERE k IN (1, 2)"
        #expect(try cluster.run(listed, .serial).warnings == [])
        #expect(try cluster.run(listed + " PER PARTITION LIMIT 1", .serial).warnings == [])
        #expect(try cluster.run(listed, .serial, pageSize: 4).warnings.count == 1)
        #expect(try cluster.pages(listed, .serial, size: 4) == [["1", "2", "3", "1"], ["2", "3"]])
        #expect(try cluster.run("SELECT c FROM t", .serial).warnings.first?.contains("is a scan") == true)
        #expect(try cluster.run("SELECT c FROM t").warnings == [])
        #expect(
            try cluster.pages("SELECT k, c FROM t", .serial, size: 4) == cluster.pages("SELECT k, c FROM t", size: 4))
    }
}
