import Storage
import Testing

@testable import NodeCore

@Suite struct DiskWatchTests {
    /// Whether a log whose syncs all take so long counts as slow, at each sample after the first 20 seconds.
    private func verdicts(syncMilliseconds: Int) -> Set<Bool> {
        let activity = DiskActivity()
        var watched = DiskWatch.Watched(activity: activity, name: "log", limit: .seconds(3))
        var found: Set<Bool> = []
        activity.begin()
        for time in 1...60_000 {
            if time % syncMilliseconds == 0 {
                activity.end()
                activity.begin()
            }
            guard time % 250 == 0 else { continue }
            watched.sample(after: .milliseconds(250))
            if time > 20_000 { found.insert(watched.slowRun >= watched.limit) }
        }
        return found
    }

    @Test(arguments: [(600, false), (990, false), (1_030, true), (1_150, true), (1_200, true), (1_500, true)])
    func syncsOfOverASecondAreReportedWithoutFlapping(milliseconds: Int, isSlow: Bool) {
        #expect(verdicts(syncMilliseconds: milliseconds) == [isSlow])
    }
}
