public import Environment

/// A client-side error. Errors returned by a server are `CQLError`s.
public enum ClientError: Error, Equatable, Sendable {
    /// Connecting to the address failed.
    case unreachable(SocketAddress, NetworkError)
    /// The host name could not be resolved.
    case unknownHost(String)
    /// There is no address to connect to, or no connection is left.
    case noHosts
    /// The server supports none of the allowed protocol versions. The message is the server's.
    case versionRefused(message: String)
    /// The server requires authentication, and no credentials were given.
    case authenticationRequired(className: String)
    /// The server sent an authentication challenge that a user name and password cannot satisfy.
    case unexpectedChallenge
    /// The connection was closed. A request that was already sent may or may not have been executed.
    case connectionClosed(NetworkError?)
    /// No response arrived in time. The request may or may not have been executed.
    case timedOut(Duration)
    /// The connection has reached its limit of in-flight requests.
    case tooManyRequests(limit: Int)
    /// The server's response violates the protocol.
    case malformedResponse(String)
    case wrongValueCount(expected: Int, given: Int)
    /// A value cannot be converted to the required type. The message has the details.
    case invalidValue(String)
    /// The result has no column of that name.
    case noSuchColumn(String)
}

extension ClientError: CustomStringConvertible {
    /// A clause that describes the error, for use in a longer message.
    public var description: String {
        switch self {
        case .unreachable(let address, .closed):
            "cannot connect to \(address): it closed the connection without responding; the port may require TLS, or "
                + "may not be the CQL port"
        case .unreachable(let address, let error): "cannot connect to \(address): \(ClientError.describe(error))"
        case .unknownHost(let name): "cannot find the host '\(name)'"
        case .noHosts: "there is no host to connect to"
        case .versionRefused(let message): "the server supports none of this client's protocol versions: \(message)"
        case .authenticationRequired(let className):
            "the server requires authentication (\(className)), and no user and password are given"
        case .unexpectedChallenge: "the server asks for more than a user name and a password"
        case .connectionClosed(let error):
            error.map { "the connection was closed: \(ClientError.describe($0))" } ?? "the connection was closed"
        case .timedOut(let duration): "no response within \(duration)"
        case .tooManyRequests(let limit): "\(limit) requests are already in flight"
        case .malformedResponse(let reason): "the server sent a response that cannot be read: \(reason)"
        case .wrongValueCount(let expected, let given): "\(given) values for \(expected) bind markers"
        case .invalidValue(let reason): reason
        case .noSuchColumn(let name): "the result has no column '\(name)'"
        }
    }

    private static func describe(_ error: NetworkError) -> String {
        switch error {
        case .refused: "connection refused"
        case .timedOut: "timed out"
        case .addressInUse: "address in use"
        case .unknownHost(let name): "unknown host \(name)"
        case .closed: "closed"
        case .insecure(let fault): fault.description
        case .failed(_, let reason): reason
        }
    }
}
