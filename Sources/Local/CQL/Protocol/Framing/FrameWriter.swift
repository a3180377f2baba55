public import Primitives

/// Writes envelopes to a connection's output buffer in the negotiated framing.
///
/// A connection owns one, next to the `ByteWriter` that holds its output. A message is written between `begin` and
/// `end`. `finish` is called once before the output is sent:
///
///     begin · body · end · begin · body · end · … · finish ──▶ socket ──▶ output.removeAll()
///
/// In v5, everything since the last `finish` is packed into as few segments as possible. A small uncompressed message
/// is written in place, and only lengths and checksums are filled in. With compression, or for a message larger than a
/// segment, the bytes are moved once.
///
/// Hot: one `begin` and `end` per request. Only scratch memory is allocated, and it is retained up to a limit.
public struct FrameWriter: ~Copyable {
    /// The version of the next envelope's header.
    public var version: ProtocolVersion
    private var compression: Compression = .none
    private var isSegmented = false
    /// The offset of the open segment's reserved header (with LZ4, of its uncompressed envelopes), or −1 if none.
    private var segmentStart = -1
    private var envelopeStart = 0
    private var scratch = ByteWriter(capacity: 16)

    /// Bodies smaller than this gain nothing from compression.
    private static let minimumCompressedByteCount: Int = 128
    package var keptScratchByteCount: Int = 256 * 1024

    public init(version: ProtocolVersion) {
        self.version = version
    }

    /// Switches to the negotiated framing for subsequent output. A server calls it after writing the response to
    /// STARTUP, a client after receiving it.
    public mutating func startFraming(version: ProtocolVersion, compression: Compression) {
        self.version = version
        self.compression = compression
        self.isSegmented = version.hasSegments
    }

    /// Begins an envelope; the body is appended to `output` next.
    public mutating func begin(
        _ opcode: Opcode, stream: Int16, flags: FrameFlags = [], into output: inout ByteWriter
    ) {
        if isSegmented, segmentStart < 0 {
            segmentStart = output.count
            if compression == .none { output.writeZeros(Segment.plainHeaderByteCount) }
        }
        envelopeStart = output.count
        let flags: FrameFlags = version.isBeta ? flags.union(.useBeta) : flags
        FrameHeader(version: version, flags: flags, stream: stream, opcode: opcode, bodyByteCount: 0)
            .write(into: &output)
    }

    /// Begins a response with a tracing ID, warnings or a custom payload before its message.
    public mutating func begin(
        _ opcode: Opcode, stream: Int16, prefix: ResponsePrefix, into output: inout ByteWriter
    ) {
        let flags = prefix.flags(version)
        begin(opcode, stream: stream, flags: flags, into: &output)
        prefix.write(into: &output, flags: flags)
    }

    /// Discards the current envelope, so that another can be written instead.
    public mutating func abandon(in output: inout ByteWriter) {
        output.truncate(to: envelopeStart)
        let isOnlyEnvelope = segmentStart >= 0 && envelopeStart <= segmentStart + Segment.plainHeaderByteCount
        if isOnlyEnvelope {
            output.truncate(to: segmentStart)
            segmentStart = -1
        }
    }

    /// Completes the current envelope.
    public mutating func end(in output: inout ByteWriter) {
        if compression != .none, !isSegmented { compressBody(in: &output) }
        let bodyByteCount = output.count - envelopeStart - FrameHeader.byteCount
        output.overwrite(UInt32(truncatingIfNeeded: bodyByteCount), at: envelopeStart + 5)
        guard isSegmented, compression == .none else { return }
        let payload = output.count - segmentStart - Segment.plainHeaderByteCount
        if payload > Segment.maximumPayload { moveToNewSegments(in: &output) }
    }

    /// Whether the tail of a body is large enough to be sent without copying (`finish(_:followedBy:)`).
    public func leavesApart(byteCount: Int) -> Bool { compression == .none && byteCount > Segment.maximumPayload }

    /// Completes the output's only envelope with a tail that is not copied, and finishes the output.
    ///
    /// - Returns: the buffers to send, which point into `output` and `tail`.
    public mutating func finish(
        _ output: inout ByteWriter, followedBy tail: UnsafeRawBufferPointer
    ) -> [UnsafeRawBufferPointer] {
        let (headerByteCount, maximumPayload): (Int, Int) = (
            isSegmented ? Segment.plainHeaderByteCount : 0, Segment.maximumPayload
        )
        let written: Int = output.count - envelopeStart
        guard leavesApart(byteCount: tail.count), envelopeStart == headerByteCount, written < maximumPayload else {
            output.write(tail)
            end(in: &output)
            finish(&output)
            return [output.unsafeBytes]
        }
        output.overwrite(
            UInt32(truncatingIfNeeded: written - FrameHeader.byteCount + tail.count), at: headerByteCount + 5)
        guard isSegmented else { return [output.unsafeBytes, tail] }
        segmentStart = -1
        // The checksums and headers between the parts are appended to `output`, which must not reallocate meanwhile.
        output.reserve((tail.count / maximumPayload + 2) * (headerByteCount + Segment.trailerByteCount))
        var pieces: [UnsafeRawBufferPointer] = []
        var (header, emittedOffset): (Int, Int) = (0, 0)
        for start in stride(from: -written, to: tail.count, by: maximumPayload) {
            if start > 0 { output.writeZeros(headerByteCount) }
            let front = UnsafeRawBufferPointer(rebasing: output.unsafeBytes[(header + headerByteCount)...])
            let part = UnsafeRawBufferPointer(rebasing: tail[max(0, start)..<min(tail.count, start + maximumPayload)])
            Segment.Header(payloadByteCount: front.count + part.count, uncompressedByteCount: 0, isSelfContained: false)
                .overwrite(at: header, in: &output, isCompressed: false)
            pieces += [UnsafeRawBufferPointer(rebasing: output.unsafeBytes[emittedOffset...]), part]
            emittedOffset = output.count
            output.write(Checksum.crc32(part.bytes, seed: Segment.crc32(front)).byteSwapped)
            header = output.count
        }
        return pieces + [UnsafeRawBufferPointer(rebasing: output.unsafeBytes[emittedOffset...])]
    }

    /// Appends a complete ERROR message.
    public mutating func writeError(_ error: CQLError, stream: Int16, into output: inout ByteWriter) {
        begin(.error, stream: stream, into: &output)
        error.write(into: &output, version: version)
        end(in: &output)
    }

    /// Appends a complete EVENT message.
    public mutating func writeEvent(_ event: Event, into output: inout ByteWriter) {
        begin(.event, stream: Event.stream, into: &output)
        event.write(into: &output, version: version)
        end(in: &output)
    }

    /// Closes the open segment, so that the output may be sent. Does nothing in other framings.
    public mutating func finish(_ output: inout ByteWriter) {
        guard segmentStart >= 0 else { return }
        if compression == .none {
            closePlainSegment(in: &output)
        } else {
            compressSegments(in: &output)
        }
        segmentStart = -1
    }

    // MARK: v3 and v4

    private mutating func compressBody(in output: inout ByteWriter) {
        let bodyStart = envelopeStart + FrameHeader.byteCount
        let byteCount = output.count - bodyStart
        guard byteCount >= FrameWriter.minimumCompressedByteCount else { return }
        scratch.removeAll()
        output.withUnsafeBytes { bytes in
            BodyCompression.compressBody(
                UnsafeRawBufferPointer(rebasing: bytes[bodyStart...]), with: compression, into: &scratch)
        }
        if scratch.count < byteCount {
            let flags = output.withUnsafeBytes { $0[envelopeStart + 1] }
            output.truncate(to: bodyStart)
            scratch.withUnsafeBytes { output.write($0) }
            output.overwrite(flags | FrameFlags.compressed.rawValue, at: envelopeStart + 1)
        }
        releaseScratch()
    }

    // MARK: v5

    private func closePlainSegment(in output: inout ByteWriter) {
        let payloadStart: Int = segmentStart &+ Segment.plainHeaderByteCount
        let header: UInt64 = Segment.plainHeader(payloadByteCount: output.count &- payloadStart)
        output.overwrite(UInt32(truncatingIfNeeded: header).byteSwapped, at: segmentStart)
        output.overwrite(UInt32(truncatingIfNeeded: header >> 16).byteSwapped, at: segmentStart &+ 2)
        output.write(Segment.crc32(UnsafeRawBufferPointer(rebasing: output.unsafeBytes[payloadStart...])).byteSwapped)
    }

    /// Moves the last envelope, which overflows the open segment, into one or more separate segments. It works in
    /// place, from back to front.
    @inline(never)
    private mutating func moveToNewSegments(in output: inout ByteWriter) {
        let (headerByteCount, maximumPayload): (Int, Int) = (Segment.plainHeaderByteCount, Segment.maximumPayload)
        let framing: Int = headerByteCount + Segment.trailerByteCount
        let (start, end): (Int, Int) = (envelopeStart, output.count)
        let earlier: Range<Int> = (segmentStart + headerByteCount)..<start
        let shift: Int = earlier.isEmpty ? 0 : framing
        if end - start <= maximumPayload {
            output.writeZeros(shift)
            output.copy(start..<end, to: start + shift)
            envelopeStart = start + shift
            segmentStart = envelopeStart - headerByteCount
        } else {
            let partCount: Int = (end - start + maximumPayload - 1) / maximumPayload
            output.writeZeros(shift + partCount * framing - headerByteCount)
            for index in (0..<partCount).reversed() {
                let part: Range<Int> = (start + index * maximumPayload)..<min(end, start + (index + 1) * maximumPayload)
                let target: Int = part.lowerBound + shift + index * framing
                output.copy(part, to: target)
                FrameWriter.frame(target..<(target + part.count), isSelfContained: false, in: &output)
            }
            segmentStart = -1
        }
        if !earlier.isEmpty { FrameWriter.frame(earlier, isSelfContained: true, in: &output) }
    }

    /// Fills in the header before a payload and the checksum after it.
    private static func frame(_ payload: Range<Int>, isSelfContained: Bool, in output: inout ByteWriter) {
        Segment.Header(payloadByteCount: payload.count, uncompressedByteCount: 0, isSelfContained: isSelfContained)
            .overwrite(at: payload.lowerBound - Segment.plainHeaderByteCount, in: &output, isCompressed: false)
        let checksum: UInt32 = Segment.crc32(UnsafeRawBufferPointer(rebasing: output.unsafeBytes[payload]))
        output.overwrite(checksum.byteSwapped, at: payload.upperBound)
    }

    /// Packs the raw envelopes since `segmentStart` into compressed segments.
    private mutating func compressSegments(in output: inout ByteWriter) {
        scratch.removeAll()
        output.withUnsafeBytes { bytes in
            scratch.write(UnsafeRawBufferPointer(rebasing: bytes[segmentStart...]))
        }
        output.truncate(to: segmentStart)
        // Incompressible data gains a little. Growing for its last segment would take another copy of a large result.
        if scratch.count > 4 << 20 { output.reserve(scratch.count + scratch.count / 128) }
        scratch.withUnsafeBytes { envelopes in
            var start = 0
            while start < envelopes.count {
                let end = FrameWriter.endOfGroup(from: start, in: envelopes)
                let group = UnsafeRawBufferPointer(rebasing: envelopes[start..<end])
                if group.count <= Segment.maximumPayload {
                    FrameWriter.writeSegment(group, isSelfContained: true, into: &output)
                } else {
                    FrameWriter.writeParts(of: group, into: &output)
                }
                start = end
            }
        }
        releaseScratch()
    }

    /// Returns the end of the envelopes from `start` that fit into one segment. At least one envelope is included.
    private static func endOfGroup(from start: Int, in envelopes: UnsafeRawBufferPointer) -> Int {
        var end = start
        while end + FrameHeader.byteCount <= envelopes.count {
            let stored = envelopes.loadUnaligned(fromByteOffset: end + 5, as: UInt32.self)
            let next = end + FrameHeader.byteCount + Int(UInt32(bigEndian: stored))
            guard next <= envelopes.count, end == start || next - start <= Segment.maximumPayload else { break }
            end = next
        }
        return end > start ? end : envelopes.count
    }

    /// Writes one envelope as several compressed segments.
    private static func writeParts(
        of envelope: UnsafeRawBufferPointer, into output: inout ByteWriter
    ) {
        for start in stride(from: 0, to: envelope.count, by: Segment.maximumPayload) {
            let end = min(start + Segment.maximumPayload, envelope.count)
            let part = UnsafeRawBufferPointer(rebasing: envelope[start..<end])
            writeSegment(part, isSelfContained: false, into: &output)
        }
    }

    private static func writeSegment(
        _ payload: UnsafeRawBufferPointer, isSelfContained: Bool, into output: inout ByteWriter
    ) {
        let start = output.count
        var header = Segment.Header(
            payloadByteCount: payload.count, uncompressedByteCount: 0, isSelfContained: isSelfContained)
        output.writeZeros(Segment.compressedHeaderByteCount)
        let payloadStart = start + Segment.compressedHeaderByteCount
        BodyCompression.compressBlock(payload, into: &output)
        if output.count - payloadStart < payload.count {
            header.payloadByteCount = output.count - payloadStart
            header.uncompressedByteCount = payload.count
        } else {
            output.truncate(to: payloadStart)
            output.write(payload)
        }
        header.overwrite(at: start, in: &output, isCompressed: true)
        let checksum: UInt32 = output.withUnsafeBytes { bytes in
            Segment.crc32(UnsafeRawBufferPointer(rebasing: bytes[payloadStart...]))
        }
        output.write(checksum.byteSwapped)
    }

    private mutating func releaseScratch() {
        if scratch.capacityByteCount > keptScratchByteCount {
            scratch.removeAll(keepingAtMost: keptScratchByteCount)
        }
    }
}
