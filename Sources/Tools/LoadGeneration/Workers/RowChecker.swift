/// The results of verifying reads against the acknowledged writes.
package struct VerificationCounts: Sendable, Equatable {
    package var checkedCount = 0
    /// Reads that prove nothing, because this run has not written their rows.
    package var skippedCount: Int = 0
    /// Values that were never written to that cell.
    package var wrongCount = 0
    /// Values older than a write that was acknowledged before the read started.
    package var staleCount = 0
    /// Rows that were acknowledged but not found.
    package var lostCount = 0
    /// Rows that could not be read at the end.
    package var unreadCount = 0

    package init() {}

    package var isClean: Bool { wrongCount + staleCount + lostCount + unreadCount == 0 }

    package mutating func add(_ other: VerificationCounts) {
        checkedCount += other.checkedCount
        skippedCount += other.skippedCount
        wrongCount += other.wrongCount
        staleCount += other.staleCount
        lostCount += other.lostCount
        unreadCount += other.unreadCount
    }
}

/// Tracks the last acknowledged version of each value and checks reads against it.
///
/// The version is the write timestamp, so the newest one also wins in the database, whatever the order of concurrent
/// writes. Each row is written and read by one worker, which owns this checker.
///
/// `Sendable` is unchecked because only the worker's event loop accesses it.
package final class RowChecker: @unchecked Sendable {
    private let columns: Int
    private let turn: (index: Int, count: Int)
    /// The last acknowledged version, indexed by row and column; 0 if no write was acknowledged.
    private var confirmed: [Int64]
    private var lastVersion: Int64 = 0
    private let valueByteCount: Int
    /// From this row on, rows that this run has not written may hold anything, such as values of an unverified run.
    private let firstUnknownRow: UInt64

    package init(rows: Int, columns: Int, valueByteCount: Int, turn: (index: Int, count: Int), ignoresOtherRows: Bool) {
        self.firstUnknownRow = ignoresOtherRows ? 0 : UInt64(rows)
        self.valueByteCount = valueByteCount
        self.columns = columns
        self.turn = turn
        self.rowCount = rows / turn.count
        self.confirmed = [Int64](repeating: 0, count: rowCount * columns)
    }

    /// Maps a row to the neighboring row that this checker owns. All checkers own equally many rows.
    func own(_ row: UInt64) -> UInt64 { row - row % UInt64(turn.count) + UInt64(turn.index) }

    /// Returns a strictly increasing version.
    func nextVersion(_ microseconds: Int64) -> Int64 {
        lastVersion = max(lastVersion + 1, microseconds)
        return lastVersion
    }

    /// The number of rows to check.
    package private(set) var rowCount: Int

    private func versionOffset(of row: UInt64) -> Int { Int(row / UInt64(turn.count)) * columns }

    func confirm(_ row: UInt64, _ written: Range<Int>, version: Int64) {
        let start: Int = versionOffset(of: row)
        if start + columns > confirmed.count {
            // A newly inserted row. Double the capacity to amortize the growth.
            confirmed += [Int64](repeating: 0, count: max(start + columns - confirmed.count, confirmed.count))
        }
        rowCount = max(rowCount, start / columns + 1)
        for column in written where confirmed[start + column] < version { confirmed[start + column] = version }
    }

    /// Stores the minimum versions that a read starting now must see.
    func expectations(of row: UInt64, into minimumVersions: inout [Int64], at offset: Int) {
        let start: Int = versionOffset(of: row)
        for column in 0..<columns {
            minimumVersions[offset + column] = start + column < confirmed.count ? confirmed[start + column] : 0
        }
    }

    var columnCount: Int { columns }

    /// Checks the single row of a response against the versions expected when the read was sent.
    ///
    /// - Parameter body: a Rows result without column specifications.
    func check(
        _ body: UnsafeRawBufferPointer, row: UInt64, _ minimumVersions: ArraySlice<Int64>,
        _ findings: inout VerificationCounts
    ) {
        let isExpected: Bool = minimumVersions.contains { $0 > 0 }
        let isMissing: Bool = RowsBody.rowCount(body) == 0
        if !isExpected, isMissing || row >= firstUnknownRow {
            findings.skippedCount += 1
            return
        }
        findings.checkedCount += 1
        if isMissing {
            findings.lostCount += 1
            return
        }
        let number: UInt64 = YCSBKey.number(of: row)
        var offset: Int = RowsBody.firstValue
        for column in 0..<columns {
            guard let value = RowsBody.value(body, at: &offset) else {
                findings.wrongCount += 1
                return
            }
            let minimumVersion: Int64 = minimumVersions[minimumVersions.startIndex + column]
            if value.isEmpty {
                if minimumVersion > 0 { findings.staleCount += 1 }
            } else if let version = VerifiedValue.version(of: value, index: column, number: number) {
                if version < minimumVersion { findings.staleCount += 1 }
                // The checksum does not cover the length, which is known only for this run's values.
                if minimumVersion > 0, version >= minimumVersion, value.count != valueByteCount {
                    findings.wrongCount += 1
                }
            } else {
                findings.wrongCount += 1
            }
        }
    }
}

/// Parses a Rows result that was requested without metadata: kind, flags, column count and row count, followed by the
/// values (protocol specification, section 4.2.5.2).
enum RowsBody {
    /// The offset of the first value.
    static let firstValue = 16

    /// Returns nil if the body is not such a result.
    static func rowCount(_ body: UnsafeRawBufferPointer) -> Int? {
        guard body.count >= firstValue else { return nil }
        let flags = UInt32(bigEndian: body.loadUnaligned(fromByteOffset: 4, as: UInt32.self))
        guard flags & 0x0C == 0x04 else { return nil }
        var offset: Int = 12
        // Every page but the last has its paging state before the row count.
        guard flags & 0x02 == 0 || value(body, at: &offset) != nil, body.count - offset >= 4 else { return nil }
        return Int(UInt32(bigEndian: body.loadUnaligned(fromByteOffset: offset, as: UInt32.self)))
    }

    /// Returns nil for the last page.
    static func pagingState(_ body: UnsafeRawBufferPointer) -> [UInt8]? {
        guard rowCount(body) != nil, body[7] & 0x02 != 0 else { return nil }
        var offset: Int = 12
        return value(body, at: &offset).map { [UInt8]($0) }
    }

    /// Whether a result ends with the given encoded values. Hot: compares eight bytes at a time.
    static func ends(_ body: UnsafeRawBufferPointer, with values: UnsafeRawBufferPointer) -> Bool {
        let start: Int = body.count - values.count
        guard start >= firstValue else { return false }
        let wholeByteCount: Int = values.count & ~7
        for offset in stride(from: 0, to: wholeByteCount, by: 8) {
            let found: UInt64 = body.loadUnaligned(fromByteOffset: start + offset, as: UInt64.self)
            if found != values.loadUnaligned(fromByteOffset: offset, as: UInt64.self) { return false }
        }
        return body[(start + wholeByteCount)...].elementsEqual(values[wholeByteCount...])
    }

    /// Reads the next value, which is empty for null. Returns nil if the body is truncated.
    static func value(_ body: UnsafeRawBufferPointer, at offset: inout Int) -> UnsafeRawBufferPointer? {
        guard body.count - offset >= 4 else { return nil }
        let length = Int(Int32(bigEndian: body.loadUnaligned(fromByteOffset: offset, as: Int32.self)))
        offset += 4
        guard length > 0 else { return UnsafeRawBufferPointer(rebasing: body[offset..<offset]) }
        guard body.count - offset >= length else { return nil }
        defer { offset += length }
        return UnsafeRawBufferPointer(rebasing: body[offset..<(offset + length)])
    }
}
