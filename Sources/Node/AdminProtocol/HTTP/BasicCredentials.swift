import Primitives

/// HTTP Basic authentication (RFC 7617).
package enum BasicCredentials {
    package static func header(_ credentials: AdminClient.Credentials) -> String {
        "Basic " + Base64.encode(Array("\(credentials.user):\(credentials.password)".utf8))
    }

    /// Parses an Authorization header. Returns nil if it is not valid Basic authentication.
    package static func parse(_ header: String) -> (user: String, password: String)? {
        guard header.lowercased().hasPrefix("basic ") else { return nil }
        let text: Substring = header.dropFirst(6).drop { $0 == " " }
        guard text.utf8.count <= 4_096, let bytes = Base64.decode(text),
            let plain = String(validating: bytes, as: UTF8.self),
            let colon = plain.utf8.firstIndex(of: UInt8(ascii: ":"))
        else { return nil }
        return (String(plain[..<colon]), String(plain[plain.utf8.index(after: colon)...]))
    }
}
