public import Primitives

/// Serializes a mutation: all changes of one request to one partition of one table. The commit log, the memtable,
/// internode messages, hints and the batchlog all use these bytes.
///
///     mutation  := table UUID (16) · token i64 · key (u16 length · bytes) · flags u8
///                  · [partition deletion] · [static row: u32 length · row]
///                  · u32 row count · row*  · u32 range count · range*
///     row       := clustering (u32 length · bytes) · body (u32 length · bytes of the row encoding)
///     range     := start (u32 length · bytes) · end (u32 length · bytes) · deletion
///
/// Clustering keys are byte-comparable, and ranges are half-open (`ClusteringBound`). Rows may be unordered and
/// repeated; they are merged when the mutation is applied.
public struct MutationWriter: Sendable {
    @usableFromInline let flagsOffset: Int
    @usableFromInline var flags: MutationFlags = []
    @usableFromInline var countOffset: Int = 0
    @usableFromInline var rowCount: UInt32 = 0

    /// Writes the header. Then call, in this order: `partitionDeletion`, `beginStaticRow`, `beginRows`, the rows,
    /// `beginRanges`, the ranges, `finish`.
    @inlinable
    public init(table: UUID, token: Token, key: RawSpan, to writer: inout ByteWriter) {
        writer.reserve(64 &+ key.byteCount)
        writer.write(table.high)
        writer.write(table.low)
        writer.write(token.value)
        writer.write(UInt16(truncatingIfNeeded: key.byteCount))
        writer.write(key)
        self.flagsOffset = writer.count
        writer.write(UInt8(0))
    }

    @inlinable
    public mutating func partitionDeletion(_ deletion: Deletion, to writer: inout ByteWriter) {
        flags.formUnion(.partitionDeletion)
        deletion.write(to: &writer)
    }

    /// Reserves space for the length of the static row, which is written next. Pass the result to `endBody`.
    @inlinable
    public mutating func beginStaticRow(_ writer: inout ByteWriter) -> Int {
        flags.formUnion(.staticRow)
        return beginBody(&writer)
    }

    @inlinable
    public mutating func beginRows(_ writer: inout ByteWriter) {
        countOffset = writer.count
        writer.write(UInt32(0))
    }

    /// Writes a row's clustering key and reserves space for the length of its body, which is written next. Pass the
    /// result to `endBody`.
    @inlinable
    public mutating func beginRow(clustering: RawSpan, to writer: inout ByteWriter) -> Int {
        rowCount &+= 1
        writer.write(UInt32(truncatingIfNeeded: clustering.byteCount))
        writer.write(clustering)
        return beginBody(&writer)
    }

    @inlinable
    public mutating func beginBody(_ writer: inout ByteWriter) -> Int {
        writer.write(UInt32(0))
        return writer.count
    }

    @inlinable
    public mutating func endBody(_ start: Int, _ writer: inout ByteWriter) {
        writer.overwrite(UInt32(truncatingIfNeeded: writer.count &- start), at: start &- 4)
    }

    @inlinable
    public mutating func beginRanges(_ writer: inout ByteWriter) {
        writer.overwrite(rowCount, at: countOffset)
        countOffset = writer.count
        rowCount = 0
        writer.write(UInt32(0))
    }

    @inlinable
    public mutating func range(start: RawSpan, end: RawSpan, _ deletion: Deletion, to writer: inout ByteWriter) {
        rowCount &+= 1
        writer.write(UInt32(truncatingIfNeeded: start.byteCount))
        writer.write(start)
        writer.write(UInt32(truncatingIfNeeded: end.byteCount))
        writer.write(end)
        deletion.write(to: &writer)
    }

    @inlinable
    public mutating func finish(_ writer: inout ByteWriter) {
        writer.overwrite(rowCount, at: countOffset)
        writer.overwrite(flags.rawValue, at: flagsOffset)
    }
}

/// Writes a single-row mutation in two steps, before and after the row's body.
///
/// Hot: once per write.
extension MutationWriter {
    /// Writes everything before the body, and returns the body's offset.
    public static func beginSingleRow(
        table: UUID, token: Token, key: UnsafeRawBufferPointer, clustering: UnsafeRawBufferPointer,
        to writer: inout ByteWriter
    ) -> Int {
        var reserved: ReservedBytes = writer.room(for: 39 &+ key.count &+ clustering.count)
        reserved.put(table.high)
        reserved.put(table.low)
        reserved.put(token.value)
        reserved.put(UInt16(truncatingIfNeeded: key.count))
        reserved.put(key)
        reserved.put(UInt8(0))
        reserved.put(UInt32(1))
        reserved.put(UInt32(truncatingIfNeeded: clustering.count))
        reserved.put(clustering)
        reserved.put(UInt32(0))
        writer.take(reserved)
        return writer.count
    }

    @inlinable
    public static func endSingleRow(_ start: Int, _ writer: inout ByteWriter) {
        writer.overwrite(UInt32(truncatingIfNeeded: writer.count &- start), at: start &- 4)
        writer.write(UInt32(0))
    }
}

public struct MutationFlags: OptionSet, Sendable {
    public let rawValue: UInt8
    @inlinable public init(rawValue: UInt8) { self.rawValue = rawValue }

    public static let partitionDeletion = MutationFlags(rawValue: 0x01)
    public static let staticRow = MutationFlags(rawValue: 0x02)
    public static let all: MutationFlags = [.partitionDeletion, .staticRow]
}
