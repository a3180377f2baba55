import DataModel
import Testing

@testable import Storage

@Suite struct UnifiedStrategyTests {
    private func plans(
        _ files: [CompactionCandidate], _ scaling: String = "T4", _ options: [String: String] = [:]
    ) throws -> [[UInt64]] {
        let strategy = try UnifiedStrategy(
            options: options.merging(["scaling_parameters": scaling]) { written, _ in written })
        return strategy.plans(files, CompactionFiles.context()).map(\.generations)
    }

    @Test func aLevelIsMergedOnceEnoughFilesHaveTheSameTokens() throws {
        // With flushes of 1 MiB and a factor of 4 the levels end a little below 4, 16, 64 … MiB.
        #expect(try plans(CompactionFiles.files([1, 1, 1])) == [])
        #expect(try plans(CompactionFiles.files([1, 1, 2, 3])) == [[1, 2, 3, 4]])
        #expect(try plans(CompactionFiles.files([1, 1, 1, 5])) == [])
        #expect(try plans(CompactionFiles.files([5, 1, 6, 1, 7, 1, 8, 20])) == [[1, 3, 5, 7]])
    }

    @Test func whatWasMergedOfOneLevelBelongsToTheNext() {
        let context = CompactionFiles.context()
        for (percent, level) in [(100, 0), (300, 0), (360, 1), (1_200, 1), (1_440, 2)] {
            #expect(UnifiedStrategy().level(density: Double(percent) * 10_485.76, context) == level, "\(percent) %")
        }
    }

    @Test func theScalingParameterSaysHowManyFilesALevelMayHave() throws {
        #expect(try plans(CompactionFiles.files([1, 1]), "L4") == [[1, 2]])
        #expect(try plans(CompactionFiles.files([1, 1]), "N") == [[1, 2]])
        #expect(try plans(CompactionFiles.files([1, 1]), "-2") == [[1, 2]])
        #expect(try plans(CompactionFiles.files([1, 1]), "2") == [])
        #expect(try plans(CompactionFiles.files([1, 1, 1, 1]), "2") == [[1, 2, 3, 4]])
        // The first level waits for four, those above for two.
        #expect(try plans(CompactionFiles.files([1, 1, 1, 5, 5]), "T4, L4") == [[4, 5]])
    }

    @Test func filesOfOtherTokensDoNotCount() throws {
        let apart = (0..<8).map { CompactionFiles.file(UInt64($0 + 1), 1, ($0 * 10)...($0 * 10 + 10)) }
        #expect(try plans(apart) == [])
        // Two runs of tokens are full: two merges that can run beside each other, the smaller one first.
        let runs =
            (1...4).map { CompactionFiles.file(UInt64($0), 3, 0...50) }
            + (5...8).map { CompactionFiles.file(UInt64($0), 2, 50...100) }
        #expect(try plans(runs) == [[5, 6, 7, 8], [1, 2, 3, 4]])
    }

    @Test func whatReadsSufferFromMostIsMergedFirst() throws {
        let many = (1...9).map { CompactionFiles.file(UInt64($0), 100) }
        let few = (10...13).map { CompactionFiles.file(UInt64($0), 1) }
        #expect(try plans(many + few).map(\.count) == [9, 4])
        #expect(try plans(many, "T4", ["max_sstables_to_compact": "5"]) == [[1, 2, 3, 4, 5]])
    }

    @Test func whileNothingIsWrittenTheSmallestAreMergedUntilFewAreLeft() throws {
        var context = CompactionFiles.context()
        let strategy = UnifiedStrategy()
        let files = CompactionFiles.files([300, 1, 70, 2, 20, 1, 5])
        #expect(strategy.plans(files, context) == [])
        context.isQuiet = true
        let plans = strategy.plans(files, context)
        #expect(plans.map(\.generations) == [[2, 4, 6]] && plans.map(\.reason) == [.quiet])
        #expect(strategy.plans(Array(files.dropFirst(2)), context) == [])
        // Only files that a read may meet together count.
        let apart = (1...5).flatMap {
            [CompactionFiles.file(UInt64($0), $0 * 3, 0...50), CompactionFiles.file(UInt64($0 + 5), $0 * 3, 50...100)]
        }
        #expect(strategy.plans(apart, context) == [])
        let sixth = CompactionFiles.file(11, 400, 20...70)
        let merged = try #require(strategy.plans(apart + [sixth], context).first)
        #expect(merged.generations == [1, 2] || merged.generations == [6, 7])
    }

    @Test(arguments: [
        // Below the smallest size nothing is cut; at first the ring is cut into the base count, then files grow too.
        (50, 1), (150, 1), (300, 2), (600, 4), (4_096, 4), (40_960, 16), (409_600, 64), (4_096_000, 512),
    ])
    func largeResultsAreCut(mebibytes: Int, pieces: Int) {
        let count = UnifiedStrategy().pieceCount(
            density: Double(mebibytes) * 1_048_576, CompactionFiles.context())
        #expect(count == pieces)
    }

    @Test(arguments: [
        ["scaling_parameters": "T1"], ["scaling_parameters": "X4"], ["scaling_parameters": ""],
        ["target_sstable_size": "1"], ["sstable_growth": "much"], ["base_shard_count": "x"],
    ])
    func badOptionsAreRefused(options: [String: String]) {
        #expect(throws: CompactionOptionsError.self) { try UnifiedStrategy(options: options) }
    }
}

@Suite struct LeveledStrategyTests {
    @Test func aReadLooksIntoOneFileOfEachLevelAboveTheFirst() throws {
        let strategy = try LeveledStrategy(options: ["sstable_size_in_mb": "5", "fanout_size": "10"])
        func plans(_ files: [CompactionCandidate]) -> [[UInt64]] {
            strategy.plans(files, CompactionFiles.context()).map(\.generations)
        }
        #expect(plans(CompactionFiles.files([1, 1, 1])).isEmpty)
        #expect(plans(CompactionFiles.files([1, 1, 1, 1])) == [[1, 2, 3, 4]])
        // 20 and 30 MiB are both of the second level; 200 MiB are of the third.
        #expect(plans(CompactionFiles.files([20, 200, 1])).isEmpty)
        #expect(plans(CompactionFiles.files([20, 30, 200, 1])) == [[1, 2]])
        #expect(strategy.pieceCount(density: 40 * 1_048_576, CompactionFiles.context()) == 8)
        #expect(strategy.pieceCount(density: 4 * 1_048_576, CompactionFiles.context()) == 1)
    }
}

@Suite struct TimeWindowStrategyTests {
    private static let hour: Int64 = 3_600_000_000

    @Test func windowsThatHavePassedBecomeOneFileEach() throws {
        let strategy = try TimeWindowStrategy(
            options: ["compaction_window_unit": "HOURS", "compaction_window_size": "2"])
        func file(_ generation: UInt64, atHour hour: Int64) -> CompactionCandidate {
            CompactionFiles.file(generation, 1, newest: hour * TimeWindowStrategyTests.hour + 5)
        }
        let files = [
            file(1, atHour: 0), file(2, atHour: 1), file(3, atHour: 2), file(4, atHour: 4), file(5, atHour: 5),
        ]
        // Hours 0 and 1 are one window; 4 and 5 are the newest, where two files are too few.
        let plans = strategy.plans(files, CompactionFiles.context())
        #expect(plans.map(\.generations) == [[1, 2]])
        #expect(plans.map(\.reason) == [.window])
        let more = strategy.plans(
            files + [file(6, atHour: 5), file(7, atHour: 4)], CompactionFiles.context())
        #expect(more.map(\.generations) == [[4, 5, 6, 7], [1, 2]])
    }

    @Test func timestampsHaveTheUnitThatTheTableSays() throws {
        let strategy = try TimeWindowStrategy(
            options: [
                "timestamp_resolution": "MILLISECONDS", "compaction_window_unit": "MINUTES",
                "compaction_window_size": "1",
            ])
        #expect(strategy.window(of: CompactionFiles.file(1, 1, newest: 59_999)) == 0)
        #expect(strategy.window(of: CompactionFiles.file(1, 1, newest: 60_000)) == 1)
        #expect(strategy.window(of: CompactionFiles.file(1, 1, newest: -60_000)) == -1)
        #expect(strategy.window(of: CompactionFiles.file(1, 1, newest: -61_000)) == -2)
    }

    @Test(arguments: [
        ["compaction_window_unit": "WEEKS"], ["compaction_window_size": "0"], ["timestamp_resolution": "HOURS"],
        ["min_threshold": "1"], ["nonsense": "1"],
    ])
    func badOptionsAreRefused(options: [String: String]) {
        #expect(throws: CompactionOptionsError.self) { try TimeWindowStrategy(options: options) }
    }
}
