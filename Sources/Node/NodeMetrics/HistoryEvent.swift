package import CQL
package import Cluster
package import Primitives

/// A change observed by a node, which the dashboard marks on its time axis.
package struct HistoryEvent: Sendable, Hashable {
    /// The raw value is stored, and the name is shown in JSON.
    package enum Kind: UInt8, Sendable {
        case started, stopped, stalled, down, up, ring, schema
    }

    package var seconds: UInt64
    package let kind: Kind
    /// The host ID of the affected node; empty for a schema change.
    package let subject: String
    package let text: String

    private static let textByteLimit: Int = 255

    package init(seconds: UInt64, kind: Kind, subject: String, text: String) {
        (self.seconds, self.kind, self.subject, self.text) = (seconds, kind, subject, text)
    }

    package static func write(_ events: [HistoryEvent], to writer: inout ByteWriter) {
        writer.write(UInt16(events.count))
        for event in events {
            writer.writeUnsignedVint(event.seconds)
            writer.write(event.kind.rawValue)
            for text in [event.subject, event.text] {
                let bytes: [UInt8] = Array(text.utf8.prefix(textByteLimit))
                writer.write(UInt8(bytes.count))
                writer.write(bytes)
            }
        }
    }

    /// Skips event kinds from later releases.
    package static func readList(from reader: inout ByteReader) throws(DecodingError) -> [HistoryEvent] {
        var events: [HistoryEvent] = []
        for _ in 0..<(try reader.readUInt16()) {
            let seconds: UInt64 = try reader.readUnsignedVint()
            let kind: Kind? = Kind(rawValue: try reader.readUInt8())
            let subject: String = try readText(from: &reader)
            let text: String = try readText(from: &reader)
            if let kind { events.append(HistoryEvent(seconds: seconds, kind: kind, subject: subject, text: text)) }
        }
        return events
    }

    private static func readText(from reader: inout ByteReader) throws(DecodingError) -> String {
        let byteCount: Int = Int(try reader.readUInt8())
        return String(decoding: try reader.readArray(byteCount), as: UTF8.self)
    }

    package static func text(of change: SchemaChange) -> String {
        let target: String =
            switch change.target {
            case .keyspace: "Keyspace \(change.keyspace)"
            case .table(let name): "Table \(change.keyspace).\(name)"
            case .type(let name): "Type \(change.keyspace).\(name)"
            case .function(let name, _): "Function \(change.keyspace).\(name)"
            case .aggregate(let name, _): "Aggregate \(change.keyspace).\(name)"
            }
        return "\(target) \(change.change == .updated ? "altered" : change.change.rawValue.lowercased())"
    }

    /// Describes the change to a member's ring state or tokens; nil if there is none.
    package static func ringChange(from old: Member?, to member: Member) -> String? {
        guard old?.state != member.state || (member.state == .normal && old?.tokens != member.tokens) else {
            return nil
        }
        switch member.state {
        case .joining: return "is joining the ring"
        case .leaving: return "is leaving the ring"
        case .moving: return "is moving"
        case .left: return "left the ring"
        case .normal:
            guard let old, old.state.isOwner else { return "joined the ring" }
            return old.tokens == member.tokens ? "returned to the normal state" : "moved to new tokens"
        }
    }
}
