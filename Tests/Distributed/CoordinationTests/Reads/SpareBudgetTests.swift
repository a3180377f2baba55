import Coordination
import Testing

@Suite struct SpareBudgetTests {
    private func spareCount(requestCount: Int, isForLaggard: Bool) -> Int {
        var budget = SpareBudget()
        return (0..<requestCount).count { _ in
            budget.earn()
            return budget.admits(isForLaggard: isForLaggard)
        }
    }

    @Test func ifEveryRequestIsLateOneInFortyGetsASpareAfterABurstOfTen() {
        #expect(spareCount(requestCount: 4_001, isForLaggard: false) == 110)
    }

    @Test func sparesForALaggardHaveNoLimit() {
        #expect(spareCount(requestCount: 4_000, isForLaggard: true) == 4_000)
    }
}
