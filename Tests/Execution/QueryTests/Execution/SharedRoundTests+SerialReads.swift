import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import SimulatedHost
import TestSupport
import Testing

@testable import Query

/// Serial reads that meet writes, or each other, in one partition.
extension SharedRoundTests {
    /// The first client renews a lease. Each read that meets it must not take a round trip after all others that have.
    @Test(arguments: [false, true], [0, 1]) func serialReadsThatMeetAWriteDoNotQueue(readsOwnRow: Bool, writer: Int)
        throws
    {
        let cluster = try cluster()
        try cluster.run("INSERT INTO w (k, s) VALUES (0, 0) IF NOT EXISTS")
        try setRoundTrip(80, in: cluster)
        let (node, time) = (try #require(cluster.nodes[writer]), cluster.machines[0].host.time)
        let answers = try load(cluster, through: Array(repeating: 0, count: 32), seconds: 6, level: .serial) {
            for number in 1...7 {
                try await time.sleep(for: .milliseconds(500))
                let result = await Self.send(
                    "UPDATE w SET s = \(number), v = 1 WHERE k = 0 AND c = 0 IF s = \(number - 1)", to: node)
                #expect(try result.get().hasPrefix("true"))
            }
        } _: { client, _ in
            "SELECT s FROM w WHERE k = 0 AND c IN (0, \(readsOwnRow ? client : 0))"
        }
        #expect(answers.allSatisfy { $0.text != nil && $0.milliseconds < 10 * 80 })
        for own in Dictionary(grouping: answers, by: \.client).values {
            let values = own.map { $0.text.flatMap { Int($0) } ?? 0 }
            #expect(values == values.sorted() && values.last ?? 0 >= 5)
        }
    }

    /// The writer does not pause, and its node's queue does not keep it away from the readers.
    @Test(arguments: 1...4 as ClosedRange<UInt64>) func serialReadsOfOtherRowsShareBallots(seed: UInt64) throws {
        let cluster = try cluster(seed: seed)
        for row in 0..<24 { try cluster.run("INSERT INTO w (k, c, v, s) VALUES (0, \(row), \(row), 0)", .all) }
        try setRoundTrip(80, in: cluster)
        let (node, time) = (try #require(cluster.nodes[1]), cluster.machines[0].host.time)
        let answers = try load(cluster, through: Array(repeating: 0, count: 24), seconds: 6, level: .serial) {
            var (number, end) = (0, time.monotonicNanoseconds + 5_000_000_000)
            while time.monotonicNanoseconds < end {
                number += 1
                _ = try await Self.send("UPDATE w SET s = \(number) WHERE k = 0 IF s = \(number - 1)", to: node).get()
            }
        } _: { client, _ in
            "SELECT v, s FROM w WHERE k = 0 AND c = \(client)"
        }
        #expect(answers.allSatisfy { $0.text?.hasPrefix("\($0.client) ") == true && $0.milliseconds < 15 * 80 })
        for own in Dictionary(grouping: answers, by: \.client).values {
            let values = own.map { $0.text?.split(separator: " ").last.flatMap { Int($0) } ?? 0 }
            #expect(values == values.sorted() && values.last ?? 0 >= 5)
        }
    }

    /// Each promise could have the last decision, and together they would fill the link.
    @Test func serialReadsThatShareABallotDoNotEachFetchALargeDecision() throws {
        let cluster = try cluster()
        for row in 0..<48 { try cluster.run("INSERT INTO w (k, c, v) VALUES (0, \(row), \(row))", .all) }
        try setRoundTrip(20, in: cluster)
        let (node, time) = (try #require(cluster.nodes[1]), cluster.machines[0].host.time)
        let map = (0..<8_000).map { "\($0): \($0 &* 2_654_435_761 % 1_000_003)" }.joined(separator: ", ")
        let answers = try load(cluster, through: Array(repeating: 0, count: 48), seconds: 1, level: .serial) {
            let end = time.monotonicNanoseconds + 1_000_000_000
            while time.monotonicNanoseconds < end {
                _ = try await Self.send("UPDATE w SET m = {\(map)} WHERE k = 0 AND c = 99 IF v = null", to: node).get()
            }
        } _: { client, _ in
            "SELECT v FROM w WHERE k = 0 AND c = \(client)"
        }
        #expect(answers.allSatisfy { $0.text == "\($0.client)" && $0.milliseconds < 1_000 })
    }

    /// Together the rows are three times a send queue, and the only other replica that is up must return all of them.
    @Test(arguments: [(60, 200_000), (240, 50_000)], [false, true])
    func serialReadsOfLargeRowsDoNotOverflowALink(rows: (count: Int, byteCount: Int), hasWriter: Bool) throws {
        let cluster = try cluster()
        try cluster.change("CREATE TABLE ks.l (k int, c int, v int, b text, PRIMARY KEY (k, c))")
        let value = incompressibleText(byteCount: rows.byteCount)
        for row in 0..<rows.count {
            try cluster.run("INSERT INTO l (k, c, v, b) VALUES (0, \(row), \(row), '\(value)')", .all)
        }
        cluster.kill(2)
        cluster.world.network.defaultLink.windowByteCount = 2 << 20
        try setRoundTrip(20, in: cluster)
        let (node, time) = (try #require(cluster.nodes[1]), cluster.machines[0].host.time)
        let answers = try load(cluster, through: Array(repeating: 0, count: rows.count), seconds: 1, level: .serial) {
            let end = time.monotonicNanoseconds + 1_000_000_000
            while hasWriter, time.monotonicNanoseconds < end {
                _ = try await Self.send("UPDATE l SET v = 1 WHERE k = 0 AND c = -1 IF b = null", to: node).get()
            }
        } _: { client, _ in
            "SELECT v FROM l WHERE k = 0 AND c = \(client)"
        }
        #expect(answers.filter { $0.text != "\($0.client)" }.prefix(2).map { "\($0)" } == [])
        let traffic = try cluster.world.run { await node.group.coordination.services.messages.traffic() }
        #expect(traffic.reduce(0) { $0 + Int($1.counts.sentBytes) } > rows.count * rows.byteCount)
    }

    /// The coordinator has missed the rows, so a guest is answered only if its promises come before the host's proposal.
    @Test func serialReadsShareABallotAlthoughTheReplicasDiffer() throws {
        let cluster = try cluster()
        try cluster.change("CREATE TABLE ks.l (k int, c int, v int, b text, PRIMARY KEY (k, c))")
        let value = incompressibleText(byteCount: 20_000)
        for index in 1...2 {
            try cluster.alone(index) { cluster in
                for row in 0..<60 {
                    try cluster.run(
                        "INSERT INTO l (k, c, v, b) VALUES (0, \(row), \(row), '\(value)')", on: index, .one)
                }
            }
        }
        cluster.world.network.defaultLink.windowByteCount = 2 << 20
        cluster.world.network.defaultLink.line = SimulatedLine(bytesPerSecond: 100 << 20)
        try setRoundTrip(20, in: cluster)
        let answers = try load(cluster, through: Array(repeating: 0, count: 60), seconds: 0, level: .serial) {
            client, _ in
            "SELECT v FROM l WHERE k = 0 AND c = \(client)"
        }
        #expect(answers.filter { $0.text != "\($0.client)" || $0.milliseconds > 400 }.prefix(2).map { "\($0)" } == [])
    }

    private func incompressibleText(byteCount: Int) -> String {
        var random = SeededGenerator(seed: 1)
        return String(decoding: (0..<byteCount).map { _ in UInt8(97 + random.below(26)) }, as: UTF8.self)
    }

    /// The rows take a quarter of a second on the link, so the readers cannot fetch them again with each ballot.
    @Test func serialReadsOfHugeRowsOutlastAWriter() throws {
        let cluster = try cluster()
        try cluster.change("CREATE TABLE ks.l (k int, c int, v int, b text, PRIMARY KEY (k, c))")
        let value = incompressibleText(byteCount: 1_200_000)
        for row in 0..<5 { try cluster.run("INSERT INTO l (k, c, v, b) VALUES (0, \(row), \(row), '\(value)')", .all) }
        cluster.kill(2)
        cluster.world.network.defaultLink.windowByteCount = 2 << 20
        try setRoundTrip(20, in: cluster)
        var narrow = cluster.world.network.defaultLink
        narrow.line = SimulatedLine(bytesPerSecond: 25_000_000)
        cluster.world.network.setLink(from: cluster.machines[1], to: cluster.machines[0], narrow)
        let (node, time) = (try #require(cluster.nodes[1]), cluster.machines[0].host.time)
        let answers = try load(cluster, through: Array(repeating: 0, count: 5), seconds: 6, level: .serial) {
            let end = time.monotonicNanoseconds + 6_000_000_000
            while time.monotonicNanoseconds < end {
                _ = try await Self.send("UPDATE l SET v = 1 WHERE k = 0 AND c = -1 IF b = null", to: node).get()
            }
        } _: { client, _ in
            "SELECT v FROM l WHERE k = 0 AND c = \(client)"
        }
        #expect(answers.filter { $0.text != "\($0.client)" }.prefix(2).map { "\($0)" } == [])
    }
}
