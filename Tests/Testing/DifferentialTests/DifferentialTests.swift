import Differential
import Environment
import Glibc
import ReferenceModel
import TestSupport
import Testing

@Suite struct DifferentialTests {
    /// Switches and planted bugs affect the whole process, so `tools/test` runs the tests that use them alone.
    static let isAlone = getenv("MARTLET_PLANT_TESTS") != nil

    /// The tokens that Cassandra gives these keys.
    @Test func theModelComputesCassandrasTokens() {
        #expect(ModelToken.of([.int(1)]) == -4_069_959_284_402_364_209)
        #expect(ModelToken.of([.text(Array("a".utf8))]) == -8_839_064_797_231_613_815)
    }

    @Test(.enabled(if: runsLongTests), arguments: seeds(3)) func answersAreThoseOfTheModel(seed: UInt64) throws {
        let report = try DifferentialRun(seed: seed, usesSwitches: false).report()
        #expect(report.hasPassed, "\(report.text)")
        #expect(report.queryCount > 300)
    }

    @Test(arguments: seeds(1, long: 3)) func viewsAreThoseOfTheModel(seed: UInt64) throws {
        var run = DifferentialRun(seed: seed, usesSwitches: false)
        run.hasViews = true
        let report = try run.report()
        #expect(report.hasPassed, "\(report.text)")
        #expect(report.queryCount > 300)
    }

    @Test(arguments: seeds(1, long: 3)) func aReplayedFeedEqualsItsTable(seed: UInt64) throws {
        var run: DifferentialRun = DifferentialRun(seed: seed, usesSwitches: false)
        run.hasChanges = true
        let report: DifferentialRun.Report = try run.report()
        #expect(report.hasPassed, "\(report.text)")
    }

    @Test(arguments: seeds(1, long: 3)) func searchesFindWhatTheModelFinds(seed: UInt64) throws {
        var run = DifferentialRun(seed: seed, usesSwitches: false)
        run.hasSearch = true
        let report = try run.report()
        #expect(report.hasPassed, "\(report.text)")
        #expect(report.queryCount > 300)
    }

    @Test(arguments: seeds(1, long: 3)) func conditionalWritesAndTransactionsAgreeWithTheModel(seed: UInt64) throws {
        var run = DifferentialRun(seed: seed, usesSwitches: false)
        run.topic = .conditions
        let report = try run.report()
        #expect(report.hasPassed, "\(report.text)")
        #expect(report.queryCount > 300)
    }

    @Test(.enabled(if: runsLongTests), arguments: seeds(2)) func onlyNullCellsReachTheTombstoneThresholds(seed: UInt64)
        throws
    {
        var run = DifferentialRun(seed: seed, usesSwitches: false)
        run.topic = .tombstones
        let report = try run.report()
        #expect(report.hasPassed, "\(report.text)")
    }

    #if PLANTS
    @Test(
        .enabled(if: isAlone && runsLongTests),
        arguments: [
            InjectedBug.losePostingLists, .rankingSkipsTooMuch, .rankingTrustsIndex, .replicasIntersectAlone,
            .indexExpiresEarly,
        ])
    func everyPlantedBugOfSearchesIsFound(plant: InjectedBug) throws {
        defer { InjectedBug.active = nil }
        for seed: UInt64 in 1...50 {
            var run = DifferentialRun(seed: seed, usesSwitches: true)
            (run.shrinks, run.hasSearch, InjectedBug.active) = (false, true, plant)
            if try run.report().hasPassed { continue }
            InjectedBug.active = nil
            #expect(try run.report().hasPassed, "seed \(seed) also fails without the planted bug")
            return
        }
        Issue.record("\(plant.rawValue) was not found")
    }

    @Test(.enabled(if: isAlone), arguments: seeds(1, long: 6, from: 4)) func answersAreThoseOfTheModelUnderSwitches(
        seed: UInt64
    ) throws {
        let report = try DifferentialRun(seed: seed, usesSwitches: true).report()
        #expect(report.hasPassed, "\(report.text)")
    }

    /// Each seed is the first that finds its bug: `tools/simulate --differential --no-shrink --plant NAME --seeds 50`.
    @Test(
        .enabled(if: isAlone),
        arguments: cases(
            [(InjectedBug.digestOmitsCells, UInt64(3))], long: [(.stopRowReadEarly, 13), (.indexCountsDuplicates, 16)]))
    func everyPlantedBugOfTheReadPathsIsFound(plant: InjectedBug, firstSeed: UInt64) throws {
        defer { InjectedBug.active = nil }
        for seed in firstSeed..<(firstSeed + 50) {
            var run = DifferentialRun(seed: seed, usesSwitches: true)
            run.shrinks = false
            InjectedBug.active = plant
            if try run.report().hasPassed { continue }
            InjectedBug.active = nil
            #expect(try run.report().hasPassed, "seed \(seed) also fails without the planted bug")
            return
        }
        Issue.record("\(plant.rawValue) was not found")
    }

    /// Six nodes, whose three replicas miss writes.
    @Test(.enabled(if: isAlone && runsLongTests), arguments: [InjectedBug.trustReducedPage, .trustMatchedRows])
    func everyPlantedBugOfReplicasThatEvaluateIsFound(plant: InjectedBug) throws {
        defer { InjectedBug.active = nil }
        for seed in UInt64(1)...20 {
            var run = DifferentialRun(seed: seed, usesSwitches: true)
            (run.shrinks, run.nodeCount, InjectedBug.active) = (false, 6, plant)
            if try run.report().hasPassed { continue }
            InjectedBug.active = nil
            #expect(try run.report().hasPassed, "seed \(seed) also fails without the planted bug")
            return
        }
        Issue.record("\(plant.rawValue) was not found")
    }
    #endif
}
