import Primitives
import SystemHost

/// AWS Signature Version 4 in the Authorization header (Amazon S3 API Reference, "Authenticating Requests").
struct SignatureV4 {
    let credentials: S3Credentials
    let region: String
    let wallSeconds: Int64

    /// Returns the request's headers and those of its signature. All of them are signed.
    ///
    /// - Parameter path: percent-encoded, as it is sent.
    func headers(for request: S3Request, host: String, path: String) -> [String: String] {
        let timestamp: String = UTCTimestamp.basic(wallSeconds: wallSeconds)
        let payloadHash: String =
            if case .payload = request.body { "UNSIGNED-PAYLOAD" } else { Self.hash(request.body?.bytes ?? []) }
        var headers: [String: String] = request.headers
        headers["host"] = host
        headers["x-amz-date"] = timestamp
        headers["x-amz-content-sha256"] = payloadHash
        headers["x-amz-security-token"] = credentials.sessionToken
        let names: String = headers.keys.sorted().joined(separator: ";")
        let lines: String = headers.sorted { $0.key < $1.key }.map { "\($0.key):\($0.value)\n" }.joined()
        let canonical: String = [request.method, path, request.canonicalQuery, lines, names, payloadHash]
            .joined(separator: "\n")
        let scopeParts: [String] = [String(timestamp.prefix(8)), region, "s3", "aws4_request"]
        let scope: String = scopeParts.joined(separator: "/")
        let key: [UInt8] = scopeParts.reduce(Array("AWS4\(credentials.secretAccessKey)".utf8), Self.hmac)
        let signature: [UInt8] = Self.hmac(
            key, "AWS4-HMAC-SHA256\n\(timestamp)\n\(scope)\n\(Self.hash(Array(canonical.utf8)))")
        headers["authorization"] =
            "AWS4-HMAC-SHA256 Credential=\(credentials.accessKeyID)/\(scope), SignedHeaders=\(names), "
            + "Signature=\(Self.hexadecimal(signature))"
        return headers
    }

    /// HMAC-SHA-256 (RFC 2104).
    static func hmac(_ key: [UInt8], _ message: String) -> [UInt8] {
        var block: [UInt8] = key.count > 64 ? SHA2.digest256(key) : key
        block += [UInt8](repeating: 0, count: 64 - block.count)
        let inner: [UInt8] = SHA2.digest256(block.map { $0 ^ 0x36 } + Array(message.utf8))
        return SHA2.digest256(block.map { $0 ^ 0x5C } + inner)
    }

    private static func hash(_ bytes: [UInt8]) -> String { hexadecimal(SHA2.digest256(bytes)) }

    private static func hexadecimal(_ bytes: [UInt8]) -> String {
        bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }
}
