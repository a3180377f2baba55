import DataModel
import Environment
import Primitives
import SimulatedHost
import Synchronization
import TestSupport
import Testing

@testable import Storage
@testable import Tables

/// Extractions, and the conversion between layouts of shards.
@Suite struct BlockCopyTests {
    private typealias Rows = [[UInt8]: [String]]

    private static func open(_ test: StreamedEngines, _ name: String, shards: Int, isInterleaved: Bool) async throws
        -> EngineUnderTest
    {
        var (options, definition) = (test.options(name), EngineChange.definition)
        (options.manifestFormat, options.sstableFormat, options.interleavesShards) = (
            .rangeStates, .packed, isInterleaved
        )
        options.memtableByteCount = 64 << 20
        // Filters then have several parts.
        definition.options.bloomFilterFalsePositiveChance = 1e-9
        return try await EngineUnderTest.open(options, host: test.host(loops: shards), tables: [definition])
    }

    private static func key(_ number: Int) -> [UInt8] { [UInt8(number >> 8), UInt8(number & 255), 0, 0, 0, 0] }

    /// Writes small partitions and some that span blocks, and then changes of every kind to another SSTable.
    private static func fill(_ test: StreamedEngines, _ source: EngineUnderTest, partitionCount: Int) async throws {
        let now = source.host.time.wallSeconds
        for number in 0..<partitionCount {
            for row in 0..<(number % 500 == 0 ? UInt8(250) : 1) {
                try await source.write(
                    EngineChange(
                        key: key(number), kind: .insert(row: row, value: row, ttl: 0), timestamp: 900, nowSeconds: now))
            }
        }
        try await source.engine.compact(table: EngineChange.table)
        for number in stride(from: 0, to: partitionCount, by: 4) {
            let change = test.change(now: now)
            try await source.write(
                EngineChange(key: key(number), kind: change.kind, timestamp: change.timestamp, nowSeconds: now))
        }
        try await source.engine.flush()
    }

    private static func files(of node: EngineUnderTest) async throws -> [LiveSSTable] {
        try await node.engine.fromEachShard("list") { $0.table(EngineChange.table)?.sstables ?? [] }.flatMap(\.self)
    }

    /// Checks scans, and point reads on the shard of each key.
    private static func expect(_ node: EngineUnderTest, toHave expected: Rows) async throws {
        let now = node.host.time.wallSeconds
        let isScanRight = try await node.visible(now: now).filter { !$0.value.isEmpty } == expected
        #expect(isScanRight)
        let wrong = try await node.engine.fromEachShardAsync("read") { (shard) throws(StorageError) -> Int in
            var count = 0
            for (key, rows) in expected {
                let token = Token(ofKey: key.span.bytes)
                guard shard.slices.shard(of: token) == shard.index, let table = shard.table(EngineChange.table) else {
                    continue
                }
                let found = try await EngineUnderTest.read(
                    table.cursor(ReadCommand(partitions: .one(token: token, key: key))), now: now)
                if found[key] != rows { count += 1 }
            }
            return count
        }
        #expect(wrong.allSatisfy { $0 == 0 })
        for file in try await files(of: node) { try await file.table.verify() }
    }

    @Test(arguments: [(1, 1), (2, 2), (1, 3), (3, 2)])
    func anExtractionHasExactlyTheWantedPartitionsAndReadsLittleElse(sourceShards: Int, targetShards: Int) throws {
        let test = StreamedEngines(seed: UInt64(sourceShards + 4 * targetShards))
        try test.world.run(on: test.machine.host.loops[0]) {
            let source = try await Self.open(test, "source", shards: sourceShards, isInterleaved: true)
            let target = try await Self.open(test, "target", shards: targetShards, isInterleaved: true)
            try await Self.fill(test, source, partitionCount: 8_000)
            let wide = Self.key(500)
            let token = Token(ofKey: wide.span.bytes)
            let ranges = TokenRanges([Token(-1 << 62)...Token(-1 << 61), Token(0)...Token(1 << 61), token...token])
            let ingest = try #require(try await TableIngest.begin(EngineChange.table, in: target.engine))
            let (readCount, files) = (ReadCount(), try await Self.files(of: source))
            for file in files {
                let remote = RangedFile(name: "remote", byteCount: file.byteCount) { count, offset in
                    readCount.bytes.withLock { $0 += count }
                    return try await file.table.readBytes(count, at: offset)
                }
                _ = try await ingest.extract(ranges, .all, from: remote, of: EngineChange.table)
            }
            #expect(try await ingest.commit() == .live)
            let all = try await source.visible(now: source.host.time.wallSeconds)
            try await Self.expect(
                target,
                toHave: all.filter { key, rows in !rows.isEmpty && ranges.contains(Token(ofKey: key.span.bytes)) })
            #expect(try await Self.files(of: target).allSatisfy { !$0.isShared })
            #expect(readCount.bytes.withLock { $0 } < files.reduce(0) { $0 + $1.byteCount / 2 + SSTable.tailByteCount })
            #expect(try await test.strays(target) == [])
        }
    }

    @Test(arguments: [1, 3]) func anExtractionKeepsTheChunksOfLargeRows(shardCount: Int) throws {
        let test = StreamedEngines(seed: 5)
        try test.world.run(on: test.machine.host.loops[0]) {
            let target = try await Self.open(test, "target", shards: shardCount, isInterleaved: true)
            try await target.engine.setSSTableFormat(.split)
            var random = SeededGenerator(seed: 5)
            let partitions = (0..<60).map { number in
                ModelPartition(
                    token: Token(ofKey: Self.key(number).span.bytes), key: Self.key(number),
                    rows: [ModelRow(clustering: [0x40, 1], body: TableModel.largeRow(&random))])
            }.sorted(by: TableModel.precedes)
            var options = writerOptions(compression: .none)
            options.tableID = EngineChange.table
            try await target.host.disk.createDirectory("/t")
            let written = try #require(
                try await write(TableModel(partitions), disk: target.host.disk, options: options))
            let ranges = TokenRanges([Token(-1 << 62)...Token(-1 << 61), Token(0)...Token(1 << 62)])
            let ingest = try #require(try await TableIngest.begin(EngineChange.table, in: target.engine))
            let source = try await SSTable.open(path: written.path, disk: target.host.disk)
            let file = RangedFile(name: "remote", byteCount: source.byteCount) {
                try await source.readBytes($0, at: $1)
            }
            _ = try await ingest.extract(ranges, .all, from: file, of: EngineChange.table)
            #expect(try await ingest.commit() == .live)
            var found: [ModelPartition] = []
            for file in try await Self.files(of: target) {
                try await file.table.verify()
                let half = try await file.table.byteCount(in: Token.minimum...Token(-1), BlockCache(byteLimit: 0))
                #expect(shardCount > 1 || (10...60).contains(100 * half / file.byteCount))
                found += try await readAll(file.table.makeCursor(ReadCommand(partitions: .all), cache: nil))
            }
            let isRight = found.sorted(by: TableModel.precedes) == partitions.filter { ranges.contains($0.token) }
            #expect(isRight && found.count > 10)
        }
    }

    private final class ReadCount: Sendable { let bytes = Mutex(0) }

    @Test func aCorruptBlockIsNotGivenANewChecksum() throws {
        let test = StreamedEngines(seed: 1)
        try test.world.run(on: test.machine.host.loops[0]) {
            let source = try await Self.open(test, "source", shards: 1, isInterleaved: true)
            let target = try await Self.open(test, "target", shards: 1, isInterleaved: true)
            try await Self.fill(test, source, partitionCount: 500)
            let file = try #require(try await Self.files(of: source).last)
            let ingest = try #require(try await TableIngest.begin(EngineChange.table, in: target.engine))
            let remote = RangedFile(name: "remote", byteCount: file.byteCount) { count, offset in
                var bytes = try await file.table.readBytes(count, at: offset)
                if offset == 0 { bytes[20] ^= 1 }
                return bytes
            }
            await #expect(throws: StorageError.self) {
                try await ingest.extract(.all, .all, from: remote, of: EngineChange.table)
            }
            #expect(try await test.strays(target) == [])
        }
    }

    @Test func shardsConvertPromptlyWithRoomForLittleMoreThanOneSSTable() throws {
        let test = StreamedEngines(seed: 3)
        try test.world.run(on: test.machine.host.loops[0]) {
            var node = try await Self.open(test, "node", shards: 4, isInterleaved: false)
            try await Self.fill(test, node, partitionCount: 16_000)
            let largest = try #require(try await Self.files(of: node).map(\.byteCount).max())
            await node.engine.close()
            await node.host.disk.unlockDirectory(node.engine.options.dataDirectory)
            // The conversion measures the disk as soon as it starts, so the limit is set in a run without it.
            node = try await Self.open(test, "node", shards: 4, isInterleaved: true)
            test.machine.disk.faults.capacityByteCount = test.machine.disk.usedByteCount + largest * 7 / 4
            #expect(try await Self.files(of: node).contains(where: \.isShared))
            await node.engine.close()
            await node.host.disk.unlockDirectory(node.engine.options.dataDirectory)
            test.compacts = true
            node = try await Self.open(test, "node", shards: 4, isInterleaved: true)
            try await node.host.time.sleep(for: .seconds(20))
            #expect(try await Self.files(of: node).allSatisfy { !$0.isShared })
        }
    }

    @Test(arguments: [[3], [4, 2], [2, 1], [3, 4, 3]])
    func shardsConvertInTheBackgroundAlsoIfTheirNumberChangesMeanwhile(shardCounts: [Int]) throws {
        let test = StreamedEngines(seed: 2)
        try test.world.run(on: test.machine.host.loops[0]) {
            var node = try await Self.open(test, "node", shards: 3, isInterleaved: false)
            try await Self.fill(test, node, partitionCount: 1_500)
            let expected = try await node.visible(now: node.host.time.wallSeconds).filter { !$0.value.isEmpty }
            func restart(shards: Int) async throws {
                await node.engine.close()
                await node.host.disk.unlockDirectory(node.engine.options.dataDirectory)
                node = try await Self.open(test, "node", shards: shards, isInterleaved: true)
            }
            for count in shardCounts {
                try await restart(shards: count)
                #expect(try await Self.files(of: node).contains { $0.isShared })
                try await Self.expect(node, toHave: expected)
            }
            if shardCounts.count == 1 {
                #expect(try await node.engine.captureForBackup(table: EngineChange.table)?.files.count == 6)
            }
            test.compacts = true
            try await restart(shards: shardCounts[shardCounts.count - 1])
            try await node.host.time.sleep(for: .seconds(20))
            #expect(try await Self.files(of: node).allSatisfy { !$0.isShared })
            try await Self.expect(node, toHave: expected)
        }
    }
}
