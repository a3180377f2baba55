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

    @Test func sparesForALaggardHaveNoLimit() {
        #expect(spareCount(requestCount: 4_000, isForLaggard: true) == 4_000)
    }
}
