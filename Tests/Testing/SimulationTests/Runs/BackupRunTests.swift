import Environment
import Simulation
import TestSupport
import Testing

extension RunTests {
    private static func backupReport(
        seed: UInt64, spareCount: Int = 0, faults: FaultPlan? = nil, layout: ClusterShape.Layout = .plain
    ) throws -> RunReport {
        var options = RunOptions()
        options.nodeCount = 3
        options.layout = layout
        options.spareCount = spareCount
        options.lengthMilliseconds = 12_000
        options.plan = faults
        return try BackupRun(seed: seed, options: options).report()
    }

    @Test(arguments: cases([(UInt64(1), 0)], long: [(2, 0), (3, 1)]))
    func backupsTakenUnderFaultsRestoreEveryAcknowledgedWrite(seed: UInt64, spareCount: Int) throws {
        let report: RunReport = try Self.backupReport(seed: seed, spareCount: spareCount)
        #expect(report.hasPassed, "\(report.text)")
        let counts = try #require(report.restoreCounts)
        #expect(counts.backups >= 3 && counts.times >= 2 && report.operationCount > 100, "\(report.summary)")
    }

    #if PLANTS
    @Test(
        .enabled(if: isAlone && runsLongTests),
        arguments: [InjectedBug.backupOmitsRange, .archiveHidesGap, .backupTearsGroups])
    func everyPlantedBugOfBackupsIsFound(plant: InjectedBug) throws {
        guard RunTests.isChosen(plant) else { return }
        defer { InjectedBug.active = nil }
        // All nodes lose the writes that they could not upload.
        var faults = FaultPlan([
            FaultEvent(startMilliseconds: 3_000, durationMilliseconds: 2_100, fault: .objectStore(.unreachable)),
            FaultEvent(startMilliseconds: 5_000, durationMilliseconds: 200, fault: .powerLoss(nodes: [0, 1, 2])),
        ])
        var layout = ClusterShape.Layout.plain
        if plant == .backupTearsGroups {
            // The parts of a group reach their only replicas at different times.
            layout = .single
            faults = FaultPlan(
                [(0, 1), (1, 2)].map {
                    FaultEvent(
                        startMilliseconds: 0, durationMilliseconds: 12_000, fault: .slowLink($0, $1, milliseconds: 60))
                })
        }
        let rules: [Rule] = [.restoreIsComplete, .nothingDeletedReturns, .counterIsExact, .transactionsAreAtomic]
        for seed: UInt64 in 1...8 {
            InjectedBug.active = plant
            let report: RunReport = try Self.backupReport(seed: seed, faults: faults, layout: layout)
            guard report.violations.contains(where: { rules.contains($0.rule) }) else { continue }
            InjectedBug.active = nil
            let control: RunReport = try Self.backupReport(seed: seed, faults: faults, layout: layout)
            #expect(control.hasPassed, "the seed also fails without the planted bug: \(control.text)")
            return
        }
        Issue.record("\(plant.rawValue) was not found")
    }
    #endif
}
