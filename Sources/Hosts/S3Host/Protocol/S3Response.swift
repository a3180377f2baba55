/// A response that reports success, or an error that the request expects.
struct S3Response: Sendable {
    static let transientCodes: Set<String> = [
        "InternalError", "ServiceUnavailable", "SlowDown", "RequestTimeout", "OperationAborted", "IncompleteBody",
        "BadDigest", "XAmzContentChecksumMismatch", "XAmzContentSHA256Mismatch", "NoSuchUpload", "Throttling",
        "ThrottlingException", "KMS.ThrottlingException", "RequestThrottled", "RequestLimitExceeded",
        "BandwidthLimitExceeded", "TooManyRequestsException",
    ]

    let http: HTTPTransfer.Response
    let errorCode: String?
    private let root: XMLElement?

    init(_ http: HTTPTransfer.Response, to request: S3Request) throws(AttemptFailure) {
        let isSuccess: Bool = (200..<300).contains(http.status)
        let isObject: Bool = isSuccess && request.method == "GET" && request.key != nil
        self.http = http
        self.root = isObject ? nil : XMLElement.parse(http.body)
        // S3 may send 200 before it knows the outcome, and then an error as the body.
        let error: XMLElement? = root?.name == "Error" ? root : nil
        self.errorCode = http.status == 416 ? "InvalidRange" : error?["Code"]
        if isSuccess && error == nil || request.expectedErrors.contains(errorCode ?? "") { return }
        let details: [String?] = ["HTTP \(http.status)", errorCode, error?["Message"]]
        let reason: String = details.compactMap(\.self).joined(separator: ": ")
        throw AttemptFailure(failureKind, reason + (reason.hasSuffix(".") ? "" : ".") + advice)
    }

    static func malformed(lacking part: String) -> AttemptFailure {
        AttemptFailure(.transient, "The response has no valid \(part). Check that backup_s3_endpoint is an S3 API.")
    }

    func document(_ name: String) throws(AttemptFailure) -> XMLElement {
        guard let root, root.name == name else { throw Self.malformed(lacking: name) }
        return root
    }

    /// The bytes of a ranged read. They are fewer than `count` only if the server says that the object ends there.
    func range(_ count: Int, at offset: Int) throws(AttemptFailure) -> [UInt8] {
        if errorCode == "InvalidRange" { return [] }
        if http.status == 200, http.headers["content-range"] == nil, http.headers["etag"] != nil {
            return Array(http.body.dropFirst(offset).prefix(count))
        }
        // bytes FIRST-LAST/TOTAL
        let numbers: [Int] = (http.headers["content-range"] ?? "").split { !$0.isNumber }.compactMap { Int($0) }
        guard numbers.count == 3, numbers[0] == offset, http.body.count == min(count, numbers[2] - offset) else {
            throw Self.malformed(lacking: "Content-Range")
        }
        return http.body
    }

    private var failureKind: AttemptFailure.Kind {
        if errorCode == "ExpiredToken" || errorCode == "TokenRefreshRequired" { return .credentials }
        if Self.transientCodes.contains(errorCode ?? "") { return .transient }
        switch http.status {
        case 501, 507: return .permanent  // not implemented, and storage full
        case 307, 408, 429, 500...: return .transient
        default: return .permanent
        }
    }

    private var advice: String {
        let region: String? = http.headers["x-amz-bucket-region"] ?? root?["Region"]
        switch (errorCode, http.status) {
        case ("AuthorizationHeaderMalformed", _), (_, 300..<400):
            return region.map { " Set backup_s3_region to \($0)." } ?? " Check backup_s3_region and backup_s3_endpoint."
        case ("NoSuchBucket", _): return " Create the bucket first."
        case ("RequestTimeTooSkewed", _): return " Correct the node's clock."
        case ("ExpiredToken", _), (_, 401), (_, 403): return " Check the node's S3 credentials and their permissions."
        case (_, 501): return " If the server does not support CRC-32C, set backup_s3_checksum to md5."
        default: return ""
        }
    }
}
