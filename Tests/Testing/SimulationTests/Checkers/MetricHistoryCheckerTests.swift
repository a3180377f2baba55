import Simulation
import Testing

@Suite struct MetricHistoryCheckerTests {
    private func rule(_ samples: [[Int]], starts: [Int] = [1, 32]) -> Rule? {
        MetricHistoryChecker.violation(
            stored: .init(samples: [[5, 7]], starts: [1]), outage: 12..<32,
            restarted: .init(samples: samples, starts: starts), of: "node"
        )?.rule
    }

    @Test func acceptsSamplesAtTheEdgesOfAnOutage() {
        #expect(rule([[5, 7], [10, 0], [30, 0], [35, 0]]) == nil)
    }

    @Test func findsWhatIsLostOrCountedTwice() {
        #expect(rule([[35, 0]]) == .metricHistorySurvives)
        #expect(rule([[5, 14], [35, 0]]) == .metricHistorySurvives)
        #expect(rule([[5, 7], [35, 0]], starts: [32]) == .metricHistorySurvives)
    }

    @Test(arguments: [[[5, 7], [15, 0], [35, 0]], [[5, 7]], [[5, 7], [35, 0], [35, 0]]])
    func findsAFilledGapAnEndlessGapAndDuplicates(samples: [[Int]]) {
        #expect(rule(samples) == .outageIsAGap)
    }
}
