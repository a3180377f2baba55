import DataModel
import Primitives

/// A row whose cells can be selected, changed and compared.
struct DecodedRow: Equatable, Sendable {
    var marker: RowMarker?
    var deletion: Deletion = .none
    /// The cells, sorted as in the row encoding.
    var cells: [DecodedCell] = []

    init() {}

    /// - Parameters:
    ///   - bytes: empty for a row that does not exist.
    ///   - shadow: the partition or range deletion that has been applied to it, which becomes its row deletion.
    init(_ bytes: [UInt8], shadow: Deletion = .none) throws(DecodingError) {
        deletion = shadow
        if bytes.isEmpty { return }
        var reader: RowReader = try RowReader(bytes.span.bytes)
        marker = reader.marker
        deletion = shadow.merged(with: reader.deletion)
        cells.reserveCapacity(8)
        while let cell = try reader.next() { cells.append(DecodedCell(cell, in: bytes)) }
    }

    var isEmpty: Bool { marker == nil && deletion.isNone && cells.isEmpty }

    var hasValues: Bool { marker != nil || cells.contains { $0.kind == .value } }

    var maxTimestamp: Int64 {
        cells.reduce(max(marker?.timestamp ?? .min, deletion.timestamp)) { max($0, $1.timestamp) }
    }

    func cell(of column: UInt16) -> DecodedCell? { index(of: column).map { cells[$0] } }

    /// The position of a column's first cell, for reading a field without a copy of the cell.
    func index(of column: UInt16) -> Int? {
        for index in cells.indices where cells[index].column == column { return index }
        return nil
    }

    /// Also true if neither row has one.
    func hasSameCell(of column: UInt16, as other: DecodedRow) -> Bool {
        let (own, theirs): (Int?, Int?) = (index(of: column), other.index(of: column))
        guard let own, let theirs else { return own == theirs }
        return cells[own] == other.cells[theirs]
    }

    /// Adds cells whose names the row does not have yet.
    mutating func insert(_ others: [DecodedCell]) {
        if others.isEmpty { return }
        cells += others
        cells.sort { $0.name < $1.name }
    }

    /// Appends the canonical encoding.
    func write(to output: inout ByteWriter) {
        let base: Int64 = marker?.timestamp ?? cells.first?.timestamp ?? deletion.timestamp
        var row: RowWriter = RowWriter(marker: marker, baseTimestamp: base, deletion: deletion, to: &output)
        for cell in cells { cell.write(&row, to: &output) }
        row.finish(&output)
    }
}
