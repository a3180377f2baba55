import DataModel
import Primitives

/// The lifetime of hints that carry repaired rows instead of a new write.
///
/// A replica that took no part in the repair may have a tombstone almost as old as the rows. The grace period therefore
/// counts from their timestamps.
enum RepairedRows {
    /// How long a ring change waits for hints. No repair makes tombstones purgeable before the change ends.
    private static let shortestLifeSeconds: Int64 = 30

    static func hintSeconds(_ mutation: RawSpan, madeAt: Int64, graceSeconds: UInt32) -> UInt32 {
        // A mutation that cannot be decoded gets the shortest life.
        let oldest: Int64 = (try? oldestTimestamp(in: mutation)) ?? .min
        let left: Int64 = oldest / 1_000_000 + Int64(graceSeconds) - madeAt / 1_000_000 - 1
        return UInt32(clamping: max(left, shortestLifeSeconds))
    }

    /// The smallest timestamp of the row markers and values of a mutation; `.max` if it only deletes.
    private static func oldestTimestamp(in mutation: RawSpan) throws(DecodingError) -> Int64 {
        var reader: MutationReader = try MutationReader(mutation)
        var oldest: Int64 = .max
        if !reader.staticRow.isEmpty { oldest = try oldestTimestamp(inRow: reader.staticRow) }
        while let row = try reader.nextRow() { oldest = min(oldest, try oldestTimestamp(inRow: row.body)) }
        return oldest
    }

    private static func oldestTimestamp(inRow body: RawSpan) throws(DecodingError) -> Int64 {
        var row: RowReader = try RowReader(body)
        var oldest: Int64 = row.marker?.timestamp ?? .max
        while let cell = try row.next() {
            if !cell.isTombstone { oldest = min(oldest, cell.timestamp) }
        }
        return oldest
    }
}
