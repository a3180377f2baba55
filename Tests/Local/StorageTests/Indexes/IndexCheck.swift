import DataModel
import Environment
import Primitives

@testable import Indexes
@testable import Storage
@testable import Tables

extension EngineUnderTest {
    /// Holds every index of a table against its rows: whatever a row has is to be found.
    func checkIndexes(table id: UUID = EngineChange.table) async throws(StorageError) {
        for shard in engine.shards {
            let call = LoopCall<Void>("check indexes", on: shard.loop, of: host) { () throws(StorageError) in
                guard let table = shard.table(id) else { return }
                for index in table.indexes { try await EngineUnderTest.check(index, of: table) }
            }
            try await call.value()
        }
    }

    private static func check(_ index: TableIndex, of table: TableStore) async throws(StorageError) {
        var expected: [[UInt8]: [IndexedRowKey]] = [:]
        let cursor: ReadCursor = table.cursor(ReadCommand(partitions: .all))
        while true {
            let step: ReadCursor.Step = try cursor.step()
            if step == .end { break }
            if step == .blocked { try await cursor.load() }
            for term in try index.target.terms(of: cursor, at: step) {
                let rowKey: [UInt8] = index.target.rowKey(of: cursor)
                do { expected[term, default: []].append(try IndexedRowKey(rowKey.span.bytes)) } catch { throw .closed }
            }
        }
        for (term, rowKeys) in expected {
            try await check(.one(term), rowKeys, index, table)
            try await check(.range(start: term, end: term + [0]), rowKeys, index, table)
        }
        let all: [[UInt8]] = expected.keys.sorted { ByteOrder.precedes($0, $1) }
        guard let low = all.first, let high = all.last else { return }
        let rowKeys: [IndexedRowKey] = expected.filter { $0.key != high }.flatMap(\.value)
        try await check(.range(start: low, end: high), rowKeys, index, table)
    }

    /// Reads some places at a time, as pages do.
    private static func check(
        _ terms: IndexTerms, _ expected: [IndexedRowKey], _ index: TableIndex, _ table: TableStore
    ) async throws(StorageError) {
        var found: [IndexedRowKey] = []
        var command = IndexCommand(index: index.id, terms: [terms], partitions: .all, placeLimit: 3)
        while true {
            guard case .places(let rowKeys, let isComplete, _) = try await table.searchIndex(command) else {
                throw .overloaded
            }
            found += rowKeys
            command.after = rowKeys.last ?? command.after
            if isComplete { break }
        }
        let ordered: [[UInt8]] = found.map(\.bytes)
        let isOrdered: Bool = zip(ordered, ordered.dropFirst()).allSatisfy { ByteOrder.precedes($0, $1) }
        let missing: Set<IndexedRowKey> = Set(expected).subtracting(found)
        guard isOrdered, missing.isEmpty else {
            throw .damaged(
                file: index.definition.name, offset: 0,
                reason: "\(terms): in order \(isOrdered), not found \(missing), found \(found)")
        }
    }
}
