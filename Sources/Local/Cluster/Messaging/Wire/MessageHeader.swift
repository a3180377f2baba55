package import Primitives

/// The header of an internode message (docs/formats/internode.md, Messages).
///
///     length u32 │ verb u8 │ flags u8 │ 0 u16 │ id u64 │ epoch u64 │ clock i64 │ timeout u32 │ body
///
/// The length counts the bytes after the length field.
package struct MessageHeader: Equatable, Sendable {
    package static let byteCount = 36
    package static let response: UInt8 = 1
    package static let failure: UInt8 = 2
    /// The body starts with a trace session ID or, in a response, with trace events.
    package static let traced: UInt8 = 4
    /// The sender's clock is far from the receiver's, however plausible a delay makes it look.
    package static let skewed: UInt8 = 8

    /// The size of the message, including this header.
    package var messageByteCount: Int
    /// May be a verb that this release does not know.
    package var verbNumber: UInt8
    package var flags: UInt8
    /// The ID that the response must carry, or 0 for a one-way message.
    package var id: UInt64
    /// The sender's epoch, and its hybrid clock in microseconds.
    package var epoch: UInt64
    package var clock: Int64
    /// The request's remaining timeout when it was sent. Zero in a response.
    package var timeoutMilliseconds: UInt32

    package var isResponse: Bool { flags & MessageHeader.response != 0 }
    package var isFailure: Bool { flags & MessageHeader.failure != 0 }
    package var isTraced: Bool { flags & MessageHeader.traced != 0 }

    package init(
        verbNumber: UInt8, flags: UInt8, id: UInt64, epoch: UInt64, clock: Int64, timeoutMilliseconds: UInt32
    ) {
        self.messageByteCount = MessageHeader.byteCount
        self.verbNumber = verbNumber
        self.flags = flags
        self.id = id
        self.epoch = epoch
        self.clock = clock
        self.timeoutMilliseconds = timeoutMilliseconds
    }

    /// Reads the header of the message at `offset`. Returns nil if the message is invalid or incomplete.
    ///
    /// Hot: once per message.
    package init?(_ payload: UnsafeRawBufferPointer, at offset: Int) {
        guard offset >= 0, payload.count &- offset >= MessageHeader.byteCount, let start = payload.baseAddress else {
            return nil
        }
        let bytes: UnsafeRawPointer = start + offset
        let length = Int(UInt32(bigEndian: bytes.loadUnaligned(as: UInt32.self)))
        let word = UInt32(bigEndian: bytes.loadUnaligned(fromByteOffset: 4, as: UInt32.self))
        guard length >= MessageHeader.byteCount - 4, length <= payload.count &- offset &- 4, word & 0xFFFF == 0 else {
            return nil
        }
        self.messageByteCount = length &+ 4
        self.verbNumber = UInt8(truncatingIfNeeded: word >> 24)
        self.flags = UInt8(truncatingIfNeeded: word >> 16)
        self.id = UInt64(bigEndian: bytes.loadUnaligned(fromByteOffset: 8, as: UInt64.self))
        self.epoch = UInt64(bigEndian: bytes.loadUnaligned(fromByteOffset: 16, as: UInt64.self))
        self.clock = Int64(bigEndian: bytes.loadUnaligned(fromByteOffset: 24, as: Int64.self))
        self.timeoutMilliseconds = UInt32(bigEndian: bytes.loadUnaligned(fromByteOffset: 32, as: UInt32.self))
        // Reject undefined flags, and the failure flag on a request.
        let kind: UInt8 = flags & ~(MessageHeader.traced | MessageHeader.skewed)
        guard kind == 0 || kind == MessageHeader.response || kind == 3 else { return nil }
    }

    /// Begins a message; its length is written by `end`.
    ///
    /// Hot: once per message.
    package func begin(in writer: inout ByteWriter) {
        var reserved: ReservedBytes = writer.room(for: MessageHeader.byteCount)
        reserved.put(UInt32(0))
        reserved.put(UInt32(verbNumber) << 24 | UInt32(flags) << 16)
        reserved.put(id)
        reserved.put(epoch)
        reserved.put(clock)
        reserved.put(timeoutMilliseconds)
        writer.take(reserved)
    }

    /// Finishes the message at `start` by filling in its length. Returns the message size.
    package static func end(in writer: inout ByteWriter, from start: Int) -> Int {
        let byteCount: Int = writer.count &- start
        writer.overwrite(UInt32(truncatingIfNeeded: byteCount &- 4), at: start)
        return byteCount
    }

    static let flagsOffset = 5
    static let timeoutOffset = 32
}

/// The body of a failure response: code u16 │ the reason in UTF-8.
package enum FailureBody {
    package static let reasonByteCount = 4_096

    package static func write(code: UInt16, reason: String, into writer: inout ByteWriter) {
        writer.write(code)
        var prefix: String = reason
        if reason.utf8.count > reasonByteCount { prefix = String(reason.prefix(reasonByteCount / 4)) }
        writer.writeUTF8(prefix)
    }

    /// Decodes a failure. An undecodable one becomes empty, because the request has failed either way.
    package static func read(_ body: RawSpan) -> (code: UInt16, reason: String) {
        var reader = ByteReader(body)
        guard let code = try? reader.readUInt16() else { return (0, "") }
        let count: Int = min(reader.remaining, reasonByteCount)
        guard let bytes = try? reader.readArray(count) else { return (code, "") }
        return (code, String(decoding: bytes, as: UTF8.self))
    }
}

/// The failure codes of the messaging layer. The codes that verbs define are smaller.
package enum TransportFailure {
    /// No handler is registered for the verb.
    package static let noHandler: UInt16 = 0xFF01
    /// The handler failed in a way that its verb has no code for.
    package static let handlerFailed: UInt16 = 0xFF02
    package static let overloaded: UInt16 = 0xFF03
    package static let tooLarge: UInt16 = 0xFF04
    /// The request was routed by a stale placement, and data has moved since.
    package static let stalePlacement: UInt16 = 0xFF05
    /// Added to the code of a `HandshakeRefusal`.
    package static let refusedConnection: UInt16 = 0xFF80
}
