import DataModel
import Primitives

/// Copies a row without the values that a read does not need.
///
/// The copy is live exactly if the row is, and has the same tombstones. It must never be stored or merged.
enum ColumnProjection {
    /// Hot: once per row that a replica sends for a statement that selects only some columns.
    ///
    /// - Parameter columns: the IDs of the needed columns, ascending.
    static func write(
        _ row: UnsafeRawBufferPointer, keeping columns: [UInt16], nowSeconds: Int64, to writer: inout ByteWriter
    ) throws(DecodingError) {
        let bytes: RawSpan = unsafe RawSpan(_unsafeBytes: row)
        var reader = try RowReader(bytes)
        let hasLiveMarker: Bool = reader.marker?.isLive(at: nowSeconds) ?? false
        var output = RowWriter(
            marker: reader.marker, baseTimestamp: reader.baseTimestamp, deletion: reader.deletion, to: &writer)
        var index: Int = 0
        var witness: (column: UInt16, valueOffset: Int)?
        while var cell = try reader.next() {
            while index < columns.count, columns[index] < cell.column { index &+= 1 }
            let isNeeded: Bool = index < columns.count && columns[index] == cell.column
            if !isNeeded, cell.column != HiddenColumn.writtenValues {
                if cell.isLive(at: nowSeconds) {
                    if hasLiveMarker { continue }
                    if witness?.column != cell.column {
                        witness = (cell.column, try newestLiveCell(from: cell, reader, nowSeconds).valueOffset)
                    }
                    if witness?.valueOffset != cell.valueOffset { continue }
                }
                cell.valueByteCount = 0
                cell.flags.subtract(.counter)
            }
            output.copy(cell, from: bytes, to: &writer)
        }
        output.finish(&writer)
    }

    /// Returns the cell that shows that a column is live. It is the newest, because the coordinator ignores cells from
    /// before a column was dropped and added again.
    ///
    /// - Parameter reader: positioned after `first`.
    private static func newestLiveCell(from first: Cell, _ reader: RowReader, _ nowSeconds: Int64)
        throws(DecodingError) -> Cell
    {
        var ahead: RowReader = reader
        var newest: Cell = first
        while let cell = try ahead.next(), cell.column == first.column {
            if cell.isLive(at: nowSeconds), cell.timestamp > newest.timestamp { newest = cell }
        }
        return newest
    }
}
