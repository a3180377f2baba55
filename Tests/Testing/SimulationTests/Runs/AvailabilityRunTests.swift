import Environment
import Simulation
import TestSupport
import Testing

@Suite struct AvailabilityRunTests {
    static let situations = cases(
        [AvailabilityRun.Situation.hungCoordinator, .slowLink, .overloaded, .fullRegion, .rackInDecommission],
        long: [
            .pauses, .packetLoss, .oneWayLink, .slowDisk, .hungDisk, .healthy, .slowRegion, .hungRegion, .slowRelay,
            .slowLinkInScans, .slowViewReplica,
            .rackInJoin, .rackInMove, .rackInReplacement,
        ])

    @Test(arguments: situations) func answersComeWithinTheirBudgets(situation: AvailabilityRun.Situation) throws {
        let report = try AvailabilityRun(seed: 1, situation: situation).report()
        #expect(report.hasPassed, "\(report.text)")
        #expect(report.operationCount > 1_000)
    }

    #if PLANTS
    @Test(
        .enabled(if: RunTests.isAlone),
        arguments: cases(
            [
                (
                    InjectedBug.pendingRaisesQuorum, AvailabilityRun.Situation.rackInDecommission,
                    Rule.healthyQuorumAnswers
                )
            ],
            long: [
                (.ignoreMissingAnswers, .slowLink, .sickIsNoWorseThanDead),
                (.overlookHungDisk, .hungCoordinator, .healthyQuorumAnswers),
                (.backlogHoldsWindow, .fullRegion, .localWritesKeepTheirPace),
            ]))
    func everyPlantedBugOfAvailabilityIsFound(plant: InjectedBug, situation: AvailabilityRun.Situation, rule: Rule)
        throws
    {
        guard RunTests.isChosen(plant) else { return }
        InjectedBug.active = plant
        defer { InjectedBug.active = nil }
        let report = try AvailabilityRun(seed: 1, situation: situation).report()
        #expect(report.violations.contains { $0.rule == rule }, "\(report.text)")
    }
    #endif
}
