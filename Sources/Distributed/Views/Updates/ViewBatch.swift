import Coordination
import DataModel
import Primitives

/// The view mutations that one replica has derived from one base partition.
///
///     batch := base table (16) · base token i64 · schema epoch u64 · truncation i64 · made at i64 · (vint length · mutation)*
struct ViewBatch: Equatable, Sendable {
    let base: UUID
    let baseToken: Token
    /// Taken before the base rows were read.
    var ticket: WriteTicket
    var mutations: [[UInt8]] = []
    /// Whether the write has further updates. It is encoded as an empty mutation.
    var isPartial: Bool = false

    var byteCount: Int { mutations.reduce(64) { $0 + $1.count + 8 } }

    var bytes: [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: byteCount)
        writer.write(base.high)
        writer.write(base.low)
        writer.write(baseToken.value)
        writer.write(ticket.schemaEpoch ?? 0)
        writer.write(ticket.truncation ?? 0)
        writer.write(ticket.madeAt ?? 0)
        for mutation in isPartial ? mutations + [[]] : mutations {
            writer.writeLength(mutation.count)
            writer.write(mutation)
        }
        return writer.array()
    }
}

extension ViewBatch {
    init(_ bytes: [UInt8]) throws(DecodingError) {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        base = try reader.readIdentifier()
        baseToken = Token(try reader.readInt64())
        ticket = WriteTicket(
            .client, schemaEpoch: try reader.readUInt64(), truncation: try reader.readInt64(),
            madeAt: try reader.readInt64())
        while !reader.isAtEnd { mutations.append(try reader.readArray(try reader.readLength())) }
        if mutations.last == [] { (mutations, isPartial) = (mutations.dropLast(), true) }
    }
}
