import CommitLog
import DataModel
import Primitives
import Tables

/// Encodes the rows of vector and full-text index files, each of which has a single cell.
enum IndexValue {
    private static let column: UInt16 = 0

    static func row(_ value: [UInt8]) -> [UInt8] {
        var writer = ByteWriter(capacity: value.count + 24)
        var row = RowWriter(marker: nil, baseTimestamp: 0, deletion: .none, to: &writer)
        row.live(column: column, timestamp: 0, value: value.span.bytes, to: &writer)
        row.finish(&writer)
        return writer.array()
    }

    /// Returns the value of a row read from `file`.
    static func value(of row: UnsafeRawBufferPointer, in file: SSTable) throws(StorageError) -> UnsafeRawBufferPointer {
        do throws(DecodingError) {
            var reader = try RowReader(unsafe RawSpan(_unsafeBytes: row))
            if let cell = try reader.next(), !cell.isTombstone {
                return UnsafeRawBufferPointer(
                    rebasing: row[cell.valueOffset..<(cell.valueOffset &+ cell.valueByteCount)])
            }
        } catch { throw .damaged(file: file.path, offset: 0, reason: "a row of an index is malformed: \(error)") }
        throw .damaged(file: file.path, offset: 0, reason: "a row of an index has no value")
    }
}

extension SSTableWriter {
    func addValue(_ value: [UInt8], at rowKey: [UInt8]) throws(StorageError) {
        let row: [UInt8] = IndexValue.row(value)
        try rowKey.span.bytes.withUnsafeBytes { (rowKey) throws(StorageError) in
            try row.span.bytes.withUnsafeBytes { (row) throws(StorageError) in try addRow(clustering: rowKey, row: row)
            }
        }
    }
}
