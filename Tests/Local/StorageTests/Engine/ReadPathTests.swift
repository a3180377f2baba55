import DataModel
import Environment
import Primitives
import SimulatedHost
import TestSupport
import Testing

@testable import CommitLog
@testable import Storage
@testable import Tables

@Suite struct ReadPathTests {
    private static func open(_ host: Host) async throws -> EngineUnderTest {
        var options = StorageOptions(dataDirectory: "/var/data", commitLogDirectory: "/var/log")
        options.segmentByteCount = 64 << 10
        options.isCompactionEnabled = false
        return try await EngineUnderTest.open(options, host: host)
    }

    private static func insert(_ value: UInt8, at timestamp: Int64) -> EngineChange {
        EngineChange(key: [1], kind: .insert(row: 1, value: value, ttl: 0), timestamp: timestamp, nowSeconds: 1_000)
    }

    /// Three files with the same row, newest last; a read of simple columns needs the newest alone, one of a collection
    /// all.
    @Test(arguments: [([EngineChange.a, EngineChange.b], 1), ([EngineChange.a, EngineChange.collection], 3)])
    func aReadOfOneRowStopsAtTheFileThatDecidesIt(columns: [UInt16], expected: Int) throws {
        let world = SimulatedWorld(seed: 1)
        let host: Host = world.makeHost(name: "a").host
        let count: Int = try world.run(on: host.loops[0]) {
            let test = try await ReadPathTests.open(host)
            for round in 1...3 {
                try await test.write(ReadPathTests.insert(UInt8(round), at: Int64(round) * 10))
                try await test.engine.flush()
            }
            let shard: ShardStore = test.engine.shards[0]
            let key: [UInt8] = [1]
            let command = ReadCommand(
                partitions: .one(token: Token(ofKey: key.span.bytes), key: key),
                slices: [.row(EngineChange.clustering(1))], columns: columns)
            guard let cursor = shard.table(EngineChange.table)?.cursor(command) else { return 0 }
            while true {
                switch try cursor.step() {
                case .end: return cursor.sourceCount
                case .blocked: try await cursor.load()
                case .partition, .row: continue
                }
            }
        }
        #expect(count == expected)
    }

    @Test func aCursorGoesOnAfterItsFilesWereCompactedAway() throws {
        let world = SimulatedWorld(seed: 2)
        let machine = world.makeHost(name: "a")
        let host: Host = machine.host
        let rows: Int = try world.run(on: host.loops[0]) {
            let test = try await ReadPathTests.open(host)
            for row in 0..<UInt8(100) {
                let change = EngineChange(
                    key: [1], kind: .insert(row: row, value: 200, ttl: 0), timestamp: Int64(row) + 10, nowSeconds: 1_000
                )
                try await test.write(change)
                if row == 50 { try await test.engine.flush() }
            }
            try await test.engine.flush()
            let table: TableStore? = test.engine.shards[0].table(EngineChange.table)
            guard let cursor = table?.cursor(ReadCommand(partitions: .all)) else { return 0 }
            var rows = 0
            while true {
                switch try cursor.step() {
                case .end: return rows
                case .blocked: try await cursor.load()
                case .partition: continue
                case .row:
                    rows += 1
                    if rows == 10 { try await test.engine.compact(table: EngineChange.table) }
                }
            }
        }
        #expect(rows == 100)
        try world.run(until: "one SSTable is left", within: .seconds(5)) {
            machine.disk.files(under: "/var/data").count { $0.hasSuffix(".sst") } == 1
        }
    }

    @Test func aPageBeginsInsideItsFirstPartition() throws {
        let world = SimulatedWorld(seed: 3)
        let host: Host = world.makeHost(name: "a").host
        let found: [[UInt8]: [String]] = try world.run(on: host.loops[0]) {
            let test = try await ReadPathTests.open(host)
            for key in 1...2 {
                for row in 0..<UInt8(4) {
                    let change = EngineChange(
                        key: [UInt8(key)], kind: .update(row: row, column: EngineChange.a, value: 3), timestamp: 10,
                        nowSeconds: 1_000)
                    try await test.write(change)
                }
            }
            let tokens: [(Token, [UInt8])] = [[1], [2]].map { (Token(ofKey: ($0 as [UInt8]).span.bytes), $0) }
            let first = tokens[0].0 < tokens[1].0 ? tokens[0] : tokens[1]
            var command = ReadCommand(
                partitions: .range(start: .before(first.0, first.1), end: .afterEverything))
            command.firstPartitionSlices = [
                ClusteringSlice(start: EngineChange.clustering(2), end: ClusteringBound.afterEverything)
            ]
            return try await test.visible(command, now: 2_000)
        }
        #expect(found.values.map(\.count).sorted() == [2, 4])
    }

    /// Reads a row of a partition with a key of one byte, in both ways; whether what was found is durable.
    private static func isDurable(_ key: UInt8, _ table: TableStore, _ shard: ShardStore) throws -> Bool {
        let bytes: [UInt8] = [key]
        let token = Token(ofKey: bytes.span.bytes)
        let clustering: [UInt8] = EngineChange.clustering(1)
        var scratch = ByteWriter()
        _ = try table.readRow(
            token: token, key: bytes.span.bytes, clustering: clustering.span.bytes, columns: nil, scratch: &scratch)
        let cursor: ReadCursor = table.cursor(ReadCommand(partitions: .one(token: token, key: bytes)))
        var isAtEnd = false
        while !isAtEnd { if case .end = try cursor.step() { isAtEnd = true } }
        #expect(cursor.lastPosition == shard.lastReadPosition)
        return shard.isLastReadDurable
    }

    @Test func aReadSaysWhetherWhatItFoundIsDurable() throws {
        let world = SimulatedWorld(seed: 3)
        let machine = world.makeHost(name: "a")
        let host: Host = machine.host
        try world.run(on: host.loops[0]) {
            let test = try await ReadPathTests.open(host)
            let shard: ShardStore = test.engine.shards[0]
            let table: TableStore = try #require(shard.table(EngineChange.table))
            try await test.write(ReadPathTests.insert(1, at: 10))
            func apply(_ key: UInt8, at timestamp: Int64) throws -> LogPosition {
                let change = EngineChange(
                    key: [key], kind: .insert(row: 1, value: 9, ttl: 0), timestamp: timestamp, nowSeconds: 1_000)
                let bytes: [UInt8] = change.encoded(table: EngineChange.table)
                return try shard.apply(bytes.span.bytes, to: table)
            }
            let position: LogPosition = try apply(2, at: 20)
            // What others write does not matter to a partition.
            #expect(try ReadPathTests.isDurable(1, table, shard))
            #expect(try !ReadPathTests.isDurable(2, table, shard))
            #expect(!shard.isLastReadNeverDurable)
            try await test.waiters[0].wait(for: position, shard.log)
            #expect(try ReadPathTests.isDurable(2, table, shard))
            // A log that fails leaves what it did not take in doubt, and nothing else.
            machine.disk.faults.failingPathPart = "/var/log"
            machine.disk.faults.failureProbability = 1
            let lost: LogPosition = try apply(1, at: 30)
            await #expect(throws: StorageError.self) { try await test.waiters[0].wait(for: lost, shard.log) }
            #expect(try !ReadPathTests.isDurable(1, table, shard))
            #expect(shard.isLastReadNeverDurable)
            #expect(try ReadPathTests.isDurable(2, table, shard))
            #expect(!shard.isLastReadNeverDurable)
        }
    }

    @Test func whatIsInAFileIsDurableWhateverTheLogSays() throws {
        let world = SimulatedWorld(seed: 4)
        let host: Host = world.makeHost(name: "a").host
        try world.run(on: host.loops[0]) {
            let test = try await ReadPathTests.open(host)
            let shard: ShardStore = test.engine.shards[0]
            let table: TableStore = try #require(shard.table(EngineChange.table))
            try await test.write(ReadPathTests.insert(1, at: 10))
            try await test.engine.flush()
            #expect(try ReadPathTests.isDurable(1, table, shard))
            #expect(shard.lastReadPosition == .start)
        }
    }

    /// Counts how many rows are asked of a memtable.
    private final class CountedSource: SourceCursor {
        private let cursor: MemtableCursor
        var rowCount = 0

        init(_ cursor: MemtableCursor) {
            self.cursor = cursor
        }

        var token: Token { cursor.token }
        var key: UnsafeRawBufferPointer { cursor.key }
        var partitionDeletion: Deletion { cursor.partitionDeletion }
        var staticRow: UnsafeRawBufferPointer { cursor.staticRow }
        var rangeDeletions: [RangeDeletion] { cursor.rangeDeletions }
        var clustering: UnsafeRawBufferPointer { cursor.clustering }
        var row: UnsafeRawBufferPointer { cursor.row }
        var maximumTimestamp: Int64 { cursor.maximumTimestamp }

        func nextPartition() throws(StorageError) -> SourceStep { try cursor.nextPartition() }
        func nextRow() throws(StorageError) -> SourceStep {
            rowCount += 1
            return try cursor.nextRow()
        }
        func skipRows(before bound: [UInt8]) { cursor.skipRows(before: bound) }
        func skipRows(from bound: [UInt8]) { cursor.skipRows(from: bound) }
        func load() async throws(StorageError) {}
    }

    @Test(arguments: [true, false], [true, false])
    func rowsThatADeletionCoversAreJumpedOver(isWholePartition: Bool, isReversed: Bool) throws {
        let rows = Memtable(table: EngineChange.table)
        for row in 0..<UInt8(250) {
            let change = EngineChange(
                key: [1], kind: .insert(row: row, value: 1, ttl: 0), timestamp: 10, nowSeconds: 1_000)
            try rows.apply(change.encoded().span.bytes)
        }
        let deletions = Memtable(table: EngineChange.table)
        let kind: EngineChange.Kind = isWholePartition ? .deletePartition : .deleteRange(from: 5, to: 240)
        try deletions.apply(EngineChange(key: [1], kind: kind, timestamp: 20, nowSeconds: 1_000).encoded().span.bytes)
        var command = ReadCommand(partitions: .all)
        command.isReversed = isReversed
        let source = CountedSource(rows.makeCursor(command))
        let cursor = ReadCursor(sources: [source, deletions.makeCursor(command)], isReversed: isReversed)
        var found: [UInt8] = []
        reading: while true {
            switch try cursor.step() {
            case .row: found.append(cursor.clustering[1] - 1)
            case .end: break reading
            case .partition, .blocked: continue
            }
        }
        let left: [UInt8] = isWholePartition ? [] : Array(0..<5) + Array(240..<250)
        #expect(found == (isReversed ? left.reversed() : left))
        #expect(source.rowCount < 50)
    }

    @Test func aReadYieldsAmongShadowedRowsThatItCannotJumpOver() throws {
        let world = SimulatedWorld(seed: 1)
        let host: Host = world.makeHost(name: "a").host
        let steps: [ReadCursor.Step] = try world.run(on: host.loops[0]) {
            let test = try await ReadPathTests.open(host)
            let cursor = ReadCursor(
                sources: try ReadPathTests.shadowedRowsAndANewerOne(), isReversed: false, meter: nil,
                dead: test.engine.shards[0].table(EngineChange.table)?.dead)
            var steps: [ReadCursor.Step] = []
            while steps.last != .end {
                steps.append(try cursor.step())
                if steps.last == .blocked { try await cursor.load() }
            }
            return steps
        }
        #expect(steps == [.partition, .blocked, .row, .end])
    }

    private static func shadowedRowsAndANewerOne() throws -> [any SourceCursor] {
        let key: [UInt8] = [1]
        var writer = ByteWriter()
        var mutation = MutationWriter(
            table: EngineChange.table, token: Token(ofKey: key.span.bytes), key: key.span.bytes, to: &writer)
        mutation.beginRows(&writer)
        for row in 0...5_000 {
            let clustering: [UInt8] = [1, UInt8(row >> 8), UInt8(row & 0xFF)]
            let timestamp: Int64 = row == 5_000 ? 30 : 10
            let start = mutation.beginRow(clustering: clustering.span.bytes, to: &writer)
            var body = RowWriter(marker: nil, baseTimestamp: timestamp, deletion: .none, to: &writer)
            body.live(column: EngineChange.a, timestamp: timestamp, value: key.span.bytes, to: &writer)
            body.finish(&writer)
            mutation.endBody(start, &writer)
        }
        mutation.beginRanges(&writer)
        mutation.finish(&writer)
        let deletion = EngineChange(key: key, kind: .deletePartition, timestamp: 20, nowSeconds: 1_000)
        var sources: [any SourceCursor] = []
        for bytes in [writer.array(), deletion.encoded()] {
            let memtable = Memtable(table: EngineChange.table)
            try memtable.apply(bytes.span.bytes)
            sources.append(memtable.makeCursor(ReadCommand(partitions: .all)))
        }
        return sources
    }
}
