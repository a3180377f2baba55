import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import CommitLog
@testable import Indexes
@testable import Storage
@testable import Tables

/// What a search sees while files of an index come and go.
@Suite struct IndexViewTests {
    private static var table: TableDefinition {
        EngineChange.definition.replacingColumns(
            EngineChange.definition.columns.map { column in
                var column: ColumnDefinition = column
                if column.id == EngineChange.a { column.indexes = [IndexDefinition(name: "i", id: 7)] }
                return column
            })
    }

    /// The search has begun when the file has no index, and goes on when it has.
    @Test func rowsAreFoundWhoseFileGetsItsIndexMeanwhile() throws {
        let world = SimulatedWorld(seed: 1)
        let machine = world.makeHost(name: "a", loopCount: 1)
        let counts: [Int] = try world.run(on: machine.host.loops[0]) {
            let options = StorageOptions(dataDirectory: "/data", commitLogDirectory: "/log")
            let engine = try await StorageEngine.open(options, host: machine.host, tables: [Self.table])
            let shard: ShardStore = engine.shards[0]
            let table = try #require(shard.table(EngineChange.table))
            for row: UInt8 in 0..<3 {
                let change = EngineChange(
                    key: [1], kind: .insert(row: row, value: 2, ttl: 0), timestamp: 100, nowSeconds: 1_000_000)
                _ = try shard.apply(change.encoded().span.bytes, to: table)
            }
            try await engine.flush()
            let index = try #require(table.indexes.first)
            shard.directory.retire(index.remove(table.sstables.map(\.generation)), isReplaced: true)
            let command = IndexCommand(
                index: index.id, terms: [.range(start: [], end: nil)], partitions: .all, placeLimit: 10)
            let search = IndexTermSearch(command, index, table, SearchPacer(table.shard, shares: 1_000))
            await shard.maintenance.indexBuilder.index(table.sstables, of: table)
            var counts: [Int] = [table.unindexedSSTables(index).count]
            if case .places(let rowKeys, isComplete: true, _) = try await search.run() { counts.append(rowKeys.count) }
            return counts
        }
        #expect(counts == [0, 3])
    }

    @Test func aSearchGivesUpAtItsDeadline() throws {
        let world = SimulatedWorld(seed: 1)
        let machine = world.makeHost(name: "a", loopCount: 1)
        let answers: [IndexResponse] = try world.run(on: machine.host.loops[0]) {
            let options = StorageOptions(dataDirectory: "/data", commitLogDirectory: "/log")
            let engine = try await StorageEngine.open(options, host: machine.host, tables: [Self.table])
            let table = try #require(engine.shards[0].table(EngineChange.table))
            var command = IndexCommand(index: 7, terms: [.range(start: [], end: nil)], partitions: .all, placeLimit: 10)
            let timely: IndexResponse = try await table.searchIndex(command)
            command.deadlineNanoseconds = machine.host.time.monotonicNanoseconds
            return [timely, try await table.searchIndex(command)]
        }
        #expect(answers == [.places([], isComplete: true), .tooMany])
    }

    @Test(arguments: [1, 1_000]) func aSearchOfLowPriorityWaitsForItsTurn(shares: Int) throws {
        let world = SimulatedWorld(seed: 1)
        let host = world.makeHost(name: "a", loopCount: 1).host
        let elapsed: UInt64 = try world.run(on: host.loops[0]) {
            let options = StorageOptions(dataDirectory: "/data", commitLogDirectory: "/log")
            let shard = try await StorageEngine.open(options, host: host, tables: [Self.table]).shards[0]
            var command = IndexCommand(index: 7, terms: [.range(start: [], end: nil)], partitions: .all, placeLimit: 10)
            command.shares = shares
            let start = host.time.monotonicNanoseconds
            shard.reads.noteRequest(at: start)
            _ = try await shard.table(EngineChange.table)?.searchIndex(command)
            return host.time.monotonicNanoseconds - start
        }
        #expect((elapsed >= 20_000_000) == (shares == 1))
    }

    @Test func aCorruptFileDoesNotHoldUpTheIndexesOfOthers() throws {
        let world = SimulatedWorld(seed: 1)
        let machine = world.makeHost(name: "a", loopCount: 1)
        let options = StorageOptions(dataDirectory: "/data", commitLogDirectory: "/log")
        try world.run(on: machine.host.loops[0]) {
            let engine = try await StorageEngine.open(options, host: machine.host, tables: [EngineChange.definition])
            let table = try #require(engine.shards[0].table(EngineChange.table))
            for keys in [0..<600, 600..<2_000] {
                for key in keys {
                    let change = EngineChange(
                        key: [UInt8(key >> 8), UInt8(key & 255)], kind: .insert(row: 1, value: 200, ttl: 0),
                        timestamp: 100, nowSeconds: 1_000_000)
                    _ = try engine.shards[0].apply(change.encoded().span.bytes, to: table)
                }
                try await engine.flush()
            }
            await engine.close()
        }
        let disk = machine.disk
        let smallest = try #require(
            disk.files().filter { $0.hasSuffix(".sst") }.min { disk.size(of: $0) < disk.size(of: $1) })
        disk.flipBit(3, ofByte: disk.size(of: smallest) / 4, in: smallest)
        let host = machine.restart()
        let missing: Int = try world.run(on: host.loops[0]) {
            let engine = try await StorageEngine.open(options, host: host, tables: [Self.table])
            let table = try #require(engine.shards[0].table(EngineChange.table))
            try await host.time.sleep(for: .seconds(25))
            let count = table.unindexedSSTables(try #require(table.indexes.first)).count
            await engine.close()
            return count
        }
        #expect(missing == 1)
    }

    @Test func anUnindexedRowThatNeedsTooManyComparisonsIsACandidate() throws {
        let world = SimulatedWorld(seed: 1)
        let machine = world.makeHost(name: "a", loopCount: 1)
        let counts: [Int] = try world.run(on: machine.host.loops[0]) {
            let options = StorageOptions(dataDirectory: "/data", commitLogDirectory: "/log")
            let engine = try await StorageEngine.open(options, host: machine.host, tables: [Self.table])
            let shard: ShardStore = engine.shards[0]
            let table = try #require(shard.table(EngineChange.table))
            let change = EngineChange(
                key: [1], kind: .insert(row: 1, value: 2, ttl: 0), timestamp: 100, nowSeconds: 1_000_000)
            _ = try shard.apply(change.encoded().span.bytes, to: table)
            try await engine.flush()
            let index = try #require(table.indexes.first)
            shard.directory.retire(index.remove(table.sstables.map(\.generation)), isReplaced: true)
            var searches: [IndexTermSearch] = []
            for count in [TermWorkBudget.unitsPerYield, TermWorkBudget.unitsPerYield + 1] {
                let terms = [IndexTerms](repeating: .one([0xEE]), count: count)
                let command = IndexCommand(index: index.id, terms: terms, partitions: .all, placeLimit: 10)
                searches.append(IndexTermSearch(command, index, table, SearchPacer(table.shard, shares: 1_000)))
            }
            var counts: [Int] = []
            for search in searches {
                if case .places(let rowKeys, _, _) = try await search.run() { counts.append(rowKeys.count) }
            }
            return counts
        }
        #expect(counts == [0, 1])
    }
}
