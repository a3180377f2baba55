import Cluster
import Testing

@Suite struct HealthEstimateTests {
    private static let millisecond: UInt64 = 1_000_000
    private static let second: UInt64 = 1_000_000_000

    private func answers(_ kind: RequestClass, _ milliseconds: UInt64...) -> ResponseTimes {
        var times = ResponseTimes()
        for count in milliseconds { times.addAnswer(kind, after: count * Self.millisecond) }
        return times
    }

    private func estimate(_ reports: ResponseTimes...) -> HealthEstimate {
        var estimate = HealthEstimate()
        for times in reports { estimate.add(times, at: 0) }
        return estimate
    }

    private func lag(of slow: HealthEstimate, behind fast: HealthEstimate, atSecond time: UInt64 = 0) -> UInt64 {
        var best = PeerCondition.Yardstick()
        for estimate in [slow, fast] { best.include(estimate.condition(at: time * Self.second)) }
        return slow.condition(at: time * Self.second).lag(behind: best)
    }

    @Test func fastReadsDoNotHideSlowWrites() {
        let sick = estimate(answers(.read, 1, 1, 1, 1), answers(.write, 300))
        #expect(lag(of: sick, behind: estimate(answers(.read, 1), answers(.write, 5))) == 285 * Self.millisecond)
    }

    @Test func nodesThatAreEquallySlowHaveNoLag() {
        #expect(lag(of: estimate(answers(.read, 700)), behind: estimate(answers(.read, 400))) == 0)
    }

    @Test func aNodeWithoutSamplesIsNoYardstick() {
        #expect(lag(of: estimate(answers(.read, 80)), behind: HealthEstimate()) == 0)
    }

    @Test func theWritesOfANodeWithoutReadsAreAYardstickForProbes() {
        #expect(lag(of: estimate(answers(.read, 261)), behind: estimate(answers(.write, 80))) == 100 * Self.millisecond)
    }

    @Test func aMissingAnswerCountsWithItsWait() {
        var times = ResponseTimes()
        times.addWait(.read, for: 103 * Self.millisecond)
        #expect(lag(of: estimate(times), behind: estimate(answers(.read, 1))) == 100 * Self.millisecond)
    }

    @Test func aNodeStaysSlowBetweenItsPausesAndRecoversWithinTwentySeconds() {
        var sick = estimate(answers(.read, 60_000))
        sick.add(answers(.read, 0), at: Self.second)
        let healthy = estimate(answers(.read, 0))
        #expect(lag(of: sick, behind: healthy, atSecond: 5) > PeerCondition.farBehindNanoseconds)
        #expect(lag(of: sick, behind: healthy, atSecond: 20) == 0)
        #expect(sick.needsProbe(at: 5 * Self.second) && !sick.needsProbe(at: 20 * Self.second))
    }

    @Test func aNodeIsSilentOnlyUntilItAnswersAnything() {
        var missing = ResponseTimes()
        missing.addWait(.write, for: Self.second)
        var sick = estimate(missing)
        #expect(sick.condition(at: 0).isSilent)
        sick.add(answers(.read, 1), at: 1)
        sick.add(missing, at: 2)
        #expect(!sick.condition(at: 2).isSilent)
    }
}
