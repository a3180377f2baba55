import Cluster
import DataModel
import Environment
import Primitives

/// A counter write that a coordinator forwards to its leader.
///
///     request := format u8 (1, or 2 if the leader may decline) · level u16 · limit u32 · mutation of deltas · [incarnation u64]
///
/// `limit` is the leader's timeout in milliseconds. It is slightly shorter than the coordinator's, so that the leader's
/// report on its replicas arrives in time.
struct CounterRequest {
    let level: Consistency
    let limitMilliseconds: UInt32
    let deltas: [UInt8]
    /// The table incarnation that the deltas were encoded for. Release 1.10 ignores it and does not send it.
    let incarnation: UInt64?
    /// Whether a leader with a slow disk should leave the update to another replica.
    var mayDecline: Bool = false

    init(level: Consistency, limitMilliseconds: UInt32, deltas: [UInt8], incarnation: UInt64?) {
        self.level = level
        self.limitMilliseconds = limitMilliseconds
        self.deltas = deltas
        self.incarnation = incarnation
    }

    init(_ body: RawSpan) throws(DecodingError) {
        var reader = ByteReader(body)
        let format: UInt8 = try reader.readUInt8()
        guard format == 1 || format == 2 else {
            throw .invalid(offset: 0, what: "a counter write of an unknown format")
        }
        guard let level = Consistency(rawValue: try reader.readUInt16()), !level.isSerial, level != .any else {
            throw .invalid(offset: 1, what: "an invalid consistency level for a counter write")
        }
        (self.level, self.mayDecline) = (level, format == 2)
        self.limitMilliseconds = try reader.readUInt32()
        let hasIncarnation: Bool = CounterRequest.endsWithIncarnation(reader.rest)
        self.deltas = try reader.readArray(reader.remaining - (hasIncarnation ? 8 : 0))
        self.incarnation = hasIncarnation ? try reader.readUInt64() : nil
    }

    /// Whether the mutation is complete without the last 8 bytes. The leader rejects a malformed mutation.
    private static func endsWithIncarnation(_ bytes: RawSpan) -> Bool {
        do throws(DecodingError) {
            try MutationReader.validate(bytes.extracting(0..<max(0, bytes.byteCount - 8)))
            return true
        } catch { return false }
    }

    func write(to writer: inout ByteWriter) {
        writer.write(UInt8(mayDecline ? 2 : 1))
        writer.write(level.rawValue)
        writer.write(limitMilliseconds)
        writer.write(deltas)
        if let incarnation { writer.write(incarnation) }
    }
}

/// The leader's response to a counter write.
///
///     response := status u8 · [required i32 · number i32] · [count u16 · (node (16) · reason u16)*]
///     status   := 0 applied · 1 unavailable · 2 timed out · 3 failed · 4 overloaded
///
/// `number` counts the replicas that are alive (1) or have responded (2, 3). The failed replicas follow only for 3.
enum CounterResponse {
    static func write(_ failure: CoordinationFailure?, to writer: inout ByteWriter) {
        switch failure {
        case nil: writer.write(UInt8(0))
        case .unavailable(_, let required, let alive): write(1, required, alive, to: &writer)
        case .writeFailed(_, _, let received, let required, let failures):
            write(3, required, received, to: &writer)
            let ordered = failures.sorted { $0.key < $1.key }.prefix(ConsistencyRequirement.maximumReplicaCount)
            writer.write(UInt16(truncatingIfNeeded: ordered.count))
            for (node, reason) in ordered {
                writer.writeIdentifier(node.uuid)
                writer.write(reason.rawValue)
            }
        case .overloaded: writer.write(UInt8(4))
        case .writeTimedOut(_, _, let received, let required): write(2, required, received, to: &writer)
        default: write(2, 1, 0, to: &writer)
        }
    }

    private static func write(_ status: UInt8, _ required: Int, _ number: Int, to writer: inout ByteWriter) {
        writer.write(status)
        writer.write(Int32(truncatingIfNeeded: required))
        writer.write(Int32(truncatingIfNeeded: number))
    }

    /// Decodes a response. Returns the failure, or nil if the write succeeded.
    static func read(_ body: RawSpan, _ level: Consistency) throws(DecodingError) -> CoordinationFailure? {
        var reader = ByteReader(body)
        let status: UInt8 = try reader.readUInt8()
        if status == 0 { return nil }
        if status == 4 { return .overloaded }
        let required = Int(try reader.readInt32())
        let number = Int(try reader.readInt32())
        switch status {
        case 1: return .unavailable(level, required: required, alive: number)
        case 2: return .writeTimedOut(.counter, level, received: number, required: required)
        case 3: break
        default: throw .invalid(offset: 0, what: "an unknown counter write outcome")
        }
        var failures: [NodeID: ReplicaFailure] = [:]
        let count = Int(try reader.readUInt16())
        guard count <= ConsistencyRequirement.maximumReplicaCount else {
            throw .invalid(offset: reader.offset, what: "too many replicas")
        }
        for _ in 0..<count {
            let node = NodeID(try reader.readIdentifier())
            failures[node] = ReplicaFailure(rawValue: try reader.readUInt16()) ?? .unknown
        }
        return .writeFailed(.counter, level, received: number, required: required, failures: failures)
    }
}

/// Waits for the leader's response. Confined to its loop; `Sendable` is unchecked for that reason.
final class AwaitedLeader: Awaited<Result<[UInt8], MessageFailure>>, ReplyReceiver, @unchecked Sendable {
    func waitingOperation(_ tag: UInt64) -> WaitingOperation? { end == nil ? .write : nil }

    func replied(_ tag: UInt64, from node: NodeID, body: RawSpan) { finish(.success([UInt8](copying: body))) }
    func failed(_ tag: UInt64, from node: NodeID, _ failure: MessageFailure) { finish(.failure(failure)) }
}
