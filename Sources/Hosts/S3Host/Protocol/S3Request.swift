/// A call of the S3 API on one bucket, before it is addressed and signed.
struct S3Request: Sendable {
    enum Body: Sendable {
        /// Covered by the signature.
        case document([UInt8])
        /// Covered by a signed checksum header, which costs far less than SHA-256.
        case payload([UInt8])

        var bytes: [UInt8] {
            switch self {
            case .document(let bytes), .payload(let bytes): bytes
            }
        }
    }

    let method: String
    /// Nil for the bucket itself.
    let key: String?
    var query: [String: String] = [:]
    /// The request headers, keyed by lowercase name.
    var headers: [String: String] = [:]
    var body: Body?
    var responseByteLimit: Int = 1 << 20
    var stallTimeout: Duration = .seconds(30)
    /// The error codes that the caller handles.
    var expectedErrors: [String] = []

    var canonicalQuery: String {
        query.sorted { $0.key < $1.key }.map { "\($0.key)=\(HTTPText.percentEncoded($0.value))" }.joined(separator: "&")
    }
}
