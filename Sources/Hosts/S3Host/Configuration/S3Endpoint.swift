import Environment

/// Where the requests for one bucket go.
struct S3Endpoint: Sendable {
    enum Style: String {
        case auto, path, virtual
    }

    let bucket: String
    let region: String
    let caFile: String?
    /// The value of the Host header.
    let host: String
    /// The scheme, host and port.
    let origin: String
    let isLoopback: Bool
    /// Without a trailing slash.
    private let bucketPath: String

    /// - Parameter url: nil for Amazon S3. Errors do not quote it, because it may contain a password.
    init(bucket: String, url: String?, region: String, style: Style, caFile: String?) throws(ObjectStoreError) {
        guard region.isAlphanumeric(or: "-_") else {
            throw .refused("The S3 region must be a name such as eu-west-1. Check backup_s3_region.")
        }
        guard bucket.isAlphanumeric(or: ".-_"), !bucket.hasPrefix(".") else {
            throw .refused("\(bucket.debugDescription) is not a valid bucket name.")
        }
        let text: String = url ?? "https://s3.\(region).amazonaws.com\(region.hasPrefix("cn-") ? ".cn" : "")"
        let parts: [Substring] = text.split(separator: "/")
        guard let scheme = ["http://", "https://"].first(where: { text.lowercased().hasPrefix($0) }), parts.count > 1,
            parts[1].isAlphanumeric(or: ".-_:[]"), parts[2...].allSatisfy({ $0.isAlphanumeric(or: ".-_~") })
        else {
            throw .refused(
                "The S3 endpoint must have the form https://host[:port] or http://host[:port], without credentials. "
                    + "Check backup_s3_endpoint.")
        }
        var server: String = parts[1].lowercased()
        let defaultPort: String = scheme == "http://" ? ":80" : ":443"
        if server.hasSuffix(defaultPort) { server.removeLast(defaultPort.count) }
        // Amazon's wildcard certificates do not match a bucket name with dots.
        let isLabel: Bool = bucket.isAlphanumeric(or: "-") && bucket == bucket.lowercased()
        let isVirtual: Bool = style == .virtual || style == .auto && url == nil && isLabel
        self.bucket = bucket
        self.region = region
        self.caFile = caFile
        self.host = isVirtual ? "\(bucket).\(server)" : server
        self.origin = scheme + host
        self.isLoopback = ["localhost:", "127.0.0.1:", "[::1]:"].contains { (server + ":").hasPrefix($0) }
        self.bucketPath = parts[2...].map { "/\($0)" }.joined() + (isVirtual ? "" : "/" + bucket)
    }

    /// The percent-encoded path of an object, or of the bucket.
    func path(of key: String?) throws(AttemptFailure) -> String {
        guard let key else { return bucketPath.isEmpty ? "/" : bucketPath }
        let encoded: String = HTTPText.percentEncoded(key, keepingSlashes: true)
        // Such keys would address the bucket itself or, once the path is normalized, another object.
        let names: [Substring] = encoded.split(separator: "/", omittingEmptySubsequences: false)
        if names.contains(where: { ["", ".", ".."].contains($0) }) {
            throw AttemptFailure(.permanent, "It is not a valid object key.")
        }
        return bucketPath + "/" + encoded
    }
}
