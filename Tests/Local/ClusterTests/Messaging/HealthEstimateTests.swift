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

    @Test(arguments: [false, true]) func aRequestThatHasJustBeenSentIsNoYardstick(hasHistory: Bool) {
        var (waiting, answered, times) = (HealthEstimate(), HealthEstimate(), ResponseTimes())
        if hasHistory { waiting.add(answers(.write, 400), at: 0) }
        times.addWait(.write, for: 50 * Self.millisecond)
        waiting.add(times, at: 10 * Self.second)
        answered.add(answers(.write, 400), at: 10 * Self.second)
        #expect(lag(of: answered, behind: waiting, atSecond: 10) == 0)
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
        #expect(sick.probeUrgency(at: 5 * Self.second) == 16 * 16 && sick.probeUrgency(at: 20 * Self.second) == 19)
    }

    @Test func aDistantNodeRanksLastForTenSecondsAfterAnIncident() {
        var (lossy, steady) = (estimate(answers(.read, 280)), HealthEstimate())
        for (time, expected) in [(9, 155), (19, 155), (20, 0)] as [(UInt64, UInt64)] {
            let now = time * Self.second
            lossy.add(answers(.read, 80), at: now)
            steady.add(answers(.read, 80), at: now)
            var best = PeerCondition.Yardstick()
            for estimate in [lossy, steady] { best.include(estimate.condition(at: now)) }
            #expect(lossy.condition(at: now).lag(behind: best) == 0)
            #expect(lossy.condition(at: now).unsteadiness(beside: best) == expected * Self.millisecond)
        }
    }

    @Test(arguments: [(0, 493), (500, 0)] as [(UInt64, UInt64)])
    func probesKeepASlowLinkFromGettingWritesAgain(diskMilliseconds: UInt64, lagMilliseconds: UInt64) {
        var (slow, fast) = (estimate(answers(.write, 500)), HealthEstimate())
        var probe = answers(.read, 500)
        probe.addDiskWait(diskMilliseconds * Self.millisecond)
        let later = 20 * Self.second
        slow.add(probe, at: later)
        fast.add(answers(.write, 1), at: later)
        var best = PeerCondition.Yardstick()
        for estimate in [slow, fast] { best.include(estimate.condition(at: later)) }
        #expect(slow.condition(at: later).writeLag(behind: best) == lagMilliseconds * Self.millisecond)
        slow.add(answers(.write, 1), at: later)
        #expect(slow.condition(at: later).writeLag(behind: best) == 0)
    }

    @Test func aNodeWithoutWritesIsAYardstickOnlyWhereItCanBeTried() {
        let (slow, untried) = (estimate(answers(.write, 107)), estimate(answers(.read, 1)))
        var best = PeerCondition.Yardstick()
        best.includeEvenIfUntried(untried.condition(at: 0))
        #expect(slow.condition(at: 0).lag(behind: best) == 100 * Self.millisecond)
        #expect(lag(of: slow, behind: untried) == 0)
    }

    @Test func aDistantNodeIsProbedLessUrgentlyThanOneThatHasSlowed() {
        #expect(estimate(answers(.read, 80)).probeUrgency(at: Self.second) == 4)
        #expect(estimate(answers(.read, 1), answers(.read, 80)).probeUrgency(at: Self.second) == 64)
    }

    @Test func anOldReadingOfADiskIsNoYardstick() {
        var (fast, slow) = (ResponseTimes(), ResponseTimes())
        fast.addDiskWait(0)
        slow.addDiskWait(61 * Self.millisecond)
        for (second, expected) in [(1, 60), (4, 0)] as [(UInt64, UInt64)] {
            var busy = HealthEstimate()
            busy.add(slow, at: second * Self.second)
            #expect(lag(of: busy, behind: estimate(fast), atSecond: second) == expected * Self.millisecond)
        }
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
