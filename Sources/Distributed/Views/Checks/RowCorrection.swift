import DataModel
import Primitives

/// The update that gives every replica of a view row the content that its base row implies. A pure value.
///
/// The base row must be read from all replicas, after the view row. View updates follow durable base writes, so whatever
/// the view has beyond that base row then stems from a write that no longer exists.
struct RowCorrection {
    private(set) var row: DecodedRow
    /// Whether the update has a tombstone or a timestamp that the base table lacks, which can shadow a late write.
    private(set) var overrides: Bool = false
    /// The view row that the base row implies, regardless of its key.
    let implied: ViewRow?
    private let content: VisibleContent

    init(stored: DecodedRow, at key: RowKey, base: DecodedRow, at baseKey: RowKey?, _ content: VisibleContent) throws {
        self.content = content
        let implied: ViewRow? = try baseKey.flatMap { try content.projection.project(base, at: $0) }
        self.implied = implied
        var expected: DecodedRow = DecodedRow()
        expected.deletion = base.deletion
        if let implied, implied.key == key { expected = implied.row }
        row = try RowCorrection.merge(stored, expected)
        row.cells.removeAll { !content.isInSchema($0) }
        if content.hasKeyColumn, !content.isVisible(expected) {
            hide(base)
        } else {
            try correctMarker(expected.marker)
            try correctCells(
                expected.cells.filter { $0.isLive(at: content.now) }, isVisible: content.isVisible(expected))
        }
    }

    /// Deletes the liveness cell, and the values that would be wrong if the base row returned to this key.
    private mutating func hide(_ base: DecodedRow) {
        let current: [DecodedCell.Name: DecodedCell] = RowCorrection.byName(base.cells)
        var cells: [DecodedCell] = []
        for cell in row.cells where cell.column != HiddenColumn.writtenValues {
            guard cell.isLive(at: content.now) else {
                cells.append(cell)
                continue
            }
            let isLiveness: Bool = cell.column == HiddenColumn.viewLiveness
            let source: DecodedCell? =
                isLiveness ? content.projection.definition.keyColumnID.flatMap(base.cell) : current[cell.name]
            let isExplained: Bool = source.map { $0.timestamp >= cell.timestamp } ?? false
            if isLiveness || !isExplained { cells.append(cell.deleted(at: content.now)) }
            if !isExplained { overrides = true }
        }
        row.cells = cells
    }

    private mutating func correctMarker(_ expected: RowMarker?) throws(ViewFailure) {
        if content.expiry(of: row.marker) == content.expiry(of: expected) { return }
        overrides = true
        let shadow: Int64 = max(row.marker?.timestamp ?? .min, row.deletion.timestamp)
        if var marker = expected, marker.isLive(at: content.now) {
            marker.timestamp = try RowCorrection.timestamp(above: shadow)
            row.marker = marker
        } else if let excess = row.marker {
            // Markers have no tombstones, and a row deletion would also shadow cells.
            var expired: RowMarker = RowMarker(timestamp: shadow, ttl: 1, expiresSeconds: content.now - 1)
            if !expired.supersedes(excess) { expired.timestamp = try RowCorrection.timestamp(above: shadow) }
            row.marker = expired
        }
    }

    private mutating func correctCells(_ expected: [DecodedCell], isVisible: Bool) throws(ViewFailure) {
        var cells: [DecodedCell.Name: DecodedCell] = RowCorrection.byName(row.cells)
        let names: Set<DecodedCell.Name> = Set(expected.map(\.name))
        for cell in row.cells where cell.isLive(at: content.now) && !names.contains(cell.name) {
            // A row without values keeps its key as written, which a late write needs again.
            if !isVisible, cell.column == HiddenColumn.writtenValues, cell.path?.count == 2 { continue }
            cells[cell.name] = cell.deleted(at: content.now)
            overrides = true
        }
        for var cell in expected {
            let winner: DecodedCell? = cells[cell.name]
            if let winner, winner.kind == .value, winner.value == cell.value, winner.seconds == cell.seconds {
                continue
            }
            let columnDeletion: DecodedCell? = cells[DecodedCell.Name(column: cell.column, path: nil)]
            cell.timestamp = try RowCorrection.timestamp(
                above: max(row.deletion.timestamp, winner?.timestamp ?? .min, columnDeletion?.timestamp ?? .min))
            cells[cell.name] = cell
            overrides = true
        }
        row.cells = cells.values.sorted { $0.name < $1.name }
    }

    private static func timestamp(above shadow: Int64) throws(ViewFailure) -> Int64 {
        guard shadow < .max else {
            throw ViewFailure("a wrong row has the highest possible timestamp; drop the view and create it again")
        }
        return shadow + 1
    }

    private static func byName(_ cells: [DecodedCell]) -> [DecodedCell.Name: DecodedCell] {
        Dictionary(cells.map { ($0.name, $0) }) { $1 }
    }

    static func merge(_ left: DecodedRow, _ right: DecodedRow) throws(DecodingError) -> DecodedRow {
        if left.isEmpty || right.isEmpty { return left.isEmpty ? right : left }
        var first: ByteWriter = ByteWriter()
        var second: ByteWriter = ByteWriter()
        var output: ByteWriter = ByteWriter()
        left.write(to: &first)
        right.write(to: &second)
        try RowMerge.merge(first.span, second.span, to: &output)
        return try DecodedRow(output.array())
    }
}
