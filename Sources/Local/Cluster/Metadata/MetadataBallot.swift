import Primitives

/// The Paxos ballot of an attempt to decide an epoch. Higher ballots preempt lower ones.
package struct MetadataBallot: Hashable, Comparable, Sendable {
    package let round: UInt64
    package let node: NodeID
    /// Random. A restarted node does not remember which rounds it used. If two attempts shared a ballot, a late message
    /// of the first could be mistaken for one of the second.
    package let nonce: UInt64

    package init(round: UInt64, node: NodeID, nonce: UInt64) {
        self.round = round
        self.node = node
        self.nonce = nonce
    }

    /// Lower than any real ballot.
    package static let none = MetadataBallot(round: 0, node: .none, nonce: 0)

    package static func < (left: MetadataBallot, right: MetadataBallot) -> Bool {
        (left.round, left.node, left.nonce) < (right.round, right.node, right.nonce)
    }

    func write(to writer: inout ByteWriter) {
        writer.write(round)
        writer.write(node.uuid.bytes)
        writer.write(nonce)
    }

    static func read(_ reader: inout ByteReader) throws(DecodingError) -> MetadataBallot {
        let round: UInt64 = try reader.readUInt64()
        // Rounds count attempts. A round too high to outbid would block all further voting.
        guard round < 1 << 62 else { throw .invalid(offset: reader.offset, what: "a ballot is too large") }
        let node = NodeID(try reader.readUUID())
        return MetadataBallot(round: round, node: node, nonce: try reader.readUInt64())
    }
}

/// An edit that a voter has accepted, with its ballot.
package struct AcceptedEdit: Hashable, Sendable {
    package let ballot: MetadataBallot
    package let edit: MetadataEdit

    package init(ballot: MetadataBallot, edit: MetadataEdit) {
        self.ballot = ballot
        self.edit = edit
    }
}
