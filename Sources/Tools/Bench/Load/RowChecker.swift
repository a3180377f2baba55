import CQL
import Primitives

/// What reads have shown to be other than it was written.
package struct Findings: Sendable, Equatable {
    /// Rows that reads were held against.
    package var checkedCount = 0
    /// Reads that prove nothing, because this run has not written their rows.
    var skippedCount: Int = 0
    /// Values that nobody has written there.
    package var wrongCount = 0
    /// Values that were older than what had been confirmed before the read began.
    package var oldCount = 0
    /// Rows that were confirmed, and not found.
    package var lostCount = 0
    /// Rows that could not be read at the end.
    package var unreadCount = 0

    package init() {}

    package var isClean: Bool { wrongCount + oldCount + lostCount + unreadCount == 0 }

    mutating func add(_ other: Findings) {
        checkedCount += other.checkedCount
        skippedCount += other.skippedCount
        wrongCount += other.wrongCount
        oldCount += other.oldCount
        lostCount += other.lostCount
        unreadCount += other.unreadCount
    }
}

/// Remembers with which version each value was confirmed last, and holds what is read against it.
///
/// The newest version wins in the database too, since it is the time of the write; so of two writes at once the
/// result does not depend on who is first. Each row is written and read by one worker, whose checker this is.
///
/// `Sendable` is unchecked because only the worker's loop touches it.
final class RowChecker: @unchecked Sendable {
    private let columns: Int
    private let turn: (index: Int, count: Int)
    /// By row and column; 0 for what was never confirmed.
    private var confirmed: [Int64]
    private var lastVersion: Int64 = 0
    private let valueByteCount: Int
    /// From this row on, those that this run has not written may hold anything, such as values of an unverified run.
    private let firstUnknownRow: UInt64

    init(rows: Int, columns: Int, valueByteCount: Int, turn: (index: Int, count: Int), ignoresOtherRows: Bool) {
        self.firstUnknownRow = ignoresOtherRows ? 0 : UInt64(rows)
        self.valueByteCount = valueByteCount
        self.columns = columns
        self.turn = turn
        self.rowCount = rows / turn.count
        self.confirmed = [Int64](repeating: 0, count: rowCount * columns)
    }

    /// Of some neighbouring rows the one that is this checker's. There are as many rows for each.
    func own(_ row: UInt64) -> UInt64 { row - row % UInt64(turn.count) + UInt64(turn.index) }

    /// A version that is newer than all before.
    func nextVersion(_ microseconds: Int64) -> Int64 {
        lastVersion = max(lastVersion + 1, microseconds)
        return lastVersion
    }

    /// How many rows there are to look at.
    private(set) var rowCount: Int

    private func place(of row: UInt64) -> Int { Int(row / UInt64(turn.count)) * columns }

    func confirm(_ row: UInt64, _ written: Range<Int>, version: Int64) {
        let start: Int = place(of: row)
        if start + columns > confirmed.count {
            // Rows that were added; room for as many again, so that it is seldom made.
            confirmed += [Int64](repeating: 0, count: max(start + columns - confirmed.count, confirmed.count))
        }
        rowCount = max(rowCount, start / columns + 1)
        for column in written where confirmed[start + column] < version { confirmed[start + column] = version }
    }

    /// What a read that begins now must see at least.
    func expectations(of row: UInt64, into floors: inout [Int64], at offset: Int) {
        let start: Int = place(of: row)
        for column in 0..<columns {
            floors[offset + column] = start + column < confirmed.count ? confirmed[start + column] : 0
        }
    }

    var columnCount: Int { columns }

    /// Holds the one row of an answer against what was expected when it was asked for.
    ///
    /// - Parameter body: a Rows result without the specifications of its columns.
    func check(_ body: UnsafeRawBufferPointer, row: UInt64, _ floors: ArraySlice<Int64>, _ findings: inout Findings) {
        let isExpected: Bool = floors.contains { $0 > 0 }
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
        let number: UInt64 = UserName.number(of: row)
        var offset: Int = RowsBody.firstValue
        for column in 0..<columns {
            guard let value = RowsBody.value(body, at: &offset) else {
                findings.wrongCount += 1
                return
            }
            let floor: Int64 = floors[floors.startIndex + column]
            if value.isEmpty {
                if floor > 0 { findings.oldCount += 1 }
            } else if let version = VerifiedValue.version(of: value, index: column, number: number) {
                if version < floor { findings.oldCount += 1 }
                // The checksum does not cover the length, which is known only for this run's values.
                if floor > 0, version >= floor, value.count != valueByteCount { findings.wrongCount += 1 }
            } else {
                findings.wrongCount += 1
            }
        }
    }
}

/// A Rows result whose column specifications were left out, as is asked for: kind, flags, column count and row count stand
/// in front, then the values (protocol specification, section 4.2.5.2).
enum RowsBody {
    /// Where the first value starts.
    static let firstValue = 16

    /// Nil when it is not such a result.
    static func rowCount(_ body: UnsafeRawBufferPointer) -> Int? {
        guard body.count >= firstValue else { return nil }
        let flags = UInt32(bigEndian: body.loadUnaligned(fromByteOffset: 4, as: UInt32.self))
        guard flags & 0x0C == 0x04 else { return nil }
        var offset: Int = 12
        // A page that is not the last has its paging state before the count.
        guard flags & 0x02 == 0 || value(body, at: &offset) != nil, body.count - offset >= 4 else { return nil }
        return Int(UInt32(bigEndian: body.loadUnaligned(fromByteOffset: offset, as: UInt32.self)))
    }

    /// Whether the last values of a result are these. Hot: compares eight bytes at a time.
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

    /// The next value, empty for null; nil when the body ends before.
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
