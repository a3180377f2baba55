import DataModel
import Environment
import Primitives
import SimulatedHost
import TestSupport
import Testing

@testable import Storage
@testable import Tables

/// Random writes, deletions, expiry, flushes and merges, while dead rows are searched and passed over: a read finds what the
/// model says, and comparisons see what they would see without.
@Suite struct DeadRowModelTests {
    @Test func readsFindTheSameWithAndWithoutWhatIsKnownOfDeadRows() throws {
        for seed in 1...seedCount(4) {
            let world = SimulatedWorld(seed: UInt64(seed))
            let host: Host = world.makeHost(name: "a").host
            try world.run(on: host.loops[0]) {
                var run = Run(seed: UInt64(seed), host: host, test: try await DeadRowTests.open(host, compacts: true))
                for _ in 0..<1_000 { try await run.step() }
                #expect(run.passedCount > 0, "seed \(seed)")
            }
        }
    }

    private struct Run {
        let seed: UInt64
        let host: Host
        let test: EngineUnderTest
        var random: SeededGenerator
        var model = EngineModel()
        var timestamp: Int64 = 1_000
        /// Reads that have passed something over.
        var passedCount = 0

        init(seed: UInt64, host: Host, test: EngineUnderTest) {
            self.seed = seed
            self.host = host
            self.test = test
            self.random = SeededGenerator(seed: seed)
        }

        mutating func step() async throws {
            let key: [UInt8] = [UInt8.random(in: 0..<2, using: &random)]
            switch Int.random(in: 0..<100, using: &random) {
            case 0: try await test.engine.flush()
            case 1: try await host.time.sleep(for: .seconds(Int64.random(in: 1...20, using: &random)))
            case 2: try await test.engine.compact(table: EngineChange.table)
            case 3..<12: try await deleteRun(key)
            case 12..<35: try await look(key)
            case 35..<40: search(key)
            default: try await write(EngineChange(key: key, kind: kind(), timestamp: 0, nowSeconds: 0))
            }
        }

        private mutating func kind() -> EngineChange.Kind {
            let row = UInt8.random(in: 0..<200, using: &random)
            switch Int.random(in: 0..<20, using: &random) {
            case 0..<4: return .insert(row: row, value: row, ttl: 0)
            case 4..<7: return .insert(row: row, value: row, ttl: UInt32.random(in: 1...30, using: &random))
            case 7: return .update(row: row, column: EngineChange.a, value: row)
            case 8: return .deleteCell(row: row, column: EngineChange.a)
            case 9: return .put(row: row, path: 3, value: 4)
            case 10: return .removeElement(row: row, path: 3)
            case 11: return .replace(row: row, path: 3, value: 9)
            case 12: return .setStatic(value: row)
            case 13: return .deleteRange(from: row, to: row &+ 20)
            case 14 where row < 10: return .deletePartition
            default: return .deleteRow(row: row)
            }
        }

        private mutating func write(_ change: EngineChange) async throws {
            var change: EngineChange = change
            // Some writes come late, under timestamps that others have passed. No two are equal.
            timestamp += 2
            change.timestamp = timestamp - (Int.random(in: 0..<8, using: &random) == 0 ? 99 : 0)
            change.nowSeconds = host.time.wallSeconds
            model.apply(change)
            try await test.write(change)
        }

        /// Deletes one row after the other, as who works off a queue does.
        private mutating func deleteRun(_ key: [UInt8]) async throws {
            let first = UInt8.random(in: 0..<150, using: &random)
            for row in first..<(first + UInt8.random(in: 1...50, using: &random)) {
                try await write(EngineChange(key: key, kind: .deleteRow(row: row), timestamp: 0, nowSeconds: 0))
            }
        }

        private mutating func search(_ key: [UInt8]) {
            guard let table = test.engine.shards[0].table(EngineChange.table) else { return }
            let row = UInt8.random(in: 0..<200, using: &random)
            let origin = DeadRows.ScanOrigin(
                token: Token(ofKey: key.span.bytes), key: key, clustering: EngineChange.clustering(row))
            if table.dead.enqueueScan(origin) { table.searchDeadRows() }
        }

        private mutating func slices() -> (slices: [ClusteringSlice], rows: [Range<UInt8>]) {
            var bounds: Set<UInt8> = []
            for _ in 0..<(2 * Int.random(in: 1...3, using: &random)) {
                bounds.insert(UInt8.random(in: 0..<201, using: &random))
            }
            let sorted: [UInt8] = bounds.sorted()
            var rows: [Range<UInt8>] = []
            for index in stride(from: 0, to: sorted.count - 1, by: 2) { rows.append(sorted[index]..<sorted[index + 1]) }
            if rows.isEmpty || Bool.random(using: &random) { rows = [0..<201] }
            let slices: [ClusteringSlice] = rows.map { range in
                ClusteringSlice(
                    start: EngineChange.clustering(range.lowerBound), end: EngineChange.clustering(range.upperBound))
            }
            return (slices, rows)
        }

        private mutating func look(_ key: [UInt8]) async throws {
            guard let table = test.engine.shards[0].table(EngineChange.table) else { return }
            let (slices, rows): ([ClusteringSlice], [Range<UInt8>]) = slices()
            let isReversed = Bool.random(using: &random)
            let command: ReadCommand = DeadRowTests.partition(key, slices, isReversed: isReversed)
            // Other nodes' clocks may be ahead.
            let now: Int64 = host.time.wallSeconds + Int64.random(in: 0...3, using: &random)
            let graceStart: Int64? = Bool.random(using: &random) ? now - Int64.random(in: 0...40, using: &random) : nil
            let found = try await DeadRowTests.read(table, command, now: now, graceStart: graceStart)
            var expected: [String] = model.visible(key, now: now).filter { line in
                guard let number = UInt8(line.prefix { $0 != " " }) else { return true }
                return rows.contains { $0.contains(number) }
            }
            if isReversed {
                let statics: [String] = expected.filter { $0.hasPrefix("static") }
                expected = statics + expected.filter { !$0.hasPrefix("static") }.reversed()
            }
            #expect(found.lines == expected, "seed \(seed) \(command) now \(now)")
            let plain = try await DeadRowTests.read(
                table, command, now: now, graceStart: graceStart, passes: false)
            if graceStart != nil { #expect(found.sum == plain.sum, "seed \(seed) \(command) grace \(graceStart ?? 0)") }
            if found.steppedCount < plain.steppedCount { passedCount += 1 }
        }
    }
}
