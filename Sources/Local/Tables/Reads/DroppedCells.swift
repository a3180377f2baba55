package import CommitLog
package import DataModel
package import Primitives

/// The cells of a table that no read can return again, because their columns were dropped and IDs are not reused.
///
/// Compaction removes them, and cursors leave them out, so that replicas agree whichever has compacted
/// (docs/decisions/column-ids.md).
package final class DroppedCells: Sendable {
    /// Indexed by column ID. A higher ID may belong to a column that this node does not know yet.
    private let isDropped: [Bool]
    /// It only grows while the table exists.
    package let columnCount: Int

    /// Returns nil if the table has no such columns. A column that was dropped at a timestamp is none, since it may come back
    /// with its later cells.
    package init?(of table: TableDefinition) {
        guard !table.droppedColumns.isEmpty, !table.isView, table.nextColumnID > 0 else { return nil }
        var isDropped = [Bool](repeating: true, count: Int(table.nextColumnID))
        let kept: [UInt16] = [HiddenColumn.viewLiveness] + table.columns.map(\.id) + table.droppedColumns.map(\.id)
        for id in kept where Int(id) < isDropped.count { isDropped[Int(id)] = false }
        self.columnCount = isDropped.count { $0 }
        self.isDropped = isDropped
        if columnCount == 0 { return nil }
    }

    /// Returns a row without these cells, which may be empty. It is the row itself, or lies in `scratch`.
    ///
    /// Hot: once per row of such a table that is compacted or hashed.
    package func removed(from row: UnsafeRawBufferPointer, scratch: inout ByteWriter) throws(StorageError)
        -> UnsafeRawBufferPointer
    {
        do throws(DecodingError) {
            guard !row.isEmpty, try occur(in: row) else { return row }
            try writeOtherCells(of: row, to: &scratch)
            return scratch.unsafeBytes
        } catch {
            throw .decoding(error)
        }
    }

    private func writeOtherCells(of row: UnsafeRawBufferPointer, to scratch: inout ByteWriter) throws(DecodingError) {
        scratch.removeAll(keepingAtMost: max(row.count, 64 << 10))
        let bytes: RawSpan = unsafe RawSpan(_unsafeBytes: row)
        var reader = try RowReader(bytes)
        let (marker, deletion): (RowMarker?, Deletion) = (reader.marker, reader.deletion)
        // As in a merge, the base timestamp is derived from what remains.
        var output: RowWriter?
        while let cell = try reader.next() {
            if contains(Int(cell.column)) { continue }
            if output == nil {
                output = RowWriter(marker: marker, baseTimestamp: cell.timestamp, deletion: deletion, to: &scratch)
            }
            output?.copy(cell, from: bytes, to: &scratch)
        }
        if output == nil, marker != nil || !deletion.isNone {
            output = RowWriter(marker: marker, baseTimestamp: deletion.timestamp, deletion: deletion, to: &scratch)
        }
        output?.finish(&scratch)
    }

    @inline(__always)
    private func contains(_ column: Int) -> Bool { column < isDropped.count && isDropped[column] }

    private func occur(in row: UnsafeRawBufferPointer) throws(DecodingError) -> Bool {
        if var uniform = UniformRow(row) {
            while uniform.next() { if contains(uniform.column) { return true } }
            if uniform.isAtEnd { return false }
        }
        var reader = try RowReader(unsafe RawSpan(_unsafeBytes: row))
        while let cell = try reader.next() { if contains(Int(cell.column)) { return true } }
        return false
    }
}
