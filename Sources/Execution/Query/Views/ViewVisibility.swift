import DataModel
import Primitives

/// Decides whether clients see a reconciled row of a materialized view (docs/formats/views.md, Rows).
enum ViewVisibility: Sendable {
    /// The view's key has only the base table's primary key columns. Liveness cells represent unselected columns.
    case anyCell
    /// The view's key includes a regular column of the base table, whose liveness cell alone determines visibility.
    case keyCell

    /// - Parameter isLive: whether the marker or a selected column is live.
    func isVisible(_ row: RawSpan, isLive: Bool, now: Int64) throws(DecodingError) -> Bool {
        if self == .anyCell, isLive { return true }
        var reader: RowReader = try RowReader(row)
        while let cell = try reader.next(), cell.column == HiddenColumn.viewLiveness {
            if cell.isLive(at: now) { return true }
        }
        return false
    }
}
