import DataModel
import Environment
import Glibc
import Primitives
import SimulatedHost
import TestSupport
import Testing

@testable import Storage
@testable import Tables

/// Reads of one partition open an SSTable only when they reach its rows.
@Suite struct SSTableChainTests {
    private static let partition = PartitionRange.one(token: Token(ofKey: [UInt8(0)].span.bytes), key: [0])

    /// Each window also has a late row among those of the previous one.
    @Test(arguments: [false, true]) func theFirstTenRowsOfThreeHundredWindowsAreInThreeSSTables(isReversed: Bool) throws
    {
        try RestartedEngine().run { test in
            let table = try #require(test.engine.shards[0].table(EngineChange.table))
            for window in 1...300 {
                for number in [12 * window - 2] + Array(12 * window..<12 * window + 12) {
                    _ = try table.shard.apply(Self.insert(number).span.bytes, to: table)
                }
                try await test.engine.flush()
            }
            let cursor = table.cursor(ReadCommand(partitions: Self.partition, isReversed: isReversed))
            let expected = isReversed ? Array((3_602...3_611).reversed()) : [10] + Array(12...20)
            #expect(try await Self.numbers(cursor, limit: 10) == expected)
            #expect(table.sstables.count == 300 && cursor.sourceCount <= 3)
            #expect(try await Self.numbers(cursor, limit: .max).count == 3_601 - 10)
        }
    }

    @Test(arguments: seeds(10, long: 100)) func chainsReturnWhatAScanReturns(seed: UInt64) throws {
        var engine = RestartedEngine()
        engine.options.blockCacheByteCount = 0
        engine.machine.disk.faults.cacheMissProbability = seed % 2 == 0 ? 0 : 0.7
        try engine.run { test in
            let count = try await Self.differenceCount(test, seed: seed)
            #expect(count == 0)
        }
    }

    #if PLANTS
    @Test(.enabled(if: getenv("MARTLET_PLANT_TESTS") != nil)) func everyPlantedBugOfChainsIsFound() throws {
        InjectedBug.active = .chainOverlappingSSTables
        defer { InjectedBug.active = nil }
        try RestartedEngine().run { test in
            let count = try await Self.differenceCount(test, seed: 1)
            #expect(count > 0)
        }
    }
    #endif

    /// Flushes random changes to rows that drift upward, and compares reads of single partitions with scans, which use no chains.
    private static func differenceCount(_ test: EngineUnderTest, seed: UInt64) async throws -> Int {
        var random = SeededGenerator(seed: seed)
        func number(below limit: UInt64) -> UInt8 { UInt8(random.next(upperBound: limit)) }
        for window: UInt8 in 0..<20 {
            for _ in 0..<12 {
                let (key, row) = (number(below: 3), 10 * window + number(below: window % 3 == 0 ? 30 : 10))
                let kind: EngineChange.Kind =
                    switch number(below: 100) {
                    case 0: .deleteRange(from: row / 2, to: row + 1)
                    case 1: .setStatic(value: row)
                    case 2..<20: .deleteRow(row: row)
                    case 20..<40: .update(row: row, column: EngineChange.a, value: row)
                    default: .insert(row: row, value: number(below: 200), ttl: 0)
                    }
                try await test.write(key..<key + 1, kind, at: Int64(number(below: 200)))
            }
            try await test.engine.flush()
        }
        var count = 0
        for round in 0..<40 {
            let bounds = Set((0..<4).map { _ in number(below: 230) }).sorted().map(EngineChange.clustering)
            let slices = stride(from: 0, to: bounds.count - 1, by: 2).map {
                ClusteringSlice(start: bounds[$0], end: bounds[$0 + 1])
            }
            var command = ReadCommand(
                partitions: .all, slices: round < 6 ? [.everything] : slices, isReversed: round % 2 == 0)
            let key = [UInt8(round % 3)]
            let expected = try await test.visible(command, now: 0)[key]
            command.partitions = .one(token: Token(ofKey: key.span.bytes), key: key)
            command.expectedRowCount = 10 * round
            if try await test.visible(command, now: 0)[key] != expected { count += 1 }
        }
        return count
    }

    private static func insert(_ number: Int) -> [UInt8] {
        let (key, clustering) = ([UInt8(0)], [0x40, UInt8(number >> 8), UInt8(number & 255)])
        var writer = ByteWriter()
        var mutation = MutationWriter(
            table: EngineChange.table, token: partition.start.token, key: key.span.bytes, to: &writer)
        mutation.beginRows(&writer)
        let start = mutation.beginRow(clustering: clustering.span.bytes, to: &writer)
        RowWriter(marker: RowMarker(timestamp: 1), baseTimestamp: 1, deletion: .none, to: &writer).finish(&writer)
        mutation.endBody(start, &writer)
        mutation.beginRanges(&writer)
        mutation.finish(&writer)
        return writer.array()
    }

    private static func numbers(_ cursor: ReadCursor, limit: Int) async throws -> [Int] {
        var numbers: [Int] = []
        while numbers.count < limit, case let step = try cursor.step(), step != .end {
            if step == .blocked { try await cursor.load() }
            if step == .row { numbers.append(Int(cursor.clustering[1]) << 8 | Int(cursor.clustering[2])) }
        }
        return numbers
    }
}
