import CQL
import DataModel
import Primitives
import SimulatedHost
import Testing

@testable import Query

/// Data of an earlier release, which kept frozen sets and maps as clients had sent them.
@Suite struct TableKeyMigrationTests {
    private static let order: [UInt8] = CollectionValue.list([[2], [1], [2]])
    private static let normal: [UInt8] = CollectionValue.list([[1], [2]])

    private func number(_ value: UInt8) -> [UInt8] { [0, 0, 0, value] }

    /// Writes a row as that release did: without putting anything in order.
    private func write(
        _ node: NodeUnderTest, _ table: String, key: [UInt8], clustering: [UInt8]?, _ value: UInt8, at timestamp: Int64,
        path: [UInt8]? = nil
    ) throws {
        let group: ShardGroup = node.group
        try node.world.run {
            try await group.run(on: 0) { executor in
                let compiled = try #require(executor.catalog.table("ks", table))
                var place = ByteWriter()
                if let clustering {
                    try ComparableEncoder.append(
                        clustering.span.bytes, form: compiled.clustering[0].form, descending: false, to: &place)
                }
                let column = try #require(compiled.regulars.first)
                var element: [UInt8]?
                if let path {
                    var writer = ByteWriter()
                    try ComparableEncoder.append(
                        path.span.bytes, form: column.elementForm, descending: false, to: &writer)
                    element = writer.array()
                }
                var update = PartitionUpdate(table: compiled, key: key)
                update.changeRow(
                    clustering: place.array(), marker: RowMarker(timestamp: timestamp),
                    [
                        PendingCell(
                            column: column.definition.id, timestamp: timestamp, path: element,
                            value: path == nil ? [0, 0, 0, value] : [])
                    ], timestamp: timestamp)
                var writer = ByteWriter()
                try update.write(to: &writer)
                var work = PartitionWork(table: compiled, key: key, steps: [])
                work.mutation = writer.array()
                try await executor.writer.write([work], nil, RequestContext())
            }
        }
    }

    private func settle(_ node: NodeUnderTest) throws -> Int {
        let group: ShardGroup = node.group
        return try node.world.run { try await group.migrateLegacyKeys() }
    }

    @Test func rowsAreFoundUnderTheirOwnKeys() throws {
        let node = try NodeUnderTest(
            "CREATE TABLE p (k frozen<set<tinyint>> PRIMARY KEY, v int)",
            "CREATE TABLE c (k int, c frozen<set<tinyint>>, v int, PRIMARY KEY (k, c))",
            "CREATE TABLE e (k int PRIMARY KEY, s set<frozen<set<tinyint>>>)")
        let (order, normal) = (TableKeyMigrationTests.order, TableKeyMigrationTests.normal)
        try write(node, "p", key: order, clustering: nil, 1, at: 10)
        try write(node, "c", key: number(1), clustering: order, 2, at: 10)
        try write(node, "c", key: number(1), clustering: normal, 3, at: 9)
        try write(node, "c", key: number(2), clustering: order, 4, at: 10)
        try write(node, "c", key: number(2), clustering: normal, 5, at: 11)
        try write(node, "e", key: number(1), clustering: nil, 0, at: 10, path: order)
        try node.flush()
        #expect(try settle(node) == 4)
        #expect(try node.rows("SELECT v FROM p WHERE k = {1, 2}") == ["1"])
        #expect(try node.rows("SELECT k, v FROM p") == ["{1, 2} | 1"])
        #expect(try node.rows("SELECT v FROM c WHERE k = 1 AND c = {2, 1}") == ["2"])
        #expect(try node.rows("SELECT v FROM c WHERE k = 2 AND c = {2, 1}") == ["5"])
        #expect(try node.rows("SELECT k, c, v FROM c WHERE k IN (1, 2)") == ["1 | {1, 2} | 2", "2 | {1, 2} | 5"])
        #expect(try node.rows("SELECT s FROM e") == ["{{1, 2}}"])
        #expect(try settle(node) == 0)
        try node.run("DELETE FROM c WHERE k = 1 AND c = {1, 2}")
        try node.run("DELETE FROM p WHERE k = {1, 2}")
        try node.run("UPDATE e SET s = s - {{1, 2}} WHERE k = 1")
        #expect(try node.rows("SELECT v FROM c WHERE k = 1") == [])
        #expect(try node.rows("SELECT v FROM p") == [])
        #expect(try node.rows("SELECT s FROM e") == ["null"])
    }

    @Test func valuesAreInOrderWithoutBeingWrittenAgain() throws {
        let node = try NodeUnderTest("CREATE TABLE v (k int PRIMARY KEY, m frozen<map<tinyint, tinyint>>, n int)")
        let group: ShardGroup = node.group
        // {2: 0, 1: 9}: two entries, each key and value after its length.
        let parts: [UInt8] = CollectionValue.list([[2], [0], [1], [9]])
        let sent: [UInt8] = [0, 0, 0, 2] + parts.dropFirst(4)
        try node.world.run {
            try await group.run(on: 0) { executor in
                let table = try #require(executor.catalog.table("ks", "v"))
                var update = PartitionUpdate(table: table, key: [0, 0, 0, 1])
                let column = try #require(table.column("m"))
                update.changeRow(
                    clustering: [], marker: RowMarker(timestamp: 1),
                    [PendingCell(column: column.definition.id, timestamp: 1, value: sent)], timestamp: 1)
                var writer = ByteWriter()
                try update.write(to: &writer)
                var work = PartitionWork(table: table, key: [0, 0, 0, 1], steps: [])
                work.mutation = writer.array()
                try await executor.writer.write([work], nil, RequestContext())
            }
        }
        #expect(try node.rows("SELECT m FROM v") == ["{1: 9, 2: 0}"])
        #expect(try node.rows("SELECT k FROM v WHERE m = {2: 0, 1: 9} ALLOW FILTERING") == ["1"])
        #expect(try node.row("UPDATE v SET n = 1 WHERE k = 1 IF m = {2: 0, 1: 9}") == "true")
    }
}
