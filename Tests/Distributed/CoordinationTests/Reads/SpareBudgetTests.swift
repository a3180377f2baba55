import Coordination
import Testing

@Suite struct SpareBudgetTests {
    private func spareCount(requestCount: Int, isForLaggard: Bool, shardCount: Int = 1) -> Int {
        var budget = SpareBudget(shardCount: shardCount)
        return (0..<requestCount).count { _ in
            budget.earn()
            return budget.admits(isForLaggard: isForLaggard)
        }
    }

    @Test func ifEveryRequestIsLateOneInFiftyGetsASpareAfterABurst() {
        #expect(spareCount(requestCount: 4_001, isForLaggard: false) == 88)
        #expect(spareCount(requestCount: 4_001, isForLaggard: false, shardCount: 16) == 82)
    }

    @Test func longReadsPayForTheirSparesInTime() {
        var budget = SpareBudget(shardCount: 1)
        let count = (0..<1_000).count { _ in
            for _ in 0..<60 { budget.earn(nanoseconds: 100_000) }
            let hasSpare = budget.admits(nanoseconds: 25_000_000)
            budget.earn(nanoseconds: 80_000_000, uncharged: hasSpare ? 55_000_000 : 0)
            return hasSpare
        }
        #expect((20...25).contains(count))
    }

    @Test func sparesForALaggardHaveNoLimit() {
        #expect(spareCount(requestCount: 4_000, isForLaggard: true) == 4_000)
    }
}
