package import Environment
package import Primitives

/// The result of parsing a handshake message.
package enum HandshakeStep<Value> {
    case needMore
    case complete(Value, consumed: Int)
    /// Not a handshake message. The connection is closed without a response.
    case malformed
}

/// The first message on a connection, which identifies both ends (docs/formats/internode.md, Greeting).
package struct Hello: Equatable, Sendable {
    /// `MRTI`.
    static let magic: UInt32 = 0x4D52_5449

    /// The format version that the sender's cluster writes. The receiver must support it.
    package var written: FormatVersion
    /// The newest version that the sender supports.
    package var known: FormatVersion
    package var lane: Lane
    package var clusterName: String
    /// Zero if the sender does not belong to a cluster yet.
    package var clusterID: UUID
    package var sender: NodeID
    /// The expected receiver, or `.none` for any node.
    package var expectedPeer: NodeID
    /// The sender's internode address.
    package var address: SocketAddress
    package var epoch: UInt64
    /// Nil from release 1.20 and earlier.
    var history: DiskHistory?

    package init(
        written: FormatVersion = .first, known: FormatVersion = .newest, lane: Lane, clusterName: String,
        clusterID: UUID,
        sender: NodeID, expectedPeer: NodeID, address: SocketAddress, epoch: UInt64
    ) {
        self.written = written
        self.known = known
        self.lane = lane
        self.clusterName = clusterName
        self.clusterID = clusterID
        self.sender = sender
        self.expectedPeer = expectedPeer
        self.address = address
        self.epoch = epoch
    }

    package func write(to writer: inout ByteWriter) {
        let start: Int = Envelope.begin(Hello.magic, in: &writer)
        writer.write(written.rawValue)
        writer.write(known.rawValue)
        writer.write(lane.rawValue)
        writer.write(UInt8(0))
        writer.write(UInt16(truncatingIfNeeded: clusterName.utf8.count))
        writer.writeUTF8(clusterName)
        for id in [clusterID, sender.uuid, expectedPeer.uuid] { writer.write(id.bytes) }
        writer.write(UInt8(truncatingIfNeeded: address.host.count))
        writer.write(address.host)
        writer.write(address.port)
        writer.write(epoch)
        history?.write(to: &writer)
        Envelope.end(in: &writer, from: start)
    }

    package static func read(_ bytes: UnsafeRawBufferPointer) -> HandshakeStep<Hello> {
        switch Envelope.find(magic, bytes) {
        case .needMore: return .needMore
        case .malformed: return .malformed
        case .complete(let contents, let consumed):
            var reader = ByteReader(unsafe RawSpan(_unsafeBytes: contents))
            guard let hello = try? Hello(&reader) else { return .malformed }
            return .complete(hello, consumed: consumed)
        }
    }

    private init(_ reader: inout ByteReader) throws(DecodingError) {
        self.written = FormatVersion(rawValue: try reader.readUInt16())
        self.known = FormatVersion(rawValue: try reader.readUInt16())
        guard let lane = Lane(rawValue: try reader.readUInt8()) else {
            throw .invalid(offset: reader.offset, what: "no lane has this number")
        }
        self.lane = lane
        _ = try reader.readUInt8()
        let nameByteCount = Int(try reader.readUInt16())
        self.clusterName = String(decoding: try reader.readArray(nameByteCount), as: UTF8.self)
        self.clusterID = try reader.readUUID()
        self.sender = NodeID(try reader.readUUID())
        self.expectedPeer = NodeID(try reader.readUUID())
        let hostByteCount = Int(try reader.readUInt8())
        guard hostByteCount == 4 || hostByteCount == 16 else {
            throw .invalid(offset: reader.offset, what: "an invalid address length")
        }
        let host = try reader.readArray(hostByteCount)
        self.address = SocketAddress(host: host, port: try reader.readUInt16())
        self.epoch = try reader.readUInt64()
        self.history = try Envelope.history(&reader)
    }
}

/// The response of a node that accepts a connection.
package struct Welcome: Equatable, Sendable {
    /// The newest format version that both nodes support.
    package var formats: FormatVersion
    package var node: NodeID
    package var clusterID: UUID
    package var epoch: UInt64
    /// Nil from release 1.20 and earlier.
    var history: DiskHistory?

    package init(formats: FormatVersion, node: NodeID, clusterID: UUID, epoch: UInt64) {
        self.formats = formats
        self.node = node
        self.clusterID = clusterID
        self.epoch = epoch
    }
}

/// Why a handshake was rejected.
package struct HandshakeRefusal: Error, Equatable, Sendable {
    package static let otherCluster: UInt8 = 1
    package static let wrongNode: UInt8 = 2
    package static let noCommonFormats: UInt8 = 3
    package static let noIdentity: UInt8 = 4
    package static let notEncrypted: UInt8 = 5

    package var code: UInt8
    package var reason: String

    package init(code: UInt8, reason: String) {
        self.code = code
        self.reason = reason
    }
}

/// The response to a `Hello`.
package enum HandshakeResponse: Equatable, Sendable {
    case welcome(Welcome)
    case refusal(HandshakeRefusal)

    /// `MRTA`.
    static let magic: UInt32 = 0x4D52_5441
    private static let maximumReasonByteCount = 2_048

    package func write(to writer: inout ByteWriter) {
        let start: Int = Envelope.begin(HandshakeResponse.magic, in: &writer)
        switch self {
        case .welcome(let welcome):
            writer.write(UInt8(1))
            writer.write(welcome.formats.rawValue)
            writer.write(welcome.node.uuid.bytes)
            writer.write(welcome.clusterID.bytes)
            writer.write(welcome.epoch)
            welcome.history?.write(to: &writer)
        case .refusal(let refusal):
            writer.write(UInt8(2))
            writer.write(refusal.code)
            let reason = Array(refusal.reason.utf8.prefix(HandshakeResponse.maximumReasonByteCount))
            writer.write(UInt16(truncatingIfNeeded: reason.count))
            writer.write(reason)
        }
        Envelope.end(in: &writer, from: start)
    }

    package static func read(_ bytes: UnsafeRawBufferPointer) -> HandshakeStep<HandshakeResponse> {
        switch Envelope.find(magic, bytes) {
        case .needMore: return .needMore
        case .malformed: return .malformed
        case .complete(let contents, let consumed):
            var reader = ByteReader(unsafe RawSpan(_unsafeBytes: contents))
            guard let answer = try? HandshakeResponse(&reader) else { return .malformed }
            return .complete(answer, consumed: consumed)
        }
    }

    private init(_ reader: inout ByteReader) throws(DecodingError) {
        switch try reader.readUInt8() {
        case 1:
            let formats = FormatVersion(rawValue: try reader.readUInt16())
            let node = NodeID(try reader.readUUID())
            let clusterID = try reader.readUUID()
            var welcome: Welcome = Welcome(
                formats: formats, node: node, clusterID: clusterID, epoch: try reader.readUInt64())
            welcome.history = try Envelope.history(&reader)
            self = .welcome(welcome)
        case 2:
            let code = try reader.readUInt8()
            let count = Int(try reader.readUInt16())
            let reason = String(decoding: try reader.readArray(count), as: UTF8.self)
            self = .refusal(HandshakeRefusal(code: code, reason: reason))
        default: throw .invalid(offset: 0, what: "an unknown response code")
        }
    }
}

/// The framing of both handshake messages: magic u32 │ total byte count u16 │ fields │ CRC-32C u32. Later releases may
/// append fields, which this release ignores.
private enum Envelope {
    static let maximumByteCount = 4_096
    private static let headerByteCount = 6
    private static let checksumByteCount = 4

    static func begin(_ magic: UInt32, in writer: inout ByteWriter) -> Int {
        let start: Int = writer.count
        writer.write(magic)
        writer.write(UInt16(0))
        return start
    }

    static func end(in writer: inout ByteWriter, from start: Int) {
        let byteCount: Int = writer.count - start + checksumByteCount
        require(byteCount <= maximumByteCount, "a greeting has a bounded size")
        writer.overwrite(UInt8(byteCount >> 8), at: start + 4)
        writer.overwrite(UInt8(byteCount & 0xFF), at: start + 5)
        let checksum: UInt32 = writer.withUnsafeBytes {
            Checksum.crc32c(UnsafeRawBufferPointer(rebasing: $0[start...]))
        }
        writer.write(checksum)
    }

    static func history(_ reader: inout ByteReader) throws(DecodingError) -> DiskHistory? {
        reader.isAtEnd ? nil : try DiskHistory(&reader)
    }

    /// Returns the fields of the handshake message at the start of `bytes`.
    static func find(_ magic: UInt32, _ bytes: UnsafeRawBufferPointer) -> HandshakeStep<UnsafeRawBufferPointer> {
        for index in 0..<min(4, bytes.count)
        where bytes[index] != UInt8(truncatingIfNeeded: magic >> UInt32(24 - index * 8)) {
            return .malformed
        }
        guard bytes.count >= headerByteCount else { return .needMore }
        let byteCount = Int(bytes[4]) << 8 | Int(bytes[5])
        guard byteCount >= headerByteCount + checksumByteCount, byteCount <= maximumByteCount else { return .malformed }
        guard bytes.count >= byteCount else { return .needMore }
        let covered = UnsafeRawBufferPointer(rebasing: bytes[..<(byteCount - checksumByteCount)])
        let stored = bytes.loadUnaligned(fromByteOffset: byteCount - checksumByteCount, as: UInt32.self)
        guard Checksum.crc32c(covered) == UInt32(bigEndian: stored) else { return .malformed }
        return .complete(UnsafeRawBufferPointer(rebasing: covered[headerByteCount...]), consumed: byteCount)
    }
}
