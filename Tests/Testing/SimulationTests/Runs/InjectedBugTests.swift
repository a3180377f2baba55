#if PLANTS
import Environment
import Glibc
import Simulation
import TestSupport
import Testing

extension RunTests {
    /// Each deliberate bug, the work that shows it, and the rules of which one must be seen to break.
    struct Planted: Sendable, CustomTestStringConvertible {
        let plant: InjectedBug
        let work: [WorkloadKind]
        let faults: [FaultEvent]
        let rules: [Rule]

        var nodeCount = 3
        var spareCount = 0
        var layout = ClusterShape.Layout.plain
        var lengthMilliseconds = 6_000
        var settings: [String: String] = [:]

        var testDescription: String { plant.rawValue }
    }

    private static func event(_ start: Int, _ duration: Int, _ fault: Fault) -> FaultEvent {
        FaultEvent(startMilliseconds: start, durationMilliseconds: duration, fault: fault)
    }

    /// The first eight are tried in every run, and the others with the long cases.
    static let planted: [Planted] = [
        Planted(
            plant: .acknowledgeEarly, work: [.rows],
            faults: [event(500, 2_000, .split(nodes: [0])), event(3_000, 2_000, .slowLink(1, 2, milliseconds: 300))],
            rules: [.quorumWriteIsVisible, .quorumReadsAreMonotonic, .nothingDeletedReturns]),
        Planted(
            plant: .forgetHint, work: [.rows],
            // A connection that is cut for a while brings later what it has not brought: messages have to be lost.
            faults: [event(500, 5_500, .unreliableMessages(probability: 0.1))],
            rules: [.replicasAgree, .nothingDeletedReturns]),
        Planted(
            plant: .skipLogSync, work: [.rows],
            faults: [
                event(2_500, 300, .powerLoss(nodes: [0, 1, 2])), event(4_500, 300, .powerLoss(nodes: [0, 1, 2])),
            ],
            rules: [.quorumWriteIsVisible, .quorumReadsAreMonotonic, .nothingDeletedReturns]),
        Planted(
            plant: .believeFailedSync, work: [.rows],
            // The power goes before what was lost has been written over.
            faults: [0, 1, 2].map { event(1_000, 2_980, .failingDisk(node: $0, probability: 0.3)) }
                + [event(4_000, 300, .powerLoss(nodes: [0, 1, 2]))],
            rules: [.quorumWriteIsVisible, .quorumReadsAreMonotonic, .nothingDeletedReturns]),
        Planted(
            plant: .dropTombstone, work: [.rows],
            faults: [event(500, 2_500, .split(nodes: [0]))]
                + (0..<10).flatMap { round in
                    [0, 1, 2].map { event(400 + round * 500 + $0 * 50, 0, .compact(node: $0)) }
                },
            rules: [.nothingDeletedReturns, .replicasAgree, .quorumReadsAreMonotonic]),
        Planted(
            plant: .acceptOlderBallot, work: [.registers],
            // Whoever stands still between promise and proposal for longer than courtesy is shown comes too late.
            faults: [
                event(300, 5_600, .slowLink(0, 1, milliseconds: 60)),
                event(300, 5_600, .slowLink(1, 2, milliseconds: 60)),
                event(300, 5_600, .slowLink(0, 2, milliseconds: 60)),
            ] + (0..<9).map { event(500 + $0 * 600, 450, .pause(node: $0 % 3)) },
            rules: [.serialIsLinearizable]),
        Planted(
            plant: .handOverEarly, work: [.rows], faults: [],
            rules: [.quorumWriteIsVisible, .quorumReadsAreMonotonic, .nothingDeletedReturns], spareCount: 2,
            layout: .single),
        Planted(
            plant: .overlookRevival, work: [.queues], faults: [],
            rules: [.quorumWriteIsVisible, .quorumReadsAreMonotonic, .replicasAgree]),
        Planted(
            plant: .loseIndexEntries, work: [.indexes],
            faults: (0..<10).flatMap { round in
                [0, 1, 2].map { event(400 + round * 500 + $0 * 50, 0, .compact(node: $0)) }
            }, rules: [.scansAreComplete]),
        Planted(
            plant: .batchOverlooksVersions, work: [.rows],
            faults: (0..<10).flatMap { round in
                [0, 1, 2].map { event(400 + round * 500 + $0 * 50, 0, .compact(node: $0)) }
            },
            rules: [.quorumWriteIsVisible, .quorumReadsAreMonotonic, .nothingDeletedReturns], layout: .single),
        Planted(
            plant: .writeOnAnyShard, work: [.rows], faults: [],
            rules: [.quorumWriteIsVisible, .quorumReadsAreMonotonic, .nothingDeletedReturns], layout: .single),
        Planted(
            plant: .believeAnyPage, work: [.rows],
            faults: [event(500, 5_500, .unreliableMessages(probability: 0.2))],
            rules: [.quorumWriteIsVisible, .quorumReadsAreMonotonic, .nothingDeletedReturns]),
        Planted(
            plant: .believeFetchedRow, work: [.rows],
            faults: [event(500, 5_500, .unreliableMessages(probability: 0.2))],
            rules: [.quorumWriteIsVisible, .quorumReadsAreMonotonic, .nothingDeletedReturns], nodeCount: 5),
        Planted(plant: .trustAnyShortcut, work: [.scans], faults: [], rules: [.scansAreComplete]),
        Planted(
            plant: .takeForeignTime, work: [.times],
            faults: [event(1_000, 5_000, .clockJump(node: 0, milliseconds: 30_000))], rules: [.laterWriteWins]),
        Planted(
            plant: .keepOldRights, work: [.access], faults: [], rules: [.whatIsRevokedIsForbidden, .whatIsGrantedWorks]),
        Planted(
            plant: .confirmRulesEarly, work: [.access], faults: [],
            rules: [.whatIsRevokedIsForbidden, .whatIsGrantedWorks]),
        Planted(
            plant: .forgetSilentNodes, work: [.access],
            faults: [event(500, 2_000, .split(nodes: [0])), event(3_000, 2_000, .split(nodes: [1]))],
            rules: [.whatIsRevokedIsForbidden, .whatIsGrantedWorks]),
        Planted(
            plant: .forgetRestOfMerge, work: [.rows],
            faults: (0..<10).flatMap { round in
                [0, 1, 2].map { event(400 + round * 500 + $0 * 50, 0, .compact(node: $0)) }
            },
            rules: [.quorumWriteIsVisible, .quorumReadsAreMonotonic, .nothingDeletedReturns],
            settings: [
                "default_compaction": "UnifiedCompactionStrategy; min_sstable_size=0B; base_shard_count=16"
            ]),
        Planted(
            plant: .ignoreReadMemory, work: [.overload], faults: [], rules: [.memoryIsBounded],
            lengthMilliseconds: 1_000),
        Planted(
            plant: .forgetUnsentResponses, work: [.overload], faults: [], rules: [.memoryIsBounded],
            lengthMilliseconds: 1_000),
        Planted(
            plant: .cancelReturnsPartialResult, work: [.cancels],
            // Reads wait for replicas much longer than a cancellation takes.
            faults: [(0, 1), (1, 2), (0, 2)].map { event(0, 2_000, .slowLink($0, $1, milliseconds: 20)) },
            rules: [.readIsWholeOrFails, .cancellingIsExact], lengthMilliseconds: 2_000),
        Planted(
            plant: .historyLostOnRestart, work: [.metrics], faults: [], rules: [.metricHistorySurvives],
            lengthMilliseconds: 1_000),
        Planted(
            plant: .readWithoutIntent, work: [.transactions],
            faults: [(0, 1), (2, 3)].map { event(0, 6_000, .slowLink($0, $1, milliseconds: 20)) },
            rules: [.transactionsAreSerializable, .transactionsAreAtomic],
            nodeCount: 4, layout: .single),
        Planted(
            plant: .forgetOutcomeEarly, work: [.transactions], faults: TransactionRunTests.lostMessages,
            rules: [.transactionsAreAtomic, .transactionsAreSerializable, .transactionsApplyOnce], nodeCount: 4,
            layout: .single,
            lengthMilliseconds: 20_000),
        Planted(
            plant: .readPastProposal, work: [.contention],
            // The distant replica learns of decisions late.
            faults: [1, 2].map { event(0, 6_000, .slowLink(0, $0, milliseconds: 30)) }, rules: [.serialIsLinearizable]),
        Planted(
            plant: .commitAtArrivalTime, work: [.transactions],
            // Later transactions overtake those of the distant coordinator.
            faults: [1, 2].map { event(0, 6_000, .slowLink(0, $0, milliseconds: 30)) },
            rules: [.transactionsAreSerializable]),
        Planted(
            plant: .copyIsNewWrite, work: [.transactions], faults: [], rules: [.transactionsApplyOnce],
            lengthMilliseconds: 2_000),
        Planted(
            plant: .applyRetryTwice, work: [.transactions], faults: [], rules: [.transactionsApplyOnce],
            lengthMilliseconds: 2_000),
    ]

    /// A bug that is switched on is on for all worlds of the process, so that no other test may run beside these:
    /// `tools/test` runs them alone.
    static var isAlone: Bool { getenv("MARTLET_PLANT_TESTS") != nil }

    /// `MARTLET_PLANT=NAME` limits the tests to one planted bug.
    static func isChosen(_ plant: InjectedBug) -> Bool {
        getenv("MARTLET_PLANT").map { String(cString: $0) == plant.rawValue } ?? true
    }

    @Test(.enabled(if: isAlone)) func theChosenPlantedBugExists() {
        #expect(InjectedBug.allCases.contains(where: RunTests.isChosen))
    }

    @Test(.enabled(if: isAlone), arguments: cases(Array(planted[..<8]), long: Array(planted[8...])))
    func everyPlantedBugIsFound(planted: Planted) throws {
        guard RunTests.isChosen(planted.plant) else { return }
        InjectedBug.active = planted.plant
        defer { InjectedBug.active = nil }
        var summaries: [String] = []
        for seed: UInt64 in 1...8 {
            var options = RunOptions()
            options.nodeCount = planted.nodeCount
            options.layout = planted.layout
            options.lengthMilliseconds = planted.lengthMilliseconds
            options.spareCount = planted.spareCount
            options.workloads = planted.work
            options.settings = planted.settings
            options.plan = FaultPlan(planted.faults)
            let report: RunReport = try SimulationRun(seed: seed, options: options).report()
            summaries.append(report.text)
            guard let violation = report.violations.first else { continue }
            #expect(planted.rules.contains(violation.rule), "seed \(seed): \(report.text)")
            #expect(!violation.history.isEmpty)
            return
        }
        Issue.record("\(planted.plant.rawValue) was not found: \(summaries)")
    }
}
#endif
