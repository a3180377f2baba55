import DataModel
import Primitives

/// Encodes and decodes the messages from a coordinator to its batchlog endpoints.
///
///     store  := format u8 (1) · batch (16) · count u32 · (length u32 · mutation)* · [schema epoch u64 · truncation i64]
///               response: empty, or the stamp (i64) of a newer truncation, in which case the batch is not stored
///     remove := format u8 (1) · batch (16)                                              no response
enum BatchMessage {
    private static let format: UInt8 = 1
    /// The maximum number of mutations in a batch. It equals the maximum number of statements in a BATCH.
    static let maximumCount = 65_535

    static func write(_ batch: StoredBatch, to writer: inout ByteWriter) {
        writeHeader(batch.id, to: &writer)
        writer.write(UInt32(truncatingIfNeeded: batch.mutations.count))
        for mutation in batch.mutations {
            writer.write(UInt32(truncatingIfNeeded: mutation.count))
            writer.write(mutation)
        }
        guard let epoch = batch.schemaEpoch else { return }
        writer.write(epoch)
        if let truncation = batch.truncation { writer.write(truncation) }
    }

    static func write(removing batch: UUID, to writer: inout ByteWriter) {
        writeHeader(batch, to: &writer)
    }

    private static func writeHeader(_ batch: UUID, to writer: inout ByteWriter) {
        writer.write(format)
        writer.writeIdentifier(batch)
    }

    static func readBatch(_ body: RawSpan) throws(DecodingError) -> StoredBatch {
        var reader = ByteReader(body)
        let id: UUID = try readID(&reader)
        let count = Int(try reader.readUInt32())
        guard count <= maximumCount else {
            throw .invalid(offset: reader.offset, what: "too many mutations in a batch")
        }
        var mutations: [[UInt8]] = []
        mutations.reserveCapacity(min(count, 16))
        for _ in 0..<count {
            let mutation: [UInt8] = try reader.readArray(Int(try reader.readUInt32()))
            try MutationReader.validate(mutation.span.bytes)
            mutations.append(mutation)
        }
        let epoch: UInt64? = reader.isAtEnd ? nil : try reader.readUInt64()
        let truncation: Int64? = reader.isAtEnd ? nil : try reader.readInt64()
        guard reader.isAtEnd else { throw .invalid(offset: reader.offset, what: "trailing bytes") }
        return StoredBatch(id: id, mutations: mutations, schemaEpoch: epoch, truncation: truncation)
    }

    static func readID(_ body: RawSpan) throws(DecodingError) -> UUID {
        var reader = ByteReader(body)
        return try readID(&reader)
    }

    private static func readID(_ reader: inout ByteReader) throws(DecodingError) -> UUID {
        guard try reader.readUInt8() == format else { throw .invalid(offset: 0, what: "unknown format version") }
        return try reader.readIdentifier()
    }
}
