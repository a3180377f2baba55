import DataModel
package import Primitives

/// Identifies a change and orders it in its feed. It is appended to the mutation, so hints, batches and Paxos carry it.
///
///     change := mutation · [ID (16) · time i64 · flags u8 (1 published, 2 transaction) · [transaction] · [image · [later image]]]
package struct ChangeStamp: Hashable, Sendable {
    package var id: UUID
    /// Microseconds on the `ChangeClock`; 0 until the change is sent to its replicas.
    package var time: Int64 = 0
    /// Set in a hint once quorums have the change, so that its late arrival does not repeat it.
    package var isPublished: Bool = false

    static let byteCount: Int = 25
    static let noID: UUID = UUID(high: 0, low: 0)

    package init(id: UUID, time: Int64 = 0) {
        (self.id, self.time) = (id, time)
    }

    package func write(to writer: inout ByteWriter, transaction: ChangeTransaction? = nil) {
        writer.write(id.high)
        writer.write(id.low)
        writer.write(time)
        writer.write(UInt8((isPublished ? 1 : 0) | (transaction == nil ? 0 : 2)))
        transaction?.write(to: &writer)
    }
}

/// The byte ranges of the parts of an encoded change.
package struct ChangeLayout: Sendable {
    package let mutation: Range<Int>
    package let key: Range<Int>
    package let stamp: ChangeStamp?
    /// It stays when the change gets another stamp.
    package internal(set) var transaction: ChangeTransaction?
    /// A mutation with the rows as they were before, and any later image; empty if the change has none.
    package let image: Range<Int>

    package init(_ change: RawSpan) throws(DecodingError) {
        var mutation: MutationReader = try MutationReader(change)
        key = MutationReader.keyOffset..<MutationReader.keyOffset + mutation.key.byteCount
        let end: Int = try mutation.skipToEnd()
        self.mutation = 0..<end
        guard end < change.byteCount else {
            (stamp, image) = (nil, end..<end)
            return
        }
        var reader: ByteReader = ByteReader(change.extracting(droppingFirst: end))
        var stamp: ChangeStamp = ChangeStamp(id: try reader.readIdentifier(), time: try reader.readInt64())
        let flags: UInt8 = try reader.readUInt8()
        guard flags < 4 else { throw .invalid(offset: end + reader.offset, what: "unknown flags of a change") }
        stamp.isPublished = flags & 1 != 0
        if flags & 2 != 0 { transaction = try ChangeTransaction(from: &reader) }
        self.stamp = stamp
        image = end + reader.offset..<change.byteCount
    }

    /// Returns the range of a mutation with the rows as of the time the change was restamped; empty if there is none.
    package func laterImage(in change: [UInt8]) throws(DecodingError) -> Range<Int> {
        if image.isEmpty { return image }
        let bytes: RawSpan = change.span.bytes.extracting(image)
        var first: MutationReader = try MutationReader(bytes)
        let byteCount: Int = try first.skipToEnd()
        return (image.lowerBound + byteCount)..<image.upperBound
    }

    func write(_ change: RawSpan, stamped stamp: ChangeStamp, to writer: inout ByteWriter) {
        writer.write(change.extracting(mutation))
        stamp.write(to: &writer, transaction: transaction)
        writer.write(change.extracting(image))
    }

    func bytes(of change: RawSpan, stamped stamp: ChangeStamp) -> [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: change.byteCount + ChangeStamp.byteCount)
        write(change, stamped: stamp, to: &writer)
        return writer.array()
    }
}
