import CQL
import Cluster
import DataModel
import Environment
import SimulatedHost
import Testing

@testable import Query

/// Serial requests that take effect long after their arrival.
@Suite struct CommitTimeTests {
    @Test(arguments: [("timeuuid", "minTimeuuid(0)", "now()"), ("int", "0", "last.c + 1")])
    func concurrentPostingsFollowEachOther(type: String, first: String, next: String) throws {
        let cluster = try ClusterUnderTest(
            formats: .newest, "CREATE TABLE t (k int, c \(type), v int, PRIMARY KEY (k, c))")
        try cluster.run("INSERT INTO t (k, c, v) VALUES (1, \(first), 0)", .all)
        let text = """
            BEGIN TRANSACTION USING TIMEOUT 60s LET last = (SELECT c, v FROM t WHERE k = 1 ORDER BY c DESC LIMIT 1);
            INSERT INTO t (k, c, v) VALUES (1, \(next), last.v + 1); COMMIT TRANSACTION
            """
        let (nodes, host) = (cluster.nodes.compactMap(\.self), cluster.machines[0].host)
        try cluster.world.run(on: host.loops[0]) {
            let clients = (0..<30).map { client in
                LoopWork("client", on: host.loops[0], of: host) {
                    try await nodes[client % 3].execute(text, [], RequestContext(consistency: .quorum, keyspace: "ks"))
                }
            }
            for client in clients { _ = try await client.value() }
        }
        #expect(try cluster.rows("SELECT v FROM t WHERE k = 1") == (0...30).map(String.init))
    }

    @Test func anIDIsAppliedOnceWhateverTheOrderOfItsWrites() throws {
        let cluster = try ClusterUnderTest(
            formats: .newest, "CREATE TABLE a (k int PRIMARY KEY, v int)", "CREATE TABLE b (k int PRIMARY KEY, v int)")
        func text(_ tables: [String]) -> String {
            "BEGIN TRANSACTION USING ID 00000000-0000-4000-8000-000000000001 SELECT commit_id(); "
                + tables.map { "UPDATE \($0) SET v = 1 WHERE k = 1; " }.joined() + "COMMIT TRANSACTION"
        }
        let id = try cluster.rows(text(["b", "a"]))
        #expect(try cluster.rows(text(["b", "a"]), on: 1) == id)
        #expect(cluster.refusal(text(["a", "b"]))?.message.contains("has committed") == true)
        #expect(try cluster.rows("SELECT writetime(v) / 1000 - toUnixTimestamp((timeuuid) \(id[0])) FROM a") == ["0"])
        try cluster.change("DROP TABLE a")
        try cluster.change("CREATE TABLE a (k int PRIMARY KEY, v int)")
        #expect(try cluster.rows(text(["b", "a"])) == id)
    }

    @Test(arguments: [
        ("BEGIN TRANSACTION USING TIMEOUT 60s SELECT c FROM t WHERE k = 1 LIMIT 1; COMMIT TRANSACTION", "2"),
        ("UPDATE t USING TIMEOUT 60s SET v = 1 WHERE k = 1 AND c = 1 IF EXISTS", "false"),
    ])
    func aValueExpiresWhileTheRequestWaits(text: String, expected: String) throws {
        let cluster = try ClusterUnderTest(formats: .newest, "CREATE TABLE t (k int, c int, v int, PRIMARY KEY (k, c))")
        try cluster.run("INSERT INTO t (k, c) VALUES (1, 2)", .all)
        try cluster.run("INSERT INTO t (k, c) VALUES (1, 1) USING TTL 2", .all)
        cluster.world.network.defaultLink.latency = SimulatedLatency(minimum: .seconds(1), maximum: .seconds(1))
        #expect(try cluster.rows(text).map { $0.lowercased() } == [expected])
    }
}
