/// A protocol other than CQL, recognized by the first byte that the server sends.
enum ForeignProtocol: CustomStringConvertible {
    case tls
    case http

    /// - Returns: nil if the byte may come from a CQL server with another version.
    init?(firstByte: UInt8) {
        switch firstByte {
        // A TLS alert (RFC 8446, 5.1).
        case 0x15: self = .tls
        // HTTP, as on the admin port.
        case UInt8(ascii: "H"): self = .http
        default: return nil
        }
    }

    /// A clause for use in a longer message.
    var description: String {
        switch self {
        case .tls: "the port requires TLS"
        case .http: "the port speaks HTTP and not CQL: use the native transport port"
        }
    }
}
