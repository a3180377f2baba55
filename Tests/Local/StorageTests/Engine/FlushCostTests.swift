import DataModel
import Primitives
import SimulatedHost
import Testing

@testable import Storage

@Suite struct FlushCostTests {
    /// Writing an SSTable and opening it takes about ten operations, and an edit of the manifest more than that.
    @Test func manySmallTablesShareOneEditOfTheManifest() throws {
        var engine = RestartedEngine()
        engine.tables = (0..<100).map { number in
            var definition = EngineChange.definition
            (definition.id, definition.name) = (UUID(high: 9, low: UInt64(number)), "t\(number)")
            return definition
        }
        engine.options.memtableByteCount = 256 << 20
        let (ids, disk) = (engine.tables.map(\.id), engine.machine.disk)
        try engine.run { test in
            func cost(of groups: [[UUID]]) async throws -> Int {
                for id in ids {
                    let kind = EngineChange.Kind.insert(row: 1, value: 1, ttl: 0)
                    try await test.write(EngineChange(key: [1], kind: kind, timestamp: 1, nowSeconds: 1), table: id)
                }
                let before = disk.operationCount
                for group in groups { try await test.engine.flush(tables: group) }
                return disk.operationCount - before
            }
            let (together, apart) = (try await cost(of: [ids]), try await cost(of: ids.map { [$0] }))
            #expect(together <= 10 * ids.count && 2 * together < apart, "\(together), \(apart)")
        }
    }
}
