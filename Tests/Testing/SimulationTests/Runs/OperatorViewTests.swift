import Environment
import Simulation
import TestSupport
import Testing

extension RunTests {
    private func reportWithViews(_ run: OperatorCase, settings: [String: String] = [:]) throws -> RunReport {
        var options = OperatorOptions()
        (options.layout, options.actions, options.settings, options.hasViews) = (
            run.layout, run.actions, settings, true
        )
        return try OperatorRun(seed: run.seed, options: options).report()
    }

    @Test(
        arguments: cases(
            [OperatorCase(layout: .pair, actions: [.restore, .recreate])],
            long: [OperatorCase(layout: .many, actions: [.truncate, .replace])]))
    func viewsConvergeAfterOperations(run: OperatorCase) throws {
        let report = try reportWithViews(run)
        #expect(report.hasPassed, "\(report.text)")
    }

    #if PLANTS
    @Test(.enabled(if: isAlone && runsLongTests)) func everyPlantedBugOfViewsIsFixedByTheCheck() throws {
        guard RunTests.isChosen(.loseViewUpdate) else { return }
        InjectedBug.active = .loseViewUpdate
        defer { InjectedBug.active = nil }
        let run = OperatorCase(layout: .plain, actions: [.types])
        let starved = try reportWithViews(run, settings: ["view_check_throughput": "1B/s"])
        #expect(starved.violations.contains { $0.rule == .viewsMatchBase }, "\(starved.text)")
        let checked = try reportWithViews(
            run, settings: ["continuous_repair": "true", "continuous_repair_window": "1m"])
        #expect(checked.hasPassed, "\(checked.text)")
    }
    #endif
}
