import DataModel
package import Primitives
import Storage

/// The wire format of a page request:
///
///     request := table UUID · now i64 · grace start i64 · row limit u32 · byte limit u32
///                · tombstone limit u32 (all ones: none)
///                · flags u8 (1 digest, 2 reversed, 4 first slices, 8 columns, 16 one partition,
///                  32 omit dead rows, 64 partition row limit, 128 further partitions) · partitions
///                · slices · [slices of the first partition] · [u16 count · column u16 *] · [partition row limit u32]
///                · [u16 count · (token i64 · key · slices) *] · [shares u16 · [pushdown]]
///     partitions := token i64 · key (one partition) | position · position
///     position := token i64 · flags u8 (1 after, 2 key) · [key (u16 length · bytes)]
///     slices := u16 count · (start (u32 length · bytes) · end (u32 length · bytes)) *
extension PageRequest {
    /// More than any statement can produce: an IN with that many rows is rejected much earlier.
    static let maximumSliceCount: Int = 65_535

    package func write(to writer: inout ByteWriter) {
        writer.write(table.high)
        writer.write(table.low)
        writer.write(nowSeconds)
        writer.write(graceStart)
        writer.write(UInt32(clamping: rowLimit))
        writer.write(UInt32(clamping: byteLimit))
        writer.write(tombstoneLimit.map { min(UInt32(clamping: $0), .max - 1) } ?? .max)
        var flags: UInt8 = 0
        if isDigest { flags |= 1 }
        if command.isReversed { flags |= 2 }
        if command.firstPartitionSlices != nil { flags |= 4 }
        if command.columns != nil { flags |= 8 }
        if case .one = command.partitions { flags |= 16 }
        if omitsDeadRows { flags |= 32 }
        if partitionRowLimit != nil { flags |= 64 }
        if !further.isEmpty { flags |= 128 }
        writer.write(flags)
        PageRequest.write(command.partitions, to: &writer)
        PageRequest.write(command.slices, to: &writer)
        if let first = command.firstPartitionSlices { PageRequest.write(first, to: &writer) }
        if let columns = command.columns {
            writer.write(UInt16(truncatingIfNeeded: columns.count))
            for column in columns { writer.write(column) }
        }
        if let partitionRowLimit { writer.write(UInt32(clamping: partitionRowLimit)) }
        if !further.isEmpty { writer.write(UInt16(truncatingIfNeeded: further.count)) }
        for command in further {
            PageRequest.write(command.partitions, to: &writer)
            PageRequest.write(command.slices, to: &writer)
        }
        if shares < ServiceLevel.fullShares || pushdown != nil { writer.write(UInt16(clamping: shares)) }
        if let pushdown { pushdown.write(to: &writer) }
    }

    private static var flagsOffset: Int { 44 }

    /// Turns an encoded request into a digest request or a data request, in place.
    static func overwrite(isDigest: Bool, in writer: inout ByteWriter) {
        writer.overwrite(writer.unsafeBytes[flagsOffset] & ~1 | (isDigest ? 1 : 0), at: flagsOffset)
    }

    /// Returns the token of an encoded single-partition request, or nil for any other request.
    static func token(ofPartition bytes: RawSpan) -> Token? {
        guard bytes.byteCount >= 53, unsafe bytes.unsafeLoad(fromByteOffset: flagsOffset, as: UInt8.self) & 144 == 16
        else { return nil }
        return Token(Int64(bigEndian: unsafe bytes.unsafeLoadUnaligned(fromByteOffset: 45, as: Int64.self)))
    }

    package init(decoding bytes: RawSpan) throws(DecodingError) {
        var reader = ByteReader(bytes)
        let high = try reader.readUInt64()
        self.table = UUID(high: high, low: try reader.readUInt64())
        self.nowSeconds = try reader.readInt64()
        self.graceStart = try reader.readInt64()
        self.rowLimit = Int(try reader.readUInt32())
        self.byteLimit = Int(try reader.readUInt32())
        let tombstoneLimit = try reader.readUInt32()
        self.tombstoneLimit = tombstoneLimit == .max ? nil : Int(tombstoneLimit)
        let flags = try reader.readUInt8()
        // Further partitions require a single-partition read that is not reversed.
        guard flags & 128 == 0 || flags & 18 == 16 else {
            throw .invalid(offset: reader.offset, what: "unknown flags of a read")
        }
        self.isDigest = flags & 1 != 0
        self.omitsDeadRows = flags & 32 != 0
        let partitions = try PageRequest.readPartitions(&reader, isSinglePartition: flags & 16 != 0)
        let slices = try PageRequest.readSlices(&reader)
        let first = flags & 4 != 0 ? try PageRequest.readSlices(&reader) : nil
        var columns: [UInt16]?
        if flags & 8 != 0 {
            var read: [UInt16] = []
            for _ in 0..<(try reader.readUInt16()) { read.append(try reader.readUInt16()) }
            columns = read
        }
        if flags & 64 != 0 { self.partitionRowLimit = Int(try reader.readUInt32()) }
        for _ in 0..<(flags & 128 == 0 ? 0 : try reader.readUInt16()) {
            let partition: PartitionRange = try PageRequest.readPartitions(&reader, isSinglePartition: true)
            further.append(ReadCommand(partitions: partition, slices: try PageRequest.readSlices(&reader)))
        }
        if !reader.isAtEnd { self.shares = Int(try reader.readUInt16()) }
        if !reader.isAtEnd { self.pushdown = try Pushdown(from: &reader) }
        self.command = ReadCommand(
            partitions: partitions, slices: slices, firstPartitionSlices: first, isReversed: flags & 2 != 0,
            columns: columns)
    }

    static func write(_ partitions: PartitionRange, to writer: inout ByteWriter) {
        switch partitions {
        case .one(let token, let key):
            writer.write(token.value)
            write(key, to: &writer)
        case .range(let start, let end):
            write(start, to: &writer)
            write(end, to: &writer)
        }
    }

    static func readPartitions(_ reader: inout ByteReader, isSinglePartition: Bool) throws(DecodingError)
        -> PartitionRange
    {
        if isSinglePartition {
            let token = Token(try reader.readInt64())
            return .one(token: token, key: try reader.readArray(Int(try reader.readUInt16())))
        }
        let start = try readPosition(&reader)
        return .range(start: start, end: try readPosition(&reader))
    }

    private static func write(_ key: [UInt8], to writer: inout ByteWriter) {
        writer.write(UInt16(truncatingIfNeeded: key.count))
        writer.write(key)
    }

    private static func write(_ position: PartitionPosition, to writer: inout ByteWriter) {
        writer.write(position.token.value)
        writer.write(UInt8(position.isAfter ? 1 : 0) | UInt8(position.key == nil ? 0 : 2))
        if let key = position.key { write(key, to: &writer) }
    }

    private static func readPosition(_ reader: inout ByteReader) throws(DecodingError) -> PartitionPosition {
        let token = Token(try reader.readInt64())
        let flags = try reader.readUInt8()
        guard flags & ~3 == 0 else { throw .invalid(offset: reader.offset, what: "unknown flags of a position") }
        let key: [UInt8]? = flags & 2 == 0 ? nil : try reader.readArray(Int(try reader.readUInt16()))
        return PartitionPosition(token: token, key: key, isAfter: flags & 1 != 0)
    }

    static func write(_ slices: [ClusteringSlice], to writer: inout ByteWriter) {
        require(slices.count <= maximumSliceCount, "a read has a bounded number of slices")
        writer.write(UInt16(truncatingIfNeeded: slices.count))
        for slice in slices {
            for bound in [slice.start, slice.end] {
                writer.write(UInt32(truncatingIfNeeded: bound.count))
                writer.write(bound)
            }
        }
    }

    static func readSlices(_ reader: inout ByteReader) throws(DecodingError) -> [ClusteringSlice] {
        var slices: [ClusteringSlice] = []
        for _ in 0..<(try reader.readUInt16()) {
            let start = try reader.readArray(Int(try reader.readUInt32()))
            slices.append(ClusteringSlice(start: start, end: try reader.readArray(Int(try reader.readUInt32()))))
        }
        return slices
    }
}
