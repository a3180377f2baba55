/// A protocol violation in a request or a response.
///
/// A server responds with error code 0x000A, or with 0x2200 if the request is unacceptable rather than malformed.
public struct ProtocolError: Error, Equatable, Sendable {
    public var message: String
    /// Whether the response has the code Invalid (0x2200) instead of Protocol_error (0x000A).
    public var isInvalidRequest: Bool

    @inline(never)
    public init(_ message: String, isInvalidRequest: Bool = false) {
        self.message = message
        self.isInvalidRequest = isInvalidRequest
    }

    /// The error to send to the peer.
    public var cqlError: CQLError {
        isInvalidRequest ? .invalid(message: message) : .protocolError(message: message)
    }

    /// The error for a body that ends in the middle of `what`.
    @inline(never)
    public static func truncated(_ what: StaticString) -> ProtocolError {
        ProtocolError("Not enough bytes to read \(what)")
    }
}
