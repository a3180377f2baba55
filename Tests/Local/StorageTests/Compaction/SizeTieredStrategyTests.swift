import DataModel
import Testing

@testable import Storage
@testable import Tables

@Suite struct SizeTieredStrategyTests {
    private static let cases: [(sizes: [Int], picked: [[UInt64]])] = [
        ([], []),
        ([1], []),
        ([1, 1, 1], []),
        ([1, 1, 1, 1], [[1, 2, 3, 4]]),
        // Everything below 50 MiB is of one size.
        ([1, 10, 30, 49], [[1, 2, 3, 4]]),
        ([1, 10, 30, 51], []),
        // 100 MiB files are similar to each other and not to the small ones.
        ([100, 1, 110, 90, 1, 120], [[1, 3, 4, 6]]),
        // The fullest bucket goes first; of two that are as full, the one with the smaller files.
        ([100, 100, 100, 100, 1, 1, 1, 1, 1], [[5, 6, 7, 8, 9], [1, 2, 3, 4]]),
        ([100, 100, 100, 100, 1, 1, 1, 1], [[5, 6, 7, 8], [1, 2, 3, 4]]),
        // Sizes that grow by a factor of two never meet.
        ([64, 128, 256, 512, 1_024], []),
    ]

    @Test(arguments: cases.indices)
    func picksTheBucketsThatAreFull(index: Int) {
        let example = SizeTieredStrategyTests.cases[index]
        let plans = SizeTieredStrategy().plans(CompactionFiles.files(example.sizes), CompactionFiles.context())
        #expect(plans.map(\.generations) == example.picked)
        #expect(plans.allSatisfy { $0.reason == .similarSizes })
    }

    @Test func takesNoMoreThanTheMaximum() throws {
        let strategy = try SizeTieredStrategy(options: ["max_threshold": "5"])
        let plans = strategy.plans(CompactionFiles.files([3, 1, 1, 2, 1, 1, 2, 1]), CompactionFiles.context())
        #expect(plans.map(\.generations) == [[2, 3, 5, 6, 8]])
    }

    @Test func piecesAreMergedWithPiecesOfTheSameTokens() {
        // Four results of 400 MiB, each in two pieces, and one that is not cut.
        var files: [CompactionCandidate] = []
        for generation in stride(from: UInt64(1), to: 8, by: 2) {
            files.append(CompactionFiles.file(generation, 200, 0...50))
            files.append(CompactionFiles.file(generation + 1, 200, 50...100))
        }
        let plans = SizeTieredStrategy().plans(files, CompactionFiles.context())
        #expect(plans.map(\.generations) == [[1, 3, 5, 7], [2, 4, 6, 8]])
        let whole = CompactionFiles.file(9, 400)
        let joined = SizeTieredStrategy().plans(files + [whole], CompactionFiles.context())
        #expect(joined.map(\.generations) == [[1, 2, 3, 4, 5, 6, 7, 8, 9]])
        #expect(SizeTieredStrategy().plans(Array(files.prefix(6)), CompactionFiles.context()).isEmpty)
    }

    @Test func picksOneFileForItsTombstones() throws {
        var files: [CompactionCandidate] = CompactionFiles.files([100, 1_000])
        for index in files.indices {
            files[index].statistics.cellCount = 100
            files[index].statistics.minTimestamp = 10 - Int64(index) * 5
            files[index].statistics.maxTimestamp = 12 - Int64(index) * 5
        }
        files[1].statistics.tombstoneCount = 30
        files[1].statistics.tombstoneDropTimes.insert(seconds: 60, count: 30)
        func picked(_ files: [CompactionCandidate], now: Int64, grace: Int64, _ options: [String: String] = [:])
            throws -> [[UInt64]]
        {
            try SizeTieredStrategy(options: options).plans(files, CompactionFiles.context(now: now, grace: grace))
                .map(\.generations)
        }
        // Too young, then in its grace, then ripe.
        #expect(try picked(files, now: 599, grace: 10) == [])
        #expect(try picked(files, now: 90_000, grace: 89_950) == [])
        #expect(try picked(files, now: 90_000, grace: 10) == [[2]])
        #expect(try picked(files, now: 90_000, grace: 10, ["tombstone_compaction_interval": "90001"]) == [])
        // What is not known to be everywhere stays, whatever the grace is.
        files[1].graceStart = .min
        #expect(try picked(files, now: 90_000, grace: 10) == [])
        files[1].graceStart = nil
        // Another file with older data over the same tokens: the tombstones would have to stay.
        files[0].statistics.minTimestamp = 1
        #expect(try picked(files, now: 90_000, grace: 10) == [])
        #expect(try picked(files, now: 90_000, grace: 10, ["unchecked_tombstone_compaction": "true"]) == [[2]])
    }

    @Test func aDisabledStrategyPlansNothing() throws {
        for name in ["SizeTiered", "Leveled", "TimeWindow", "Unified"] {
            let strategy = try CompactionStrategies.make(["class": "\(name)CompactionStrategy", "enabled": "false"])
            #expect(strategy.plans(CompactionFiles.files([1, 1, 1, 1]), CompactionFiles.context()).isEmpty)
        }
    }

    @Test func aStoredOptionThatCannotBeUsedLeavesTheOthersInEffect() {
        let strategy = CompactionStrategies.makeLeniently([
            "class": "TimeWindowCompactionStrategy", "enabled": "false", "a_later_option": "1",
        ])
        #expect(strategy is TimeWindowStrategy)
        #expect(!strategy.common.isEnabled)
    }

    @Test func theDefaultsOfATableAreUnderstood() throws {
        let strategy = try #require(try CompactionStrategies.make(TableOptions().compaction) as? SizeTieredStrategy)
        #expect(strategy.minimumThreshold == 4)
        #expect(strategy.maximumThreshold == 32)
    }

    @Test(arguments: [
        ["min_threshold": "1"], ["min_threshold": "x"], ["max_threshold": "3"], ["bucket_low": "2"], ["nonsense": "1"],
        ["bucket_high": "nan"], ["tombstone_threshold": "-1"], ["enabled": "maybe"], ["min_sstable_size": "-1"],
    ])
    func badOptionsAreRefused(options: [String: String]) {
        #expect(throws: CompactionOptionsError.self) { try SizeTieredStrategy(options: options) }
    }
}
