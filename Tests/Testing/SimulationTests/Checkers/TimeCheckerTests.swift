import SimulatedHost
import Simulation
import Testing

/// Which of two writes has to win, by what the clocks have shown.
@Suite struct TimeCheckerTests {
    private static let second: UInt64 = 1_000_000_000

    /// Clocks that were ahead by so many milliseconds all the time.
    private static func clocks(_ milliseconds: [Int]) -> [WallClockRecord] {
        milliseconds.map { milliseconds in
            var record = WallClockRecord()
            record.note(SimulatedTime.startMicroseconds + Int64(milliseconds) * 1_000, at: 0)
            return record
        }
    }

    /// The first write at node 0 and the second one at node 1.
    private static func pair(_ second: WritePair.Time, pauseMilliseconds: UInt64, isSeen: Bool = false) -> WritePair {
        let end: UInt64 = 5 * Self.second
        let next: UInt64 = end + pauseMilliseconds * 1_000_000
        return WritePair(
            WritePair.Write(.own, node: 0, started: end - 1, ended: end),
            WritePair.Write(second, node: 1, started: next, ended: next + 1), isSeen: isSeen)
    }

    @Test func aLaterWriteThatIsNotSeenIsAViolationWhereClocksAreRight() {
        let checker = TimeChecker(Self.clocks([0, 0, 0]), isQuiet: false)
        for time in [WritePair.Time.sent, .own, .decided] {
            #expect(checker.violation(Self.pair(time, pauseMilliseconds: 0), of: "row")?.rule == .laterWriteWins)
            #expect(checker.violation(Self.pair(time, pauseMilliseconds: 0, isSeen: true), of: "row") == nil)
        }
    }

    @Test func aFarClockOfAThirdNodeExcusesNobody() {
        let checker = TimeChecker(Self.clocks([0, 0, 30_000]), isQuiet: false)
        #expect(checker.mustWin(Self.pair(.sent, pauseMilliseconds: 0)))
        #expect(checker.mustWin(Self.pair(.own, pauseMilliseconds: 0)))
    }

    @Test func anEarlierWriteAtANodeThatIsFarAheadMayWinUnlessItWasSeen() {
        let checker = TimeChecker(Self.clocks([30_000, 0, 0]), isQuiet: false)
        #expect(!checker.mustWin(Self.pair(.sent, pauseMilliseconds: 2_000)))
        #expect(!checker.mustWin(Self.pair(.own, pauseMilliseconds: 2_000)))
        #expect(checker.mustWin(Self.pair(.decided, pauseMilliseconds: 0)))
    }

    @Test func smallDifferencesCountAfterARestOrWhereNothingElseIsWrong() {
        let clocks: [WallClockRecord] = Self.clocks([300, 0, 0])
        for time in [WritePair.Time.sent, .own] {
            #expect(!TimeChecker(clocks, isQuiet: false).mustWin(Self.pair(time, pauseMilliseconds: 0)))
            #expect(TimeChecker(clocks, isQuiet: false).mustWin(Self.pair(time, pauseMilliseconds: 1_100)))
            #expect(TimeChecker(clocks, isQuiet: true).mustWin(Self.pair(time, pauseMilliseconds: 0)))
        }
    }
}
