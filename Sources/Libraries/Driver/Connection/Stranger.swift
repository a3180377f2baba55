/// A protocol other than CQL, recognized by the first byte that the server sends.
enum Stranger: CustomStringConvertible {
    case encrypted
    case web

    /// - Returns: nil if the byte may come from a CQL server with another version.
    init?(firstByte: UInt8) {
        switch firstByte {
        // A TLS alert (RFC 8446, 5.1).
        case 0x15: self = .encrypted
        // HTTP, as on the admin port.
        case UInt8(ascii: "H"): self = .web
        default: return nil
        }
    }

    /// A clause for use in a longer message.
    var description: String {
        switch self {
        case .encrypted: "the port requires TLS"
        case .web: "the port speaks HTTP and not CQL: use the native transport port"
        }
    }
}
