package import CommitLog
import DataModel
package import Primitives

/// A sum of dead rows' hashes. Replicas with the same deletions get the same sum, however they group the rows.
package struct DeadRowSum: Hashable, Sendable {
    package private(set) var low: UInt64 = 0
    package private(set) var high: UInt64 = 0

    package init() {}

    /// Hashes one dead row, ignoring tombstones created before `graceStart`. The result is zero if no tombstone
    /// remains.
    ///
    /// - Parameter scratch: overwritten.
    package init(
        _ row: RawSpan, clustering: RawSpan, now: Int64, graceStart: Int64, scratch: inout ByteWriter
    ) throws(DecodingError) {
        scratch.removeAll()
        scratch.write(UInt32(truncatingIfNeeded: clustering.byteCount))
        scratch.write(clustering)
        guard
            try RowPurge.purge(row, now: now, graceStart: graceStart, purgeableBefore: .max, to: &scratch)
        else { return }
        (low, high) = Murmur3.hash(scratch.span)
    }

    package var isZero: Bool { low == 0 && high == 0 }

    /// How suitable the position after this row is as a boundary. The level depends only on the row's hash, so replicas
    /// with the same rows split partitions at the same positions.
    var edgeLevel: Int { isZero ? 0 : low.trailingZeroBitCount }
    /// The default boundary level between ranges: about one row in a thousand.
    static let defaultEdgeLevel = 10
    package var isEdge: Bool { edgeLevel >= DeadRowSum.defaultEdgeLevel }

    package static func += (left: inout DeadRowSum, right: DeadRowSum) {
        left.low &+= right.low
        left.high &+= right.high
    }
}

/// A summary of dead rows: since when they are dead, and their digest contribution.
package struct DeadRowHashes: Hashable, Sendable {
    /// The sum over all their tombstones.
    package private(set) var sum = DeadRowSum()
    /// The earliest and latest tombstone creation or cell expiration time, in seconds since 1970.
    private var earliest: Int64 = .max
    private var latest: Int64 = .min
    /// The second from which nothing is live: when the last cell expired. Tombstones do not count, because they do not
    /// record when the shadowed data died, and they also apply to reads at earlier times.
    private(set) var deadSinceSeconds: Int64 = .min

    init() {}

    /// Summarizes the cursor's current row. Returns nil if the row has live data.
    package init?(_ cursor: ReadCursor, now: Int64, scratch: inout ByteWriter) throws(StorageError) {
        let row = unsafe RawSpan(_unsafeBytes: cursor.row)
        let clustering = unsafe RawSpan(_unsafeBytes: cursor.clustering)
        do throws(DecodingError) {
            try self.init(row, clustering: clustering, now: now, scratch: &scratch)
        } catch {
            throw .decoding(error)
        }
    }

    private init?(
        _ row: RawSpan, clustering: RawSpan, now: Int64, scratch: inout ByteWriter
    ) throws(DecodingError) {
        var reader = try RowReader(row)
        if let marker = reader.marker {
            if marker.isLive(at: now) { return nil }
            note(marker.expiresSeconds)
            deadSinceSeconds = marker.expiresSeconds
        }
        if !reader.deletion.isNone { note(reader.deletion.localSeconds) }
        while let cell = try reader.next() {
            if !cell.isLive(at: now) {
                note(cell.seconds)
                if !cell.isTombstone { deadSinceSeconds = max(deadSinceSeconds, cell.seconds) }
            } else if cell.column != HiddenColumn.writtenValues || cell.flags.contains(.expiring) {
                // An expiring hidden cell also counts as live, because its expiration would change the sum.
                return nil
            }
        }
        sum = try DeadRowSum(row, clustering: clustering, now: now, graceStart: .min, scratch: &scratch)
    }

    private mutating func note(_ seconds: Int64) {
        earliest = min(earliest, seconds)
        latest = max(latest, seconds)
    }

    mutating func add(_ other: DeadRowHashes) {
        sum += other.sum
        earliest = min(earliest, other.earliest)
        latest = max(latest, other.latest)
        deadSinceSeconds = max(deadSinceSeconds, other.deadSinceSeconds)
    }

    /// Whether all tombstones predate `graceStart`, so that the rows contribute nothing to a digest.
    func isPastGrace(since graceStart: Int64) -> Bool { latest < graceStart }

    /// Returns the sum without tombstones created before `graceStart`, or nil if that requires reading the rows.
    func sum(since graceStart: Int64) -> DeadRowSum? {
        if earliest >= graceStart { return sum }
        return isPastGrace(since: graceStart) ? DeadRowSum() : nil
    }
}
