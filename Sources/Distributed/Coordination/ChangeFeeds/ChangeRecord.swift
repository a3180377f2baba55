package import DataModel
package import Primitives

/// One row of a change log.
///
///     record := truncation stamp i64 · schema event count u32 · change
package struct ChangeRecord: Sendable {
    /// The table's truncation and schema history when a replica applied the change. Readers order events by it.
    package struct History: Hashable, Sendable {
        package var truncation: Int64
        package var eventCount: UInt32

        package init(truncation: Int64, eventCount: UInt32) {
            (self.truncation, self.eventCount) = (truncation, eventCount)
        }

        package func merged(with other: History) -> History {
            History(truncation: max(truncation, other.truncation), eventCount: max(eventCount, other.eventCount))
        }
    }

    package var history: History
    package var stamp: ChangeStamp
    package let change: [UInt8]
    package let layout: ChangeLayout

    static let timeColumn: UInt16 = 1
    static let changeColumn: UInt16 = 2

    init(_ change: [UInt8], _ history: History) throws(DecodingError) {
        layout = try ChangeLayout(change.span.bytes)
        guard let stamp = layout.stamp else { throw .invalid(offset: change.count, what: "a change without a stamp") }
        (self.history, self.stamp, self.change) = (history, stamp, change)
    }

    init(_ change: [UInt8], history: (_ time: Int64) -> History) throws(DecodingError) {
        try self.init(change, History(truncation: 0, eventCount: 0))
        self.history = history(stamp.time)
    }

    package init(_ bytes: RawSpan) throws(DecodingError) {
        var reader: ByteReader = ByteReader(bytes)
        let history: History = History(truncation: try reader.readInt64(), eventCount: try reader.readUInt32())
        try self.init(try reader.readArray(reader.remaining), history)
    }

    package var token: Token { Token(ofMutation: change.span.bytes) ?? .minimum }

    package var bytes: [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: change.count + 16)
        ChangeRecord.write(change.span.bytes, layout, stamp, history, to: &writer)
        return writer.array()
    }

    /// The encoded record in a stored row.
    package static func bytes(inRow row: RawSpan) throws(DecodingError) -> [UInt8] {
        var reader: RowReader = try RowReader(row)
        while let cell = try reader.next() {
            guard cell.column == changeColumn else { continue }
            return [UInt8](copying: row.extracting(cell.valueOffset..<cell.valueOffset + cell.valueByteCount))
        }
        throw .invalid(offset: row.byteCount, what: "a change log row without a change")
    }

    fileprivate static func write(
        _ change: RawSpan, _ layout: ChangeLayout, _ stamp: ChangeStamp, _ history: History, to writer: inout ByteWriter
    ) {
        writer.write(history.truncation)
        writer.write(history.eventCount)
        layout.write(change, stamped: ChangeStamp(id: stamp.id, time: stamp.time), to: &writer)
    }
}

/// Encodes the mutations that add records to a change log. Hot: once per captured write.
struct ChangeRowEncoder: ~Copyable {
    private var output: ByteWriter = ByteWriter()
    private var scratch: ByteWriter = ByteWriter()

    private static let retainedBufferByteCount: Int = 64 << 10

    mutating func mutation(
        _ change: RawSpan, _ layout: ChangeLayout, _ stamp: ChangeStamp, _ history: ChangeRecord.History, in log: UUID
    ) -> [UInt8] {
        defer {
            output.removeAll(keepingAtMost: ChangeRowEncoder.retainedBufferByteCount)
            scratch.removeAll(keepingAtMost: ChangeRowEncoder.retainedBufferByteCount)
        }
        ChangeRowEncoder.write(change, layout, stamp, history, in: log, to: &output, &scratch)
        return output.array()
    }

    private static func write(
        _ change: RawSpan, _ layout: ChangeLayout, _ stamp: ChangeStamp, _ history: ChangeRecord.History, in log: UUID,
        to output: inout ByteWriter, _ scratch: inout ByteWriter
    ) {
        var mutation: MutationWriter = MutationWriter(
            table: log, token: Token(ofMutation: change) ?? .minimum, key: change.extracting(layout.key), to: &output)
        mutation.beginRows(&output)
        ComparableEncoder.append(bigint: stamp.time, to: &scratch)
        ComparableEncoder.append(bigint: Int64(bitPattern: stamp.id.high), to: &scratch)
        ComparableEncoder.append(bigint: Int64(bitPattern: stamp.id.low), to: &scratch)
        let start: Int = mutation.beginRow(clustering: scratch.span, to: &output)
        var row: RowWriter = RowWriter(marker: nil, baseTimestamp: stamp.time, deletion: .none, to: &output)
        scratch.removeAll()
        scratch.write(stamp.time)
        row.live(column: ChangeRecord.timeColumn, timestamp: stamp.time, value: scratch.span, to: &output)
        scratch.removeAll()
        ChangeRecord.write(change, layout, stamp, history, to: &scratch)
        row.live(column: ChangeRecord.changeColumn, timestamp: stamp.time, value: scratch.span, to: &output)
        row.finish(&output)
        mutation.endBody(start, &output)
        mutation.beginRanges(&output)
        mutation.finish(&output)
    }
}
