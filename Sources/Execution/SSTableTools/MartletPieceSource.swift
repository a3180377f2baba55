import CassandraFiles
import Storage

/// Reads the rows of a Martlet SSTable as mutations.
final class MartletPieceSource: PieceSource {
    private let table: SSTable
    private let cursor: SSTableCursor
    private var writer: PieceWriter
    private var isInPartition = false
    private var rowCount = 0

    init(_ table: SSTable, importedSeconds: Int64? = nil) {
        self.table = table
        self.cursor = table.makeCursor(ReadCommand(partitions: .all), cache: nil)
        self.writer = PieceWriter(table: table.statistics.tableID, importedSeconds: importedSeconds)
    }

    /// Estimated from the fraction of rows read.
    var offset: Int { byteCount / max(1, table.statistics.rowCount) * min(rowCount, table.statistics.rowCount) }
    var byteCount: Int { table.byteCount }

    /// The code that opened the SSTable closes it.
    func close() async {}

    func next() async throws -> PartitionPiece? {
        while true {
            switch isInPartition ? try cursor.nextRow() : try cursor.nextPartition() {
            case .blocked: try await cursor.load()
            case .ready:
                if isInPartition {
                    rowCount += 1
                    let (clustering, row) = (cursor.clustering, cursor.row)
                    try writer.row(
                        clustering: unsafe RawSpan(_unsafeBytes: clustering), unsafe RawSpan(_unsafeBytes: row))
                } else {
                    try beginPartition()
                }
                if let piece = writer.finishPieceIfFull() { return piece }
            case .end:
                guard isInPartition else { return nil }
                isInPartition = false
                if let piece = writer.end() { return piece }
            }
        }
    }

    private func beginPartition() throws {
        writer.begin(key: [UInt8](cursor.key), cursor.partitionDeletion)
        let staticRow: UnsafeRawBufferPointer = cursor.staticRow
        if !staticRow.isEmpty { try writer.staticRow(unsafe RawSpan(_unsafeBytes: staticRow)) }
        for range in cursor.rangeDeletions { writer.range(range) }
        isInPartition = true
    }
}
