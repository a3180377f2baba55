public import CQL
public import Environment
import Primitives

/// A user name and a password, for the SASL mechanism PLAIN.
public struct Credentials: Sendable, Equatable {
    /// The name of the role to log in as.
    public var user: String
    /// Sent in plaintext, so use TLS on untrusted networks.
    public var password: String

    /// Creates credentials from a user name and a password.
    public init(user: String, password: String) {
        self.user = user
        self.password = password
    }
}

/// Logs and debuggers show the user name, but never the password.
extension Credentials: CustomStringConvertible, CustomDebugStringConvertible, CustomReflectable {
    public var description: String { "the credentials of \(user)" }
    public var debugDescription: String { description }
    public var customMirror: Mirror { Mirror(self, children: ["user": user]) }
}

/// The options of a connection.
public struct ConnectionOptions: Sendable {
    /// The protocol version to use. Nil negotiates the newest one that the server supports.
    public var version: ProtocolVersion?
    /// The compression of messages. Useful on slow networks.
    public var compression: Compression = .none
    /// The credentials for servers that require authentication.
    public var credentials: Credentials?
    /// Provides credentials for each new connection, for passwords that change at run time. If set, `credentials` is
    /// ignored. An error that it throws fails the connection attempt.
    public var credentialSource: (@Sendable () async throws -> Credentials)?
    /// The TLS settings, prepared by the network that opens the connections. Nil disables encryption.
    public var security: (any TransportSecurity)?
    /// The timeout for connecting and, separately, for the handshake.
    public var connectTimeout: Duration = .seconds(5)
    /// How long to wait for the response to a request.
    public var requestTimeout: Duration = .seconds(10)
    /// The maximum number of in-flight requests; at most 32,768.
    public var inFlightLimit: Int = StreamPool.maximumLimit
    /// The driver name that the server shows in its list of clients.
    public var driverName: String = "Martlet Swift driver"
    /// The driver version that is reported to the server.
    public var driverVersion: String = Release.name
    /// The events to register for. They are passed to `onEvent` on the connection's loop.
    public var eventTypes: [EventType] = []
    /// Called for each event.
    public var onEvent: (@Sendable (Event) -> Void)?
    /// Called once on the connection's loop when an established connection is closed for any reason.
    public var onClose: (@Sendable () -> Void)?

    /// Creates the default options: the newest version that the server supports, without compression or encryption.
    public init() {}

    /// The versions to try, in order. Versions with segments do not support Snappy.
    var versions: [ProtocolVersion] {
        version.map { [$0] } ?? ProtocolVersion.released.reversed().filter { compression != .snappy || !$0.hasSegments }
    }
}
