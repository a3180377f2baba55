import DataModel
import Primitives

/// One cell of a `DecodedRow`.
struct DecodedCell: Equatable, Sendable {
    enum Kind: Sendable {
        case value, tombstone, columnDeletion
    }

    /// Identifies a cell within its row, and sorts as the row format requires.
    struct Name: Hashable, Comparable, Sendable {
        let column: UInt16
        let path: ArraySlice<UInt8>?

        static func < (left: Name, right: Name) -> Bool {
            if left.column != right.column { return left.column < right.column }
            guard let second = right.path else { return false }
            return left.path?.lexicographicallyPrecedes(second) ?? true
        }
    }

    var column: UInt16
    var path: ArraySlice<UInt8>?
    var kind: Kind = .value
    var timestamp: Int64
    var ttl: UInt32 = 0
    /// When the cell expires or was deleted, in seconds.
    var seconds: Int64 = .max
    var value: ArraySlice<UInt8> = []

    var name: Name { Name(column: column, path: path) }
    /// For a hidden cell that stands for a cell of another column, the ID of that column.
    var owner: UInt16 { path?.prefix(2).reduce(0) { $0 << 8 | UInt16($1) } ?? 0 }
    /// An upper bound on the encoded size.
    var byteCount: Int { 40 + (path?.count ?? 0) + value.count }

    func isLive(at now: Int64) -> Bool { kind == .value && seconds > now }

    /// The tombstone that shadows this cell and nothing newer.
    func deleted(at now: Int64) -> DecodedCell {
        DecodedCell(column: column, path: path, kind: .tombstone, timestamp: timestamp, seconds: now)
    }

    func write(_ row: inout RowWriter, to output: inout ByteWriter) {
        let (element, content): (ArraySlice<UInt8>, ArraySlice<UInt8>) = (path ?? [], value)
        let span: RawSpan = element.span.bytes
        switch kind {
        case .columnDeletion:
            row.columnDeletion(column: column, Deletion(timestamp: timestamp, localSeconds: seconds), to: &output)
        case .tombstone:
            row.tombstone(
                column: column, timestamp: timestamp, deletedSeconds: seconds, path: path == nil ? nil : span,
                to: &output)
        case .value:
            row.live(
                column: column, timestamp: timestamp, ttl: ttl, expiresSeconds: seconds,
                path: path == nil ? nil : span, value: content.span.bytes, to: &output)
        }
    }
}

extension DecodedCell {
    init(_ cell: Cell, in row: [UInt8]) {
        self.init(
            column: cell.column,
            path: cell.flags.contains(.path) ? row[cell.pathOffset..<cell.pathOffset + cell.pathByteCount] : nil,
            kind: cell.flags.contains(.columnDeletion) ? .columnDeletion : cell.isTombstone ? .tombstone : .value,
            timestamp: cell.timestamp, ttl: cell.ttl, seconds: cell.seconds,
            value: cell.isTombstone ? [] : row[cell.valueOffset..<cell.valueOffset + cell.valueByteCount])
    }
}
