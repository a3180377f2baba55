import Testing

@testable import Query

@Suite struct PageForecastTests {
    /// The requests that are tried, of so many whose pages fit or not.
    private func tries(of count: Int, fits: (Int) -> Bool) -> [Int] {
        var forecast = PageForecast()
        return (0..<count).filter { number in
            guard forecast.isWorthTrying() else { return false }
            if fits(number) { forecast.recordHit() } else { forecast.recordMiss() }
            return true
        }
    }

    @Test func pagesThatNeverFitAreTriedEverMoreRarely() {
        #expect(tries(of: 100) { _ in false } == [0, 1, 2, 4, 8, 16, 32, 64, 96])
    }

    @Test func largePagesAmongSmallOnesKeepNoneFromBeingTried() {
        #expect(tries(of: 100) { $0 % 3 == 0 } == Array(0..<100))
    }

    @Test func oneThatFitsEndsThePauses() {
        #expect(tries(of: 70) { $0 >= 40 && $0 != 66 } == [0, 1, 2, 4, 8, 16, 32] + Array(64..<70))
    }
}
