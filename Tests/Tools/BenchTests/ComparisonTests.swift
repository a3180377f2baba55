import Bench
import LoadGeneration
import Testing

@Suite struct ComparisonTests {
    @Test func runsTakeTurnsInAlternatingOrder() {
        let turns = ComparisonSchedule.turns(of: .duration(.seconds(8)), runCount: 3)
        #expect(turns.map(\.run) == [0, 1, 2, 2, 1, 0, 0, 1, 2, 2, 1, 0])
        #expect(turns.allSatisfy { $0.extent == .duration(.seconds(2)) })
        #expect(ComparisonSchedule.turns(of: .requests(9), runCount: 1).map(\.extent) == [.requests(9)])
        #expect(ComparisonSchedule.turns(of: .requests(1), runCount: 2).map(\.extent) == [.requests(1), .requests(1)])
    }

    @Test func whatCannotBeComparedIsRefused() throws {
        var plan = BenchPlan(.read)
        for levels in ["", "ONE,", "ONE,one", "ONE,SERIAL"] {
            #expect(throws: BenchError.self) { try plan.setLevels(levels) }
        }
        (plan.rate, plan.lastRate) = (1, 2)
        try plan.validate()
        #expect(throws: BenchError.self) { try plan.validate(clusterCount: 2) }
    }

    @Test func theTableHasAColumnForEachRunAndCommonWarningsOnce() {
        var (one, all) = (BenchReportTests.report(), BenchReportTests.report(requests: 0))
        (one.name, one.warnings, all.name, all.warnings) = ("ONE", ["Both."], "ALL", ["Both.", "Own."])
        let expected = """
                                      ONE    ALL
            requests/s                500      0
              relative               1.00   0.00
            p50 latency ms          0.010      -
            p99 latency ms          0.030      -
            p99.9 latency ms        0.040      -
            server CPU µs/request     3.0      -
            errors                      0      0
            warning: Both.
            warning: ALL: Own.

            """
        #expect(ComparisonText.text([one, all]).hasSuffix(expected))
    }
}
