import DataModel
import Environment
import Primitives
import SimulatedHost
import TestSupport
import Testing

@testable import CommitLog
@testable import Storage
@testable import Tables

/// Expired SSTables whose timestamps overlap. Each window has one write that is older than the end of the previous one.
@Suite struct ExpiredWindowTests {
    private static let windowMicroseconds: Int64 = 86_400_000_000

    private static func open(_ host: Host) async throws -> EngineUnderTest {
        var definition: TableDefinition = EngineChange.definition
        definition.options.gcGraceSeconds = 60
        definition.options.compaction = ["class": "TimeWindowCompactionStrategy"]
        var options = StorageOptions(dataDirectory: "/var/data", commitLogDirectory: "/var/log")
        options.segmentByteCount = 64 << 10
        return try await EngineUnderTest.open(options, host: host, tables: [definition])
    }

    /// Flushes the keys 0 to 9 as one window.
    private static func write(window: Int64, to test: EngineUnderTest, ttl: (_ key: UInt8) -> UInt32) async throws {
        for key: UInt8 in 0..<10 {
            let timestamp: Int64 = window * windowMicroseconds + (key == 0 ? -2 : windowMicroseconds - 1)
            let kind: EngineChange.Kind = .insert(row: 1, value: key, ttl: ttl(key))
            try await test.write(
                EngineChange(key: [key], kind: kind, timestamp: timestamp, nowSeconds: test.host.time.wallSeconds))
        }
        try await test.engine.flush()
    }

    /// The windows after the live one shadow its rows, and the one before it overlaps it.
    @Test(arguments: [(live: 10, kept: 2, rows: 10), (live: 6, kept: 6, rows: 0), (live: 1, kept: 10, rows: 0)])
    func onlyUnexpiredDataKeepsAWindow(_ example: (live: Int, kept: Int, rows: Int)) throws {
        let world = SimulatedWorld(seed: 1)
        let machine: SimulatedMachine = world.makeHost(name: "a")
        try world.run(on: machine.host.loops[0]) {
            let test: EngineUnderTest = try await Self.open(machine.host)
            for window in 1...10 {
                try await Self.write(window: Int64(window), to: test) { _ in window == example.live ? 0 : 30 }
            }
            try await machine.host.time.sleep(for: .seconds(900))
        }
        machine.crash()
        let host: Host = machine.restart()
        try world.run(on: host.loops[0]) {
            let test: EngineUnderTest = try await Self.open(host)
            #expect(test.engine.shards[0].table(EngineChange.table)?.sstables.count == example.kept)
            #expect(try await test.visible(now: host.time.wallSeconds).values.joined().count == example.rows)
        }
    }

    /// Each window has one row of each partition. A later window deletes a partition, a row and a range of rows.
    @Test(arguments: [false, true], [0, 1 << 20])
    func garbageCollectionKeepsWindowsApart(isPastGrace: Bool, cacheByteLimit: Int) throws {
        let world = SimulatedWorld(seed: 3)
        let host: Host = world.makeHost(name: "a").host
        try world.run(on: host.loops[0]) {
            let test: EngineUnderTest = try await Self.open(host)
            try await test.engine.setAutoCompactionEnabled(false, tables: [EngineChange.table])
            for row: UInt8 in 1...4 {
                try await test.write(
                    0..<10, .insert(row: row, value: 1, ttl: 0), at: Int64(row) * Self.windowMicroseconds)
                try await test.engine.flush()
            }
            let deletions: [EngineChange.Kind] = [.deletePartition, .deleteRow(row: 2), .deleteRange(from: 1, to: 3)]
            for (key, kind) in zip(UInt8(3)..., deletions) {
                try await test.write(key..<key + 1, kind, at: 5 * Self.windowMicroseconds)
            }
            // This tombstone is older than the row that it names.
            try await test.write(6..<7, .deleteRow(row: 4), at: 1)
            try await test.engine.flush()
            let before = try await test.visible(now: host.time.wallSeconds)
            if isPastGrace { try await host.time.sleep(for: .seconds(200)) }
            let table: TableStore = try #require(test.engine.shards[0].table(EngineChange.table))
            let cache = TombstoneCache(byteLimit: cacheByteLimit)
            table.compaction.tombstones = cache
            defer { withExtendedLifetime(cache) {} }
            try await test.engine.collectGarbage(table: EngineChange.table)
            let rowCounts = table.sstables.reversed().map(\.table.statistics.rowCount)
            // A row tombstone stays for as long as older windows have its partition.
            #expect(rowCounts == [8, 7, 9, 9, isPastGrace ? 1 : 2])
            #expect(try await test.visible(now: host.time.wallSeconds) == before)
        }
    }

    @Test func garbageCollectionReadsTheTombstonesOfEachWindowOnce() throws {
        func operationCount(deletes: Bool) throws -> Int {
            let world = SimulatedWorld(seed: 3)
            let machine = world.makeHost(name: "a")
            return try world.run(on: machine.host.loops[0]) {
                let test = try await Self.open(machine.host)
                try await test.engine.setAutoCompactionEnabled(false, tables: [EngineChange.table])
                for row: UInt8 in 1...100 {
                    let time = Int64(row) * Self.windowMicroseconds
                    try await test.write(0..<3, .insert(row: row, value: 1, ttl: 0), at: time)
                    if deletes { try await test.write(row + 3..<row + 4, .deletePartition, at: time) }
                    try await test.engine.flush()
                }
                let before = machine.disk.operationCount
                try await test.engine.collectGarbage(table: EngineChange.table)
                return machine.disk.operationCount - before
            }
        }
        let (plain, deleting) = (try operationCount(deletes: false), try operationCount(deletes: true))
        #expect(deleting < plain * 3 / 2)
    }

    @Test func anExpiredSSTableDoesNotBlockATombstoneCompaction() throws {
        let world = SimulatedWorld(seed: 2)
        let host: Host = world.makeHost(name: "a").host
        try world.run(on: host.loops[0]) {
            let test: EngineUnderTest = try await Self.open(host)
            try await Self.write(window: 1, to: test) { _ in 30 }
            try await Self.write(window: 2, to: test) { $0 == 0 ? 0 : 30 }
            try await host.time.sleep(for: .seconds(900))
            let table: TableStore = try #require(test.engine.shards[0].table(EngineChange.table))
            let live: [SSTableStatistics] = table.sstables.map(\.table.statistics).filter { !$0.isAllDeletedOrExpiring }
            #expect(live.map(\.partitionCount) == [1])
            #expect(try await test.visible(now: host.time.wallSeconds).values.joined().count == 1)
        }
    }
}
