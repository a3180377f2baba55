import DataModel
import Primitives
import Testing

@testable import Storage

/// Tables of keyspaces whose `durable_writes` is or was false.
@Suite struct UnloggedWriteTests {
    @Test func unloggedRowsAreMadeDurableAfterLoggingResumes() throws {
        let node: RestartedEngine = RestartedEngine()
        try node.run(closes: false) { test in
            try await test.engine.setLogged(false, table: EngineChange.table)
            try await test.write(0..<3)
            try await test.engine.setLogged(true, table: EngineChange.table)
            try await test.engine.makeDurable(table: EngineChange.table, tokens: Token.minimum...Token.maximum)
        }
        try node.run { test in
            let keys: [UInt8] = try await test.liveKeys()
            #expect(keys == [0, 1, 2])
        }
    }

    @Test func unloggedCountsHaveTheirOwnCounterID() throws {
        var node: RestartedEngine = RestartedEngine()
        node.tables = [
            EngineChange.definition.replacingColumns(
                EngineChange.definition.columns + [ColumnDefinition(name: "n", id: 9, kind: .regular, type: .counter)])
        ]
        try node.run { test in
            let table: TableStore = try #require(test.engine.shards[0].table(EngineChange.table))
            var salts: Set<UInt64> = [table.lossSalt]
            for isLogged in [false, true] {
                try await test.engine.setLogged(isLogged, table: EngineChange.table)
                salts.insert(table.lossSalt)
            }
            #expect(salts.count == 3)
        }
    }
}
