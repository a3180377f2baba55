import Storage
import Testing

@testable import NodeCore

@Suite struct DiskWatchTests {
    /// Whether a log counts as slow at each sample after a time, if its syncs take these milliseconds in turn.
    private func verdicts(of syncs: [Int], after start: Int) -> Set<Bool> {
        let activity = DiskActivity()
        var watched = DiskWatch.Watched(activity: activity, name: "log", limit: .seconds(3))
        var found: Set<Bool> = []
        var (count, end) = (0, syncs[0])
        activity.begin()
        for time in 1...60_000 {
            if time == end {
                activity.end()
                activity.begin()
                count += 1
                end += syncs[count % syncs.count]
            }
            guard time % 250 == 0 else { continue }
            watched.sample(after: .milliseconds(250))
            if time > start { found.insert(watched.isSlow) }
        }
        return found
    }

    @Test(arguments: [[1_020], [1_150], [1_500], [2_500, 300, 400, 1_900, 700, 2_200]])
    func syncsOfOverASecondAreReportedSoonAndWithoutFlapping(syncs: [Int]) {
        #expect(verdicts(of: syncs, after: 4_500) == [true])
    }

    @Test(arguments: [[5], [600], [790], [2_000] + Array(repeating: 5, count: 100)])
    func fasterSyncsAreNotReported(syncs: [Int]) {
        #expect(verdicts(of: syncs, after: 0) == [false])
    }

    @Test(arguments: [5, 400]) func aLogThatHasRecoveredIsNoLongerReported(milliseconds: Int) {
        let syncs: [Int] = Array(repeating: 1_500, count: 10) + Array(repeating: milliseconds, count: 20_000)
        #expect(verdicts(of: syncs, after: 10_000) == [true, false])
        #expect(verdicts(of: syncs, after: 19_000) == [false])
    }
}
