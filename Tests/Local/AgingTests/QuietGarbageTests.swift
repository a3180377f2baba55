import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import Storage

/// Garbage that neither the size of a table nor the number of its tombstones reveals.
@Suite struct QuietGarbageTests {
    enum Cause: CaseIterable { case smallOverwrites, expiredValues, unflushedDeletions, droppedColumn }

    private static let rowCount = 1_000
    private static let (small, large): (UInt16, UInt16) = (1, 21)

    private static var definition: TableDefinition {
        var options = TableOptions()
        options.gcGraceSeconds = 60
        let columns = (small...large).map { ColumnDefinition(name: "v\($0)", id: $0, kind: .regular, type: .blob) }
        return TableDefinition(
            keyspace: "ks", name: "t", id: UUID(high: 1, low: 1),
            columns: [ColumnDefinition(name: "k", kind: .partitionKey, type: .blob)] + columns, options: options,
            nextColumnID: large + 1)
    }

    private static var withoutLargeColumn: TableDefinition {
        var table = definition.replacingColumns(definition.columns.filter { $0.id != large })
        table.droppedColumns = [
            DroppedColumn(name: "v", id: DroppedColumn.noID, kind: .regular, type: .blob, droppedAt: 1)
        ]
        return table
    }

    private static func open(_ host: Host, _ definition: TableDefinition, compacts: Bool = true) async throws
        -> StorageEngine
    {
        var options = StorageOptions(dataDirectory: "/var/data", commitLogDirectory: "/var/log")
        (options.sync, options.segmentByteCount) = (.periodic(milliseconds: 100_000), 8 << 20)
        (options.manifestFormat, options.isCompactionEnabled) = (.indexExpiry, compacts)
        return try await StorageEngine.open(options, host: host, tables: [definition])
    }

    /// Writes twenty small cells, and a large one whose timestamp is the newest.
    private static func write(
        byteCount: Int, beside other: [UInt8] = [], ttl: UInt32 = 0, at timestamp: Int64, to table: TableStore
    ) throws {
        var random = SeededGenerator(seed: 1)
        let expiry = ttl == 0 ? .max : table.shard.host.time.wallSeconds + Int64(ttl)
        for number in 0..<rowCount {
            let (key, empty, value) = (AgingRow.bytes(of: UInt64(number)), [UInt8](), random.bytes(byteCount))
            var writer = ByteWriter()
            var mutation = MutationWriter(
                table: table.id, token: Token(ofKey: key.span.bytes), key: key.span.bytes, to: &writer)
            mutation.beginRows(&writer)
            let start = mutation.beginRow(clustering: empty.span.bytes, to: &writer)
            var row = RowWriter(marker: nil, baseTimestamp: 1, deletion: .none, to: &writer)
            for column in small..<large { row.live(column: column, timestamp: 1, value: other.span.bytes, to: &writer) }
            row.live(
                column: large, timestamp: timestamp, ttl: ttl, expiresSeconds: expiry, value: value.span.bytes,
                to: &writer)
            row.finish(&writer)
            mutation.endBody(start, &writer)
            mutation.beginRanges(&writer)
            mutation.finish(&writer)
            _ = try table.shard.apply(writer.span, to: table)
        }
    }

    @Test(arguments: Cause.allCases) func itsSpaceReturnsWithinADay(cause: Cause) throws {
        let world = SimulatedWorld(seed: 1)
        let host = world.makeHost(name: "a").host
        try world.run(on: host.loops[0], timeLimit: .seconds(3 * 86_400)) {
            let engine = try await Self.open(host, Self.definition)
            let table = try #require(engine.shards[0].table(Self.definition.id))
            try Self.write(byteCount: 4_000, ttl: cause == .expiredValues ? 1_000 : 0, at: 2, to: table)
            try await engine.flush()
            // The first survey finds nothing.
            try await table.surveyGarbage(in: table.sstables)
            try await host.time.sleep(for: .seconds(100))
            #expect(table.statistics.diskByteCount > 4_000_000)
            switch cause {
            case .expiredValues: break
            case .droppedColumn: try await engine.alterTable(Self.withoutLargeColumn)
            case .smallOverwrites:
                try Self.write(byteCount: 1, at: 3, to: table)
                try await engine.flush()
            case .unflushedDeletions:
                for key in 0..<UInt64(Self.rowCount) * 9 / 10 {
                    let now = host.time.wallSeconds
                    let row = AgingRow(key: key, timestamp: 3, deletionSeconds: now, isTombstone: true)
                    _ = try table.shard.apply(AgingEngine.encode(row, [], at: now).span.bytes, to: table)
                }
            }
            try await host.time.sleep(for: .seconds(86_400))
            #expect(table.statistics.diskByteCount < 600_000 && table.statistics.compactedByteCount < 1_200_000)
            #expect(table.statistics.rowCount == (cause == .unflushedDeletions ? 100 : Self.rowCount))
            await engine.close()
        }
    }

    @Test(arguments: [false, true]) func hashesOmitADroppedColumnBeforeAndAfterCompaction(isDroppedWhileDown: Bool)
        throws
    {
        let world = SimulatedWorld(seed: 1)
        let host = world.makeHost(name: "a").host
        try world.run(on: host.loops[0]) {
            func hash(_ engine: StorageEngine, _ mode: HashMode) async throws -> HashedLeaves {
                try await #require(engine.shards[0].table(Self.definition.id)).hash(
                    [Token.minimum...Token.maximum], HashFrame(nowSeconds: 1, purgeSeconds: .min), mode, deadline: .max)
            }
            func streamed(_ engine: StorageEngine) async throws -> LeafHash {
                let capture = try #require(try await engine.capture(table: Self.definition.id, ranges: .all))
                return try await capture.page(.init(ranges: .all, after: nil, nowSeconds: 1), unitLimit: 1 << 20).sum
            }
            func restart(_ engine: StorageEngine) async throws -> StorageEngine {
                await engine.close()
                await host.disk.unlockDirectory("/var/data")
                return try await Self.open(host, Self.withoutLargeColumn, compacts: false)
            }
            var engine = try await Self.open(host, Self.definition, compacts: false)
            try Self.write(byteCount: 100, at: 2, to: try #require(engine.shards[0].table(Self.definition.id)))
            try await engine.flush()
            let whole = try await hash(engine, .cached)
            if isDroppedWhileDown { engine = try await restart(engine) }
            try await engine.alterTable(Self.withoutLargeColumn)
            let dropped = try await hash(engine, .cached)
            let units = try await streamed(engine)
            #expect(dropped.hashes != whole.hashes)
            engine = try await restart(engine)
            #expect(try await hash(engine, .cached).knownCount == 1)
            try await engine.compact(table: Self.definition.id)
            let compacted = try await hash(engine, .fresh)
            #expect(compacted.hashes == dropped.hashes)
            // The throttle is charged with what was read.
            #expect(dropped.readByteCount == whole.readByteCount && compacted.readByteCount < dropped.readByteCount)
            #expect(try await streamed(engine) == units)
            let files = try #require(engine.shards[0].table(Self.definition.id)).sstables
            #expect(files.map(\.table.statistics.cellCount) == [20 * Self.rowCount])
            await engine.close()
        }
    }

    /// The small columns have more bytes than the large one, but compress well.
    @Test func garbageIsMeasuredAfterCompression() throws {
        let world = SimulatedWorld(seed: 1)
        let host = world.makeHost(name: "a").host
        try world.run(on: host.loops[0]) {
            let engine = try await Self.open(host, Self.definition, compacts: false)
            let table = try #require(engine.shards[0].table(Self.definition.id))
            try Self.write(byteCount: 2_000, beside: [UInt8](repeating: 1, count: 400), at: 2, to: table)
            try await engine.flush()
            try await engine.alterTable(Self.withoutLargeColumn)
            try await table.surveyGarbage(in: table.sstables)
            let estimate = try #require(table.compaction.garbage)
            #expect(estimate.garbageByteCount > estimate.byteCount * 2 / 3)
            await engine.close()
        }
    }

    /// The second SSTable has a newer static row and one more row.
    @Test(arguments: [(key: 4_000, staticValue: 0, files: 1), (key: 8, staticValue: 1_000, files: 2)])
    func theHeadOfAWidePartitionIsNotGarbage(_ sizes: (key: Int, staticValue: Int, files: Int)) throws {
        let world = SimulatedWorld(seed: 1)
        let host = world.makeHost(name: "a").host
        try world.run(on: host.loops[0]) {
            let columns = Self.definition.columns + [ColumnDefinition(name: "c", kind: .clustering, type: .blob)]
            let engine = try await Self.open(host, Self.definition.replacingColumns(columns), compacts: false)
            let table = try #require(engine.shards[0].table(Self.definition.id))
            let (key, value) = (
                [UInt8](repeating: 7, count: sizes.key), [UInt8](repeating: 7, count: sizes.staticValue)
            )
            for (timestamp, numbers) in zip(Int64(1)..., [0..<UInt64(20_000), 20_000..<20_001].prefix(sizes.files)) {
                var writer = ByteWriter()
                var mutation = MutationWriter(
                    table: table.id, token: Token(ofKey: key.span.bytes), key: key.span.bytes, to: &writer)
                func add(_ value: [UInt8], column: UInt16, from start: Int) {
                    var row = RowWriter(marker: nil, baseTimestamp: timestamp, deletion: .none, to: &writer)
                    row.live(column: column, timestamp: timestamp, value: value.span.bytes, to: &writer)
                    row.finish(&writer)
                    mutation.endBody(start, &writer)
                }
                if !value.isEmpty { add(value, column: Self.large, from: mutation.beginStaticRow(&writer)) }
                mutation.beginRows(&writer)
                for clustering in numbers.map(AgingRow.bytes) {
                    let start = mutation.beginRow(clustering: clustering.span.bytes, to: &writer)
                    add(clustering, column: Self.small, from: start)
                }
                mutation.beginRanges(&writer)
                mutation.finish(&writer)
                _ = try table.shard.apply(writer.span, to: table)
                try await engine.flush()
            }
            try await table.surveyGarbage(in: table.sstables)
            let estimate = try #require(table.compaction.garbage)
            #expect(estimate.garbageByteCount < estimate.byteCount / 16)
            await engine.close()
        }
    }

    @Test func aNearlyFullDiskHasSmallTablesSurveyedSoon() throws {
        let world = SimulatedWorld(seed: 1)
        let host = world.makeHost(name: "a").host
        try world.run(on: host.loops[0]) {
            let engine = try await Self.open(host, Self.definition, compacts: false)
            let table = try #require(engine.shards[0].table(Self.definition.id))
            try Self.write(byteCount: 100, ttl: 1_000, at: 2, to: table)
            try await engine.flush()
            var files = table.sstables.map(table.candidate)
            var context = table.compactionContext
            func surveys() -> Bool {
                GarbagePolicy(strategy: UnifiedStrategy(), context: context).plans(files).contains {
                    $0.reason == .survey
                }
            }
            #expect(!surveys())
            context.garbageLimit = GarbagePolicy.smallestLimit
            #expect(surveys())
            // The last survey saw the same size, but not this SSTable with its expiring cells.
            var earlier = files
            earlier[0].generation += 1
            context.garbage = GarbageEstimate(earlier, share: 0, context)
            #expect(!surveys())
            context.nowSeconds += 10
            #expect(!surveys())
            // Only a deletion can free space for waiting writes.
            files[0].statistics.minLocalDeletionSeconds = files[0].statistics.createdSeconds
            #expect(surveys())
            await engine.close()
        }
    }
}
