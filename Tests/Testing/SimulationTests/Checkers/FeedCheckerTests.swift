import Simulation
import Testing

@Suite struct FeedCheckerTests {
    private let caughtUp: ObservedChange = ObservedChange(
        "progress", details: #"{"caught_up": true}"#, timeMilliseconds: 20)

    private func change(
        _ number: Int = 5, timestamp: Int = 7, id: String = "a", data: String = #"{"v": 5}"#, after: String? = nil
    ) -> ObservedChange {
        ObservedChange(
            "update", key: #"{"p": 0, "c": \#(number)}"#,
            details: #"{"cells": [{"column": "v", "value": \#(number), "timestamp": \#(timestamp)}]}"#, id: id,
            timeMilliseconds: 10, data: data, after: after)
    }

    /// The rules that a result breaks. Write 5 is acknowledged at moment 3, and earlier ones were truncated.
    private func broken(
        by rows: [ObservedChange], from start: FeedCursor.Start = .oldest, in table: FeedTable = .rows, asked: Int = 4,
        isFaultFree: Bool = true
    )
        -> [Rule]
    {
        var checker: FeedChecker = FeedChecker(firstNumber: 5)
        var write: FeedWrite = FeedWrite(5, .update, in: table, partition: 0)
        (write.timestamp, checker.isFaultFree) = (7, isFaultFree)
        checker.writeStarted(write, at: Moment(sequence: 1))
        checker.writeSucceeded(write, at: Moment(sequence: 3))
        var cursor: FeedCursor = FeedCursor(table, from: start)
        for row in rows { checker.received(row, by: &cursor, during: Moment(sequence: asked)...Moment(sequence: 9)) }
        return checker.violations.map(\.rule)
    }

    @Test func aReaderThatHasCaughtUpNeedsWhatWasAcknowledgedBefore() {
        #expect(broken(by: [change(), caughtUp]).isEmpty)
        #expect(broken(by: [caughtUp]) == [.feedIsComplete])
        #expect(broken(by: [caughtUp], from: .snapshot) == [.feedIsComplete])
        #expect(broken(by: [caughtUp], from: .now).isEmpty)
        #expect(broken(by: [caughtUp], asked: 2).isEmpty)
    }

    @Test func aDuplicateNeedsAFaultAndTheSameID() {
        #expect(broken(by: [change(), change()]) == [.changesArriveOnce])
        #expect(broken(by: [change(), change()], isFaultFree: false).isEmpty)
        #expect(broken(by: [change(), change(id: "b")], isFaultFree: false) == [.changesKeepTheirIDs])
    }

    @Test func aChangeMatchesAWrite() {
        #expect(broken(by: [change(timestamp: 8)]) == [.feedShowsWrites])
        #expect(broken(by: [change(6)]) == [.feedShowsWrites])
        #expect(broken(by: [change(data: "{}")]) == [.feedShowsWrites])
        #expect(broken(by: [change()], in: .images) == [.feedShowsWrites])
        #expect(broken(by: [change(after: #"{"v": 5}"#)], in: .images).isEmpty)
    }

    @Test(arguments: [(1, [Rule]()), (0, [.feedShowsWrites])])
    func theShardsOfACounterIncludeItsUpdate(count: Int, expected: [Rule]) {
        let total = #"{"column": "total", "value": 1, "shards": [{"id": "a", "clock": "01", "count": \#(count)}]}"#
        let row = ObservedChange(
            "update", key: #"{"p": 0, "c": 5}"#, details: #"{"cells": [\#(total), {"column": "n0", "value": 5}]}"#,
            id: "a", timeMilliseconds: 10, data: #"{"total": 1, "n0": 5}"#)
        #expect(broken(by: [row], in: .counters) == expected)
    }

    @Test(arguments: [true, false]) func aFailedRequestNeedsAFault(isFaultFree: Bool) {
        var checker: FeedChecker = FeedChecker()
        checker.isFaultFree = isFaultFree
        checker.writeFailed(FeedWrite(1, .insert, in: .rows, partition: 0), because: "Timed out")
        _ = checker.readFailed(FeedCursor(.rows, from: .now), because: "Timed out", wallMilliseconds: 0)
        let expected: [Rule] = isFaultFree ? [.readersDoNotBlockWrites, .feedResumes] : []
        #expect(checker.violations.map(\.rule) == expected)
    }

    @Test func expiryIsNeverASilentGap() {
        var checker: FeedChecker = FeedChecker()
        var cursor: FeedCursor = FeedCursor(.brief, from: .oldest)
        let write: FeedWrite = FeedWrite(1, .insert, in: .brief, partition: 0)
        checker.received(caughtUp, by: &cursor, during: Moment(sequence: 1)...Moment(sequence: 2))
        checker.writeStarted(write, at: Moment(sequence: 3))
        checker.writeSucceeded(write, at: Moment(sequence: 4))
        checker.received(caughtUp, by: &cursor, during: Moment(sequence: 5)...Moment(sequence: 6))
        #expect(checker.violations.map(\.rule) == [.feedIsComplete])
    }

    @Test func noChangeIsBehindAProgressRow() {
        #expect(broken(by: [caughtUp, change()], asked: 2) == [.feedResumes])
    }

    @Test func aTruncationSeparatesOldAndNewWrites() {
        let truncation: ObservedChange = ObservedChange("truncate", timeMilliseconds: 10)
        #expect(broken(by: [change(4), truncation, change(), caughtUp]).isEmpty)
        #expect(broken(by: [change(4), change(), caughtUp]) == [.feedShowsWrites])
        #expect(broken(by: [change(), truncation]) == [.feedShowsWrites])
    }

    @Test(arguments: [Int64(2_999), 3_000]) func aPositionExpiresOnlyAfterTheRetention(age: Int64) {
        var checker: FeedChecker = FeedChecker()
        _ = checker.readFailed(
            FeedCursor(.brief, from: .now), because: "The position has expired", wallMilliseconds: age)
        let expected: [Rule] = age < 3_000 ? [.changesAreRetained] : []
        #expect(checker.violations.map(\.rule) == expected)
    }
}
