import DataModel
import Primitives
import Storage
import Testing

/// Memtables that free the rows which partition deletions cover.
@Suite struct FreedRowTests {
    private let memtable = Memtable(table: RandomMutations.table, freesDeletedRows: true)

    /// Writes a deletion, and a row with one large cell for each timestamp.
    private func write(_ number: Int, deletedAt: Int64? = nil, cells: [Int64] = []) throws {
        let (key, clustering): ([UInt8], [UInt8]) = (MemtableModelKeys.bytes(number), [])
        var writer = ByteWriter()
        var mutation = MutationWriter(
            table: RandomMutations.table, token: Token(Int64(number)), key: key.span.bytes, to: &writer)
        if let deletedAt { mutation.partitionDeletion(Deletion(timestamp: deletedAt, localSeconds: 1), to: &writer) }
        mutation.beginRows(&writer)
        if let first = cells.first {
            let start = mutation.beginRow(clustering: clustering.span.bytes, to: &writer)
            var row = RowWriter(marker: nil, baseTimestamp: first, deletion: .none, to: &writer)
            let value = [UInt8](repeating: UInt8(truncatingIfNeeded: number), count: 3_000)
            for (column, timestamp) in cells.enumerated() {
                row.live(column: UInt16(column + 1), timestamp: timestamp, value: value.span.bytes, to: &writer)
            }
            row.finish(&writer)
            mutation.endBody(start, &writer)
        }
        mutation.beginRanges(&writer)
        mutation.finish(&writer)
        let bytes = writer.array()
        try memtable.apply(bytes.span.bytes)
    }

    /// For each partition, its deletion and the last value byte of its row.
    private func contents() throws -> [String] {
        let cursor = memtable.makeCursor(ReadCommand(partitions: .all))
        var found: [String] = []
        while try cursor.nextPartition() == .ready {
            let deletion = cursor.partitionDeletion.isNone ? "-" : "\(cursor.partitionDeletion.timestamp)"
            found.append(try cursor.nextRow() == .ready ? "\(deletion) row \(cursor.row[2_000])" : deletion)
        }
        return found
    }

    @Test func aQueueReusesItsMemory() throws {
        for number in 0..<200 {
            try write(number, cells: [5])
            if number >= 3 { try write(number - 3, deletedAt: 5) }
        }
        #expect(try contents() == Array(repeating: "5", count: 197) + ["- row 197", "- row 198", "- row 199"])
        #expect(memtable.statistics.rowCount == 3)
        #expect(memtable.byteCount < 200 * 3_000 / 4)
    }

    @Test func whatIsNewerThanTheDeletionStays() throws {
        try write(1, cells: [4, 6])
        try write(1, deletedAt: 5)
        try write(2, cells: [4])
        try write(2, deletedAt: 5, cells: [6])
        #expect(try contents() == ["5 row 1", "5 row 2"])
    }

    @Test func aCursorKeepsItsRow() throws {
        try write(1, cells: [4])
        let cursor = memtable.makeCursor(ReadCommand(partitions: .all))
        #expect(try cursor.nextPartition() == .ready)
        try write(1, deletedAt: 5)
        try write(2, cells: [4])
        #expect(try cursor.nextRow() == .ready)
        #expect(cursor.row[2_000] == 1)
    }
}
