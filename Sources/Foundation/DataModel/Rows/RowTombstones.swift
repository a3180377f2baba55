package import Primitives

/// Counts the tombstones that a read meets in one row, by the rules of Cassandra's `ReadCommand.withMetricsRecording`.
///
/// Each deleted or expired cell counts. The deletion of a whole collection does not, because every assignment writes
/// one. A dead row without such cells counts once. Nothing counts after its grace period.
///
/// Hot: once per row that is read.
@usableFromInline
package struct RowTombstones {
    @usableFromInline let graceStart: Int64
    @usableFromInline var cellCount: Int = 0
    @usableFromInline var hasOtherDeletion: Bool = false

    /// - Parameter graceStart: the second before which tombstones are past their grace period.
    @inlinable
    package init(graceStart: Int64) {
        self.graceStart = graceStart
    }

    @inlinable
    package mutating func add(deadCell cell: Cell) {
        guard cell.seconds >= graceStart else { return }
        let isHidden: Bool = cell.column == HiddenColumn.writtenValues || cell.column == HiddenColumn.viewLiveness
        if isHidden || cell.flags.contains(.columnDeletion) { hasOtherDeletion = true } else { cellCount &+= 1 }
    }

    /// Returns the count of a row whose dead cells have all been added.
    @inlinable
    package func count(of row: borrowing RowReader, isLive: Bool) -> Int {
        if isLive || cellCount > 0 { return cellCount }
        return hasOtherDeletion || row.isTombstone(since: graceStart) ? 1 : 0
    }

    /// Returns the count of an encoded row, and whether it has live data at the second `now`.
    package static func count(in row: RawSpan, now: Int64, graceStart: Int64) throws(DecodingError) -> (
        count: Int, isLive: Bool
    ) {
        var reader = try RowReader(row)
        var tombstones = RowTombstones(graceStart: graceStart)
        var isLive: Bool = reader.marker?.isLive(at: now) ?? false
        while let cell = try reader.next() {
            if !cell.isLive(at: now) {
                tombstones.add(deadCell: cell)
            } else if cell.column != HiddenColumn.writtenValues {
                isLive = true
            }
        }
        return (tombstones.count(of: reader, isLive: isLive), isLive)
    }
}

extension RangeDeletion {
    /// Whether this range adds a second tombstone to a read's warning: Cassandra counts bounds, of which adjacent
    /// ranges share one. Toward the failure threshold, a range counts once.
    package func hasTwoBounds(beside neighbor: RangeDeletion?) -> Bool {
        neighbor?.start != end && neighbor?.end != start
    }
}
