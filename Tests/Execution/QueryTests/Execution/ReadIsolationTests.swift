import CQL
import Cluster
import DataModel
import Environment
import Glibc
import Primitives
import SimulatedHost
import TestSupport
import Testing

@testable import Query

/// A page sees all of a concurrent write to one partition or none of it, whichever way its rows are found.
@Suite struct ReadIsolationTests {
    /// Used by one thread at a time, as everything in a simulated world.
    private final class Load: @unchecked Sendable {
        var isStopped = false
    }

    /// Returns how many reads have seen several values of `x`, while each write gives all rows of the partition the same one.
    private func tornReadCount(
        _ text: String, pageSize: Int, in cluster: ClusterUnderTest, write: @escaping @Sendable (Int) -> String
    ) throws -> Int {
        let (nodes, host, load) = (cluster.nodes.compactMap(\.self), cluster.machines[0].host, Load())
        return try cluster.world.run(on: host.loops[0]) {
            let writer = LoopWork("writer", on: host.loops[0], of: host) {
                var number = 0
                while !load.isStopped {
                    number += 1
                    _ = try await nodes[1].execute(
                        write(number), [], RequestContext(consistency: .quorum, keyspace: "ks"))
                }
            }
            var count = 0
            for turn in 0..<36 {
                let context = RequestContext(consistency: .quorum, pageSize: pageSize, keyspace: "ks")
                guard case .rows(let rows) = try await nodes[turn % nodes.count].execute(text, [], context).kind else {
                    continue
                }
                #expect(rows.rowCount > 0)
                if Set(NodeUnderTest.texts(rows)).subtracting(["null"]).count > 1 { count += 1 }
            }
            load.isStopped = true
            try await writer.value()
            return count
        }
    }

    private func cluster(rowCount: Int) throws -> ClusterUnderTest {
        let cluster = try ClusterUnderTest(
            nodes: 6, formats: .newest,
            "CREATE TABLE ks.t (k int, c int, tag int, u int, x int, b text, PRIMARY KEY (k, c))",
            "CREATE INDEX ON t (tag)")
        for row in 0..<rowCount {
            let isEnd = row == 0 || row == rowCount - 1
            try cluster.run("INSERT INTO t (k, c, tag, u, x) VALUES (0, \(row), 1, \(isEnd ? 1 : 0), 0)", .all)
        }
        cluster.world.network.defaultLink.latency = SimulatedLatency(
            minimum: .milliseconds(1), maximum: .milliseconds(4))
        return cluster
    }

    private func tornReadCountBesideUpdates(_ restriction: String) throws -> Int {
        let rows = (0..<90).map(String.init).joined(separator: ", ")
        return try tornReadCount(
            "SELECT x FROM t WHERE \(restriction) ALLOW FILTERING", pageSize: 100, in: cluster(rowCount: 90)
        ) { "UPDATE t SET x = \($0) WHERE k = 0 AND c IN (\(rows))" }
    }

    @Test(arguments: [
        "k = 0", "k IN (0, 1)", "u >= 0", "tag = 1", "k = 0 AND tag = 1", "tag = 1 LIMIT 5",
        "tag = 1 AND u = 1 LIMIT 2",
    ]) func anUpdateOfAllRowsIsSeenWhole(restriction: String) throws {
        #expect(try tornReadCountBesideUpdates(restriction) == 0)
    }

    /// Partitions with the same replicas share a request and its size limit. This one has its replicas to itself.
    @Test(arguments: [10, 100]) func aPartitionOfAlmost128KiBIsReadAtOnceBesideOthers(keyCount: Int) throws {
        let cluster = try cluster(rowCount: 4)
        try cluster.change("CREATE TABLE ks.keys (k int PRIMARY KEY)")
        for key in 0..<200 { try cluster.run("INSERT INTO keys (k) VALUES (\(key))", .all) }
        let owned = try (0..<6).map { Set(try cluster.own("SELECT k FROM keys", $0)) }
        let others = (1..<200).map(String.init).filter { key in owned.contains { $0.contains(key) != $0.contains("0") }
        }
        let rows = "c IN (0, 1, 2, 3)"
        try cluster.run("UPDATE t SET b = '\(String(repeating: "b", count: 30_000))' WHERE k = 0 AND \(rows)", .all)
        let keys = others.prefix(keyCount).joined(separator: ", ")
        let count = try tornReadCount(
            "SELECT x FROM t WHERE k IN (0, \(keys)) AND \(rows)", pageSize: 5_000, in: cluster
        ) {
            "UPDATE t SET x = \($0) WHERE k = 0 AND \(rows)"
        }
        #expect(count == 0)
    }

    /// Before format 16, a replica counts the rows whose only cells are dropped.
    @Test(arguments: [FormatVersion.first, .newest])
    func aScanPastRowsOfADroppedColumnSeesAWriteWhole(formats: FormatVersion) throws {
        let cluster = try ClusterUnderTest(
            nodes: 6, formats: formats, "CREATE TABLE ks.t (k int, c int, old int, x int, PRIMARY KEY (k, c))")
        let rows = "k = 0 AND c IN (3, 4, 5, 6, 7, 8, 9, 10)"
        try cluster.run("UPDATE t SET old = 1 WHERE k = 0 AND c IN (0, 1, 2)", .all)
        try cluster.run("UPDATE t SET x = 0 WHERE \(rows)", .all)
        try cluster.change("ALTER TABLE t DROP old", formats: formats)
        cluster.world.network.defaultLink.latency = SimulatedLatency(
            minimum: .milliseconds(1), maximum: .milliseconds(4))
        let count = try tornReadCount("SELECT x FROM t LIMIT 6", pageSize: 100, in: cluster) {
            "UPDATE t SET x = \($0) WHERE \(rows)"
        }
        #expect(count == 0)
    }

    /// The merge has a row too many in the second partition, which must not make up for the deleted row of the first.
    @Test func replicasThatStopAtDifferentRowsDoNotDivideALaterPartition() throws {
        let cluster = try ClusterUnderTest(
            formats: .newest,
            "CREATE TABLE ks.t (k int, c int, u int, x int, PRIMARY KEY (k, c)) WITH read_repair = 'NONE'")
        let rows = "c IN (1, 2, 3, 4, 5, 6, 7, 8)"
        try cluster.run("UPDATE t SET u = 1 WHERE k IN (0, 1, 2) AND \(rows)", .all)
        let keys = try cluster.rows("SELECT DISTINCT k FROM t")
        try cluster.run("DELETE FROM t WHERE k = \(keys[0]) AND c > 2", .all)
        try cluster.alone(0) {
            try $0.run("DELETE FROM t WHERE k = \(keys[0]) AND c = 1", .one)
            try $0.run("UPDATE t SET u = 1 WHERE k = \(keys[1]) AND c = 0", .one)
        }
        cluster.world.network.defaultLink.latency = SimulatedLatency(
            minimum: .milliseconds(1), maximum: .milliseconds(4))
        let count = try tornReadCount("SELECT x FROM t PER PARTITION LIMIT 4 LIMIT 8", pageSize: 100, in: cluster) {
            "UPDATE t SET x = \($0) WHERE k = \(keys[2]) AND \(rows)"
        }
        #expect(count == 0)
    }

    private func randomQuery(_ random: inout SeededGenerator) -> String {
        func pick(_ choices: String...) -> String { choices[random.below(choices.count)] }
        let (first, count) = (random.below(8), 1 + random.below(20))
        let keys = pick("", "", "", "k IN (\((first..<(first + count)).map(String.init).joined(separator: ", ")))")
        let conditions = [
            keys, pick("", "", "c >= \(random.below(4))", "c IN (1, 2, 4)"),
            pick("", "", "", keys.isEmpty ? "tag = 1" : "", "u = 1"),
        ].filter { !$0.isEmpty }
        return "SELECT k, x, c FROM t \(conditions.isEmpty ? "" : "WHERE ")\(conditions.joined(separator: " AND "))"
            + pick("", "", " PER PARTITION LIMIT \(2 + random.below(3))")
            + pick("", "", " LIMIT \(2 + random.below(40))")
            + " ALLOW FILTERING"
    }

    /// Writes random partitions, and returns the restrictions that name all rows of each that may be updated.
    private func fill(_ cluster: ClusterUnderTest, _ random: inout SeededGenerator, differs: Bool) throws -> [String] {
        var (updates, missed): ([String], [String]) = ([], [])
        for key in 0..<24 {
            var rows = (0..<random.below(7)).filter { _ in !random.oneIn(5) }
            if !random.oneIn(4) { try cluster.run("UPDATE t SET s = 1 WHERE k = \(key)", .all) }
            for row in rows {
                try cluster.run(
                    "UPDATE t SET tag = 1, u = \(random.below(2)), x = 0 WHERE k = \(key) AND c = \(row)", .all)
            }
            // One replica will miss a deletion or an insertion at the start of the partition.
            if differs, key % 3 == 0, !rows.isEmpty {
                missed.append("DELETE FROM t WHERE k = \(key) AND c = \(rows.removeFirst())")
            }
            if differs, key % 3 == 1 {
                missed.append("UPDATE t SET tag = 1, u = 1, x = 0 WHERE k = \(key) AND c = -1")
            } else if !rows.isEmpty {
                updates.append("k = \(key) AND c IN (\(rows.map(String.init).joined(separator: ", ")))")
            }
        }
        if differs {
            cluster.kill(3)
            for text in missed { try cluster.run(text) }
            try cluster.restart(3)
        }
        return updates
    }

    /// Returns the random statements that have returned half of a write, or other rows than without a writer.
    ///
    /// There is no read repair, which copies only the rows that were read.
    private func tornStatements(seed: UInt64) throws -> [String] {
        let cluster = try ClusterUnderTest(
            nodes: 4, seed: seed, replication: ClusterUnderTest.simple(seed % 2 == 0 ? 3 : 1), formats: .newest,
            "CREATE TABLE ks.t (k int, c int, s int STATIC, tag int, u int, x int, PRIMARY KEY (k, c)) "
                + "WITH read_repair = 'NONE'", "CREATE INDEX ON t (tag)")
        var random = SeededGenerator(seed: seed)
        let updates = try fill(cluster, &random, differs: seed % 4 == 2)
        let queries = try (0..<60).map { _ in
            let text = randomQuery(&random)
            return (text: text, size: 2 + random.below(9), rows: try cluster.rows(text))
        }
        cluster.world.network.defaultLink.latency = SimulatedLatency(
            minimum: .milliseconds(1), maximum: .milliseconds(4))
        let (nodes, host, load) = (cluster.nodes.compactMap(\.self), cluster.machines[0].host, Load())
        return try cluster.world.run(on: host.loops[0]) {
            let writer = LoopWork("writer", on: host.loops[0], of: host) {
                var number = 0
                while !load.isStopped {
                    number += 1
                    let statements = updates.map { "UPDATE t SET x = \(number) WHERE \($0);" }.joined()
                    _ = try await nodes[1].execute(
                        "BEGIN UNLOGGED BATCH \(statements) APPLY BATCH", [],
                        RequestContext(consistency: .quorum, keyspace: "ks"))
                }
            }
            var torn: [String] = []
            for (turn, query) in queries.enumerated() {
                var (keys, state): ([[String]], [UInt8]?) = ([], nil)
                repeat {
                    let context = RequestContext(
                        consistency: .quorum, pageSize: query.size, pagingState: state, keyspace: "ks")
                    guard case .rows(let page) = try await nodes[turn % 4].execute(query.text, [], context).kind else {
                        break
                    }
                    let rows = NodeUnderTest.texts(page).map { $0.split(separator: " | ").map(String.init) }
                    if Set(rows.map { [$0[0], $0[1]] }).count > Set(rows.map { $0[0] }).count {
                        torn.append("page size \(query.size): \(query.text)")
                    }
                    keys += rows.map { [$0[0], $0[2]] }
                    state = page.pagingState
                } while state != nil
                let expected = query.rows.map { $0.split(separator: " | ").map(String.init) }.map { [$0[0], $0[2]] }
                if keys != expected { torn.append("other rows with page size \(query.size): \(query.text)") }
            }
            load.isStopped = true
            try await writer.value()
            return torn
        }
    }

    @Test(arguments: seeds(2, long: 30)) func eachPageOfARandomStatementSeesWritesWhole(seed: UInt64) throws {
        #expect(try tornStatements(seed: seed) == [])
    }

    #if PLANTS
    @Test(.enabled(if: getenv("MARTLET_PLANT_TESTS") != nil)) func everyPlantedBugOfIsolationIsFound() throws {
        InjectedBug.active = .splitMatchedPartition
        defer { InjectedBug.active = nil }
        #expect(try tornReadCountBesideUpdates("tag = 1 AND u = 1 LIMIT 2") > 0)
    }
    #endif
}
