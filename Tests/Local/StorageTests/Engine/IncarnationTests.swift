import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import CommitLog
@testable import Storage
@testable import Tables

/// Tables that are dropped, and created again with the same id.
@Suite struct IncarnationTests {
    private static var recreated: TableDefinition {
        var table: TableDefinition = EngineChange.definition
        table.options.recordRecreation(epoch: 9, atMicroseconds: 1_234)
        return table
    }

    @Test(arguments: [true, false]) func aNodeThatWasDownKeepsOnlyTheNewTablesRows(closes: Bool) throws {
        var node = RestartedEngine()
        try node.run(closes: closes) { test in try await test.write(0..<10) }
        node.tables = [IncarnationTests.recreated]
        try node.run(closes: closes) { test in
            #expect(try await test.liveKeys().isEmpty)
            #expect(try await test.engine.snapshots().map(\.table) == ["t"])
            try await test.write(10..<20)
        }
        try node.run { test in
            let keys: [UInt8] = try await test.liveKeys()
            #expect(keys == Array(10..<20))
        }
    }

    @Test func aNodeThatMissesTheDropWhileRunningKeepsOnlyTheNewTablesRows() throws {
        var node = RestartedEngine()
        try node.run(closes: false) { test in
            try await test.write(0..<10)
            try await test.engine.alterTable(IncarnationTests.recreated)
            try await test.write(10..<20)
            try await test.engine.alterTable(IncarnationTests.recreated)
            #expect(try await test.liveKeys() == Array(10..<20))
        }
        node.tables = [IncarnationTests.recreated]
        try node.run { test in
            let keys: [UInt8] = try await test.liveKeys()
            #expect(keys == Array(10..<20))
        }
    }

    @Test func aSchemaThatIsOlderThanTheDataDropsNothing() throws {
        var node = RestartedEngine()
        try node.run { test in
            try await test.engine.recordOrigin(cluster: RestartedEngine.cluster, schemaEpoch: 3)
            try await test.engine.recordSchemaEpoch(5)
            try await test.write(0..<10)
        }
        node.tables = []
        try node.run { test in
            _ = try await test.engine.dropOrphans(cluster: RestartedEngine.cluster, schemaEpoch: 4)
            try await test.engine.createTable(EngineChange.definition)
            #expect(try await test.liveKeys() == Array(0..<10))
        }
    }

    @Test func aTableThatIsBeingDroppedTakesNoWrite() throws {
        try RestartedEngine().run { test in
            let shard: ShardStore = test.engine.shards[0]
            let table: TableStore = try #require(shard.table(EngineChange.table))
            await shard.maintenance.flusher.flushGate.enter()
            let drop = LoopCall<Void>("drop", on: shard.loop, of: test.host) { () throws(StorageError) in
                try await shard.truncate(table, isDropped: true)
            }
            try await test.host.time.sleep(for: .seconds(1))
            let before: LogPosition = shard.lastLogged
            await #expect(throws: StorageError.closed) { try await test.write(0..<1) }
            #expect(shard.lastLogged == before)
            shard.maintenance.flusher.flushGate.leave()
            try await drop.value()
        }
    }

    @Test(arguments: [true, false]) func anOrphanIsRemovedAndKeptInASnapshotUnlessItIsThisClusters(isOwn: Bool) throws {
        var node = RestartedEngine()
        node.options.isAutoSnapshotEnabled = false
        try node.run { test in
            try await test.engine.recordOrigin(cluster: RestartedEngine.cluster, schemaEpoch: 3)
            try await test.write(0..<10)
        }
        node.tables = []
        try node.run { test in
            let found = try await test.engine.dropOrphans(
                cluster: isOwn ? RestartedEngine.cluster : UUID(high: 1, low: 1), schemaEpoch: 4)
            #expect(found.tables == [EngineChange.table] && found.isProven == isOwn)
            #expect(try await test.engine.snapshots().map(\.tableID) == (isOwn ? [] : [EngineChange.table]))
            try await test.host.time.sleep(for: .seconds(1))
        }
        #expect(node.sstables.isEmpty)
    }
}
