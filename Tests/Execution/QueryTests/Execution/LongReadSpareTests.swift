import CQL
import Cluster
import Coordination
import DataModel
import SimulatedHost
import Testing

@testable import Query

/// Scans that take long on healthy nodes are not read twice.
@Suite struct LongReadSpareTests {
    private func cluster(nodes: Int) throws -> ClusterUnderTest {
        let cluster = try ClusterUnderTest(nodes: nodes, formats: .newest, "CREATE TABLE t (k int PRIMARY KEY, v int)")
        for key in 0..<60 { try cluster.run("INSERT INTO t (k, v) VALUES (\(key), 1)", .all) }
        return cluster
    }

    private func delay(_ cluster: ClusterUnderTest, milliseconds: Int) {
        cluster.world.network.defaultLink.latency = SimulatedLatency(
            minimum: .milliseconds(milliseconds), maximum: .milliseconds(milliseconds))
    }

    @Test func cheapReadsDoNotPayForCopiesOfLongScans() throws {
        let cluster = try cluster(nodes: 3)
        cluster.world.network.defaultLink.windowByteCount = 16 << 10
        delay(cluster, milliseconds: 1)
        try cluster.change("CREATE TABLE large (k int PRIMARY KEY, v text)")
        let value = String(repeating: "v", count: 10_000)
        for key in 0..<60 { try cluster.run("INSERT INTO large (k, v) VALUES (\(key), '\(value)')", .all) }
        try cluster.flush()
        for machine in cluster.machines {
            machine.disk.faults.latency = SimulatedLatency(minimum: .milliseconds(5), maximum: .milliseconds(5))
            machine.disk.faults.cacheMissProbability = 1
        }
        let shards = try #require(cluster.nodes[0]).group.coordination.shards
        func spareCount() -> Int { shards.flatMap(\.reads.speculationCounts.values).reduce(0, +) }
        var copiedCount = 0
        for _ in 0..<30 {
            for _ in 0..<60 { try cluster.run("SELECT k FROM large LIMIT 1") }
            let earlierCount = spareCount()
            #expect(try cluster.rows("SELECT k FROM large").count == 60)
            copiedCount += spareCount() - earlierCount
        }
        #expect(copiedCount <= 3)
    }

    /// A round trip takes 400 ms, so the statements have no time for a second attempt.
    @Test(arguments: ["SELECT count(*) FROM t", "SELECT count(*) FROM t WHERE v = 1 ALLOW FILTERING"])
    func joinedRangesAreNotReadAgainIfAllReplicasAreSlow(text: String) throws {
        let cluster = try cluster(nodes: 5)
        delay(cluster, milliseconds: 200)
        // This opens the connections.
        for _ in 0..<3 { try cluster.run(text) }
        for _ in 0..<8 { #expect(try cluster.rows(text + " USING TIMEOUT 480ms") == ["60"]) }
    }
}
