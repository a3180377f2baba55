import Environment
import Simulation
import TestSupport
import Testing

extension RunTests {
    /// Readers at node 2 cannot ask node 1 which changes it is sending, and those reach node 3 late.
    private static let lateChanges: FaultPlan = FaultPlan(
        [Fault.oneWay(from: 0, to: 1), .oneWay(from: 1, to: 0), .slowLink(0, 2, milliseconds: 300)].map {
            FaultEvent(startMilliseconds: 200, durationMilliseconds: 5_800, fault: $0)
        })

    private func reportWithChanges(seed: UInt64, plan: FaultPlan?) throws -> RunReport {
        var options: RunOptions = RunOptions()
        (options.nodeCount, options.layout, options.lengthMilliseconds) = (3, .plain, 6_000)
        (options.workloads, options.plan, options.keepsLines) = ([.changes], plan, true)
        return try SimulationRun(seed: seed, options: options).report()
    }

    @Test func feedsAreExactWithoutFaults() throws {
        let report: RunReport = try reportWithChanges(seed: 1, plan: FaultPlan([]))
        #expect(report.hasPassed, "\(report.text)")
        for outcome in ["→ insert", "→ delete", "→ snapshot", "→ not applied", "The position has expired"] {
            let hasOccurred: Bool = report.lines.contains { $0.contains(outcome) }
            #expect(hasOccurred, "\(outcome)")
        }
    }

    @Test(arguments: seeds(1, long: 2)) func feedsAreCompleteUnderFaults(seed: UInt64) throws {
        let report: RunReport = try reportWithChanges(seed: seed, plan: nil)
        #expect(report.hasPassed, "\(report.text)")
    }

    @Test func feedsAreExactWithWrongClocks() throws {
        let plan: FaultPlan = FaultPlan([
            FaultEvent(
                startMilliseconds: 500, durationMilliseconds: 4_000, fault: .clockJump(node: 0, milliseconds: -2_000)),
            FaultEvent(
                startMilliseconds: 2_000, durationMilliseconds: 2_000, fault: .clockJump(node: 1, milliseconds: 60_000)),
        ])
        let report: RunReport = try reportWithChanges(seed: 1, plan: plan)
        #expect(report.hasPassed, "\(report.text)")
    }

    @Test func lateChangesReachTheirReaders() throws {
        let report: RunReport = try reportWithChanges(seed: 4, plan: RunTests.lateChanges)
        #expect(report.hasPassed, "\(report.text)")
    }

    @Test(.enabled(if: runsLongTests)) func feedsAreCompleteAfterOperations() throws {
        var options: OperatorOptions = OperatorOptions()
        (options.layout, options.actions, options.workloads) = (.plain, [.join, .replication], [.changes])
        let report: RunReport = try OperatorRun(seed: 1, options: options).report()
        #expect(report.hasPassed, "\(report.text)")
    }

    #if PLANTS
    @Test(.enabled(if: isAlone && runsLongTests)) func everyPlantedBugOfChangeFeedsIsFound() throws {
        guard RunTests.isChosen(.storeChangeBehindClosedTime) else { return }
        InjectedBug.active = .storeChangeBehindClosedTime
        defer { InjectedBug.active = nil }
        for seed: UInt64 in 1...24 {
            let report: RunReport = try reportWithChanges(seed: seed, plan: RunTests.lateChanges)
            if report.violations.contains(where: { $0.rule == .feedIsComplete }) { return }
        }
        Issue.record("No reader missed a late change")
    }
    #endif
}
