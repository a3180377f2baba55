import DataModel
import Environment
import Primitives
import SimulatedHost
import Synchronization
import TestSupport
import Testing

@testable import CommitLog
@testable import Storage
@testable import Tables

/// Merges that run by themselves, and large ones that are done in pieces.
@Suite struct BackgroundCompactionTests {
    private static let table: UUID = EngineChange.table

    private static func options(bytesPerSecond: Int = 0) -> StorageOptions {
        var options = StorageOptions(dataDirectory: "/var/data", commitLogDirectory: "/var/log")
        options.segmentByteCount = 64 << 10
        options.memtableByteCount = 4 << 20
        options.isAutoSnapshotEnabled = false
        options.compactionByteCountPerSecond = bytesPerSecond
        return options
    }

    /// Files of some hundred bytes are large, and results are cut into many.
    private static func definition(_ compaction: [String: String] = [:]) -> TableDefinition {
        var definition: TableDefinition = EngineChange.definition
        definition.options.compaction = [
            "class": "UnifiedCompactionStrategy", "target_sstable_size": "1500B", "min_sstable_size": "300B",
            "flush_size_override": "500B", "sstable_growth": "0", "scaling_parameters": "T4",
        ].merging(compaction) { _, new in new }
        return definition
    }

    private static func insert(_ key: Int, at timestamp: Int64 = 10, now: Int64 = 1_000, ttl: UInt32 = 0)
        -> EngineChange
    {
        EngineChange(
            key: [UInt8(key >> 8), UInt8(key & 255)], kind: .insert(row: 1, value: UInt8(key % 199), ttl: ttl),
            timestamp: timestamp, nowSeconds: now)
    }

    /// Begins to merge the whole table, slowly, and returns when some pieces of it are done.
    private static func compactHalfway(_ test: EngineUnderTest, keys: Int) async throws -> LoopCall<Void> {
        let shard: ShardStore = test.engine.shards[0]
        let table: TableStore = try #require(shard.table(BackgroundCompactionTests.table))
        try await test.engine.setAutoCompactionEnabled(false, tables: [BackgroundCompactionTests.table])
        for round in 0..<3 as Range<Int64> {
            for key in 0..<keys { try await test.write(BackgroundCompactionTests.insert(key, at: 10 + round)) }
            try await test.engine.flush()
        }
        let call = LoopCall<Void>("merge", on: shard.loop, of: test.host) { () throws(StorageError) in
            try await test.engine.compact(table: BackgroundCompactionTests.table)
        }
        try await test.wait(until: "four pieces are done", within: .seconds(20)) { table.sstables.count >= 3 + 4 }
        return call
    }

    @Test func whatAMergeHasMadeIsMergedOnWithoutAnotherFlush() throws {
        let world = SimulatedWorld(seed: 8)
        let host: Host = world.makeHost(name: "a").host
        try world.run(on: host.loops[0]) {
            let test = try await EngineUnderTest.open(
                BackgroundCompactionTests.options(), host: host,
                tables: [BackgroundCompactionTests.definition(["min_sstable_size": "1MiB"])])
            let table = try #require(test.engine.shards[0].table(BackgroundCompactionTests.table))
            var depths: [Int] = []
            for round in 0..<16 {
                for key in 0..<50 { try await test.write(BackgroundCompactionTests.insert(round * 50 + key)) }
                try await test.engine.flush()
                try await host.time.sleep(for: .seconds(2))
                depths.append(table.readDepth)
            }
            #expect(depths == [1, 2, 3, 1, 2, 3, 4, 2, 3, 4, 5, 3, 4, 5, 6, 1])
        }
    }

    @Test func quietHoursAreUsedForMerges() throws {
        let world = SimulatedWorld(seed: 7)
        let host: Host = world.makeHost(name: "a").host
        try world.run(on: host.loops[0]) {
            let definition = BackgroundCompactionTests.definition([
                "scaling_parameters": "T10", "min_sstable_size": "1MiB",
            ])
            let test = try await EngineUnderTest.open(
                BackgroundCompactionTests.options(), host: host, tables: [definition])
            let table = try #require(test.engine.shards[0].table(BackgroundCompactionTests.table))
            var written: Set<Int> = []
            for size in [200, 5, 100, 5, 5, 50, 5, 5] {
                for key in written.count..<written.count + size {
                    try await test.write(BackgroundCompactionTests.insert(key))
                    written.insert(key)
                }
                try await test.engine.flush()
                try await host.time.sleep(for: .seconds(2))
            }
            let largest = try #require(table.sstables.max { $0.byteCount < $1.byteCount }).generation
            #expect(table.readDepth == 8)
            try await host.time.sleep(for: .seconds(15))
            #expect(table.readDepth == 5 && table.sstables.contains { $0.generation == largest })
            #expect(try await test.visible(now: 1_000).count == written.count)
        }
    }

    @Test func whatIsDoneOfALargeMergeOutlivesACrash() throws {
        let world = SimulatedWorld(seed: 1)
        let machine = world.makeHost(name: "a")
        var host: Host = machine.host
        let before: [UInt64] = try world.run(on: host.loops[0]) { [host] in
            let test = try await EngineUnderTest.open(
                BackgroundCompactionTests.options(bytesPerSecond: 1_000), host: host,
                tables: [BackgroundCompactionTests.definition()])
            _ = try await BackgroundCompactionTests.compactHalfway(test, keys: 300)
            #expect(try await test.visible(now: 1_000).count == 300)
            return try #require(test.engine.shards[0].table(BackgroundCompactionTests.table)).sstables.map(\.generation)
        }
        machine.crash()
        host = machine.restart()
        try world.run(on: host.loops[0]) { [host] in
            let test = try await EngineUnderTest.open(
                BackgroundCompactionTests.options(), host: host, tables: [BackgroundCompactionTests.definition()])
            let table: TableStore = try #require(test.engine.shards[0].table(BackgroundCompactionTests.table))
            #expect(Set(table.sstables.map(\.generation)).isSuperset(of: before))
            #expect(try await test.visible(now: 1_000).count == 300)
            try await test.engine.compact(table: BackgroundCompactionTests.table)
            #expect(table.readDepth == 1)
            #expect(table.sstables.count > 4)
            #expect(try await test.visible(now: 1_000).count == 300)
        }
    }

    @Test func copiesOfAHalfMergedTableHoldEveryRowOnce() throws {
        let world = SimulatedWorld(seed: 2)
        let machine = world.makeHost(name: "a")
        let host: Host = machine.host
        try world.run(on: host.loops[0]) {
            let test = try await EngineUnderTest.open(
                BackgroundCompactionTests.options(bytesPerSecond: 1_000), host: host,
                tables: [BackgroundCompactionTests.definition()])
            let compaction: LoopCall<Void> = try await BackgroundCompactionTests.compactHalfway(test, keys: 300)
            try await test.engine.snapshot(named: "half")
            // What the merge has taken from the files must not come back with them.
            for key in 0..<150 {
                try await test.write(
                    EngineChange(
                        key: [UInt8(key >> 8), UInt8(key & 255)], kind: .deletePartition, timestamp: 5,
                        nowSeconds: 1_000))
            }
            test.engine.setCompactionThroughput(0)
            try await compaction.value()
            let before = try await test.visible(now: 1_000)
            try await test.engine.truncate(id: BackgroundCompactionTests.table)
            let files: [String] = machine.disk.files(under: "/var/data/snapshots/half").filter { $0.hasSuffix(".sst") }
            #expect(files.contains { $0.split(separator: ".").count == 3 }, "no copy of a file that is seen in part")
            try await test.engine.importFiles(files, into: BackgroundCompactionTests.table, verifies: true)
            #expect(try await test.visible(now: 1_000) == before)
            let table: TableStore = try #require(test.engine.shards[0].table(BackgroundCompactionTests.table))
            #expect(table.readDepth == 3)
        }
    }

    @Test func filesOfWhichAllHasExpiredGoUnread() throws {
        let world = SimulatedWorld(seed: 3)
        let machine = world.makeHost(name: "a")
        let host: Host = machine.host
        try world.run(on: host.loops[0]) {
            var definition: TableDefinition = BackgroundCompactionTests.definition()
            definition.options.gcGraceSeconds = 60
            definition.options.compaction = [
                "class": "TimeWindowCompactionStrategy", "compaction_window_unit": "MINUTES",
                "compaction_window_size": "1",
            ]
            let test = try await EngineUnderTest.open(
                BackgroundCompactionTests.options(), host: host, tables: [definition])
            let table: TableStore = try #require(test.engine.shards[0].table(BackgroundCompactionTests.table))
            for round in 0..<3 {
                let now: Int64 = host.time.wallSeconds
                for key in 0..<50 {
                    // The last window has a row that stays.
                    let ttl: UInt32 = round == 2 && key == 7 ? 0 : 30
                    try await test.write(
                        BackgroundCompactionTests.insert(round * 50 + key, at: now * 1_000_000, now: now, ttl: ttl))
                }
                try await test.engine.flush()
                try await host.time.sleep(for: .seconds(70))
            }
            try await host.time.sleep(for: .seconds(200))
            #expect(table.counters.droppedFileCount == 2)
            #expect(table.sstables.count == 1)
            #expect(try await test.visible(now: host.time.wallSeconds).count == 1)
        }
    }

    /// Rows that came late make the times of files overlap: each could hide something of the other, and both are dead.
    @Test func expiredFilesDoNotKeepEachOther() throws {
        let world = SimulatedWorld(seed: 6)
        let host: Host = world.makeHost(name: "a").host
        try world.run(on: host.loops[0]) {
            var definition: TableDefinition = BackgroundCompactionTests.definition()
            definition.options.gcGraceSeconds = 60
            let test = try await EngineUnderTest.open(
                BackgroundCompactionTests.options(), host: host, tables: [definition])
            let table: TableStore = try #require(test.engine.shards[0].table(BackgroundCompactionTests.table))
            let now: Int64 = host.time.wallSeconds
            for file in 0..<2 {
                for key in 0..<50 {
                    try await test.write(
                        BackgroundCompactionTests.insert(key, at: Int64(key * 2 + file + 1), now: now, ttl: 30))
                }
                try await test.engine.flush()
            }
            try await test.wait(until: "both expired files are dropped", within: .seconds(250)) {
                table.sstables.isEmpty && table.counters.droppedFileCount == 2
            }
        }
    }

    /// A file that is so large that its filter is not in memory is asked all the same whether it has a partition.
    @Test func tombstonesGoThatHideNothingInALargeFile() throws {
        let world = SimulatedWorld(seed: 8)
        let machine = world.makeHost(name: "a")
        let host: Host = machine.host
        try world.run(on: host.loops[0]) {
            var options: StorageOptions = BackgroundCompactionTests.options()
            options.isCompactionEnabled = false
            options.memtableByteCount = 64 << 20
            var definition: TableDefinition = EngineChange.definition
            definition.options.gcGraceSeconds = 0
            let test = try await EngineUnderTest.open(options, host: host, tables: [definition])
            let shard: ShardStore = test.engine.shards[0]
            let table: TableStore = try #require(shard.table(BackgroundCompactionTests.table))
            for key in 0..<8_000 {
                let change = EngineChange(
                    key: [UInt8(key >> 8), UInt8(key & 255)], kind: .setStatic(value: 1), timestamp: 10,
                    nowSeconds: 1_000)
                _ = try shard.apply(change.encoded().span.bytes, to: table)
                if key % 100 == 99 { try await host.time.sleep(for: .milliseconds(20)) }
            }
            try await test.engine.flush()
            let large: String = try #require(table.sstables.first).table.path
            for key in 9_000..<9_004 {
                try await test.write(
                    EngineChange(
                        key: [UInt8(key >> 8), UInt8(key & 255)], kind: .deletePartition, timestamp: 20,
                        nowSeconds: 1_000))
            }
            try await test.engine.flush()
            let small: [String] = table.sstables.map(\.table.path).filter { $0 != large }
            #expect(try await test.engine.compact(files: small).isEmpty)
            #expect(table.sstables.map(\.table.path) == [large])
        }
    }

    @Test func aTableWhoseFilesAreTakenKeepsNoOtherFromMerging() throws {
        let world = SimulatedWorld(seed: 7)
        let host: Host = world.makeHost(name: "a").host
        var other: TableDefinition = BackgroundCompactionTests.definition()
        other.id = UUID(high: 5, low: 5)
        let (tables, id): ([TableDefinition], UUID) = ([BackgroundCompactionTests.definition(), other], other.id)
        try world.run(on: host.loops[0]) {
            let test = try await EngineUnderTest.open(BackgroundCompactionTests.options(), host: host, tables: tables)
            let shard: ShardStore = test.engine.shards[0]
            let locked: TableStore = try #require(shard.table(BackgroundCompactionTests.table))
            let free: TableStore = try #require(shard.table(id))
            let claim = await SSTableClaim(Array(0..<100), of: locked, .urgent)
            for round in 0..<4 as Range<Int64> {
                try await test.write(BackgroundCompactionTests.insert(1, at: 10 + round))
                for key in 0..<60 {
                    try await test.write(BackgroundCompactionTests.insert(key, at: 10 + round), table: id)
                }
                try await test.engine.flush()
            }
            try await host.time.sleep(for: .seconds(5))
            #expect(locked.readDepth == 4 && free.readDepth == 1)
            claim.release()
            try await test.wait(until: "the unlocked table is merged", within: .seconds(5)) { locked.readDepth == 1 }
        }
    }

    @Test func anotherStrategyBeginsWithTheFilesThatAreThere() throws {
        let world = SimulatedWorld(seed: 4)
        let host: Host = world.makeHost(name: "a").host
        try world.run(on: host.loops[0]) {
            let test = try await EngineUnderTest.open(
                BackgroundCompactionTests.options(), host: host, tables: [BackgroundCompactionTests.definition()])
            let table: TableStore = try #require(test.engine.shards[0].table(BackgroundCompactionTests.table))
            for key in 0..<300 { try await test.write(BackgroundCompactionTests.insert(key)) }
            try await test.engine.flush()
            try await test.engine.compact(table: BackgroundCompactionTests.table)
            let before: [UInt64] = table.sstables.map(\.generation)
            for name in ["LeveledCompactionStrategy", "TimeWindowCompactionStrategy", "SizeTieredCompactionStrategy"] {
                var definition: TableDefinition = EngineChange.definition
                definition.options.compaction = ["class": name]
                try await test.engine.alterTable(definition)
                try await host.time.sleep(for: .seconds(120))
                #expect(table.sstables.map(\.generation) == before, "\(name)")
            }
        }
    }

    /// What an engine has told.
    private final class Witness: Sendable {
        private let recorded = Mutex<[StorageEvent]>([])
        var events: [StorageEvent] { recorded.withLock { $0 } }
        func hear(_ event: StorageEvent) { recorded.withLock { $0.append(event) } }
    }

    @Test func writesAreSlowedBeforeReadsHaveToLookIntoTooManyFiles() throws {
        let world = SimulatedWorld(seed: 5)
        let host: Host = world.makeHost(name: "a").host
        let witness = Witness()
        try world.run(on: host.loops[0]) {
            var options: StorageOptions = BackgroundCompactionTests.options(bytesPerSecond: 20_000)
            options.memtableByteCount = 2 << 20
            options.flushThreshold = 0.05
            let engine: StorageEngine = try await StorageEngine.open(
                options, host: host, tables: [BackgroundCompactionTests.definition()], events: witness.hear)
            let shard: ShardStore = engine.shards[0]
            let table: TableStore = try #require(shard.table(BackgroundCompactionTests.table))
            var (refusals, deepest) = (0, 0)
            for round in 0..<12_000 {
                let change: EngineChange = BackgroundCompactionTests.insert(round % 1_000, at: Int64(round) + 10)
                do throws(StorageError) {
                    _ = try shard.apply(change.encoded().span.bytes, to: table)
                } catch {
                    #expect(error == .overloaded)
                    refusals += 1
                    try await host.time.sleep(for: .milliseconds(20))
                }
                if round % 20 == 0 { try await host.time.sleep(for: .milliseconds(5)) }
                if round % 200 == 0 { deepest = max(deepest, table.readDepth) }
            }
            #expect(refusals > 0)
            #expect(deepest < CompactionBackpressure.throttleDepth * 2, "\(deepest) files")
            // Not more than is allowed, however much memory there is.
            for round in 0..<20_000 where shard.budget.compactionBackpressure.bytesPerSecond == nil {
                _ = try? shard.apply(BackgroundCompactionTests.insert(round % 1_000).encoded().span.bytes, to: table)
                try await host.time.sleep(for: .milliseconds(1))
            }
            let (allowed, before) = (
                try #require(shard.budget.compactionBackpressure.bytesPerSecond), shard.budget.mutationByteCount
            )
            for _ in 0..<100 {
                for key in 0..<100 {
                    _ = try? shard.apply(BackgroundCompactionTests.insert(key).encoded().span.bytes, to: table)
                }
                try await host.time.sleep(for: .milliseconds(10))
            }
            #expect(Double(shard.budget.mutationByteCount - before) < allowed * 1.5)
            engine.setCompactionThroughput(0)
            try await host.time.sleep(for: .seconds(30))
            #expect(table.readDepth < CompactionBackpressure.throttleDepth / 2)
        }
        let events: [StorageEvent] = witness.events
        #expect(events.contains { if case .writesThrottled = $0 { true } else { false } })
        #expect(events.last.map { if case .writesUnthrottled = $0 { true } else { false } } == true)
    }
}
