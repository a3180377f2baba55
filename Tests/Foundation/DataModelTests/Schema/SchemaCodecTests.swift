import Primitives
import Testing

@testable import DataModel

/// The binary form of the schema.
@Suite struct SchemaCodecTests {
    private var sample: Schema {
        let inner = UserDefinedType(
            keyspace: "ks", name: "z", fieldNames: ["a", "b"], fieldTypes: [.int, .list(.text, isMultiCell: true)])
        let outer = UserDefinedType(
            keyspace: "ks", name: "a", fieldNames: ["z"], fieldTypes: [.userDefined(inner, isMultiCell: false)])
        var keyspace = KeyspaceDefinition(
            name: "ks", replication: ["class": "SimpleStrategy", "replication_factor": "3"], durableWrites: false)
        keyspace.types = ["z": inner, "a": outer]
        var options = TableOptions()
        options.comment = "naïve ☃"
        options.extensions = ["x": [0, 255]]
        options.bloomFilterFalsePositiveChance = 0.25
        let columns: [ColumnDefinition] = [
            ColumnDefinition(name: "k", kind: .partitionKey, type: .frozenTuple),
            ColumnDefinition(
                name: "c", kind: .clustering, type: .timeuuid, isDescending: true, mask: MaskDefinition(.null)),
            ColumnDefinition(name: "s", id: 1, kind: .static, type: .userDefined(outer, isMultiCell: true)),
            ColumnDefinition(name: "v", id: 2, kind: .regular, type: .vector(.float, dimension: 3)),
            ColumnDefinition(name: "m", id: 4, kind: .regular, type: .map(.text, .blob, isMultiCell: true)),
            ColumnDefinition(name: "x", id: 5, kind: .regular, type: .custom(className: "org.x.Y")),
            ColumnDefinition(
                name: "y", id: 6, kind: .regular, type: .text,
                mask: MaskDefinition(.outer, arguments: [[0, 0, 0, 1], nil, [35]])),
        ]
        keyspace.tables["t"] = TableDefinition(
            keyspace: "ks", name: "t", id: UUID(high: 1, low: 2), columns: columns,
            droppedColumns: [DroppedColumn(name: "d", id: 3, kind: .regular, type: .counter, droppedAt: -1)],
            options: options, nextColumnID: 7)
        var schema = Schema()
        schema.keyspaces = ["ks": keyspace, "empty": KeyspaceDefinition(name: "empty", replication: [:])]
        schema.epoch = 77
        schema.version = SchemaCodec.contentVersion(of: schema)
        return schema
    }

    @Test func sortedKeyspacesFollowEachChangeAndLeaveCopiesAlone() {
        let before = sample
        #expect(before.sortedKeyspaces.map(\.name) == ["empty", "ks"])
        var after = before
        after.keyspaces["a"] = KeyspaceDefinition(name: "a", replication: [:])
        #expect(after.sortedKeyspaces.map(\.name) == ["a", "empty", "ks"])
        after.keyspaces["ks"]?.tables["t"] = nil
        #expect(after.sortedKeyspaces.map(\.tables.count) == [0, 0, 0])
        #expect(before.sortedKeyspaces.map(\.tables.count) == [0, 1])
        #expect(before.sortedTables.map(\.name) == ["t"] && after.sortedTables.isEmpty)
        #expect(Set([before, sample]).count == 1)
    }

    @Test func whatIsWrittenIsReadBack() throws {
        let bytes = SchemaCodec.encode(sample)
        let decoded = try SchemaCodec.decode(bytes.span.bytes)
        #expect(decoded == sample)
        #expect(SchemaCodec.encode(decoded) == bytes)
        let empty = try SchemaCodec.decode(SchemaCodec.encode(Schema()).span.bytes)
        #expect(empty == Schema())
    }

    @Test func aMaskFollowsTheTypeOfItsColumn() throws {
        func bytes(_ mask: MaskDefinition?) -> [UInt8] {
            let column = ColumnDefinition(name: "k", kind: .partitionKey, type: .text, mask: mask)
            return SchemaCodec.encode(
                TableDefinition(
                    keyspace: "ks", name: "t", id: UUID(high: 1, low: 2), columns: [column], nextColumnID: 1))
        }
        let plain: [UInt8] = bytes(nil)
        let masked: [UInt8] = bytes(MaskDefinition(.inner, arguments: [[0, 0, 0, 1], nil]))
        let flags = try #require(plain.indices.first { plain[$0] != masked[$0] })
        #expect(plain[flags] == 0 && masked[flags] == 2)
        let end: Int = flags + 2
        let mask: [UInt8] = [10] + Array("mask_inner".utf8) + [2, 1, 4, 0, 0, 0, 1, 0]
        #expect(Array(masked[(flags + 1)...]) == [plain[flags + 1]] + mask + plain[end...])
    }

    @Test func everyScalarTypeSurvives() throws {
        var schema = Schema()
        var keyspace = KeyspaceDefinition(name: "ks", replication: [:])
        var columns: [ColumnDefinition] = [ColumnDefinition(name: "k", kind: .partitionKey, type: .int)]
        for (index, type) in CQLType.scalars.enumerated() {
            columns.append(
                ColumnDefinition(name: "c\(index)", id: UInt16(index + 1), kind: .regular, type: type))
        }
        keyspace.tables["t"] = TableDefinition(
            keyspace: "ks", name: "t", id: UUID(high: 0, low: 0), columns: columns, nextColumnID: 99)
        schema.keyspaces["ks"] = keyspace
        let decoded = try SchemaCodec.decode(SchemaCodec.encode(schema).span.bytes)
        #expect(decoded == schema)
    }

    @Test func bytesThatEndEarlyAreAnError() {
        let bytes = SchemaCodec.encode(sample)
        for count in 0..<bytes.count {
            let cut = Array(bytes.prefix(count))
            #expect(throws: DecodingError.self) { try SchemaCodec.decode(cut.span.bytes) }
        }
        let longer = bytes + [0]
        #expect(throws: DecodingError.self) { try SchemaCodec.decode(longer.span.bytes) }
    }

    @Test(arguments: [1, 2, 3] as [UInt64])
    func damagedBytesNeverTrap(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        let bytes = SchemaCodec.encode(sample)
        for _ in 0..<2000 {
            var corrupted = bytes
            for _ in 0...random.below(4) {
                corrupted[random.below(corrupted.count)] = UInt8(truncatingIfNeeded: random.next())
            }
            _ = try? SchemaCodec.decode(corrupted.span.bytes)
        }
    }

    @Test func theVersionFollowsFromSharedContentAlone() {
        var other = sample
        other.epoch = 1
        var local = KeyspaceDefinition(
            name: "local", replication: ["class": "org.apache.cassandra.locator.LocalStrategy"])
        other.keyspaces["local"] = local
        #expect(SchemaCodec.contentVersion(of: other) == SchemaCodec.contentVersion(of: sample))
        local.replication = ["class": "SimpleStrategy"]
        other.keyspaces["local"] = local
        #expect(SchemaCodec.contentVersion(of: other) != SchemaCodec.contentVersion(of: sample))
    }
}

extension CQLType {
    fileprivate static var frozenTuple: CQLType { .tuple([.int, .text]) }
}
