/// The identity in a peer's certificate, after it has been verified against a trusted CA.
public struct PeerCertificate: Equatable, Sendable {
    /// The subject's common name. Modern certificates may have none.
    public var commonName: String?
    /// The subject alternative names that are URIs, such as SPIFFE IDs, in certificate order.
    public var uris: [String]
    /// The validity period, in seconds since 1970.
    public var beginSeconds: Int64
    public var endSeconds: Int64

    public init(commonName: String?, uris: [String], beginSeconds: Int64, endSeconds: Int64) {
        self.commonName = commonName
        self.uris = uris
        self.beginSeconds = beginSeconds
        self.endSeconds = endSeconds
    }
}
