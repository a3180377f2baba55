import Simulation
import Testing

/// Tables are restored to the seconds 10 to 12, and read in second 20.
@Suite struct RestoreCheckerTests {
    private typealias Change = RestoreChecker.Change

    private func change(_ action: RestoreChecker.Action, at second: Int64, isKnown: Bool = true) -> Change {
        Change(action, sent: second * 1_000_000, acknowledged: isKnown ? second * 1_000_000 + 1 : .max)
    }

    /// The value is also the timestamp.
    private func write(_ value: Int, at second: Int64, ttl: Int64 = 0, isKnown: Bool = true) -> Change {
        change(.write(row: 1, value: value, timestamp: Int64(value), ttlSeconds: ttl), at: second, isKnown: isKnown)
    }

    private func checker(_ changes: [Change]) -> RestoreChecker {
        RestoreChecker(changes, point: 10_000_000...12_000_000, subject: "table")
    }

    private func rule(_ changes: [Change], found value: Int?, timestamp: Int64? = nil, ttl: Int64 = 0) -> Rule? {
        var rows: [Int: RestoreChecker.Cell] = [:]
        rows[1] = value.map { RestoreChecker.Cell(value: $0, timestamp: timestamp ?? Int64($0), ttlSeconds: ttl) }
        return checker(changes).violation(rows: rows, reading: 20_000_000...20_000_001)?.rule
    }

    @Test func theAcknowledgedWriteWithTheHighestTimestampIsRequired() {
        let changes: [Change] = [write(2, at: 1), write(1, at: 2)]
        #expect(rule(changes, found: 2) == nil)
        #expect(rule(changes, found: 1) == .restoreIsComplete)
        #expect(rule(changes, found: nil) == .restoreIsComplete)
        #expect(rule(changes, found: 2, timestamp: 3) == .restoreIsExact)
        #expect(rule([], found: 2) == .restoreIsExact)
    }

    @Test func unknownAndConcurrentWritesAreOptionalAndLaterOnesAreForbidden() {
        let changes: [Change] = [write(1, at: 1, isKnown: false), write(2, at: 11), write(3, at: 13)]
        for value in [nil, 1, 2] { #expect(rule(changes, found: value) == nil) }
        #expect(rule(changes, found: 3) == .restoreIsExact)
    }

    @Test(arguments: [RestoreChecker.Action.truncate, .delete(rows: 0...2, timestamp: 2)])
    func onlyEarlierDeletionsAreRestored(deletion: RestoreChecker.Action) {
        #expect(rule([write(1, at: 1), change(deletion, at: 2)], found: 1) == .nothingDeletedReturns)
        #expect(rule([write(1, at: 1), change(deletion, at: 13)], found: nil) == .restoreIsComplete)
        #expect(rule([change(deletion, at: 2), write(3, at: 3)], found: nil) == .restoreIsComplete)
        for value in [nil, 1] { #expect(rule([write(1, at: 1), change(deletion, at: 11)], found: value) == nil) }
    }

    @Test func expiryTimesAreKept() {
        #expect(rule([write(1, at: 1, ttl: 100)], found: 1, ttl: 81) == nil)
        for ttl: Int64 in [0, 80, 82] {
            #expect(rule([write(1, at: 1, ttl: 100)], found: 1, ttl: ttl) == .restoreIsExact)
        }
        #expect(rule([write(1, at: 1, ttl: 19)], found: nil) == nil)
        #expect(rule([write(1, at: 1, ttl: 20)], found: nil) == .restoreIsComplete)
    }

    @Test func eachEarlierIncrementCountsOnce() {
        let changes: [Change] = [(1, 1), (10, 11), (100, 13)].map { change(.add(counter: 1, amount: $0), at: $1) }
        let accepted: [Int64] = (0...111).filter { checker(changes).violation(counters: [1: $0]) == nil }
        #expect(accepted == [1, 11])
        #expect(checker(changes).violation(counters: [:])?.rule == .counterIsExact)
    }
}
