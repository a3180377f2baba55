import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import CommitLog
@testable import Storage
@testable import Tables

/// What thousands of tables cost.
@Suite struct ManyTablesTests {
    private static func id(_ number: Int) -> UUID { UUID(high: 7, low: 0x8000_0000_0000_0000 + UInt64(number)) }

    private static func definitions(_ count: Int) -> [TableDefinition] {
        (0..<count).map { number in
            var definition: TableDefinition = EngineChange.definition
            definition.id = id(number)
            definition.name = "t\(number)"
            return definition
        }
    }

    @Test func aThousandTablesThatAreWrittenALittleCostLittleEach() throws {
        let world = SimulatedWorld(seed: 1)
        let machine = world.makeHost(name: "a")
        var host: Host = machine.host
        var options = StorageOptions(dataDirectory: "/var/data", commitLogDirectory: "/var/log")
        options.memtableByteCount = 64 << 20
        options.isAutoSnapshotEnabled = false
        let frozen: StorageOptions = options
        let tables: [TableDefinition] = ManyTablesTests.definitions(1_000)
        try world.run(on: host.loops[0]) { [host] in
            let engine: StorageEngine = try await StorageEngine.open(frozen, host: host, tables: tables)
            let shard: ShardStore = engine.shards[0]
            let change = EngineChange(
                key: [1], kind: .insert(row: 1, value: 100, ttl: 0), timestamp: 10, nowSeconds: 1_000)
            for table in tables {
                let store: TableStore = try #require(shard.table(table.id))
                _ = try shard.apply(change.encoded(table: table.id).span.bytes, to: store)
            }
            // Memory that is taken for a table with one row is little, so that none of them has to go into a file for it.
            #expect(shard.budget.activeByteCount + shard.budget.frozenByteCount < 1_000 * 8_192)
            let before: Int = machine.disk.operationCount
            try await engine.flush()
            let operationCount: Int = machine.disk.operationCount - before
            // For each a file that is made, written, synced, named and opened; the manifest not once for each.
            #expect(operationCount < 1_000 * 12, "\(operationCount) operations")
            await engine.close()
        }
        machine.kill()
        host = machine.restart()
        try world.run(on: host.loops[0]) { [host] in
            let engine: StorageEngine = try await StorageEngine.open(frozen, host: host, tables: tables)
            let store: TableStore = try #require(engine.shards[0].table(ManyTablesTests.id(999)))
            let found = try await EngineUnderTest.read(store.cursor(ReadCommand(partitions: .all)), now: 1_000)
            #expect(found.count == 1)
        }
    }
}
