/// A framing error on a connection.
public enum FrameFault: Equatable, Sendable {
    /// An envelope is larger than the limit, header included.
    case tooLong(byteCount: Int, limit: Int)
    case negativeLength(Int32)
    case unknownOpcode(UInt8)
    case wrongDirection(Opcode)
    /// A message whose version differs from the connection's.
    case versionChanged(got: UInt8, connection: ProtocolVersion)
    case headerChecksum(stored: UInt32, computed: UInt32)
    case payloadChecksum(stored: UInt32, computed: UInt32)
    /// An envelope that does not end where its segment, or its last segment, does.
    case strayEnvelope
    case compressionNotNegotiated
    case damagedCompression

    /// The error to respond with.
    public var error: ProtocolError {
        switch self {
        case .tooLong(let byteCount, let limit):
            ProtocolError(
                "Request is too big: length \(byteCount) exceeds maximum allowed length \(limit).",
                isInvalidRequest: true)
        case .negativeLength(let length):
            ProtocolError("Invalid value for envelope header body length field: \(length)")
        case .unknownOpcode(let code): ProtocolError("Unknown opcode \(code)")
        case .wrongDirection(let opcode):
            ProtocolError(
                "Wrong protocol direction (expected \(opcode.isRequest ? "REQUEST" : "RESPONSE"), "
                    + "got \(opcode.isRequest ? "RESPONSE" : "REQUEST")) for opcode \(opcode.rawValue) "
                    + "(\(opcode.name))")
        case .versionChanged(let got, let connection):
            ProtocolError(
                "Invalid message version. Got \(got)/v\(got) but previous messages on this connection had version "
                    + connection.name)
        case .headerChecksum(let stored, let computed):
            ProtocolError("Invalid CRC24 of a segment's header: stored \(stored), computed \(computed)")
        case .payloadChecksum(let stored, let computed):
            ProtocolError("Invalid CRC32 of a segment's payload: stored \(stored), computed \(computed)")
        case .strayEnvelope: ProtocolError("An envelope does not end where its segment does")
        case .compressionNotNegotiated: ProtocolError("A message is compressed but no compression was agreed on")
        case .damagedCompression: ProtocolError("A compressed message cannot be decompressed")
        }
    }
}

/// The result of `FrameSplitter.next`.
///
/// `consumed` is the number of bytes that the caller drops from the front of its buffer after handling the step.
public enum FrameStep {
    /// A complete message.
    case envelope(Envelope, consumed: Int)
    /// More input is needed.
    case needMore(consumed: Int)
    /// An invalid message that is skipped while the connection stays open. A server responds on `stream`.
    case rejected(FrameFault, stream: Int16, consumed: Int)
    /// A message of an unsupported version. A server responds with `VersionNegotiation` and closes the connection.
    case unsupportedVersion(UnsupportedVersion)
    /// An unrecoverable framing error. A server responds on `stream` (0 if unknown) if it can, and closes the
    /// connection.
    case broken(FrameFault, stream: Int16)
}
