import CQL
import Cluster
import Coordination
import Environment
import SimulatedHost
import Testing

@testable import Query

/// Writes whose time comes from the node, where its clock or somebody else's is or was wrong.
@Suite struct OwnTimeTests {
    private static let table = "CREATE TABLE t (k int, c int, v text, s text static, PRIMARY KEY (k, c))"

    private static func clock(of node: NodeUnderTest) throws -> SimulatedTime {
        try #require(node.node.time as? SimulatedTime)
    }

    @Test func laterChangesWinOverWhatWasWrittenBeforeTheClockWasPutBack() throws {
        let node = try NodeUnderTest(Self.table)
        let clock = try Self.clock(of: node)
        clock.jump(byMicroseconds: 3_600_000_000)
        for key in 1...5 { try node.run("INSERT INTO t (k, c, v, s) VALUES (\(key), 1, 'old', 'old')") }
        clock.jump(byMicroseconds: -3_600_000_000)
        try node.run("UPDATE t SET v = 'new' WHERE k = 1 AND c = 1")
        try node.run("DELETE FROM t WHERE k = 2 AND c = 1")
        try node.run("DELETE FROM t WHERE k = 3")
        try node.run("BEGIN BATCH UPDATE t SET s = 'new' WHERE k = 4; DELETE FROM t WHERE k = 5; APPLY BATCH")
        #expect(try node.rows("SELECT v, s FROM t WHERE k = 1") == ["'new' | 'old'"])
        #expect(try node.rows("SELECT v, s FROM t WHERE k = 2") == ["null | 'old'"])
        #expect(try node.rows("SELECT v, s FROM t WHERE k = 3") == [])
        #expect(try node.rows("SELECT v, s FROM t WHERE k = 4") == ["'old' | 'new'"])
        #expect(try node.rows("SELECT v, s FROM t WHERE k = 5") == [])
    }

    @Test(arguments: ["k = 1", "k = 1 AND c > 0"])
    func aConditionalBatchDeletesRowsFromBeforeTheClockWasSetBack(range: String) throws {
        let node = try NodeUnderTest(Self.table)
        let clock = try Self.clock(of: node)
        clock.jump(byMicroseconds: 3_600_000_000)
        try node.run("INSERT INTO t (k, c, v) VALUES (1, 1, 'old') IF NOT EXISTS")
        clock.jump(byMicroseconds: -3_600_000_000)
        let insert = "INSERT INTO t (k, c) VALUES (1, 0) IF NOT EXISTS"
        #expect(try node.row("BEGIN BATCH \(insert); DELETE FROM t WHERE \(range); APPLY BATCH") == "true")
        #expect(try node.rows("SELECT v FROM t WHERE k = 1 AND c = 1") == [])
    }

    @Test func aClockThatWasPutBackCostsOtherRowsNothing() throws {
        let node = try NodeUnderTest(Self.table)
        let clock = try Self.clock(of: node)
        clock.jump(byMicroseconds: 3_600_000_000)
        try node.run("INSERT INTO t (k, c, v) VALUES (1, 1, 'old')")
        clock.jump(byMicroseconds: -3_600_000_000)
        try node.run("INSERT INTO t (k, c, v) VALUES (1, 2, 'first')")
        let now: Int64 = clock.wallMicroseconds + 1_000
        try node.run("UPDATE t USING TIMESTAMP \(now) SET v = 'second' WHERE k = 1 AND c = 2")
        #expect(try node.rows("SELECT v FROM t WHERE k = 1") == ["'old'", "'second'"])
    }

    @Test func aConditionOnARowFromTheFutureWinsThereAndMovesNoOtherTime() throws {
        let node = try NodeUnderTest(Self.table)
        let clock = try Self.clock(of: node)
        let ahead: Int64 = clock.wallMicroseconds + 20_000_000
        try node.run("INSERT INTO t (k, c, v, s) VALUES (1, 1, 'x', 'x') USING TIMESTAMP \(ahead)")
        #expect(try node.row("UPDATE t SET v = 'y' WHERE k = 1 AND c = 1 IF v = 'x'") == "true")
        #expect(try node.rows("SELECT v FROM t WHERE k = 1") == ["'y'"])
        for place in ["k = 1 AND c = 2", "k = 2 AND c = 1"] {
            let values: String = place.filter(\.isNumber).map(String.init).joined(separator: ", ")
            #expect(try node.row("INSERT INTO t (k, c, v) VALUES (\(values), 'first') IF NOT EXISTS") == "true")
            let now: Int64 = clock.wallMicroseconds + 1_000
            try node.run("UPDATE t USING TIMESTAMP \(now) SET v = 'second' WHERE \(place)")
            #expect(try node.row("SELECT v FROM t WHERE \(place)") == "'second'")
        }
    }

    @Test func aNodeWhoseClockMostOthersKnowToBeWrongGivesNoTimes() throws {
        let node = try NodeUnderTest(Self.table, "CREATE TABLE counts (k int PRIMARY KEY, n counter)")
        var skew = ClockSkew()
        skew.isOutvoted = true
        skew.aheadMicroseconds = 600_000_000
        node.group.executors[0].coordination.view.clock.data.apply(skew)
        let insert = "INSERT INTO t (k, c, v) VALUES (1, 1, 'x')"
        for statement in [insert, insert + " IF NOT EXISTS", "BEGIN BATCH \(insert); APPLY BATCH"] {
            guard case .overloaded(let message) = node.refusal(statement) else {
                Issue.record("\(statement) is not refused")
                continue
            }
            #expect(message.contains("clock is 10 minutes ahead"))
        }
        try node.run(insert + " USING TIMESTAMP 5")
        try node.run("UPDATE counts SET n = n + 1 WHERE k = 1")
        #expect(try node.row("SELECT v, writetime(v) FROM t") == "'x' | 5")
        node.group.executors[0].coordination.view.clock.data.apply(ClockSkew())
        #expect(node.refusal(insert) == nil)
    }
}
