import DataModel
import Primitives
package import Storage

/// The highest timestamps, live or dead, in what was read from a partition. A later write must exceed them to win.
package struct StoredTimes: Sendable, Equatable {
    private var partitionDeletion: Int64 = .min
    private var staticRow: Int64 = .min
    /// Covers rows and range deletions.
    private var rows: Int64 = .min
    /// Whether a cell or a row marker has a TTL.
    package private(set) var hasExpiringCells: Bool = false
    private var onlyRows: Set<[UInt8]>?

    package init() {}

    /// - Throws: `.decoding` if a page is malformed.
    package init(_ pages: [MergedPage]) throws(StorageError) {
        for page in pages { try add(page) }
    }

    /// Counts only the given rows, and the range deletions that cover one of them.
    package init(_ pages: [MergedPage], rows: Set<[UInt8]>) throws(StorageError) {
        onlyRows = rows
        for page in pages { try add(page) }
        onlyRows = nil
    }

    /// Returns the lowest timestamp that wins over the stored data; `.min` if there is none.
    ///
    /// - Parameters:
    ///   - static: whether the write changes the static row.
    ///   - rows: whether it changes other rows.
    package func next(static isStatic: Bool, rows hasRows: Bool = true) -> Int64 {
        let latest: Int64 = max(partitionDeletion, hasRows ? rows : .min, isStatic ? staticRow : .min)
        return latest == .min || latest == .max ? latest : latest + 1
    }

    /// - Throws: `.decoding` if a page is malformed.
    package mutating func add(_ page: MergedPage) throws(StorageError) {
        for page in page.pages {
            do throws(DecodingError) {
                var reader = ByteReader(page.fragments.span.bytes)
                while !reader.isAtEnd { try add(try reader.readBytes(Int(try reader.readUInt32()))) }
            } catch { throw .decoding(error) }
        }
    }

    private mutating func add(_ bytes: RawSpan) throws(DecodingError) {
        var mutation = try MutationReader(bytes)
        partitionDeletion = max(partitionDeletion, mutation.partitionDeletion.timestamp)
        if !mutation.staticRow.isEmpty { staticRow = max(staticRow, try latestTimestamp(in: mutation.staticRow)) }
        while let row = try mutation.nextRow() {
            if let onlyRows, !onlyRows.contains([UInt8](copying: row.clustering)) { continue }
            rows = max(rows, try latestTimestamp(in: row.body))
        }
        while let range = try mutation.nextRange() {
            if let onlyRows, range.deletion.timestamp > rows {
                let (start, end): ([UInt8], [UInt8]) = ([UInt8](copying: range.start), [UInt8](copying: range.end))
                guard onlyRows.contains(where: { !ByteOrder.precedes($0, start) && ByteOrder.precedes($0, end) }) else {
                    continue
                }
            }
            rows = max(rows, range.deletion.timestamp)
        }
    }

    private mutating func latestTimestamp(in bytes: RawSpan) throws(DecodingError) -> Int64 {
        var row = try RowReader(bytes)
        var latest: Int64 = max(row.deletion.timestamp, row.marker?.timestamp ?? .min)
        if row.marker?.isExpiring == true { hasExpiringCells = true }
        while let cell = try row.next() {
            latest = max(latest, cell.timestamp)
            if cell.isExpiring { hasExpiringCells = true }
        }
        return latest
    }
}
