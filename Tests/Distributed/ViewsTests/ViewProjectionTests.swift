import DataModel
import Primitives
import Testing

@testable import Views

@Suite struct ViewProjectionTests {
    static let id = ColumnDefinition(name: "id", kind: .partitionKey, type: .blob)
    static let shown = ColumnDefinition(name: "shown", id: 2, kind: .regular, type: .blob)
    static let base = TableDefinition(
        keyspace: "k", name: "t", id: UUID(high: 0, low: 1),
        columns: [
            id, ColumnDefinition(name: "tag", id: 1, kind: .regular, type: .blob), shown,
            ColumnDefinition(name: "elements", id: 3, kind: .regular, type: .blob),
        ], nextColumnID: 4)
    static let key = RowKey(partition: [7], clustering: [])

    static func projection(isKeyed: Bool) throws -> ViewProjection {
        let tag = ColumnDefinition(name: "tag", kind: .partitionKey, type: .blob)
        let keys = isKeyed ? [tag, ColumnDefinition(name: "id", kind: .clustering, type: .blob)] : [id]
        var view = TableDefinition(
            keyspace: "k", name: "v", id: UUID(high: 0, low: 2), columns: keys + [shown], nextColumnID: 4)
        view.view = ViewDefinition(
            baseID: base.id, keyColumnID: isKeyed ? 1 : nil, includesAllColumns: false, whereClause: "",
            restrictions: [])
        return try #require(ViewProjection(base: base, view: view))
    }

    static func bytes(_ row: DecodedRow) -> [UInt8] {
        var writer = ByteWriter()
        if !row.isEmpty { row.write(to: &writer) }
        return writer.array()
    }

    static func merge(_ stored: DecodedRow, _ write: DecodedRow) throws -> DecodedRow {
        let change = try BaseChange(ViewRow(table: base.id, key: key, row: write).mutation)
        return try change.transition(of: RowScan.Row(key: key, body: bytes(stored), shadow: .none)).new
    }

    /// Timestamps tie often. The key column's TTL follows from its timestamp: other ties are left to the view check.
    static func randomWrite(_ random: inout SeededGenerator) -> DecodedRow {
        var row = DecodedRow()
        let timestamp = Int64(random.below(9)) - 2
        let column = UInt16(1 + random.below(3))
        var cell = DecodedCell(
            column: column, path: column == 3 ? [UInt8(random.below(2))] : nil, timestamp: timestamp,
            value: [UInt8(random.below(3))])
        if column == 1 ? timestamp % 3 == 0 : random.chance(0.3) { (cell.ttl, cell.seconds) = (10, 110) }
        switch random.below(12) {
        case 0: row.deletion = Deletion(timestamp: timestamp, localSeconds: 100)
        case 1: row.marker = RowMarker(timestamp: timestamp, ttl: cell.ttl, expiresSeconds: cell.seconds)
        case 2: row.cells = [DecodedCell(column: 3, kind: .columnDeletion, timestamp: timestamp, seconds: 100)]
        case 3, 4: row.cells = [cell.deleted(at: 100)]
        default: row.cells = [cell]
        }
        return row
    }

    @Test(arguments: [false, true])
    func replicasThatApplyWritesInAnyOrderProduceWhatTheBaseImplies(isKeyed: Bool) throws {
        let projection = try Self.projection(isKeyed: isKeyed)
        var random = SeededGenerator(seed: 1)
        var visibleCount = 0
        for _ in 0..<1_500 {
            let writes = (0...random.below(9)).map { _ in Self.randomWrite(&random) }
            var (stored, view) = (DecodedRow(), [[UInt8]: DecodedRow]())
            for replica in 0..<3 {
                stored = DecodedRow()
                // Read repair can bring the first updates of another replica without its later ones.
                let count = replica < 2 ? random.below(writes.count + 1) : writes.count
                for write in writes.shuffled(using: &random).prefix(count) {
                    let next = try Self.merge(stored, write)
                    var updates = try projection.updates(from: stored, to: next, at: Self.key, now: 100)
                    let late = try projection.removal(
                        ofLate: Self.bytes(write), from: stored, to: next, at: Self.key, now: 100)
                    if let late { updates.append(late) }
                    for update in updates {
                        view[update.key.partition] = try Self.merge(view[update.key.partition] ?? .init(), update.row)
                    }
                    stored = next
                }
            }
            for now: Int64 in [105, 115] {
                func live(_ row: DecodedRow, _ column: UInt16) -> [DecodedCell] {
                    row.cells.filter { $0.column == column && $0.isLive(at: now) }
                }
                func exists(_ row: DecodedRow) -> Bool {
                    row.marker?.isLive(at: now) == true || row.cells.contains { $0.isLive(at: now) }
                }
                let keys = isKeyed ? live(stored, 1).map { Array($0.value) } : exists(stored) ? [[7]] : []
                let found = view.filter { isKeyed ? !live($0.value, 0).isEmpty : exists($0.value) }
                try #require(Array(found.keys) == keys, "\(writes)")
                try #require(found.values.allSatisfy { live($0, 2) == live(stored, 2) }, "\(writes)")
                visibleCount += found.count
            }
        }
        #expect(visibleCount > 500)
    }

    @Test(arguments: [false, true], [Int64(5), 6])
    func aWriteThatArrivesAfterItsPartitionsDeletionDeletesItsViewRow(isKeyed: Bool, timestamp: Int64) throws {
        let deletion = Deletion(timestamp: 5, localSeconds: 100)
        var write = DecodedRow()
        write.cells = [DecodedCell(column: 1, timestamp: timestamp, value: [1])]
        let change = try BaseChange(ViewRow(table: Self.base.id, key: Self.key, row: write).mutation)
        let row = try change.transition(of: RowScan.Row(key: Self.key, body: [], shadow: deletion))
        let update = try Self.projection(isKeyed: isKeyed).removal(
            ofLate: row.written, from: row.old, to: row.new, at: Self.key, now: 100)
        #expect(update?.row.deletion == (timestamp == 5 ? deletion : nil))
    }

    @Test func theValuesOfAHiddenRowArePurgedWithItsTombstone() throws {
        var row = DecodedRow()
        row.cells = [
            DecodedCell(column: 0, kind: .tombstone, timestamp: 1, seconds: 100),
            DecodedCell(column: 2, timestamp: 9, value: [1]),
        ]
        let bytes = Self.bytes(row)
        for (graceStart, expected): (Int64, [UInt8]) in [(100, bytes), (101, [])] {
            var output = ByteWriter()
            try RowPurge.purge(bytes.span.bytes, now: 200, graceStart: graceStart, purgeableBefore: .max, to: &output)
            let rest = output.array()
            #expect(rest == expected)
        }
    }

    @Test func everyPartOfALargeRowHasTheLivenessCell() throws {
        var row = DecodedRow()
        row.cells = (0..<40).map { DecodedCell(column: $0, timestamp: 1, value: .init(repeating: 1, count: 50)) }
        let mutations = ViewRow(table: Self.base.id, key: Self.key, row: row).mutations(byteLimit: 400)
        let parts = try mutations.map { try DecodedRow(try BaseChange($0).rows[[]] ?? []) }
        #expect(mutations.allSatisfy { $0.count <= 400 })
        #expect(parts.allSatisfy { $0.cells.first == row.cells.first })
        #expect(try parts.reduce(DecodedRow(), Self.merge) == row)
    }

    @Test func theCorrectionOfAMissedDeletionKeepsTheScaleOfTheKey() throws {
        let value = DecodedCell(column: 2, timestamp: 10, value: [1])
        let scale = DecodedCell(
            column: HiddenColumn.writtenValues, path: HiddenColumn.path(ofKey: 0)[...], timestamp: 10, value: [1])
        var (stored, base) = (DecodedRow(), DecodedRow())
        stored.cells = [value, scale]
        base.cells = [value.deleted(at: 100), scale]
        let content = VisibleContent(try Self.projection(isKeyed: false), now: 100)
        let correction = try RowCorrection(stored: stored, at: Self.key, base: base, at: Self.key, content)
        #expect(correction.row == base)
        #expect(!correction.overrides)
    }
}
