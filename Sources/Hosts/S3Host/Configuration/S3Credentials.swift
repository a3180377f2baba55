import Environment

/// An access key, whose parts all come from one source.
struct S3Credentials: Hashable, Sendable {
    let accessKeyID: String
    let secretAccessKey: String
    let sessionToken: String?

    /// Returns nil if the source has no part of a key.
    ///
    /// - Parameter value: looks up `access_key_id`, `secret_access_key` or `session_token`.
    init?(in source: String, _ value: (String) -> String?) throws(ObjectStoreError) {
        let (key, secret): (String?, String?) = (value("access_key_id"), value("secret_access_key"))
        let token: String? = value("session_token")
        if key == nil, secret == nil, token == nil { return nil }
        guard let key, let secret else {
            throw .refused("The \(key == nil ? "access key ID" : "secret access key") is missing in \(source).")
        }
        // The key ID and the token are sent in HTTP headers.
        guard (key + (token ?? "")).utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F }) else {
            throw .refused("The access key ID and session token in \(source) must be ASCII without white space.")
        }
        (accessKeyID, secretAccessKey, sessionToken) = (key, secret, token)
    }

    /// Removes the credentials from a server's message, which may quote the request.
    func redacted(_ text: String) -> String {
        [accessKeyID, secretAccessKey, sessionToken].compactMap(\.self).sorted { $0.count > $1.count }
            .reduce(text) { $0.replacing($1, with: "*******") }
    }
}
