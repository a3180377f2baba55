#if PLANTS
import Environment
import Simulation
import TestSupport
import Testing

extension RunTests {
    /// A planted bug, the operator run that shows it, and the rule that it breaks.
    struct OperatorPlant: Sendable, CustomTestStringConvertible {
        let plant: InjectedBug
        let run: OperatorCase
        let rule: Rule

        init(_ plant: InjectedBug, _ layout: OperatorLayout, _ action: OperatorAction, seed: UInt64, _ rule: Rule) {
            self.plant = plant
            self.run = OperatorCase(layout: layout, actions: [action], seed: seed)
            self.rule = rule
        }

        var testDescription: String { plant.rawValue }
    }

    static let operatorPlants: [OperatorPlant] = cases(
        [
            OperatorPlant(.skipWriteAdmission, .plain, .truncate, seed: 3, .nothingDeletedReturns),
            OperatorPlant(.cleanUpWithoutProof, .single, .emptyJoin, seed: 1, .acknowledgedWriteIsReadable),
        ],
        long: [
            OperatorPlant(.shareOnePredecessor, .plain, .resize, seed: 15, .nothingDeletedReturns),
            OperatorPlant(.extractSkipsEdges, .plain, .resize, seed: 1, .acknowledgedWriteIsReadable),
            OperatorPlant(.healDropsHealthyRows, .plain, .loseFiles, seed: 4, .acknowledgedWriteIsReadable),
            OperatorPlant(.countIncompleteReplica, .plain, .loseFiles, seed: 1, .acknowledgedWriteIsReadable),
            OperatorPlant(.admitSecondProcess, .plain, .clone, seed: 1, .clusterRecovers),
            OperatorPlant(.trustOldDiskImage, .plain, .oldImage, seed: 2, .nothingDeletedReturns),
            OperatorPlant(.ignoreLaterImages, .plain, .clusterImages, seed: 1, .operationsEnd),
            OperatorPlant(.skipDifferences, .plain, .oldImage, seed: 2, .nothingDeletedReturns),
            OperatorPlant(.waitForLostJoiner, .plain, .loseJoiner, seed: 1, .operationsEnd),
            OperatorPlant(.ignoreRemoteSources, .spread, .replace, seed: 2, .acknowledgedWriteIsReadable),
            OperatorPlant(.alterWithoutStreaming, .plain, .addDatacenter, seed: 1, .acknowledgedWriteIsReadable),
            OperatorPlant(.hintOutlivesTruncation, .plain, .truncate, seed: 3, .nothingDeletedReturns),
            OperatorPlant(.acknowledgeWhenStale, .plain, .columns, seed: 4, .acknowledgedWriteIsReadable),
        ])

    /// The first seed usually finds the bug. The following ones are for when a change has shifted its timing.
    @Test(.enabled(if: isAlone), arguments: operatorPlants)
    func everyPlantedBugOfOperationsIsFound(planted: OperatorPlant) throws {
        guard RunTests.isChosen(planted.plant) else { return }
        defer { InjectedBug.active = nil }
        var run: OperatorCase = planted.run
        var summaries: [String] = []
        for _ in 0..<8 {
            InjectedBug.active = planted.plant
            let report: RunReport = try run.report()
            if report.violations.contains(where: { $0.rule == planted.rule }) {
                InjectedBug.active = nil
                let control: RunReport = try run.report()
                #expect(control.hasPassed, "the seed also fails without the planted bug: \(control.text)")
                return
            }
            summaries.append(report.text)
            run.seed += 1
        }
        Issue.record("\(planted.plant.rawValue) was not found: \(summaries)")
    }
}
#endif
