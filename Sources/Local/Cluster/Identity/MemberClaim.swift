package import Environment
package import Primitives

/// A process's claim to be the member with its host ID (docs/formats/internode.md, Member claims).
package struct MemberClaim: Sendable {
    package let history: DiskHistory
    package let address: SocketAddress
    /// False while the process only asks what the verdict would be.
    package let isBinding: Bool

    package var bytes: [UInt8] {
        var writer: ByteWriter = ByteWriter()
        history.write(to: &writer)
        MemberCodec.write(address, to: &writer)
        writer.write(isBinding ? 1 as UInt8 : 0)
        return writer.array()
    }

    package static func read(_ reader: inout ByteReader) throws(DecodingError) -> MemberClaim {
        MemberClaim(
            history: try DiskHistory(&reader), address: try MemberCodec.address(&reader),
            isBinding: try reader.readUInt8() != 0)
    }
}

/// What a peer makes of a claim.
package enum ClaimVerdict: Equatable, Sendable {
    case accepted
    /// Another process is the member, and responds at this address.
    case taken(SocketAddress)
    /// The member has been at a position that the claim's history lacks.
    case behind(HistoryPosition)
}

/// The response to a claim.
package struct ClaimResponse: Sendable {
    /// The responder's own claim.
    package let claim: MemberClaim
    package let verdict: ClaimVerdict
    /// The stamp of each table's last truncation. Sent only to a member that is behind.
    package var truncations: [(table: UUID, stamp: Int64)] = []

    /// Where the responder has last seen the other members. Sent only to a new run, which may know none of these.
    package var addresses: [SocketAddress] = []
    /// Whether the responder acts as a member and no longer waits for latecomers.
    package var isEstablished: Bool = false

    package init(claim: MemberClaim, verdict: ClaimVerdict) {
        self.claim = claim
        self.verdict = verdict
    }

    package init(_ bytes: [UInt8]) throws(DecodingError) {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        claim = try MemberClaim.read(&reader)
        switch try reader.readUInt8() {
        case 0: verdict = .accepted
        case 1: verdict = .taken(try MemberCodec.address(&reader))
        case 2: verdict = .behind(try HistoryPosition.read(&reader))
        default: throw .invalid(offset: reader.offset, what: "an unknown verdict")
        }
        for _ in 0..<(try reader.readCount(ofAtLeast: 24, limit: bytes.count)) {
            truncations.append((try reader.readUUID(), try reader.readInt64()))
        }
        for _ in 0..<(try reader.readCount(ofAtLeast: 3, limit: bytes.count)) {
            addresses.append(try MemberCodec.address(&reader))
        }
        isEstablished = try reader.readUInt8() != 0
    }

    package var bytes: [UInt8] {
        var writer: ByteWriter = ByteWriter()
        writer.write(claim.bytes)
        switch verdict {
        case .accepted: writer.write(UInt8(0))
        case .taken(let address):
            writer.write(UInt8(1))
            MemberCodec.write(address, to: &writer)
        case .behind(let position):
            writer.write(UInt8(2))
            position.write(to: &writer)
        }
        writer.writeLength(truncations.count)
        for (table, stamp) in truncations {
            writer.write(table.bytes)
            writer.write(stamp)
        }
        writer.writeLength(addresses.count)
        for address in addresses { MemberCodec.write(address, to: &writer) }
        writer.write(isEstablished ? 1 as UInt8 : 0)
        return writer.array()
    }
}
