/// Interleaves the runs of a comparison, so that warm-up, compaction and other drift affect them alike.
package enum ComparisonSchedule {
    private static let turnLength: Duration = .seconds(2)
    private static let roundLimit: Int = 1_000
    private static let countedRounds: Int = 4

    /// Splits the extent of each run into turns. Every other round is reversed: A B C, C B A.
    package static func turns(of extent: BenchPlan.Extent, runCount: Int) -> [(run: Int, extent: BenchPlan.Extent)] {
        let rounds: [BenchPlan.Extent] = runCount > 1 ? parts(of: extent) : [extent]
        return rounds.enumerated().flatMap { round, part in
            (0..<runCount).map { (run: round.isMultiple(of: 2) ? $0 : runCount - 1 - $0, extent: part) }
        }
    }

    private static func parts(of extent: BenchPlan.Extent) -> [BenchPlan.Extent] {
        switch extent {
        case .duration(let whole):
            // Linear drift cancels out over an even number of rounds.
            let count: Int = min(roundLimit, 2 * max(1, Int(whole / turnLength / 2)))
            return Array(repeating: .duration(whole / count), count: count)
        case .requests(let all):
            let count: Int = min(all, countedRounds)
            return (0..<count).map { .requests(all / count + ($0 < all % count ? 1 : 0)) }
        case .steady: return [extent]
        }
    }
}
