import DataModel
import Primitives

/// Summary statistics of a memtable's contents. Counts include data that was later overwritten.
public struct MemtableStatistics: Equatable, Sendable {
    /// The number of non-empty partitions.
    public internal(set) var partitionCount: Int = 0
    /// The number of distinct rows, excluding static rows.
    public internal(set) var rowCount: Int = 0
    public internal(set) var cellCount: Int = 0
    /// The number of cell, column, row, range and partition tombstones.
    public internal(set) var tombstoneCount: Int = 0
    /// The smallest write timestamp, or `.max` if nothing was written.
    public internal(set) var minimumTimestamp: Int64 = .max
    public internal(set) var maximumTimestamp: Int64 = .min
    /// The earliest local deletion or expiration time in seconds since 1970, or `.max` if there is none.
    public internal(set) var minimumDeletionSeconds: Int64 = .max
    /// The latest such time, or `.min` if there is none.
    public internal(set) var maximumDeletionSeconds: Int64 = .min
    public internal(set) var mutationCount: Int = 0

    public init() {}

    /// Parses and counts an entire mutation. A malformed one throws here, before anything is applied.
    ///
    /// Hot: once per write. This pass also validates every length in the mutation.
    mutating func count(_ bytes: RawSpan) throws(DecodingError) {
        var mutation = try MutationReader(bytes)
        if !mutation.partitionDeletion.isNone { count(mutation.partitionDeletion) }
        if !mutation.staticRow.isEmpty { try countRow(mutation.staticRow) }
        while let row = try mutation.nextRow() { try countRow(row.body) }
        while let range = try mutation.nextRange() {
            if !range.deletion.isNone { count(range.deletion) }
        }
        mutationCount &+= 1
    }

    /// Counts a mutation that contains only a row. Returns false without counting if the row is not plain.
    @inline(__always)
    mutating func countPlainRow(_ body: UnsafeRawBufferPointer) -> Bool {
        guard var row = UniformRow(body), let cells = row.countCells() else { return countMixedRow(body) }
        count(timestamp: row.timestamp)
        cellCount &+= cells
        mutationCount &+= 1
        return true
    }

    /// Like `countPlainRow`, for a row with tombstones, expiring cells or several timestamps.
    @inline(never)
    private mutating func countMixedRow(_ body: UnsafeRawBufferPointer) -> Bool {
        guard var row = PlainRow(body) else { return false }
        var counted: MemtableStatistics = self
        if row.flags.contains(.marker) { counted.count(timestamp: row.baseTimestamp) }
        if row.flags.contains(.markerExpires) { counted.count(deletionSeconds: row.markerExpires) }
        while row.next() {
            counted.count(timestamp: row.timestamp)
            counted.cellCount &+= 1
            if row.cellFlags.rawValue & 0x03 != 0 { counted.count(deletionSeconds: row.seconds) }
            if row.cellFlags.contains(.tombstone) { counted.tombstoneCount &+= 1 }
        }
        guard row.isPlain else { return false }
        counted.mutationCount &+= 1
        self = counted
        return true
    }

    /// Like `countPlainRow`, for any row with more than a header, such as a deleted row or one with collections.
    @inline(never)
    mutating func countOtherRow(_ body: UnsafeRawBufferPointer) throws(DecodingError) -> Bool {
        guard body.count > 9 else { return false }
        var counted: MemtableStatistics = self
        try counted.countRow(unsafe RawSpan(_unsafeBytes: body))
        counted.mutationCount &+= 1
        self = counted
        return true
    }

    private mutating func countRow(_ bytes: RawSpan) throws(DecodingError) {
        var row = try RowReader(bytes)
        if let marker = row.marker {
            count(timestamp: marker.timestamp)
            if marker.isExpiring { count(deletionSeconds: marker.expiresSeconds) }
        }
        if !row.deletion.isNone { count(row.deletion) }
        var column: UInt16 = 0
        while let cell = try row.next() {
            guard cell.column >= column else { throw .invalid(offset: row.offset, what: "cells out of order") }
            column = cell.column
            count(timestamp: cell.timestamp)
            cellCount &+= 1
            if cell.flags.rawValue & 0x03 != 0 {
                count(deletionSeconds: cell.seconds)
                if cell.isTombstone { tombstoneCount &+= 1 }
            }
            if cell.flags.contains(.counter), cell.valueByteCount % CounterContext.shardByteCount != 0 {
                throw .invalid(offset: cell.valueOffset, what: "a counter context with a partial shard")
            }
        }
    }

    private mutating func count(_ deletion: Deletion) {
        tombstoneCount &+= 1
        count(timestamp: deletion.timestamp)
        count(deletionSeconds: deletion.localSeconds)
    }

    @inline(__always)
    private mutating func count(timestamp: Int64) {
        if timestamp < minimumTimestamp { minimumTimestamp = timestamp }
        if timestamp > maximumTimestamp { maximumTimestamp = timestamp }
    }

    @inline(__always)
    private mutating func count(deletionSeconds: Int64) {
        if deletionSeconds < minimumDeletionSeconds { minimumDeletionSeconds = deletionSeconds }
        if deletionSeconds > maximumDeletionSeconds { maximumDeletionSeconds = deletionSeconds }
    }
}
