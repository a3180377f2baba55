import DataModel
import Primitives

/// Decodes the items of a data file (`UnfilteredSerializer` in Cassandra).
///
///     partition := key (u16 length · bytes) · deletion · item* · end u8 (01)
///     item      := flags u8 · [extended flags u8] · clustering · byte count vint · body
///     body      := byte count of the previous item vint · the fields that the flags select
///
/// Numbers in a body are variable-length deltas from the SSTable's minimums. All arithmetic wraps, as in Cassandra,
/// because clients may use any timestamp.
struct ItemDecoder: Sendable {
    let header: SerializationHeader
    private var format: CassandraFormat { header.format }
    private let allStatics: [Int]
    private let allRegulars: [Int]

    private enum Flag {
        static let end: UInt8 = 0x01
        static let marker: UInt8 = 0x02
        static let timestamp: UInt8 = 0x04
        static let ttl: UInt8 = 0x08
        static let deletion: UInt8 = 0x10
        static let allColumns: UInt8 = 0x20
        static let columnDeletion: UInt8 = 0x40
        static let extended: UInt8 = 0x80
        // Extended flags.
        static let isStatic: UInt8 = 0x01
        /// A shadowable deletion of a materialized view row. It is read like any other deletion.
        static let shadowable: UInt8 = 0x02
    }

    private enum CellFlag {
        static let deleted: UInt8 = 0x01
        static let expiring: UInt8 = 0x02
        static let empty: UInt8 = 0x04
        static let rowTimestamp: UInt8 = 0x08
        static let rowTTL: UInt8 = 0x10
        static let all: UInt8 = 0x1F
    }

    init(header: SerializationHeader) {
        self.header = header
        self.allStatics = Array(header.statics.indices)
        self.allRegulars = Array(header.regulars.indices)
    }

    /// Decodes the item at `start` and returns it with its length.
    ///
    /// - Throws: `.truncated` if the bytes end within the item.
    func next(
        _ bytes: [UInt8], from start: Int, isInPartition: Bool
    ) throws(DecodingError) -> (item: CassandraItem, byteCount: Int) {
        var reader = ByteReader(bytes.span.bytes.extracting(start..<bytes.count))
        let item: CassandraItem = isInPartition ? try self.item(&reader) : try partition(&reader)
        return (item, reader.offset)
    }

    private func partition(_ reader: inout ByteReader) throws(DecodingError) -> CassandraItem {
        let key: [UInt8] = try reader.readArray(Int(try reader.readUInt16()))
        let start: Int = reader.offset
        guard format.hasUnsignedSeconds else {
            let seconds: UInt32 = try reader.readUInt32()
            let timestamp: Int64 = try reader.readInt64()
            return .partition(key: key, deletion: deletion(timestamp, format.seconds(seconds)))
        }
        // A single byte means no deletion. Otherwise the timestamp follows, whose sign bit is never set.
        let first: UInt8 = try reader.readUInt8()
        if first & 0x80 != 0 {
            guard first == 0x80 else { throw .invalid(offset: start, what: "an unknown deletion of a partition") }
            return .partition(key: key, deletion: .none)
        }
        var timestamp = UInt64(first)
        for _ in 0..<7 { timestamp = timestamp << 8 | UInt64(try reader.readUInt8()) }
        let seconds: Int64 = format.seconds(try reader.readUInt32())
        return .partition(key: key, deletion: deletion(Int64(bitPattern: timestamp), seconds))
    }

    private func item(_ reader: inout ByteReader) throws(DecodingError) -> CassandraItem {
        let start: Int = reader.offset
        let flags: UInt8 = try reader.readUInt8()
        if flags & Flag.end != 0 {
            guard flags == Flag.end else { throw .invalid(offset: start, what: "unknown flags of a row") }
            return .partitionEnd
        }
        if flags & Flag.marker != 0 {
            guard flags == Flag.marker else { throw .invalid(offset: start, what: "unknown flags of a range") }
            return .marker(try marker(&reader))
        }
        let extendedFlags: UInt8 = flags & Flag.extended == 0 ? 0 : try reader.readUInt8()
        guard extendedFlags & ~(Flag.isStatic | Flag.shadowable) == 0 else {
            throw .invalid(offset: start, what: "unknown flags of a row")
        }
        var row = CassandraRow(isStatic: extendedFlags & Flag.isStatic != 0)
        if !row.isStatic { row.clustering = try clustering(&reader, count: header.clustering.count) }
        let bodyByteCount: Int = try reader.readLength()
        let bodyStart: Int = reader.offset
        let body: RawSpan = try reader.readBytes(bodyByteCount)
        row.bytes = [UInt8](copying: body)
        do throws(DecodingError) {
            var bodyReader = ByteReader(body)
            _ = try bodyReader.readUnsignedVint()  // the length of the previous item
            try readRowBody(&row, flags, &bodyReader)
            guard bodyReader.isAtEnd else {
                throw .invalid(offset: bodyReader.offset, what: "trailing bytes after the last column of a row")
            }
        } catch { throw ItemDecoder.errorInBody(error, bodyStart) }
        return .row(row)
    }

    /// Converts an error within a complete body. Truncation there is corruption, so reading more would not help.
    private static func errorInBody(_ error: DecodingError, _ start: Int) -> DecodingError {
        if case .truncated(let offset, _) = error {
            return .invalid(offset: start + offset, what: "a length extends past its row")
        }
        return error.moved(by: start)
    }

    private func timestamp(_ reader: inout ByteReader) throws(DecodingError) -> Int64 {
        header.minimumTimestamp &+ Int64(bitPattern: try reader.readUnsignedVint())
    }

    private func seconds(_ reader: inout ByteReader) throws(DecodingError) -> Int64 {
        let sum: Int64 = header.minimumSeconds &+ Int64(bitPattern: try reader.readUnsignedVint())
        return format.seconds(UInt32(truncatingIfNeeded: sum))
    }

    private func ttl(_ reader: inout ByteReader) throws(DecodingError) -> UInt32 {
        UInt32(truncatingIfNeeded: header.minimumTTL &+ Int64(bitPattern: try reader.readUnsignedVint()))
    }

    private func deletion(_ timestamp: Int64, _ seconds: Int64) -> Deletion {
        timestamp == .min ? .none : Deletion(timestamp: timestamp, localSeconds: seconds)
    }

    private func deletion(_ reader: inout ByteReader) throws(DecodingError) -> Deletion {
        let timestamp: Int64 = try timestamp(&reader)
        return deletion(timestamp, try seconds(&reader))
    }

    // MARK: Keys

    /// Each group of up to 32 columns has a header with two bits per column for empty and null. The other values
    /// follow.
    private func clustering(_ reader: inout ByteReader, count: Int) throws(DecodingError) -> [[UInt8]?] {
        var values: [[UInt8]?] = []
        var bits: UInt64 = 0
        for index in 0..<count {
            if index % 32 == 0 { bits = try reader.readUnsignedVint() }
            switch bits >> UInt64(index % 32 * 2) & 3 {
            case 0:
                values.append(try reader.readArray(try length(&reader, header.clustering[index].valueByteCount)))
            case 1: values.append([])
            default: values.append(nil)
            }
        }
        return values
    }

    private func marker(_ reader: inout ByteReader) throws(DecodingError) -> CassandraMarker {
        let start: Int = reader.offset
        // The bound kinds: a range end, a range start or a boundary between ranges, each before or after the prefix.
        let (isAfter, ends, begins): (Bool, Bool, Bool)
        switch try reader.readUInt8() {
        case 0: (isAfter, ends, begins) = (false, true, false)
        case 1: (isAfter, ends, begins) = (false, false, true)
        case 2: (isAfter, ends, begins) = (false, true, true)
        case 5: (isAfter, ends, begins) = (true, true, true)
        case 6: (isAfter, ends, begins) = (true, true, false)
        case 7: (isAfter, ends, begins) = (true, false, true)
        default: throw .invalid(offset: start, what: "an unknown end of a range")
        }
        let count = Int(try reader.readUInt16())
        guard count <= header.clustering.count else {
            throw .invalid(offset: start, what: "an end of a range with more columns than the key has")
        }
        let values: [[UInt8]?] = try clustering(&reader, count: count)
        let bodyByteCount: Int = try reader.readLength()
        let bodyStart: Int = reader.offset
        let body: RawSpan = try reader.readBytes(bodyByteCount)
        var marker = CassandraMarker(bound: CassandraMarker.Bound(clustering: values, isAfter: isAfter))
        do throws(DecodingError) {
            var bodyReader = ByteReader(body)
            _ = try bodyReader.readUnsignedVint()
            if ends { marker.ending = try deletion(&bodyReader) }
            if begins { marker.beginning = try deletion(&bodyReader) }
            guard bodyReader.isAtEnd else {
                throw .invalid(offset: bodyReader.offset, what: "trailing bytes after a range")
            }
        } catch { throw ItemDecoder.errorInBody(error, bodyStart) }
        return marker
    }

    // MARK: Rows

    private func readRowBody(_ row: inout CassandraRow, _ flags: UInt8, _ reader: inout ByteReader)
        throws(DecodingError)
    {
        if flags & Flag.timestamp != 0 {
            var marker = RowMarker(timestamp: try timestamp(&reader))
            if flags & Flag.ttl != 0 {
                marker.ttl = try ttl(&reader)
                marker.expiresSeconds = try seconds(&reader)
            }
            row.marker = marker
        } else if flags & Flag.ttl != 0 {
            throw .invalid(offset: reader.offset, what: "a row that expires and was never inserted")
        }
        if flags & Flag.deletion != 0 { row.deletion = try deletion(&reader) }
        let columns: [SerializationHeader.Column] = header.columns(isStatic: row.isStatic)
        let present: [Int] =
            flags & Flag.allColumns != 0
            ? (row.isStatic ? allStatics : allRegulars) : try subset(&reader, of: columns.count)
        if format.isCassandra3, flags & Flag.columnDeletion != 0,
            !present.contains(where: { columns[$0].type.isMultiCell })
        {
            throw .invalid(offset: reader.offset, what: "a collection tombstone in a row without collections")
        }
        for index in present {
            let column: SerializationHeader.Column = columns[index]
            guard column.type.isMultiCell else {
                try cell(&reader, index, column, hasPath: false, &row)
                continue
            }
            if flags & Flag.columnDeletion != 0, case let deletion = try deletion(&reader), !deletion.isNone {
                row.cells.append(
                    CassandraCell(
                        column: index, kind: .columnDeletion, timestamp: deletion.timestamp,
                        seconds: deletion.localSeconds))
            }
            for _ in 0..<(try reader.readLength()) { try cell(&reader, index, column, hasPath: true, &row) }
        }
    }

    /// Decodes the set of columns in a row. Below 64 columns, it is a bitmap of the missing ones. Otherwise it is the
    /// number missing, followed by the indexes of either the present or the missing ones, whichever are fewer.
    private func subset(_ reader: inout ByteReader, of count: Int) throws(DecodingError) -> [Int] {
        let start: Int = reader.offset
        let bits: UInt64 = try reader.readUnsignedVint()
        if count < 64 {
            guard bits >> UInt64(count) == 0 else { throw .invalid(offset: start, what: "an invalid column") }
            return (0..<count).filter { bits >> UInt64($0) & 1 == 0 }
        }
        guard bits <= UInt64(count) else { throw .invalid(offset: start, what: "more missing columns than there are") }
        let missing = Int(bits)
        let listsPresentColumns: Bool = count - missing < count / 2
        var listed: [Int] = []
        for _ in 0..<(listsPresentColumns ? count - missing : missing) {
            let columnIndex: Int = try reader.readLength()
            guard columnIndex < count, columnIndex > listed.last ?? -1 else {
                throw .invalid(offset: start, what: "an invalid column")
            }
            listed.append(columnIndex)
        }
        if listsPresentColumns { return listed }
        let missingColumns: Set<Int> = Set(listed)
        return (0..<count).filter { !missingColumns.contains($0) }
    }

    private func cell(
        _ reader: inout ByteReader, _ index: Int, _ column: SerializationHeader.Column, hasPath: Bool,
        _ row: inout CassandraRow
    ) throws(DecodingError) {
        let start: Int = reader.offset
        let flags: UInt8 = try reader.readUInt8()
        let isDeleted: Bool = flags & CellFlag.deleted != 0
        let isExpiring: Bool = flags & CellFlag.expiring != 0
        guard flags & ~CellFlag.all == 0, !(isDeleted && isExpiring) else {
            throw .invalid(offset: start, what: "unknown flags of a cell")
        }
        var cell = CassandraCell(column: index, kind: isDeleted ? .tombstone : .live, timestamp: 0)
        if flags & CellFlag.rowTimestamp != 0 {
            guard let marker = row.marker else {
                throw .invalid(offset: start, what: "a cell with the time of a row that has none")
            }
            cell.timestamp = marker.timestamp
        } else {
            cell.timestamp = try timestamp(&reader)
        }
        if flags & CellFlag.rowTTL != 0 {
            guard let marker = row.marker else {
                throw .invalid(offset: start, what: "a cell with the expiry of a row that has none")
            }
            if isExpiring { cell.ttl = marker.ttl }
            cell.seconds = marker.expiresSeconds
        } else {
            if isDeleted || isExpiring { cell.seconds = try seconds(&reader) }
            if isExpiring { cell.ttl = try ttl(&reader) }
        }
        if hasPath { cell.path = try skipBytes(&reader, nil) }
        if flags & CellFlag.empty == 0 { cell.value = try skipBytes(&reader, column.valueByteCount) }
        if format.isCassandra3, case .userDefined = column.type {
            // The path of a field is its position as an i16, and an empty value is always flagged.
            guard cell.path?.count ?? 2 == 2, cell.value.isEmpty == (flags & CellFlag.empty != 0) else {
                throw .invalid(offset: start, what: "an invalid cell of a user-defined type")
            }
        }
        row.cells.append(cell)
    }

    private func length(_ reader: inout ByteReader, _ fixedLength: Int?) throws(DecodingError) -> Int {
        if let fixedLength { return fixedLength }
        return try reader.readLength()
    }

    /// Skips a byte string and returns its range. The string has a length prefix unless its length is `fixedLength`.
    private func skipBytes(_ reader: inout ByteReader, _ fixedLength: Int?) throws(DecodingError) -> Range<Int> {
        let byteCount: Int = try length(&reader, fixedLength)
        let start: Int = reader.offset
        try reader.skip(byteCount)
        return start..<(start + byteCount)
    }
}
