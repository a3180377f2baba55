import Coordination
import DataModel
import Primitives

/// The client-visible content of a view at a given second. Timestamps are excluded, because a fix can raise them.
struct VisibleContent: Sendable {
    /// A visible view row, as one side stores or implies it.
    struct Digest: Equatable, Sendable {
        let viewKey: RowKey
        let hash: UInt64
    }

    let projection: ViewProjection
    let now: Int64
    private let baseColumns: Set<UInt16>
    private let viewColumns: Set<UInt16>

    init(_ projection: ViewProjection, now: Int64) {
        (self.projection, self.now) = (projection, now)
        baseColumns = Set(projection.base.regulars.map(\.id))
        viewColumns = Set(projection.view.regulars.map(\.id))
    }

    var hasKeyColumn: Bool { projection.definition.keyColumnID != nil }

    /// False for a cell of a column that this node's schema lacks, which the projection therefore does not cover.
    func isInSchema(_ cell: DecodedCell) -> Bool {
        switch cell.column {
        case HiddenColumn.viewLiveness: cell.path == nil || baseColumns.contains(cell.owner)
        case HiddenColumn.writtenValues: cell.path?.count == 2 || viewColumns.contains(cell.owner)
        default: viewColumns.contains(cell.column)
        }
    }

    func isVisible(_ row: DecodedRow) -> Bool {
        if hasKeyColumn { return row.cell(of: HiddenColumn.viewLiveness)?.isLive(at: now) == true }
        return expiry(of: row.marker) != nil
            || row.cells.contains { $0.isLive(at: now) && $0.column != HiddenColumn.writtenValues && isInSchema($0) }
    }

    /// Nil unless the marker is live.
    func expiry(of marker: RowMarker?) -> Int64? { marker?.isLive(at: now) == true ? marker?.expiresSeconds : nil }

    /// Nil if the row is not visible in the view.
    func digest(of row: DecodedRow, at key: RowKey, _ side: ViewSide) throws(DecodingError) -> Digest? {
        if side == .base {
            guard let implied = try projection.project(row, at: key) else { return nil }
            return try digest(of: implied.row, at: implied.key, .view)
        }
        guard isVisible(row) else { return nil }
        var writer: ByteWriter = ByteWriter(capacity: 256)
        writer.writeSized(key.partition)
        writer.writeSized(key.clustering)
        writer.write(expiry(of: row.marker) ?? 0)
        for cell in row.cells where cell.isLive(at: now) && isInSchema(cell) {
            writer.write(cell.column)
            writer.writeSized(cell.path ?? [])
            writer.writeSized(cell.value)
            writer.write(cell.seconds)
        }
        return Digest(viewKey: key, hash: Murmur3.hash(writer.span).low)
    }

}
