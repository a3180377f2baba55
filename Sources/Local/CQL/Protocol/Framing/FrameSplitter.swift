import Primitives

/// Splits the byte stream of a connection into complete envelopes.
///
/// It is owned by a connection and never reads a socket. The connection passes in its buffered bytes, handles the
/// returned envelope, drops `consumed` bytes, and repeats until `needMore`:
///
///     bytes ──▶ [v5: segments, CRC, LZ4, reassembly] ──▶ envelopes ──▶ [v3, v4: LZ4, Snappy] ──▶ FrameStep
///
/// Until `startFraming`, envelopes are unsegmented and uncompressed. Bodies point into the caller's buffer, or into the
/// splitter's scratch memory if they were compressed or spanned several segments.
///
/// Hot: one `next` per request. Only scratch memory is allocated. It is retained up to a limit, and never exceeds the
/// frame size limit or a small multiple of what the peer has actually sent.
public struct FrameSplitter: ~Copyable {
    public enum Side: Sendable {
        /// Reads requests.
        case server
        /// Reads responses.
        case client
    }

    public let side: Side
    public let limits: FrameLimits
    /// The connection's version once it is fixed: by the first message on a server, by `startFraming` on a client.
    public private(set) var version: ProtocolVersion?
    private var compression: Compression = .none
    private var isSegmented = false

    /// The remaining bytes to skip of a rejected unsegmented envelope.
    private var bytesToSkip = 0
    /// The remaining payload of the uncompressed, self-contained segment at the front of the buffer, or −1 if none.
    private var segmentLeft = -1
    /// A decompressed body, or the envelopes of a decompressed segment from `scratchPosition` on.
    private var scratch = ByteWriter(capacity: 16)
    private var scratchPosition = 0
    private var scratchHoldsSegment = false
    private var isScratchBorrowed = false
    /// Reassembles a multi-segment envelope: the bytes received so far, and the total size (0 while unknown).
    private var assembly = ByteWriter(capacity: 16)
    private var assemblyByteCount = 0
    private var assemblyBytesToSkip = 0
    private var isAssemblyBorrowed = false

    public init(side: Side, limits: FrameLimits = .server) {
        self.side = side
        self.limits = limits
    }

    /// Switches to the negotiated framing after the last handled envelope: segments in v5, compressed bodies in v3 and
    /// v4.
    ///
    /// A server calls it after accepting STARTUP, a client after receiving the response.
    public mutating func startFraming(version: ProtocolVersion, compression: Compression) {
        self.version = version
        self.compression = compression
        self.isSegmented = version.hasSegments
    }

    /// Accepts compressed bodies before `startFraming`. In v3 and v4, Cassandra compresses its response to STARTUP.
    public mutating func accept(_ compression: Compression) {
        self.compression = compression
    }

    /// The memory retained between calls.
    public var heldByteCount: Int { scratch.capacityByteCount + assembly.capacityByteCount }

    /// Finds the next envelope at the front of the buffered bytes.
    public mutating func next(_ buffer: UnsafeRawBufferPointer) -> FrameStep {
        if isScratchBorrowed || isAssemblyBorrowed { reclaimBuffers() }
        return isSegmented ? nextInSegments(buffer) : nextUnsegmented(buffer)
    }

    /// A fast path of `next` for a complete, valid, uncompressed envelope. If it returns nil, call `next`.
    ///
    /// - Parameter consumed: the offset to start at. It is advanced past the envelope.
    public mutating func nextUsual(_ buffer: UnsafeRawBufferPointer, _ consumed: inout Int) -> Envelope? {
        guard compression == .none, bytesToSkip == 0, let base = buffer.baseAddress else { return nil }
        var start: Int = consumed
        var left: Int = buffer.count &- start
        if isSegmented {
            if segmentLeft < 0 {
                guard assembly.isEmpty, assemblyBytesToSkip == 0,
                    let byteCount = FrameSplitter.fastPathSegment(base + start, left)
                else { return nil }
                start &+= Segment.plainHeaderByteCount
                left = byteCount
            } else {
                guard left >= segmentLeft &+ Segment.trailerByteCount else { return nil }
                left = segmentLeft
            }
        }
        guard let header = fastPathHeader(base + start, left), !header.flags.contains(.compressed) else { return nil }
        let byteCount: Int = FrameHeader.byteCount &+ header.bodyByteCount
        guard byteCount <= left else { return nil }
        consumed = start &+ byteCount
        if isSegmented {
            segmentLeft = byteCount < left ? left &- byteCount : -1
            if byteCount == left { consumed &+= Segment.trailerByteCount }
        }
        let body = UnsafeRawBufferPointer(start: base + start + FrameHeader.byteCount, count: header.bodyByteCount)
        return Envelope(header: header, body: body)
    }

    /// Returns the contiguous envelopes that follow the one that `nextUsual` just returned.
    public func envelopes(behind consumed: Int, in buffer: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: buffer[consumed...].prefix(isSegmented ? max(0, segmentLeft) : .max))
    }

    /// Whether `next` has nothing to return or clean up until more bytes arrive.
    public var isAtRest: Bool { !scratchHoldsSegment && !isScratchBorrowed && !isAssemblyBorrowed }

    /// Returns the payload size if a complete, self-contained segment with valid checksums is at `base`.
    @inline(__always)
    private static func fastPathSegment(_ base: UnsafeRawPointer, _ available: Int) -> Int? {
        let framing: Int = Segment.plainHeaderByteCount &+ Segment.trailerByteCount
        guard available >= framing else { return nil }
        let stored = UInt64(littleEndian: base.loadUnaligned(as: UInt64.self)) & 0xFFFF_FFFF_FFFF
        let byteCount = Int(stored & 0x1FFFF)
        guard available >= byteCount &+ framing, stored == Segment.plainHeader(payloadByteCount: byteCount) else {
            return nil
        }
        let payload: UnsafeRawPointer = base + Segment.plainHeaderByteCount
        let checksum = UInt32(littleEndian: payload.loadUnaligned(fromByteOffset: byteCount, as: UInt32.self))
        return checksum == Segment.crc32(UnsafeRawBufferPointer(start: payload, count: byteCount)) ? byteCount : nil
    }

    private mutating func reclaimBuffers() {
        if isScratchBorrowed {
            scratch.removeAll(keepingAtMost: limits.keptScratchByteCount)
            isScratchBorrowed = false
        }
        if isAssemblyBorrowed {
            assembly.removeAll(keepingAtMost: limits.keptScratchByteCount)
            isAssemblyBorrowed = false
            assemblyByteCount = 0
        }
    }

    /// Returns about how much memory the incomplete input needs until its message has arrived.
    ///
    /// - Parameter rest: the bytes that `next` has left unconsumed when it asked for more.
    package func awaitedByteCount(_ rest: UnsafeRawBufferPointer) -> Int {
        guard rest.count >= FrameHeader.byteCount, let base = rest.baseAddress else { return assemblyByteCount }
        guard isSegmented else {
            return min(limits.frameByteCount, max(0, Int(RawFrameHeader(loadingFrom: base).length)))
        }
        return max(assemblyByteCount, Int(UInt32(littleEndian: base.loadUnaligned(as: UInt32.self)) & 0x1FFFF))
    }

    // MARK: Unsegmented envelopes

    private mutating func nextUnsegmented(_ buffer: UnsafeRawBufferPointer) -> FrameStep {
        let start = min(bytesToSkip, buffer.count)
        bytesToSkip -= start
        guard bytesToSkip == 0, let base = buffer.baseAddress else { return .needMore(consumed: start) }
        let available = buffer.count - start
        if let header = fastPathHeader(base + start, available), !header.flags.contains(.compressed) {
            let end = FrameHeader.byteCount + header.bodyByteCount
            guard available >= end else { return .needMore(consumed: start) }
            let body = UnsafeRawBufferPointer(
                start: base + start + FrameHeader.byteCount, count: header.bodyByteCount)
            return .envelope(Envelope(header: header, body: body), consumed: start + end)
        }
        switch validateHeader(base + start, available) {
        case .incomplete: return .needMore(consumed: start)
        case .unsupported(let client): return .unsupportedVersion(client)
        case .broken(let fault, let stream): return .broken(fault, stream: stream)
        case .rejected(let fault, let stream, let byteCount):
            let bufferedCount = min(byteCount, available)
            bytesToSkip = byteCount - bufferedCount
            return .rejected(fault, stream: stream, consumed: start + bufferedCount)
        case .valid(let header):
            let end = FrameHeader.byteCount + header.bodyByteCount
            guard available >= end else { return .needMore(consumed: start) }
            if side == .server, version == nil { version = header.version }
            let body = UnsafeRawBufferPointer(
                start: base + start + FrameHeader.byteCount, count: header.bodyByteCount)
            guard header.flags.contains(.compressed), !header.version.hasSegments else {
                return .envelope(Envelope(header: header, body: body), consumed: start + end)
            }
            return decompressed(header, body, consumed: start + end)
        }
    }

    private mutating func decompressed(
        _ header: FrameHeader, _ body: UnsafeRawBufferPointer, consumed: Int
    ) -> FrameStep {
        scratch.removeAll()
        isScratchBorrowed = true
        do throws(FrameFailure) {
            try BodyCompression.decompressBody(
                body, with: compression, limit: limits.frameByteCount - FrameHeader.byteCount, into: &scratch)
        } catch {
            return .rejected(error.fault, stream: header.stream, consumed: consumed)
        }
        var plain = header
        plain.flags.remove(.compressed)
        plain.bodyByteCount = scratch.count
        let bytes = scratch.withUnsafeBytes { $0 }
        return .envelope(Envelope(header: plain, body: bytes), consumed: consumed)
    }

    // MARK: Segments

    private mutating func nextInSegments(_ buffer: UnsafeRawBufferPointer) -> FrameStep {
        var consumed = 0
        while true {
            if scratchHoldsSegment {
                if let step = nextInScratch(consumed) { return step }
                continue
            }
            let rest = UnsafeRawBufferPointer(rebasing: buffer[min(consumed, buffer.count)...])
            if segmentLeft >= 0 {
                if let step = nextInPlainSegment(rest, &consumed) { return step }
                continue
            }
            if let step = openSegment(rest, &consumed) { return step }
        }
    }

    /// Reads the next envelope of the uncompressed segment at the front of `rest`. Returns nil at the segment's end.
    private mutating func nextInPlainSegment(_ rest: UnsafeRawBufferPointer, _ consumed: inout Int) -> FrameStep? {
        if segmentLeft == 0 {
            guard rest.count >= Segment.trailerByteCount else { return .needMore(consumed: consumed) }
            consumed += Segment.trailerByteCount
            segmentLeft = -1
            return nil
        }
        guard rest.count >= segmentLeft + Segment.trailerByteCount else { return .needMore(consumed: consumed) }
        let contained = readContainedEnvelope(UnsafeRawBufferPointer(rebasing: rest[..<segmentLeft]))
        consumed += contained.byteCount
        segmentLeft -= contained.byteCount
        if segmentLeft == 0 {
            consumed += Segment.trailerByteCount
            segmentLeft = -1
        }
        return contained.step(consumed)
    }

    /// Reads the next envelope of the decompressed segment. Returns nil at the segment's end.
    private mutating func nextInScratch(_ consumed: Int) -> FrameStep? {
        guard scratchPosition < scratch.count else {
            scratchHoldsSegment = false
            scratch.removeAll(keepingAtMost: limits.keptScratchByteCount)
            return nil
        }
        let all = scratch.withUnsafeBytes { $0 }
        let contained = readContainedEnvelope(UnsafeRawBufferPointer(rebasing: all[scratchPosition...]))
        scratchPosition += contained.byteCount
        return contained.step(consumed)
    }

    /// An envelope read from a self-contained segment, or the reason it was rejected.
    private struct ContainedEnvelope {
        var header: FrameHeader?
        var body = UnsafeRawBufferPointer(start: nil, count: 0)
        var fault: FrameFault = .strayEnvelope
        var stream: Int16 = 0
        var isFatal = false
        var byteCount = 0

        func step(_ consumed: Int) -> FrameStep {
            if let header { return .envelope(Envelope(header: header, body: body), consumed: consumed) }
            return isFatal
                ? .broken(fault, stream: stream) : .rejected(fault, stream: stream, consumed: consumed)
        }
    }

    private mutating func readContainedEnvelope(_ payload: UnsafeRawBufferPointer) -> ContainedEnvelope {
        guard let base = payload.baseAddress else { return ContainedEnvelope(isFatal: true) }
        if let header = fastPathHeader(base, payload.count) {
            let end = FrameHeader.byteCount + header.bodyByteCount
            if end <= payload.count {
                let body = UnsafeRawBufferPointer(rebasing: payload[FrameHeader.byteCount..<end])
                return ContainedEnvelope(header: header, body: body, byteCount: end)
            }
        }
        switch validateHeader(base, payload.count) {
        case .incomplete: return ContainedEnvelope(isFatal: true)
        case .unsupported(let client):
            let fault = FrameFault.versionChanged(got: client.number, connection: version ?? .v5)
            return ContainedEnvelope(fault: fault, stream: client.stream, isFatal: true)
        case .broken(let fault, let stream): return ContainedEnvelope(fault: fault, stream: stream, isFatal: true)
        case .rejected(let fault, let stream, let byteCount):
            let isFatal = byteCount > payload.count
            return ContainedEnvelope(fault: fault, stream: stream, isFatal: isFatal, byteCount: isFatal ? 0 : byteCount)
        case .valid(let header):
            let end = FrameHeader.byteCount + header.bodyByteCount
            guard end <= payload.count else { return ContainedEnvelope(stream: header.stream, isFatal: true) }
            let body = UnsafeRawBufferPointer(rebasing: payload[FrameHeader.byteCount..<end])
            return ContainedEnvelope(header: header, body: body, byteCount: end)
        }
    }

    /// Validates the segment at the front of `rest` and starts reading its payload. Returns nil if the caller should
    /// continue.
    private mutating func openSegment(_ rest: UnsafeRawBufferPointer, _ consumed: inout Int) -> FrameStep? {
        let isCompressed = compression != .none
        let headerByteCount = isCompressed ? Segment.compressedHeaderByteCount : Segment.plainHeaderByteCount
        guard rest.count >= headerByteCount, let base = rest.baseAddress else { return .needMore(consumed: consumed) }
        do throws(FrameFailure) {
            let header = try Segment.Header.load(from: base, isCompressed: isCompressed)
            let end = headerByteCount + header.payloadByteCount + Segment.trailerByteCount
            guard rest.count >= end else { return .needMore(consumed: consumed) }
            let payload = UnsafeRawBufferPointer(start: base + headerByteCount, count: header.payloadByteCount)
            try FrameSplitter.checkTrailer(of: payload)
            return try openPayload(header, payload, headerByteCount: headerByteCount, consumed: &consumed)
        } catch {
            return .broken(error.fault, stream: 0)
        }
    }

    private static func checkTrailer(of payload: UnsafeRawBufferPointer) throws(FrameFailure) {
        guard let start = payload.baseAddress else { return }
        let stored = UInt32(
            littleEndian: (start + payload.count).loadUnaligned(as: UInt32.self))
        let computed = Segment.crc32(payload)
        guard stored == computed else {
            throw FrameFailure(fault: .payloadChecksum(stored: stored, computed: computed))
        }
    }

    private mutating func openPayload(
        _ header: Segment.Header, _ payload: UnsafeRawBufferPointer, headerByteCount: Int, consumed: inout Int
    ) throws(FrameFailure) -> FrameStep? {
        let isPlain = header.uncompressedByteCount == 0
        if header.isSelfContained {
            guard assembly.isEmpty, assemblyBytesToSkip == 0 else { throw FrameFailure(fault: .strayEnvelope) }
            if isPlain {
                consumed += headerByteCount
                segmentLeft = payload.count
                return nil
            }
        }
        consumed += headerByteCount + payload.count + Segment.trailerByteCount
        if isPlain { return try append(payload, consumed) }
        scratch.removeAll()
        try BodyCompression.decompressBlock(payload, byteCount: header.uncompressedByteCount, into: &scratch)
        if header.isSelfContained {
            scratchHoldsSegment = true
            scratchPosition = 0
            return nil
        }
        let part = scratch.withUnsafeBytes { $0 }
        return try append(part, consumed)
    }

    /// Appends a part of a multi-segment envelope. Returns nil while parts are missing.
    private mutating func append(
        _ part: UnsafeRawBufferPointer, _ consumed: Int
    ) throws(FrameFailure) -> FrameStep? {
        if assemblyBytesToSkip > 0 {
            guard part.count <= assemblyBytesToSkip else { throw FrameFailure(fault: .strayEnvelope) }
            assemblyBytesToSkip -= part.count
            return nil
        }
        // The length is checked as soon as the header is complete, so an oversized envelope is never accumulated.
        assembly.write(part)
        if assemblyByteCount == 0 {
            guard assembly.count >= FrameHeader.byteCount else { return nil }
            if let step = try validateAssembly(consumed) { return step }
        }
        guard assembly.count <= assemblyByteCount else { throw FrameFailure(fault: .strayEnvelope) }
        guard assembly.count == assemblyByteCount else { return nil }
        isAssemblyBorrowed = true
        let whole = assembly.withUnsafeBytes { $0 }
        guard let base = whole.baseAddress, case .valid(let header) = validateHeader(base, whole.count) else {
            throw FrameFailure(fault: .strayEnvelope)
        }
        let body = UnsafeRawBufferPointer(rebasing: whole[FrameHeader.byteCount...])
        return .envelope(Envelope(header: header, body: body), consumed: consumed)
    }

    /// Reads the total size of a multi-segment envelope from its header. Returns a step if the envelope is rejected.
    private mutating func validateAssembly(_ consumed: Int) throws(FrameFailure) -> FrameStep? {
        let partial = assembly.withUnsafeBytes { $0 }
        guard let base = partial.baseAddress else { return nil }
        switch validateHeader(base, partial.count) {
        case .incomplete: return nil
        case .valid(let header):
            assemblyByteCount = FrameHeader.byteCount + header.bodyByteCount
            return nil
        case .unsupported(let client):
            throw FrameFailure(fault: .versionChanged(got: client.number, connection: version ?? .v5))
        case .broken(let fault, _): throw FrameFailure(fault: fault)
        case .rejected(let fault, let stream, let byteCount):
            guard partial.count <= byteCount else { throw FrameFailure(fault: .strayEnvelope) }
            assemblyBytesToSkip = byteCount - partial.count
            assembly.removeAll(keepingAtMost: limits.keptScratchByteCount)
            return .rejected(fault, stream: stream, consumed: consumed)
        }
    }

    // MARK: Headers

    private enum HeaderValidation {
        case incomplete
        case valid(FrameHeader)
        case rejected(FrameFault, stream: Int16, byteCount: Int)
        case unsupported(UnsupportedVersion)
        case broken(FrameFault, stream: Int16)
    }

    /// A fast path of `validateHeader`. Returns the header at `base` if it is valid and needs no special handling.
    ///
    /// It changes nothing, but is `mutating` because a nonmutating method would copy the entire splitter.
    @inline(__always)
    private mutating func fastPathHeader(_ base: UnsafeRawPointer, _ available: Int) -> FrameHeader? {
        guard available >= FrameHeader.byteCount, let version else { return nil }
        let raw = RawFrameHeader(loadingFrom: base)
        let isServer = side == .server
        guard raw.versionByte == version.rawValue | (isServer ? 0 : FrameHeader.responseBit), raw.length >= 0,
            Int(raw.length) <= limits.frameByteCount - FrameHeader.byteCount,
            let opcode = Opcode(rawValue: raw.opcode), opcode.isRequest == isServer
        else { return nil }
        return FrameHeader(
            version: version, flags: FrameFlags(rawValue: raw.flags), stream: raw.stream, opcode: opcode,
            bodyByteCount: Int(raw.length))
    }

    /// Validates the envelope header at `base`. It does not check whether the body has arrived.
    private func validateHeader(_ base: UnsafeRawPointer, _ available: Int) -> HeaderValidation {
        guard available > 0 else { return .incomplete }
        let first = base.load(as: UInt8.self)
        let number = first & 0x7F
        guard let statedVersion = ProtocolVersion(rawValue: number) else {
            return classifyUnsupportedVersion(number, base, available)
        }
        guard available >= FrameHeader.byteCount else { return .incomplete }
        let raw = RawFrameHeader(loadingFrom: base)
        // A beta version without the beta flag counts as unsupported.
        if statedVersion.isBeta, !FrameFlags(rawValue: raw.flags).contains(.useBeta) {
            return classifyUnsupportedVersion(number, base, available)
        }
        guard raw.length >= 0 else { return .broken(.negativeLength(raw.length), stream: raw.stream) }
        let byteCount = FrameHeader.byteCount + Int(raw.length)
        if let version, version != statedVersion {
            let fault = FrameFault.versionChanged(got: number, connection: version)
            return .rejected(fault, stream: raw.stream, byteCount: byteCount)
        }
        guard byteCount <= limits.frameByteCount else {
            let fault = FrameFault.tooLong(byteCount: byteCount, limit: limits.frameByteCount)
            return .rejected(fault, stream: raw.stream, byteCount: byteCount)
        }
        guard let opcode = Opcode(rawValue: raw.opcode) else {
            return .rejected(.unknownOpcode(raw.opcode), stream: raw.stream, byteCount: byteCount)
        }
        let isRequest = first & FrameHeader.responseBit == 0
        guard opcode.isRequest == isRequest, isRequest == (side == .server) else {
            return .rejected(.wrongDirection(opcode), stream: raw.stream, byteCount: byteCount)
        }
        return .valid(
            FrameHeader(
                version: statedVersion, flags: FrameFlags(rawValue: raw.flags), stream: raw.stream, opcode: opcode,
                bodyByteCount: Int(raw.length)))
    }

    /// Versions 1 and 2 have an eight-byte header with a one-byte stream ID. Others are assumed to use the v3 layout.
    private func classifyUnsupportedVersion(_ number: UInt8, _ base: UnsafeRawPointer, _ available: Int)
        -> HeaderValidation
    {
        let isShort = number == 1 || number == 2
        guard available >= (isShort ? 8 : FrameHeader.byteCount) else { return .incomplete }
        let flags = base.load(fromByteOffset: 1, as: UInt8.self)
        let stream: Int16 =
            isShort
            ? Int16(base.load(fromByteOffset: 2, as: Int8.self)) : RawFrameHeader(loadingFrom: base).stream
        return .unsupported(UnsupportedVersion(number: number, flags: flags, stream: stream))
    }
}
