import Environment
import Glibc
import TestSupport
import Testing

/// The budgets of a table that has been written for years. Each test prints its amplifications.
@Suite struct AgingTests {
    @discardableResult
    private static func model(_ scenario: AgingScenario) throws -> AgingReport {
        let report = try AgingModel.run(scenario)
        puts("Aging, \(scenario.flushCount) flushes: \(scenario): \(report)")
        return report
    }

    @Test(arguments: cases([AgingPace.slow], long: [.fast, .bursts]), cases([3 << 20], long: [4 << 10]))
    func insertsAreRewrittenAtMostEightTimes(pace: AgingPace, rowByteCount: Int) throws {
        let report = try Self.model(AgingScenario(workload: .inserts, pace: pace, rowByteCount: rowByteCount))
        #expect(report.writeAmplification <= 8)
        #expect(report.readAmplification <= 12)
    }

    /// The rest of the disk is for the piece that a compaction writes.
    @Test(arguments: cases([AgingWorkload.uniformOverwrites], long: [.skewedOverwrites]))
    func overwritesFitBesideLiveRowsOfSeventyPercent(workload: AgingWorkload) throws {
        let scenario = AgingScenario(workload: workload, pace: .slow, diskShare: 0.7)
        let report = try Self.model(scenario)
        #expect(Double(report.largestByteCount) <= 0.9 * Double(try #require(scenario.diskByteCount)))
        #expect(report.writeAmplification <= 10)
    }

    @Test(arguments: cases(["Unified"], long: ["SizeTiered", "Leveled"]))
    func deletedRowsReturnTheirSpaceWithinADay(strategy: String) throws {
        let report = try Self.model(
            AgingScenario(workload: .massDeletion, pace: .fast, strategy: strategy, flushCount: 2_000))
        #expect(Double(report.finalByteCount) <= 1.5 * Double(report.finalLiveByteCount))
    }

    @Test(arguments: cases([AgingPace.fast], long: [.slow, .bursts]))
    func expiredWindowsAreDroppedAlthoughClocksDiffer(pace: AgingPace) throws {
        let report = try Self.model(
            AgingScenario(workload: .series, pace: pace, strategy: "TimeWindow", flushCount: 2_000))
        // The TTL reaches into one more window than it is long.
        #expect(report.largestWindowCount <= Int(AgingScenario.liveWindowCount) + 1 + 2)
    }

    @Test(.enabled(if: runsLongTests), arguments: AgingWorkload.allCases, AgingScenario.strategies)
    func noCombinationDegenerates(workload: AgingWorkload, strategy: String) throws {
        let flushCount = getenv("MARTLET_AGING_FLUSHES").flatMap { Int(String(cString: $0)) } ?? 1_000
        for pace in AgingPace.allCases {
            let report = try Self.model(
                AgingScenario(workload: workload, pace: pace, strategy: strategy, flushCount: flushCount))
            #expect(report.writeAmplification <= (strategy == "Leveled" ? 25 : 10), "\(pace)")
            // Time windows are never merged, so they keep what later windows overwrite or delete.
            guard strategy != "TimeWindow" else { continue }
            #expect(report.spaceAmplification <= 1.5, "\(pace)")
            #expect(report.readAmplification <= 12, "\(pace)")
        }
    }

    @Test(
        arguments: cases(
            [
                AgingScenario(workload: .uniformOverwrites, pace: .slow),
                AgingScenario(workload: .massDeletion, pace: .bursts),
            ],
            long: [
                AgingScenario(workload: .inserts, pace: .fast), AgingScenario(workload: .inserts, pace: .slow),
                AgingScenario(workload: .skewedOverwrites, pace: .fast), AgingScenario(workload: .queue, pace: .slow),
                AgingScenario(workload: .series, pace: .slow),
                AgingScenario(workload: .uniformOverwrites, pace: .bursts, strategy: "SizeTiered"),
                AgingScenario(workload: .inserts, pace: .slow, strategy: "Leveled"),
                AgingScenario(workload: .lateSeries, pace: .slow, strategy: "TimeWindow"),
            ]))
    func theEngineAgreesWithTheModel(large: AgingScenario) throws {
        var scenario = large
        (scenario.flushCount, scenario.rowByteCount) = (200, 8 << 10)
        let (real, start) = try AgingEngine.run(scenario)
        puts("Aging, the engine: \(scenario): \(real)")
        let modelled = try AgingModel.run(scenario, from: start)
        for figure in [\AgingReport.writeAmplification, \.spaceAmplification, \.readAmplification] {
            #expect(abs(real[keyPath: figure] / modelled[keyPath: figure] - 1) <= 0.15, "\(real), but \(modelled)")
        }
        #expect(Double(real.finalByteCount) <= 1.5 * Double(max(modelled.finalByteCount, modelled.finalLiveByteCount)))
    }

    /// The live rows take 34 MiB of 48, and each is overwritten twenty times.
    @Test(.enabled(if: runsLongTests)) func theEngineTakesOverwritesWithLiveRowsOfSeventyPercent() throws {
        let scenario = AgingScenario(
            workload: .uniformOverwrites, pace: .slow, flushCount: 21 * 90, rowByteCount: 24 << 10, diskShare: 0.7)
        let report = try AgingEngine.run(scenario).report
        puts("Aging, the engine on a full disk: \(report)")
        #expect(report.writeAmplification <= 10)
    }

    #if PLANTS
    /// The planted bugs restore the rules of release 1.21.
    @Test(.enabled(if: getenv("MARTLET_PLANT_TESTS") != nil)) func everyPlantedBugOfCompactionIsFound() throws {
        defer { InjectedBug.active = nil }
        InjectedBug.active = .idleIgnoresCost
        let inserts = AgingScenario(workload: .inserts, pace: .slow, flushCount: 300, rowByteCount: 64 << 10)
        #expect(try Self.model(inserts).writeAmplification > 8)
        InjectedBug.active = .keepGarbage
        let overwrites = AgingScenario(workload: .uniformOverwrites, pace: .slow, flushCount: 1_000, diskShare: 0.7)
        #expect(try Self.model(overwrites).largestByteCount > overwrites.diskByteCount ?? .max)
        let deletion = try Self.model(AgingScenario(workload: .massDeletion, pace: .fast, flushCount: 1_000))
        #expect(deletion.finalByteCount > 5 * deletion.finalLiveByteCount)
    }
    #endif
}
