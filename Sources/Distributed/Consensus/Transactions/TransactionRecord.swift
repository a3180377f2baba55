import Coordination
import DataModel
package import Primitives

/// The list of participants that each intent of a transaction carries, so that any node can determine the outcome.
package struct TransactionRecord: Hashable, Sendable {
    /// A partition, and the ballot with which its intent is first proposed.
    package struct Participant: Hashable, Sendable {
        package let table: UUID
        package let incarnation: UInt64
        package let key: [UInt8]
        package let origin: Ballot

        package init(table: UUID, incarnation: UInt64, key: [UInt8], origin: Ballot) {
            (self.table, self.incarnation, self.key, self.origin) = (table, incarnation, key, origin)
        }

        var token: Token { Token(ofKey: key.span.bytes) }
    }

    package let participants: [Participant]
    /// A node that has this schema and lacks a participant's table knows that it was dropped.
    package let schemaEpoch: UInt64
    /// The datacenter whose replicas decide at LOCAL_SERIAL; nil at SERIAL.
    package let datacenter: String?

    package init(participants: [Participant], schemaEpoch: UInt64, datacenter: String?) {
        (self.participants, self.schemaEpoch, self.datacenter) = (participants, schemaEpoch, datacenter)
    }

    var serial: Consistency { datacenter == nil ? .serial : .localSerial }

    //     transaction := schema epoch u64 · datacenter (u32 length · UTF-8; length 0xFFFFFFFF for none)
    //                    · u16 count · (table UUID · incarnation u64 · key (u16 length · bytes) · origin (16)) *

    var encodedByteCount: Int { participants.reduce(14 + (datacenter?.utf8.count ?? 0)) { $0 + 42 + $1.key.count } }

    func write(to writer: inout ByteWriter) {
        writer.write(schemaEpoch)
        writer.write(datacenter.map { UInt32(truncatingIfNeeded: $0.utf8.count) } ?? UInt32.max)
        if let datacenter { writer.write([UInt8](datacenter.utf8)) }
        writer.write(UInt16(truncatingIfNeeded: participants.count))
        for participant in participants {
            writer.writeIdentifier(participant.table)
            writer.write(participant.incarnation)
            writer.write(UInt16(truncatingIfNeeded: participant.key.count))
            writer.write(participant.key)
            participant.origin.write(to: &writer)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        schemaEpoch = try reader.readUInt64()
        let length: UInt32 = try reader.readUInt32()
        datacenter = length == .max ? nil : String(decoding: try reader.readArray(Int(length)), as: UTF8.self)
        var participants: [Participant] = []
        let count: Int = Int(try reader.readUInt16())
        participants.reserveCapacity(min(count, 16))
        for _ in 0..<count {
            let table: UUID = try reader.readIdentifier()
            let incarnation: UInt64 = try reader.readUInt64()
            let key: [UInt8] = try reader.readArray(Int(try reader.readUInt16()))
            participants.append(
                Participant(table: table, incarnation: incarnation, key: key, origin: try Ballot(from: &reader)))
        }
        self.participants = participants
    }
}
