public import Primitives

/// The header of a first message with an unsupported version.
public struct UnsupportedVersion: Equatable, Sendable {
    /// The version that the client sent, without the direction bit.
    public var number: UInt8
    public var flags: UInt8
    public var stream: Int16

    public init(number: UInt8, flags: UInt8, stream: Int16) {
        self.number = number
        self.flags = flags
        self.stream = stream
    }
}

/// Responds to an unsupported version in a format that the client can read, so that it retries with a supported one.
///
/// - Versions 1 and 2 get their own format: an eight-byte header with a one-byte stream ID.
/// - A beta version without the beta flag gets an error about the flag in that version, as in Cassandra.
/// - Anything else (DSE's 65 and 66, which newer drivers try first, or garbage) gets the newest supported version.
public enum VersionNegotiation {
    /// The message that drivers look for to downgrade the protocol version.
    public static func message(for number: UInt8) -> String {
        let supported = ProtocolVersion.allCases.map(\.name).joined(separator: ", ")
        return "Invalid or unsupported protocol version (\(number)); supported versions are (\(supported))"
    }

    /// Appends the complete response, unsegmented and uncompressed. The connection is closed after it.
    public static func write(_ client: UnsupportedVersion, into writer: inout ByteWriter) {
        let beta: ProtocolVersion? = ProtocolVersion(rawValue: client.number).flatMap { $0.isBeta ? $0 : nil }
        let text: String =
            beta.map { "Beta version of the protocol used (\($0.name)), but USE_BETA flag is unset" }
            ?? message(for: client.number)
        writeError(
            CQLError.protocolError(message: text), stream: client.stream,
            versionNumber: beta != nil || client.number == 1 || client.number == 2
                ? client.number : ProtocolVersion.newest.rawValue,
            into: &writer)
    }

    /// The error for a supported version that the operator has disabled.
    public static func olderVersionRefused(_ version: ProtocolVersion, oldest: ProtocolVersion) -> CQLError {
        .protocolError(message: "Rejecting Protocol Version \(version.name) < \(oldest.name).")
    }

    private static func writeError(
        _ error: CQLError, stream: Int16, versionNumber: UInt8, into writer: inout ByteWriter
    ) {
        writer.write(versionNumber | FrameHeader.responseBit)
        writer.write(UInt8(0))
        if versionNumber >= 3 { writer.write(stream) } else { writer.write(Int8(truncatingIfNeeded: stream)) }
        writer.write(Opcode.error.rawValue)
        let lengthOffset = writer.count
        writer.write(UInt32(0))
        error.write(into: &writer, version: .v3)
        writer.overwrite(UInt32(truncatingIfNeeded: writer.count - lengthOffset - 4), at: lengthOffset)
    }
}
