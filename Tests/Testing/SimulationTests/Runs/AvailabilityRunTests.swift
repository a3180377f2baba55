import Environment
import Simulation
import TestSupport
import Testing

@Suite struct AvailabilityRunTests {
    static let situations = cases(
        [AvailabilityRun.Situation.hungCoordinator, .slowLink, .overloaded, .fullRegion, .rackInDecommission],
        long: [
            .pauses, .packetLoss, .oneWayLink, .slowDisk, .hungDisk, .healthy, .slowRegion, .hungRegion, .slowRelay,
            .slowLinkInScans, .slowViewReplica, .cutRelay, .slowBesideRegion, .sickDiskInScans, .crawlingDisk,
            .allDisksSlow, .viewDeletions, .slowDiskInPaxos, .rackInJoin, .rackInMove, .rackInReplacement, .mixed,
        ])

    @Test(arguments: situations) func answersComeWithinTheirBudgets(situation: AvailabilityRun.Situation) throws {
        let report = try AvailabilityRun(seed: 1, situation: situation).report()
        #expect(report.hasPassed, "\(report.text)")
        #expect(report.operationCount > (situation == .viewDeletions ? 250 : 1_000))
    }

    /// In each, a replica in one of two datacenters loses packets, or one that only scans reach.
    @Test(arguments: cases([117 as UInt64], long: [9, 26, 145, 284])) func aLossyReplicaIsAvoided(seed: UInt64) throws {
        let report = try AvailabilityRun(seed: seed, situation: .mixed).report()
        #expect(report.hasPassed, "\(report.text)")
    }

    /// This seed sent 3.5% extra requests when each shard had a burst of its own.
    @Test func manyShardsDoNotMultiplyTheBurstOfSpares() throws {
        let report = try AvailabilityRun(seed: 3012, situation: .overloaded).report()
        #expect(report.hasPassed, "\(report.text)")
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
