package import Cluster
package import Environment
package import Primitives

/// A request's position in an application's distributed trace: the `traceparent` header (W3C Trace Context), which
/// drivers put in the request's custom payload.
package struct TraceParent: Sendable, Equatable {
    /// 32 and 16 hexadecimal digits.
    package let traceID: String
    package let spanID: String
    /// Whether the application samples this trace.
    package let isSampled: Bool
    /// The `tracestate` header, which is passed on unchanged.
    package private(set) var state: String?

    /// Keeps a `tracestate` of printable ASCII, up to the 512 characters that W3C Trace Context asks to be propagated.
    package mutating func adopt(state bytes: [UInt8]) {
        guard (1...512).contains(bytes.count), bytes.allSatisfy({ (0x20...0x7E).contains($0) }) else { return }
        state = String(decoding: bytes, as: UTF8.self)
    }

    /// - Returns: nil if the text is not a valid header.
    package init?(_ text: String) {
        let parts: [Substring] = text.split(separator: "-", omittingEmptySubsequences: false)
        // Later versions may have further parts.
        guard parts.count >= 4, parts[0] != "ff", parts[0] != "00" || parts.count == 4,
            Self.isHexadecimal(parts[0], 2), Self.isHexadecimal(parts[1], 32), Self.isHexadecimal(parts[2], 16),
            Self.isHexadecimal(parts[3], 2), parts[1].contains(where: { $0 != "0" }),
            parts[2].contains(where: { $0 != "0" }), let flags = UInt8(parts[3], radix: 16)
        else { return nil }
        traceID = String(parts[1])
        spanID = String(parts[2])
        isSampled = flags & 1 == 1
    }

    /// Returns false for a typical header of an unsampled trace, without parsing all of it.
    package static func mayBeSampled(_ text: UnsafeRawBufferPointer) -> Bool {
        text.count != 55 || !"02468ace".utf8.contains(text[54])
    }

    private static func isHexadecimal(_ text: Substring, _ count: Int) -> Bool {
        text.utf8.count == count
            && text.utf8.allSatisfy { (48...57).contains($0) || (97...102).contains($0) }
    }
}

/// A traced request with the events from all nodes.
package struct CompletedTrace: Sendable {
    package let id: UUID
    package let startedMicroseconds: Int64
    package let durationMicroseconds: Int64
    /// The internode address of the coordinator.
    package let source: SocketAddress
    package let request: TracedRequest
    package let events: [TraceEvent]
}
