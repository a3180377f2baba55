import Primitives
import SimulatedHost
import Storage
import Testing

@testable import NodeCore

@Suite struct DiskWatchTests {
    private struct Outcome {
        /// Whether the log counts as slow, for each quarter of a second.
        var verdicts: [Bool] = []
        var timedOutShare: Double = 0
    }

    /// Runs a log for five minutes. Each sync covers the writes that have arrived before it. Times are in milliseconds.
    private func run(writeGap: () -> Int = { 10 }, sync: (_ time: Int) -> Int) -> Outcome {
        let activity = DiskActivity()
        var watched = DiskWatch.Watched(activity: activity, name: "log", limit: .seconds(3))
        var outcome = Outcome()
        var (waiting, waits): ([Int], [Int]) = ([], [])
        var (arrival, end) = (0, -1)
        for time in 0..<300_000 {
            if time == arrival {
                waiting.append(time)
                arrival += writeGap()
            }
            if time == end { activity.end() }
            if time >= end, !waiting.isEmpty {
                activity.begin()
                end = time + sync(time)
                waits += waiting.map { end - $0 }
                waiting = []
            }
            guard time % 250 == 0 else { continue }
            watched.sample(after: .milliseconds(250))
            outcome.verdicts.append(watched.isSlow)
        }
        outcome.timedOutShare = Double(waits.count { $0 > 2_000 }) / Double(waits.count)
        return outcome
    }

    @Test(arguments: [1_020, 1_150, 1_500, 2_500]) func steadySyncsOfOverASecondAreReportedSoon(milliseconds: Int) {
        #expect(!run { _ in milliseconds }.verdicts[18...].contains(false))
    }

    @Test(arguments: [5, 400, 740]) func fasterSyncsAndOneLongOneAreNotReported(milliseconds: Int) {
        #expect(!run { $0 == 0 ? 2_500 : milliseconds }.verdicts.contains(true))
    }

    @Test(arguments: [5, 600]) func aLogThatHasRecoveredIsNoLongerReported(milliseconds: Int) {
        let verdicts = run { $0 < 20_000 ? 1_500 : milliseconds }.verdicts
        #expect(verdicts[80] && !verdicts[128...].contains(true))
    }

    @Test func aLogWhoseWritesOftenTimeOutIsReportedAtAnyRateOfWrites() {
        var checkedCount = 0
        for seed in UInt64(0)..<60 {
            var random = SeededGenerator(seed: seed)
            let (gap, rarity) = (20 << random.below(7), 1 + random.below(12))
            let (short, long) = (5 << random.below(7), 1_000 + random.below(1_500))
            var arrivals = SeededGenerator(seed: seed + 100)
            let outcome = run(
                writeGap: { 1 + arrivals.below(2 * gap) },
                sync: { _ in random.oneIn(rarity) ? long + random.below(500) : short })
            guard outcome.timedOutShare > 0.25 else { continue }
            checkedCount += 1
            let later = outcome.verdicts[80...]
            #expect(later.count { $0 } * 10 >= later.count * 8, "seed \(seed): \(later.count { $0 }) of \(later.count)")
        }
        #expect(checkedCount >= 10)
    }
}
