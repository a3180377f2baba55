import CommitLog
import DataModel
import Environment
import Primitives
import Tables

/// The time from which a search skips an index entry, because the cell that it was made from has expired.
///
/// A later time than the true one is always safe, since queries check every matching row.
struct IndexExpiry: Comparable {
    static var never: IndexExpiry { IndexExpiry(rawValue: .max) }
    static var byteCount: Int { 4 }

    /// Seconds since 1970.
    let rawValue: UInt32

    static func < (left: IndexExpiry, right: IndexExpiry) -> Bool { left.rawValue < right.rawValue }

    @inline(__always)
    func hasPassed(at nowSeconds: Int64) -> Bool { rawValue != .max && Int64(rawValue) <= nowSeconds }
}

/// In the file of a term index, an entry is a row whose marker expires with it.
extension IndexExpiry {
    init(seconds: Int64) {
        rawValue = UInt32(clamping: seconds)
    }

    /// Hot: once per entry that is searched or merged.
    @inline(__always)
    init(entry row: UnsafeRawBufferPointer) {
        let expires: Bool = !row.isEmpty && RowFlags(rawValue: row[0]).contains(.markerExpires)
        // A malformed entry is not skipped.
        self.init(seconds: expires ? (try? IndexExpiry.marker(of: row.bytes))?.expiresSeconds ?? .max : .max)
    }

    func writeEntry(to writer: inout ByteWriter) {
        let marker = RowMarker(timestamp: 0, ttl: 1, expiresSeconds: Int64(rawValue))
        RowWriter(marker: marker, baseTimestamp: 0, deletion: .none, to: &writer).finish(&writer)
    }

    private static func marker(of row: RawSpan) throws(DecodingError) -> RowMarker? {
        let reader = try RowReader(row)
        return reader.marker
    }
}

extension IndexTarget {
    /// Returns when the last indexed value of a row or static row expires.
    func expiry(of row: RawSpan) throws(DecodingError) -> IndexExpiry {
        // Any row keeps a partition key alive.
        if case .partitionKey = source { return .never }
        guard !row.isEmpty else { return .never }
        var reader = try RowReader(row)
        if reader.flags.isDisjoint(with: [.mortal, .markerExpires]) { return .never }
        // A clustering column lives as long as the marker or any cell.
        let indexed: UInt16? = column
        var latest: Int64 = indexed == nil ? reader.marker?.expiresSeconds ?? .min : .min
        while let cell = try reader.next() {
            #if PLANTS
            if InjectedBug.isEnabled(.indexExpiresEarly), !cell.isTombstone, cell.seconds != .max {
                return IndexExpiry(seconds: cell.seconds)
            }
            #endif
            if !cell.isTombstone, indexed == nil || cell.column == indexed { latest = max(latest, cell.seconds) }
        }
        return IndexExpiry(seconds: latest)
    }

    /// Returns the expiry of the entries at a cursor's position.
    func expiry(of cursor: ReadCursor) throws(StorageError) -> IndexExpiry {
        let row: UnsafeRawBufferPointer = namesPartitions ? cursor.staticRow : cursor.row
        do throws(DecodingError) { return try expiry(of: row.bytes) } catch { throw .decoding(error) }
    }
}
