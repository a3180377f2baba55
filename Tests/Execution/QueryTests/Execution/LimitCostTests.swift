import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Glibc
import Primitives
import SimulatedHost
import Testing

@testable import Query

/// Limits must give the right rows in few round trips, whatever makes a replica count other rows than the coordinator.
@Suite struct LimitCostTests {
    enum Cause: CaseIterable {
        case missedInserts, missedDeletions, droppedColumn
    }

    /// The rows of each partition, and how many of the first ones the cause affects.
    struct Shape {
        var counts: [(rows: Int, affected: Int)]

        init(counts: [(rows: Int, affected: Int)]) { self.counts = counts }

        init(_ kind: UInt64, _ random: inout SplitMix64) {
            switch kind {
            case 0: counts = (0..<120).map { _ in (150, Int.random(in: 0..<10, using: &random) == 0 ? 1 : 0) }
            case 1: counts = (0..<300).map { _ in (8, Int.random(in: 0..<9, using: &random)) }
            case 2: counts = [(16_000, 15_998)] + (0..<5).map { _ in (150, 0) }
            default:
                counts = (0..<60).map { _ in
                    (200, Int.random(in: 0..<4, using: &random) == 0 ? Int.random(in: 0..<201, using: &random) : 0)
                }
            }
        }
    }

    private func cluster(_ shape: Shape, _ cause: Cause) throws -> ClusterUnderTest {
        let cluster = try ClusterUnderTest(
            formats: .newest, "CREATE TABLE ks.t (k int, c int, v int, old int, PRIMARY KEY (k, c))")
        func change(_ statement: String, _ level: Consistency, _ rows: ((rows: Int, affected: Int)) -> Range<Int>)
            throws
        {
            for (key, count) in shape.counts.enumerated() {
                for first in stride(from: rows(count).lowerBound, to: rows(count).upperBound, by: 500) {
                    let list = (first..<min(first + 500, rows(count).upperBound)).map(String.init)
                    try cluster.run("\(statement) WHERE k = \(key) AND c IN (\(list.joined(separator: ", ")))", level)
                }
            }
        }
        try change("UPDATE t SET v = 1", .all) { $0.affected..<$0.rows }
        if cause == .missedInserts {
            try cluster.alone(0) { _ in try change("UPDATE t SET v = 1", .one) { 0..<$0.affected } }
        } else {
            try change("UPDATE t SET old = 1", .all) { 0..<$0.affected }
        }
        if cause == .missedDeletions {
            try cluster.alone(0) { _ in try change("DELETE FROM t", .one) { 0..<$0.affected } }
        }
        if cause == .droppedColumn { try cluster.change("ALTER TABLE t DROP old", formats: .first) }
        return cluster
    }

    /// The round trips may grow with the logarithm of the hidden rows, and with the pages that they fill. They must not grow
    /// with the number of partitions.
    @Test(arguments: Cause.allCases, 0..<12 as Range<UInt64>)
    func limitsAreRightAndCheap(cause: Cause, seed: UInt64) throws {
        var random = SplitMix64(state: seed)
        let shape = Shape(seed / 3, &random)
        let cluster = try cluster(shape, cause)
        let quota = [1, 1, 3, 20][Int.random(in: 0..<4, using: &random)]
        let expected = shape.counts.enumerated().map { key, count in
            ((cause == .missedInserts ? 0 : count.affected)..<count.rows).prefix(quota).map { "\(key) | \($0)" }
        }
        let (statement, rows): (String, [String]) =
            switch seed % 3 {
            case 0: ("SELECT k, c FROM t WHERE k = 0 LIMIT \(quota)", expected[0])
            case 1: ("SELECT DISTINCT k FROM t", expected.indices.filter { !expected[$0].isEmpty }.map(String.init))
            default: ("SELECT k, c FROM t PER PARTITION LIMIT \(quota)", Array(expected.joined()))
            }
        cluster.world.network.defaultLink.latency = SimulatedLatency(
            minimum: .milliseconds(5), maximum: .milliseconds(5))
        let start = cluster.world.nowNanoseconds
        #expect(try cluster.pages(statement, size: 5_000).joined().sorted() == rows.sorted(), "\(statement)")
        let roundTrips = (cluster.world.nowNanoseconds - start) / 10_000_000
        // A mismatch adds a round trip for the data, and one for the repair.
        #expect(roundTrips <= (cause == .droppedColumn ? 15 : 35), "\(statement) on \(shape.counts.count) partitions")
    }

    /// Each of two replicas has deleted the row that the other returns as its first.
    private func firstRowsAfterCrossedDeletions() throws -> [String] {
        let cluster = try cluster(Shape(counts: [(rows: 4, affected: 0)]), .missedInserts)
        for node in 0..<2 {
            try cluster.alone(node) { try $0.run("DELETE FROM t WHERE k = 0 AND c = \(node)", on: node, .one) }
        }
        return try cluster.rows("SELECT k, c FROM t PER PARTITION LIMIT 1", .all)
    }

    @Test func aRowBeyondTheLimitOfTheReplicaThatDeletedItIsNotReturned() throws {
        #expect(try firstRowsAfterCrossedDeletions() == ["0 | 2"])
    }

    #if PLANTS
    @Test(.enabled(if: getenv("MARTLET_PLANT_TESTS") != nil)) func everyPlantedBugOfShortPartitionsIsFound() throws {
        InjectedBug.active = .keepShortPartition
        defer { InjectedBug.active = nil }
        #expect(try firstRowsAfterCrossedDeletions() != ["0 | 2"])
    }
    #endif

    /// Each partition has two live rows, and then more deleted ones than a page may read in all.
    @Test func aShortPartitionDoesNotMakeTheOthersReadFurther() throws {
        var limits = QueryLimits()
        limits.tombstoneFailureCount = 1_000
        let cluster = try ClusterUnderTest(
            limits: limits, formats: .newest, "CREATE TABLE ks.t (k int, c int, v int, PRIMARY KEY (k, c))")
        let dead = (2..<102).map(String.init).joined(separator: ", ")
        for key in 0..<100 {
            try cluster.run("UPDATE t SET v = 1 WHERE k = \(key) AND c IN (0, 1)", .all)
            try cluster.run("DELETE FROM t WHERE k = \(key) AND c IN (\(dead))", .all)
        }
        try cluster.alone(0) { for key in 0..<20 { try $0.run("DELETE FROM t WHERE k = \(key) AND c = 0", .one) } }
        let rows = try cluster.rows("SELECT k, c FROM t PER PARTITION LIMIT 1", .all)
        #expect(rows.sorted() == (0..<100).map { "\($0) | \($0 < 20 ? 1 : 0)" }.sorted())
    }

    /// The tombstones after the rows that are needed are too many for one request, and in some
    /// cases those of one partition are. Replicas that differ are not repaired, so that every step meets the difference.
    @Test(arguments: [Cause.missedDeletions, .droppedColumn], 0..<16 as Range<UInt64>)
    func tombstonesBeyondTheNeededRowsFailNoRead(cause: Cause, seed: UInt64) throws {
        var random = SplitMix64(state: seed)
        var limits = QueryLimits()
        limits.tombstoneFailureCount = cause == .droppedColumn && seed >= 8 ? 15 : 500
        let cluster = try ClusterUnderTest(
            limits: limits, formats: .newest,
            "CREATE TABLE ks.t (k int, c int, v int, old int, PRIMARY KEY (k, c)) WITH read_repair = 'NONE'")
        let quota = 1 + Int(seed % 2)
        let hidden = (0..<60).map { _ in seed % 4 < 2 ? 2 : Int.random(in: 1..<8, using: &random) }
        func change(_ statement: String, _ level: Consistency, _ rows: (Int) -> Range<Int>) throws {
            for (key, count) in hidden.enumerated() {
                let list = rows(count).map(String.init).joined(separator: ", ")
                try cluster.run("\(statement) WHERE k = \(key) AND c IN (\(list))", level)
            }
        }
        try change("UPDATE t SET old = 1", .all) { 0..<$0 }
        try change("UPDATE t SET v = 1", .all) { $0..<($0 + quota) }
        try change("UPDATE t USING TTL 1 SET v = 1", .all) { _ in 100..<120 }
        if cause == .missedDeletions {
            try cluster.alone(0) { _ in try change("DELETE FROM t", .one) { 0..<$0 } }
        } else {
            try cluster.change("ALTER TABLE t DROP old", formats: .first)
        }
        try cluster.world.run(for: .seconds(3))
        let expected = hidden.enumerated().map { key, count in (count..<(count + quota)).map { "\(key) | \($0)" } }
        for size in [5_000, Int.random(in: 1..<50, using: &random)] {
            func rows(_ statement: String) throws -> [String] {
                try cluster.pages(statement, .all, size: size).joined().sorted()
            }
            #expect(
                try rows("SELECT k, c FROM t PER PARTITION LIMIT \(quota)") == expected.joined().sorted(), "\(size)")
            #expect(try rows("SELECT DISTINCT k FROM t") == hidden.indices.map(String.init).sorted(), "\(size)")
            #expect(try rows("SELECT k, c FROM t WHERE k = 0 LIMIT \(quota)") == expected[0].sorted(), "\(size)")
            #expect(
                try rows("SELECT k, c FROM t WHERE k IN (0, 1, 2) PER PARTITION LIMIT \(quota)")
                    == expected[..<3].joined().sorted(), "\(size)")
        }
    }

    /// The hidden row of the first partition makes the scan read ahead. The last one has too many tombstones before a live row.
    @Test func aShortPartitionAfterTheNeededRowsFailsNoRead() throws {
        var limits = QueryLimits()
        limits.tombstoneFailureCount = 15
        let cluster = try ClusterUnderTest(
            limits: limits, formats: .newest, "CREATE TABLE ks.t (k int, c int, v int, old int, PRIMARY KEY (k, c))")
        for key in 0..<3 { try cluster.run("UPDATE t SET old = 1 WHERE k = \(key) AND c = 0", .all) }
        let keys = try cluster.rows("SELECT k FROM t")
        let expired = (1..<21).map(String.init).joined(separator: ", ")
        try cluster.run("UPDATE t SET v = 1 WHERE k = \(keys[1]) AND c = 0", .all)
        try cluster.run("UPDATE t USING TTL 1 SET v = 1 WHERE k = \(keys[2]) AND c IN (\(expired))", .all)
        try cluster.run("UPDATE t SET v = 1 WHERE k = \(keys[2]) AND c = 30", .all)
        try cluster.change("ALTER TABLE t DROP old", formats: .first)
        try cluster.world.run(for: .seconds(3))
        #expect(try cluster.rows("SELECT DISTINCT k FROM t LIMIT 1") == [keys[1]])
        #expect(throws: CQLError.self) { try cluster.rows("SELECT DISTINCT k FROM t LIMIT 2") }
    }

    /// Each partition has two hidden rows and one that is returned, with expired rows before or after them.
    @Test(arguments: [-400, 10]) func shortPartitionsAreReadWithoutTheirDeadRows(firstExpired: Int) throws {
        let cluster = try ClusterUnderTest(
            nodes: 4, replication: ClusterUnderTest.simple(2), formats: .newest,
            "CREATE TABLE ks.t (k int, c int, v int, old int, PRIMARY KEY (k, c))")
        let expired = (firstExpired..<(firstExpired + 400)).map(String.init).joined(separator: ", ")
        for key in 0..<40 {
            try cluster.run("UPDATE t USING TTL 1 SET v = 1 WHERE k = \(key) AND c IN (\(expired))", .all)
            try cluster.run("UPDATE t SET old = 1 WHERE k = \(key) AND c IN (0, 1)", .all)
            try cluster.run("UPDATE t SET v = 1 WHERE k = \(key) AND c = 2", .all)
        }
        try cluster.change("ALTER TABLE t DROP old", formats: .first)
        try cluster.world.run(for: .seconds(3))
        let before = try cluster.sentByteCount()
        #expect(try cluster.rows("SELECT c FROM t PER PARTITION LIMIT 1") == Array(repeating: "2", count: 40))
        #expect(try cluster.sentByteCount() - before < 60_000)
    }
}
