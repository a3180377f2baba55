import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import CommitLog
@testable import Storage
@testable import Tables

/// Reads pass over rows that are known to be dead, and nobody can tell by what they find.
@Suite struct DeadRowTests {
    static func open(_ host: Host, compacts: Bool = false) async throws -> EngineUnderTest {
        var options = StorageOptions(dataDirectory: "/var/data", commitLogDirectory: "/var/log")
        options.segmentByteCount = 64 << 10
        options.isCompactionEnabled = compacts
        return try await EngineUnderTest.open(options, host: host)
    }

    /// What a read of live rows came to.
    struct Found: Equatable {
        var lines: [String] = []
        /// What comparisons see of the dead rows.
        var sum = DeadRowSum()
        /// Dead rows that were stepped one by one.
        var steppedCount = 0
    }

    /// Reads what is alive of a partition, as one that compares replicas or one that does not.
    static func read(
        _ table: TableStore, _ command: ReadCommand, now: Int64, graceStart: Int64?, passes: Bool = true
    ) async throws -> Found {
        let cursor: ReadCursor = passes ? table.cursor(command) : table.unmeteredCursor(command)
        var found = Found()
        var scratch = ByteWriter()
        while true {
            switch try cursor.step() {
            case .end: return found
            case .blocked: try await cursor.load()
            case .partition:
                if let line = EngineUnderTest.text(cursor.staticRow, now: now) { found.lines.append("static \(line)") }
            case .row:
                if let line = EngineUnderTest.text(cursor.row, now: now) {
                    found.lines.append("\(cursor.clustering[1] &- 1) \(line)")
                } else if passes,
                    let passage = cursor.skipDeadRows(
                        at: now, comparison: graceStart.map { DeadComparison(graceStart: $0, slices: command.slices) })
                {
                    found.sum += passage.sum
                } else {
                    found.steppedCount += 1
                    found.sum += try DeadRowSum(
                        unsafe RawSpan(_unsafeBytes: cursor.row),
                        clustering: unsafe RawSpan(_unsafeBytes: cursor.clustering), now: now,
                        graceStart: graceStart ?? .min, scratch: &scratch)
                }
            }
        }
    }

    static func partition(_ key: [UInt8], _ slices: [ClusteringSlice] = [.everything], isReversed: Bool = false)
        -> ReadCommand
    {
        ReadCommand(
            partitions: .one(token: Token(ofKey: key.span.bytes), key: key), slices: slices, isReversed: isReversed)
    }

    /// Waits until nobody searches any more.
    static func settle(_ table: TableStore, _ host: Host) async throws {
        while table.dead.isSearching { try await host.time.sleep(for: .milliseconds(1)) }
    }

    @Test(arguments: [false, true])
    func aReadPassesOverWhatAnotherHasFoundDead(isReversed: Bool) throws {
        let world = SimulatedWorld(seed: 1)
        let host: Host = world.makeHost(name: "a").host
        let counts: [Int] = try world.run(on: host.loops[0]) {
            let test = try await DeadRowTests.open(host)
            for row in 0..<UInt8(250) {
                var change = EngineChange(
                    key: [1], kind: .insert(row: row, value: 1, ttl: 0), timestamp: 10, nowSeconds: 1_000)
                try await test.write(change)
                if row == 0 || row == 249 || row == 125 { continue }
                change.kind = .deleteRow(row: row)
                change.timestamp = 20
                try await test.write(change)
            }
            guard let table = test.engine.shards[0].table(EngineChange.table) else { return [] }
            let command: ReadCommand = DeadRowTests.partition([1], isReversed: isReversed)
            var counts: [Int] = []
            for isFlushed in [false, true] {
                if isFlushed { try await test.engine.flush() }
                for _ in 0..<2 {
                    let now: Int64 = host.time.wallSeconds
                    let found = try await DeadRowTests.read(table, command, now: now, graceStart: 0)
                    #expect(found.lines.count == 3)
                    counts.append(found.steppedCount)
                    try await DeadRowTests.settle(table, host)
                }
            }
            return counts
        }
        #expect(counts == [247, 0, 0, 0])
    }

    @Test func aWriteIntoADeadStretchIsFound() throws {
        let world = SimulatedWorld(seed: 2)
        let host: Host = world.makeHost(name: "a").host
        try world.run(on: host.loops[0]) {
            let test = try await DeadRowTests.open(host)
            for row in 0..<UInt8(200) {
                try await test.write(
                    EngineChange(key: [1], kind: .deleteRow(row: row), timestamp: 10, nowSeconds: 1_000))
            }
            guard let table = test.engine.shards[0].table(EngineChange.table) else { return }
            let command: ReadCommand = DeadRowTests.partition([1])
            let now: Int64 = host.time.wallSeconds
            _ = try await DeadRowTests.read(table, command, now: now, graceStart: nil)
            try await DeadRowTests.settle(table, host)
            try await test.write(
                EngineChange(key: [1], kind: .insert(row: 77, value: 1, ttl: 0), timestamp: 20, nowSeconds: 1_000))
            // What was known of the rows around it has to be found again.
            for steppedCount in [199, 0] {
                let found = try await DeadRowTests.read(table, command, now: now, graceStart: nil)
                #expect(found.lines.count == 1)
                #expect(found.steppedCount == steppedCount)
                try await DeadRowTests.settle(table, host)
            }
        }
    }

    @Test func aReadOfAnEarlierTimeSeesWhatWasAliveThen() throws {
        let world = SimulatedWorld(seed: 3)
        let host: Host = world.makeHost(name: "a").host
        try world.run(on: host.loops[0]) {
            let test = try await DeadRowTests.open(host)
            let start: Int64 = host.time.wallSeconds
            for row in 0..<UInt8(100) {
                try await test.write(
                    EngineChange(
                        key: [1], kind: .insert(row: row, value: 1, ttl: 5), timestamp: 10, nowSeconds: start))
            }
            try await host.time.sleep(for: .seconds(10))
            guard let table = test.engine.shards[0].table(EngineChange.table) else { return }
            let command: ReadCommand = DeadRowTests.partition([1])
            for _ in 0..<2 {
                let found = try await DeadRowTests.read(table, command, now: start + 10, graceStart: nil)
                #expect(found.lines.isEmpty)
                try await DeadRowTests.settle(table, host)
            }
            let earlier = try await DeadRowTests.read(table, command, now: start + 1, graceStart: nil)
            #expect(earlier.lines.count == 100)
        }
    }

    @Test func deletionsAreSearchedBeforeAnybodyReads() throws {
        let world = SimulatedWorld(seed: 4)
        let host: Host = world.makeHost(name: "a").host
        try world.run(on: host.loops[0]) {
            let test = try await DeadRowTests.open(host)
            let keys: [[UInt8]] = (0..<30).map { [$0] }
            for key in keys {
                for row in 0..<UInt8(200) {
                    try await test.write(
                        EngineChange(key: key, kind: .deleteRow(row: row), timestamp: 1, nowSeconds: 1_000))
                }
            }
            guard let table = test.engine.shards[0].table(EngineChange.table) else { return }
            try await DeadRowTests.settle(table, host)
            let counts: [Int] = try await keys.asyncMap { key in
                try await DeadRowTests.read(
                    table, DeadRowTests.partition(key), now: host.time.wallSeconds, graceStart: nil
                ).steppedCount
            }
            #expect(counts.contains { $0 < 200 })
        }
    }

    @Test func whatIsTruncatedIsForgotten() throws {
        let world = SimulatedWorld(seed: 5)
        let host: Host = world.makeHost(name: "a").host
        try world.run(on: host.loops[0]) {
            let test = try await DeadRowTests.open(host)
            for row in 0..<UInt8(100) {
                try await test.write(
                    EngineChange(key: [1], kind: .deleteRow(row: row), timestamp: 10, nowSeconds: 1_000))
            }
            guard let table = test.engine.shards[0].table(EngineChange.table) else { return }
            let command: ReadCommand = DeadRowTests.partition([1])
            _ = try await DeadRowTests.read(table, command, now: host.time.wallSeconds, graceStart: nil)
            try await DeadRowTests.settle(table, host)
            #expect(table.dead.isWatching)
            try await test.engine.truncate(id: EngineChange.table)
            #expect(!table.dead.isWatching)
        }
    }
}

extension Array where Element: Sendable {
    fileprivate func asyncMap<Value>(_ body: (Element) async throws -> Value) async rethrows -> [Value] {
        var values: [Value] = []
        for element in self { values.append(try await body(element)) }
        return values
    }
}
