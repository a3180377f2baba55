import DataModel
import Environment
import Glibc
import Primitives
import SimulatedHost
import TestSupport
import Testing

@testable import Storage
@testable import Tables

/// A read takes range tombstones only as far as its rows, and fetches the blocks that it needs together.
@Suite struct LazyMergeTests {
    private static let key: [UInt8] = [0]
    private static let partition = PartitionRange.one(token: Token(ofKey: key.span.bytes), key: key)

    /// The tests write without waiting for the commit log.
    private static func engine() -> RestartedEngine {
        var engine = RestartedEngine()
        (engine.options.memtableByteCount, engine.options.segmentByteCount) = (64 << 20, 8 << 20)
        return engine
    }

    private static func clustering(_ number: Int) -> [UInt8] {
        [0x40, UInt8(number >> 16), UInt8(number >> 8 & 255), UInt8(number & 255)]
    }

    /// Inserts a row, or deletes a range of rows.
    private static func write(_ number: Int, deleting count: Int = 0, at timestamp: Int64, to table: TableStore) throws
    {
        var writer = ByteWriter()
        var mutation = MutationWriter(table: table.id, token: partition.start.token, key: key.span.bytes, to: &writer)
        let (start, end) = (clustering(number), clustering(number + count))
        mutation.beginRows(&writer)
        if count == 0 {
            let body = mutation.beginRow(clustering: start.span.bytes, to: &writer)
            RowWriter(marker: RowMarker(timestamp: timestamp), baseTimestamp: timestamp, deletion: .none, to: &writer)
                .finish(&writer)
            mutation.endBody(body, &writer)
        }
        mutation.beginRanges(&writer)
        let deletion = Deletion(timestamp: timestamp, localSeconds: 1_000)
        if count > 0 { mutation.range(start: start.span.bytes, end: end.span.bytes, deletion, to: &writer) }
        mutation.finish(&writer)
        _ = try table.shard.apply(writer.span, to: table)
    }

    /// Returns the rows of a page, and its range tombstones as a replica sends them.
    private static func page(_ command: ReadCommand, of table: TableStore, limit: Int, inBatches: Bool = false)
        async throws -> (rows: [[UInt8]], ranges: [RangeDeletion], loadedCount: Int)
    {
        let (cursor, batch) = (table.cursor(command), RowBatch())
        var (rows, ranges): ([[UInt8]], PartitionRanges?) = ([], nil)
        while rows.count < limit, case let step = try cursor.step(), step != .end {
            if step == .blocked { try await cursor.load() }
            if step == .partition { ranges = cursor.ranges }
            if step == .row { rows.append([UInt8](cursor.clustering)) }
            guard inBatches, step != .blocked, rows.count < limit else { continue }
            try cursor.fill(batch, limit: min(64, limit - rows.count), now: 0)
            rows += batch.rows.map { [UInt8]($0.clustering) }
        }
        let loaded = ranges?.merged.ranges ?? []
        guard rows.count == limit, let last = rows.last else { return (rows, loaded, loaded.count) }
        return (rows, loaded.clipped(after: last, isReversed: command.isReversed), loaded.count)
    }

    @Test(arguments: [false, true]) func aPageAheadOfThirtyThousandRangesReadsOneFromEachSource(isReversed: Bool) throws
    {
        let engine = Self.engine()
        try engine.run { test in
            let table = try #require(test.engine.shards[0].table(EngineChange.table))
            for number in Array(0..<20) + Array(70_000..<70_020) { try Self.write(number, at: 1, to: table) }
            for source in 0..<3 {
                try await test.engine.flush()
                for number in 0..<10_000 {
                    try Self.write(100 + 6 * number + 2 * source, deleting: 1, at: 2, to: table)
                }
            }
            let command = ReadCommand(partitions: Self.partition, isReversed: isReversed).paged(rowCount: 20)
            let first = try await Self.page(command, of: table, limit: 20, inBatches: true)
            #expect(first.rows.count == 20 && first.ranges.isEmpty && first.loadedCount == 3)
            #expect(try await Self.page(command, of: table, limit: 21).ranges.count == 30_000)
        }
    }

    @Test(arguments: seeds(6, long: 60)) func lazyPagesEqualEagerOnes(seed: UInt64) throws {
        let engine = Self.engine()
        engine.machine.disk.faults.cacheMissProbability = 0.5
        try engine.run { test in
            let count = try await Self.differenceCount(test, seed: seed)
            #expect(count == 0)
        }
    }

    #if PLANTS
    @Test(.enabled(if: getenv("MARTLET_PLANT_TESTS") != nil)) func everyPlantedBugOfLazyMergesIsFound() throws {
        InjectedBug.active = .readRangesLate
        defer { InjectedBug.active = nil }
        try Self.engine().run { test in
            let count = try await Self.differenceCount(test, seed: 1)
            #expect(count > 0)
        }
    }
    #endif

    /// The range tombstones of an SSTable take several blocks, and some overlap those of other sources.
    private static func differenceCount(_ test: EngineUnderTest, seed: UInt64) async throws -> Int {
        var random = SeededGenerator(seed: seed)
        func number(below limit: Int) -> Int { Int(random.next(upperBound: UInt64(limit))) }
        let table = try #require(test.engine.shards[0].table(EngineChange.table))
        for _ in 0..<4 {
            try await test.engine.flush()
            let (first, width) = (number(below: 3_000), 1 + number(below: 6_000))
            for _ in 0..<[0, 5, 1_500][number(below: 3)] {
                let count = 1 + number(below: number(below: 200) == 0 ? 300 : 3)
                try write(first + number(below: width), deleting: count, at: Int64(number(below: 4)), to: table)
            }
            for _ in 0..<200 { try write(number(below: 10_000), at: Int64(number(below: 5)), to: table) }
        }
        var count = 0
        for round in 0..<30 {
            let bounds = Set((0..<2 + 4 * (round % 2)).map { _ in number(below: 10_000) }).sorted().map(clustering)
            let slices = stride(from: 0, to: bounds.count - 1, by: 2).map {
                ClusteringSlice(start: bounds[$0], end: bounds[$0 + 1])
            }
            let command = ReadCommand(
                partitions: partition, slices: round < 6 ? [.everything] : slices, isReversed: random.chance(0.5))
            let limit = [1, 1 + number(below: 200), .max][round % 3]
            let lazy = try await page(
                command.paged(rowCount: 20), of: table, limit: limit, inBatches: random.chance(0.5))
            let eager = try await page(command, of: table, limit: limit)
            if lazy.rows != eager.rows || lazy.ranges != eager.ranges { count += 1 }
        }
        return count
    }

    /// Each SSTable is large enough to have its filter and its index on the disk.
    @Test(arguments: [false, true]) func aColdPartitionInEightSSTablesWaitsForTheDiskThreeTimes(isChain: Bool) throws {
        let engine = Self.engine()
        try engine.run { test in
            let table = try #require(test.engine.shards[0].table(EngineChange.table))
            for row: UInt8 in 0..<8 {
                for number in isChain ? [] : [0, 10 << 16] { try Self.write(number, at: 1, to: table) }
                for other in 0..<8_000 {
                    let change = EngineChange(
                        key: other == 0 ? Self.key : [UInt8(other >> 8), UInt8(other & 255)],
                        kind: .insert(row: row, value: 100, ttl: 0),
                        timestamp: 1, nowSeconds: 1)
                    _ = try table.shard.apply(change.encoded().span.bytes, to: table)
                }
                try await test.engine.flush()
            }
        }
        let disk = engine.machine.disk
        try engine.run { test in
            let table = try #require(test.engine.shards[0].table(EngineChange.table))
            disk.faults.cacheMissProbability = 1
            disk.faults.latency = SimulatedLatency(minimum: .milliseconds(10), maximum: .milliseconds(10))
            let start = test.host.time.monotonicNanoseconds
            let page = try await Self.page(
                ReadCommand(partitions: Self.partition).paged(rowCount: 100), of: table, limit: .max)
            #expect(page.rows.count == (isChain ? 8 : 10) && table.sstables.count == 8)
            #expect((test.host.time.monotonicNanoseconds - start) / 10_000_000 <= 3)
        }
    }
}
