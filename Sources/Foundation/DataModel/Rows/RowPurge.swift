public import Primitives

/// Purges tombstones past their grace period and expired values from a row.
public enum RowPurge {
    /// A fast check that a row is live, has no tombstones, and would be unchanged by a purge.
    @inlinable
    @inline(__always)
    public static func leavesAlive(_ row: UnsafeRawBufferPointer) -> Bool {
        guard var uniform = UniformRow(row) else { return false }
        return uniform.countCells() != nil && uniform.column < Int(HiddenColumn.writtenValues)
    }

    /// Appends what remains of a row after compaction. Returns false and appends nothing if nothing remains.
    ///
    /// - Parameters:
    ///   - now: seconds since 1970. A cell that has expired by then becomes a tombstone dated at its expiration.
    ///   - graceStart: only tombstones created before this second are purged.
    ///   - purgeableBefore: only tombstones with an earlier timestamp are purged, because no other source can hold data
    ///     that they shadow. `.max` if no other source can hold the row.
    @discardableResult
    public static func purge(
        _ row: RawSpan, now: Int64, graceStart: Int64, purgeableBefore: Int64, to writer: inout ByteWriter
    ) throws(DecodingError) -> Bool {
        if leavesAlive(row.unsafeBytes) {
            writer.write(row)
            return true
        }
        var source = try RowReader(row)
        func isPurgeable(_ timestamp: Int64, _ seconds: Int64) -> Bool {
            timestamp < purgeableBefore && seconds < graceStart
        }
        var marker: RowMarker? = source.marker
        if let present = marker, !present.isLive(at: now), isPurgeable(present.timestamp, present.expiresSeconds) {
            marker = nil
        }
        var deletion: Deletion = source.deletion
        if !deletion.isNone, isPurgeable(deletion.timestamp, deletion.localSeconds) { deletion = .none }
        // As in a merge, the base timestamp is derived from what remains.
        var output: RowWriter?
        func begin(_ timestamp: Int64, _ writer: inout ByteWriter) {
            guard output == nil else { return }
            output = RowWriter(
                marker: marker, baseTimestamp: marker?.timestamp ?? timestamp, deletion: deletion, to: &writer)
        }
        let start: Int = writer.count
        var hasContent: Bool = marker != nil || !deletion.isNone
        var hasLeftView: Bool = false
        while let cell = try source.next() {
            let isLive: Bool = cell.isLive(at: now)
            if !isLive, isPurgeable(cell.timestamp, cell.seconds) {
                if cell.column == HiddenColumn.viewLiveness, !cell.flags.contains(.path) { hasLeftView = true }
                continue
            }
            // The cells of a row that has left a view are purged together with the tombstone that hid them.
            if hasLeftView, isLive { continue }
            // Preserved key values alone do not keep a row.
            if cell.column != HiddenColumn.writtenValues { hasContent = true } else if !hasContent { break }
            begin(cell.timestamp, &writer)
            if isLive || cell.isTombstone {
                output?.copy(cell, from: row, to: &writer)
            } else {
                let path = row.extracting(cell.pathOffset..<(cell.pathOffset &+ cell.pathByteCount))
                output?.tombstone(
                    column: cell.column, timestamp: cell.timestamp, deletedSeconds: cell.seconds,
                    path: cell.flags.contains(.path) ? path : nil, to: &writer)
            }
        }
        guard hasContent else {
            writer.truncate(to: start)
            return false
        }
        begin(deletion.timestamp, &writer)
        output?.finish(&writer)
        return true
    }
}
