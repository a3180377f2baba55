import DataModel
public import Primitives
import Storage

/// The value of one column in a decoded row.
public struct SlotValue: Sendable {
    /// The offset of the value in the row or in `assembled`, or -1 if there is no value.
    public var offset: Int
    public var byteCount: Int
    public var isAssembled: Bool
    /// The timestamp of the cell, or of the latest live element.
    public var timestamp: Int64
    /// When the cell expires, in seconds; `.max` when it does not.
    public var expires: Int64

    static let none = SlotValue(offset: -1, byteCount: 0, isAssembled: false, timestamp: .min, expires: .max)

    public var hasValue: Bool { offset >= 0 }
}

/// The columns of one row as a client sees them at a given time. Tombstones and expired cells are omitted, and the
/// cells of a multi-cell column are assembled into one value.
///
/// The reader owns it and refills it for each row, so reading allocates nothing once the buffers are large enough.
///
/// Hot: runs once per row read.
public final class RowSlots {
    public private(set) var values: [SlotValue]
    /// Values of multi-cell columns, in the encoding of the native protocol.
    public private(set) var assembled = ByteWriter.unallocated()
    /// Whether the row marker or any cell is live.
    public private(set) var isLive = false
    /// The count of `RowTombstones`.
    public private(set) var tombstoneCount = 0
    /// The elements to decode, by slot, or empty for all.
    var wanted: [CellSelection.Part] = []
    private let graceSeconds: Int64
    private let columns: [CompiledColumn]
    private let slotByID: [Int]
    /// The IDs of columns that may have been added since this node last applied the schema. Their cells keep a row alive.
    private let newerIDs: Range<Int>
    private var row = UnsafeRawBufferPointer(start: nil, count: 0)
    // The multi-cell column that is being assembled.
    private var openSlot = -1
    private var openCount = 0
    private var openStart = 0
    /// Whether keys contain decimals, so that rows also store the keys as they were written.
    private let keepsWritten: Bool
    /// The keys as they were written, by cell path in the hidden column.
    private var written: [[UInt8]: [UInt8]] = [:]
    /// The columns whose sets and maps an earlier release stored unsorted, as clients sent them.
    private let unorderedSlots: [Int]
    /// Whether a column was dropped and added again, so that cells may predate the drop.
    private let hasReaddedColumns: Bool
    private let visibility: ViewVisibility?
    private let needsSecondPass: Bool

    init(
        columns: [CompiledColumn], slotByID: [Int], keepsWritten: Bool = false, graceSeconds: Int64 = .max,
        isView: Bool = false, visibility: ViewVisibility? = nil
    ) {
        self.graceSeconds = graceSeconds
        self.columns = columns
        self.slotByID = slotByID
        self.newerIDs = isView ? 0..<0 : slotByID.count..<Int(HiddenColumn.writtenValues)
        self.values = Array(repeating: .none, count: columns.count)
        self.keepsWritten = keepsWritten
        self.unorderedSlots = columns.indices.filter { columns[$0].mayBeUnordered }
        self.hasReaddedColumns = columns.contains { $0.droppedAt != .min }
        self.visibility = visibility
        self.needsSecondPass = visibility != nil || !unorderedSlots.isEmpty
    }

    public func clear() {
        for index in values.indices { values[index] = .none }
        assembled.removeAll(keepingAtMost: 16 << 10)
        isLive = false
        tombstoneCount = 0
        row = UnsafeRawBufferPointer(start: nil, count: 0)
    }

    /// Decodes a row. Its bytes must remain valid until the next call.
    public func fill(_ bytes: UnsafeRawBufferPointer, now: Int64) throws(DecodingError) {
        clear()
        row = bytes
        guard bytes.count > 0 else { return }
        let span = unsafe RawSpan(_unsafeBytes: bytes)
        var reader = try RowReader(span)
        if let marker = reader.marker, marker.isLive(at: now) { isLive = true }
        if keepsWritten { try readWrittenKeys(span) }
        if !hasReaddedColumns {
            try reader.move(to: fillPlain(bytes, from: reader.offset, reader.baseTimestamp, now: now))
        }
        var tombstones = RowTombstones(graceStart: graceStart(at: now))
        while let cell = try reader.next() {
            guard cell.isLive(at: now) else {
                tombstones.add(deadCell: cell)
                continue
            }
            guard Int(cell.column) < slotByID.count else {
                if newerIDs.contains(Int(cell.column)) { isLive = true }
                continue
            }
            let slot: Int = slotByID[Int(cell.column)]
            guard slot >= 0 else { continue }
            if hasReaddedColumns, cell.timestamp <= columns[slot].droppedAt { continue }
            isLive = true
            if cell.flags.contains(.path) {
                let path = span.extracting(cell.pathOffset..<(cell.pathOffset &+ cell.pathByteCount))
                if wanted.isEmpty || wanted[slot].contains(path) { try add(cell, slot, span) }
            } else {
                values[slot] = SlotValue(
                    offset: cell.valueOffset, byteCount: cell.valueByteCount, isAssembled: false,
                    timestamp: cell.timestamp, expires: cell.isExpiring ? cell.seconds : .max)
                if cell.flags.contains(.counter) { try sumCounter(cell, slot, span) }
            }
        }
        closeMultiCell()
        if needsSecondPass {
            if let visibility { isLive = try visibility.isVisible(span, isLive: isLive, now: now) }
            for slot in unorderedSlots where values[slot].hasValue { normalize(slot) }
        }
        tombstoneCount = tombstones.count(of: reader, isLive: isLive)
    }

    /// The time, in seconds, before which tombstones are past `gc_grace_seconds`.
    func graceStart(at now: Int64) -> Int64 { GracePeriod(seconds: graceSeconds).start(at: now) }

    /// Decodes the leading live cells that have no cell path and the row's timestamp. That covers all cells of most
    /// rows, at a fraction of the cost of `RowReader`.
    ///
    /// - Returns: the offset of the first other cell, or the end of the row.
    private func fillPlain(_ bytes: UnsafeRawBufferPointer, from start: Int, _ timestamp: Int64, now: Int64) -> Int {
        guard let base = bytes.baseAddress else { return start }
        let end: Int = bytes.count
        var offset: Int = start
        var hasLiveCell = false
        slotByID.withUnsafeBufferPointer { slotByID in
            values.withUnsafeMutableBufferPointer { values in
                while end &- offset >= 4 {
                    let header = UInt32(bigEndian: unsafe base.loadUnaligned(fromByteOffset: offset, as: UInt32.self))
                    // The column ID, the flags, and a length of one or two bytes.
                    var length = Int(header & 0xFF)
                    var valueOffset: Int = offset &+ 4
                    var expires: Int64 = .max
                    if header & 0xFF00 != 0 {
                        // The TTL and the expiration time precede the length.
                        guard header & 0xFF00 == UInt32(CellFlags.expiring.rawValue) << 8, end &- offset >= 16 else {
                            return
                        }
                        expires = Int64(
                            bigEndian: unsafe base.loadUnaligned(fromByteOffset: offset &+ 7, as: Int64.self))
                        guard now < expires else { return }
                        length = Int(unsafe base.load(fromByteOffset: offset &+ 15, as: UInt8.self))
                        valueOffset = offset &+ 16
                    }
                    if length >= 0x80 {
                        guard length < 0xC0, valueOffset < end else { return }
                        length =
                            (length & 0x3F) << 8 | Int(unsafe base.load(fromByteOffset: valueOffset, as: UInt8.self))
                        valueOffset &+= 1
                    }
                    guard end &- valueOffset >= length else { return }
                    let column = Int(header >> 16)
                    guard column < slotByID.count else { return }
                    if slotByID[column] >= 0 {
                        hasLiveCell = true
                        values[slotByID[column]] = SlotValue(
                            offset: valueOffset, byteCount: length, isAssembled: false, timestamp: timestamp,
                            expires: expires)
                    }
                    offset = valueOffset &+ length
                }
            }
        }
        if hasLiveCell { isLive = true }
        return offset
    }

    /// Appends a value in protocol format: its length (-1 for null), then its bytes.
    func write(_ slot: Int, to output: inout ByteWriter) {
        let value: SlotValue = values[slot]
        guard value.hasValue else { return output.write(Int32(-1)) }
        let source: UnsafeRawBufferPointer = value.isAssembled ? assembled.unsafeBytes : row
        require(value.offset &+ value.byteCount <= source.count, "a value lies in its row")
        var room: ReservedBytes = output.room(for: 4 &+ value.byteCount)
        room.put(Int32(truncatingIfNeeded: value.byteCount))
        if let start = source.baseAddress { room.put(unsafe start + value.offset, count: value.byteCount) }
        output.take(room)
    }

    private func normalize(_ slot: Int) {
        let value: UnsafeRawBufferPointer = bytes(slot)
        let form: ByteComparableEncoding = columns[slot].form
        guard !form.isNormal(unsafe RawSpan(_unsafeBytes: value)),
            let normal = try? form.normal(unsafe RawSpan(_unsafeBytes: value))  // otherwise it is returned as stored
        else { return }
        values[slot].offset = assembled.count
        values[slot].byteCount = normal.count
        values[slot].isAssembled = true
        assembled.write(normal)
    }

    private func readWrittenKeys(_ span: RawSpan) throws(DecodingError) {
        written.removeAll(keepingCapacity: true)
        var reader = try RowReader(span)
        while let cell = try reader.next() {
            guard cell.column == HiddenColumn.writtenValues, !cell.isTombstone else { continue }
            let path = span.extracting(cell.pathOffset..<(cell.pathOffset + cell.pathByteCount))
            let value = span.extracting(cell.valueOffset..<(cell.valueOffset + cell.valueByteCount))
            written[[UInt8](copying: path)] = [UInt8](copying: value)
        }
    }

    /// Returns a clustering value as it was written, or nil if the row does not store it.
    func written(of column: CompiledColumn) -> [UInt8]? {
        keepsWritten && !row.isEmpty ? written[HiddenColumn.path(ofKey: column.definition.position)] : nil
    }

    /// The most recently decoded row. Valid until the next row is decoded.
    var rowBytes: UnsafeRawBufferPointer { row }

    /// The bytes of a value; valid until the next row. Empty for no value.
    public func bytes(_ slot: Int) -> UnsafeRawBufferPointer {
        let value: SlotValue = values[slot]
        guard value.hasValue else { return UnsafeRawBufferPointer(start: nil, count: 0) }
        if value.isAssembled {
            return assembled.withUnsafeBytes {
                UnsafeRawBufferPointer(rebasing: $0[value.offset..<(value.offset + value.byteCount)])
            }
        }
        return UnsafeRawBufferPointer(rebasing: row[value.offset..<(value.offset + value.byteCount)])
    }

    public func array(_ slot: Int) -> [UInt8]? {
        values[slot].hasValue ? [UInt8](bytes(slot)) : nil
    }

    // MARK: Multi-cell columns

    /// A counter cell holds every node's contribution. Clients see the sum.
    private func sumCounter(_ cell: Cell, _ slot: Int, _ span: RawSpan) throws(DecodingError) {
        closeMultiCell()
        let context = span.extracting(cell.valueOffset..<(cell.valueOffset + cell.valueByteCount))
        let start: Int = assembled.count
        assembled.write(try CounterContext.total(of: context))
        values[slot].offset = start
        values[slot].byteCount = 8
        values[slot].isAssembled = true
    }

    private func add(_ cell: Cell, _ slot: Int, _ span: RawSpan) throws(DecodingError) {
        if slot != openSlot {
            closeMultiCell()
            openSlot = slot
            openStart = assembled.count
            openCount = 0
            if columns[slot].type.isCollection { assembled.write(UInt32(0)) }
            values[slot] = SlotValue(offset: openStart, byteCount: 0, isAssembled: true, timestamp: .min, expires: .max)
        }
        let path = span.extracting(cell.pathOffset..<(cell.pathOffset + cell.pathByteCount))
        let value = span.extracting(cell.valueOffset..<(cell.valueOffset + cell.valueByteCount))
        values[slot].timestamp = max(values[slot].timestamp, cell.timestamp)
        if cell.isExpiring { values[slot].expires = min(values[slot].expires, cell.seconds) }
        switch columns[slot].type {
        case .list: assembled.writeElement(value)
        case .set:
            if value.byteCount > 0 { assembled.writeElement(value) } else { try writePath(path, columns[slot]) }
        case .map:
            if keepsWritten, columns[slot].elementForm.hasDecimals,
                let key = written[HiddenColumn.path(of: [UInt8](copying: path), in: cell.column)]
            {
                assembled.writeElement(key.span.bytes)
            } else {
                try writePath(path, columns[slot])
            }
            assembled.writeElement(value)
        default:
            // Fields that were never written become nulls.
            let index: Int = path.byteCount == 2 ? path.withUnsafeBytes { Int($0[0]) << 8 | Int($0[1]) } : openCount
            while openCount < index {
                assembled.writeNullElement()
                openCount += 1
            }
            assembled.writeElement(value)
        }
        openCount += 1
    }

    private func writePath(_ path: RawSpan, _ column: CompiledColumn) throws(DecodingError) {
        var reader = ByteReader(path)
        try ComparableDecoder.decodeElement(&reader, form: column.elementForm, descending: false, into: &assembled)
    }

    private func closeMultiCell() {
        guard openSlot >= 0 else { return }
        if case .userDefined(let type, _) = columns[openSlot].type {
            while openCount < type.fieldNames.count {
                assembled.writeNullElement()
                openCount += 1
            }
        } else {
            assembled.overwrite(UInt32(truncatingIfNeeded: openCount), at: openStart)
        }
        values[openSlot].byteCount = assembled.count - openStart
        openSlot = -1
    }
}
