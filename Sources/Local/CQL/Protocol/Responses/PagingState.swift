import Primitives

/// The position at which a query resumes after a page. Opaque to clients, and understood by every node.
///
///     format version (1) · key length (vint) · key · mark length (vint) · mark · remaining (vint)
///     · remaining in partition (vint) · CRC-32C of everything before (4)
///
/// It is independent of the protocol version, so a client may resume with a different version.
public struct PagingState: Equatable, Sendable {
    /// The partition key of the last row. Empty for a single-partition query.
    public var partitionKey: [UInt8]
    /// The position of the last row in its partition, usually its clustering key. Empty if there is none.
    public var rowMark: [UInt8]
    /// Rows that the query may still return.
    public var remaining: Int
    /// Rows that the query may still return from this partition.
    public var remainingInPartition: Int

    public init(partitionKey: [UInt8], rowMark: [UInt8], remaining: Int, remainingInPartition: Int) {
        self.partitionKey = partitionKey
        self.rowMark = rowMark
        self.remaining = remaining
        self.remainingInPartition = remainingInPartition
    }

    private static let formatVersion: UInt8 = 1
    /// The error for a paging state that is corrupt, forged or in another format.
    public static let invalid = ProtocolError("Invalid value for the paging state")

    public var encoded: [UInt8] {
        var writer = ByteWriter(capacity: 64 + partitionKey.count + rowMark.count)
        writer.write(PagingState.formatVersion)
        writer.writeLength(partitionKey.count)
        writer.write(partitionKey)
        writer.writeLength(rowMark.count)
        writer.write(rowMark)
        writer.writeLength(max(0, remaining))
        writer.writeLength(max(0, remainingInPartition))
        let checksum = Checksum.crc32c(writer.span)
        writer.write(checksum)
        return writer.array()
    }

    /// Decodes the state that a client sent back.
    ///
    /// - Throws: a protocol error if it is not a valid Martlet paging state.
    public init(decoding bytes: RawSpan) throws(ProtocolError) {
        guard bytes.byteCount >= 5 else { throw PagingState.invalid }
        let end = bytes.byteCount - 4
        let stored = UInt32(bigEndian: unsafe bytes.unsafeLoadUnaligned(fromByteOffset: end, as: UInt32.self))
        let content = bytes.extracting(0..<end)
        guard Checksum.crc32c(content) == stored else { throw PagingState.invalid }
        do throws(DecodingError) {
            var reader = ByteReader(content)
            guard try reader.readUInt8() == PagingState.formatVersion else {
                throw DecodingError.invalid(offset: 0, what: "a format version")
            }
            let keyByteCount = try reader.readLength()
            self.partitionKey = try reader.readArray(keyByteCount)
            let markByteCount = try reader.readLength()
            self.rowMark = try reader.readArray(markByteCount)
            self.remaining = try reader.readLength()
            self.remainingInPartition = try reader.readLength()
        } catch {
            throw PagingState.invalid
        }
    }
}
