import CQL
import DataModel
import Primitives
import Query

/// Hot path support for custom payloads, which traced applications send with every request. The payload is stored by
/// stream ID while the statement runs, and is echoed in front of the result.
///
/// Hot: once per such request.
extension Session {
    /// Larger payloads take the general path, where they count toward the in-flight bytes.
    private static let hotPayloadByteCount = 512

    /// Stores a request's payload and returns the body after it. Stores nothing and returns nil for the general path.
    @inline(never)
    func keepPayload(_ header: FrameHeader, _ fullBody: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        guard header.flags == .customPayload, payloads[header.stream] == nil,
            let body = try? Envelope(header: header, body: fullBody).requestBody()
        else { return nil }
        let payload = UnsafeRawBufferPointer(rebasing: fullBody.dropLast(body.count))
        guard payload.count <= Session.hotPayloadByteCount, (try? isEchoOnly(payload.bytes)) == true else {
            return nil
        }
        payloads.insert([UInt8](payload), for: header.stream)
        return body
    }

    /// Whether the payload only needs echoing: it is not empty, its keys are ASCII, and it does not request a trace.
    private func isEchoOnly(_ payload: RawSpan) throws(DecodingError) -> Bool {
        var reader = ByteReader(payload)
        let count: UInt16 = try reader.readUInt16()
        for _ in 0..<count {
            let name: RawSpan = try reader.readBytes(Int(try reader.readUInt16()))
            let value: RawSpan = try reader.readBytes(max(0, Int(try reader.readInt32())))
            guard name.isASCII else { return false }
            if executor.node.exportTrace != nil, name.unsafeBytes.elementsEqual("traceparent".utf8),
                TraceParent.mayBeSampled(value.unsafeBytes)
            {
                return false
            }
        }
        return count > 0
    }

    /// Starts the RESULT frame of a hot path request.
    @inline(__always)
    func beginResult(_ stream: Int16) {
        guard payloads.isEmpty else { return beginResultWithPayload(stream) }
        frames.begin(.result, stream: stream, into: &output)
    }

    @inline(never)
    private func beginResultWithPayload(_ stream: Int16) {
        let payload: [UInt8]? = payloads[stream]
        frames.begin(.result, stream: stream, flags: payload == nil ? [] : .customPayload, into: &output)
        if let payload { output.write(payload) }
    }
}
