/// A certificate chain and its private key, with which one side of a connection authenticates.
public struct TransportIdentity: Sendable {
    /// In PEM, with the leaf certificate first.
    public var certificateChain: [UInt8]
    /// The private key in PEM, without a passphrase.
    public var privateKey: [UInt8]

    public init(certificateChain: [UInt8], privateKey: [UInt8]) {
        self.certificateChain = certificateChain
        self.privateKey = privateKey
    }
}

/// The TLS settings for incoming connections.
public struct ServerSecurity: Sendable {
    public enum ClientCertificates: Sendable {
        case ignored
        /// A certificate is optional, but must be valid if presented.
        case checked
        case required
    }

    public var identity: TransportIdentity
    public var clientCertificates = ClientCertificates.ignored
    /// The CA certificates, in PEM, that client certificates must chain to.
    public var trusted: [UInt8] = []
    /// Whether connections that do not start with a TLS handshake are accepted as plaintext.
    public var acceptsPlain = false
    /// Called on the connection's loop for each verified client certificate. Returning a fault closes the connection.
    public var objection: Objection?

    public typealias Objection = @Sendable (PeerCertificate, SocketAddress) -> SecurityFault?

    public init(_ identity: TransportIdentity) {
        self.identity = identity
    }
}

/// The TLS settings for outgoing connections.
public struct ClientSecurity: Sendable {
    public enum Verification: Sendable {
        /// The certificate must be valid and match the host.
        case full
        /// The certificate must be valid, but the host is not checked.
        case certificate
        /// Insecure: a man in the middle can read and change everything.
        case none
    }

    /// The name or address that the certificate must match. Nil means the address being connected to.
    public var hostName: String?
    public var verification = Verification.full
    /// The CA certificates, in PEM, that the peer's certificate must chain to. Nil means the system trust store.
    public var trusted: [UInt8]?
    /// The client certificate, presented if the peer requests one.
    public var identity: TransportIdentity?

    public init() {}
}

/// Keys and certificates that a network has validated and prepared. Only that network can use them.
public protocol TransportSecurity: AnyObject, Sendable {
    /// The earliest expiration in the local certificate chain, in seconds since 1970. Nil without a certificate.
    var endSeconds: Int64? { get }

    /// Makes new connections use the settings of `other`, which the same network must have prepared.
    func replace(with other: any TransportSecurity)
}

/// Why TLS could not be set up or a handshake failed.
public enum SecurityFault: Error, Equatable, Sendable {
    /// This network does not support TLS.
    case unavailable
    case malformedCertificate
    case malformedKey
    /// The key is protected by a passphrase.
    case lockedKey
    case malformedTrust
    /// The key does not match the certificate.
    case keyMismatch
    /// The certificate expired at this time, in seconds since 1970.
    case expired(endSeconds: Int64)
    /// The certificate is not valid before this time, in seconds since 1970.
    case notYetValid(beginSeconds: Int64)
    /// TLS could not be set up for another reason.
    case unusable(String)
    /// The peer's certificate does not chain to a trusted CA.
    case untrustedPeer(String)
    /// The peer's certificate does not match the host.
    case wrongHost(String)
    /// The peer's certificate is valid but was rejected.
    case refusedPeer(String)
    /// The peer does not speak TLS, or has no parameters in common with this side.
    case failed(String)
    /// The handshake timed out.
    case lateHandshake
}

extension SecurityFault {
    /// The peer closed the connection during the handshake. This also happens when the peer is killed; if it persists,
    /// the peer does not speak TLS or rejects this side.
    public static let hungUp = Self.failed("the other side hung up during the handshake")
}

extension SecurityFault: CustomStringConvertible {
    /// A clause for use in a longer message.
    public var description: String {
        switch self {
        case .unavailable: "there is no encryption in this program"
        case .malformedCertificate: "the certificate is not in PEM"
        case .malformedKey: "the key is not a private key in PEM"
        case .lockedKey: "the key is protected by a passphrase"
        case .malformedTrust: "the trusted certificates are not in PEM"
        case .keyMismatch: "the key is not that of the certificate"
        case .expired: "the certificate has expired"
        case .notYetValid: "the certificate is not valid yet"
        case .unusable(let reason): reason
        case .untrustedPeer(let reason): "the certificate of the other side is not trusted (\(reason))"
        case .wrongHost(let name): "the certificate of the other side is not made for \(name)"
        case .refusedPeer(let reason): "the certificate of the other side is refused: \(reason)"
        case .failed(let reason): "TLS failed (\(reason))"
        case .lateHandshake: "the TLS handshake was not finished in time"
        }
    }
}
