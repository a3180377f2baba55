/// Parameters in a request body, for a list of directories that is too long for a query string.
///
/// The parser appends them to the query, so the route and the audit log treat both forms alike.
package enum FormBody {
    package static let maximumByteCount: Int = 1 << 20
    /// A parsed parameter takes far more memory than its shortest encoding.
    package static let maximumParameterCount: Int = 16 << 10
    /// Leaves room for the other headers.
    package static let maximumQueryByteCount: Int = 6 << 10
    private static let contentType: String = "application/x-www-form-urlencoded"
    private static let path: String = "/import"

    static func isAccepted(at path: String, contentType: String?) -> Bool {
        path == Self.path && contentType?.lowercased().hasPrefix(Self.contentType) == true
    }

    /// Moves a long query into the body, if the route accepts that.
    static func moveLongQuery(of request: inout HTTPRequest) throws(AdminClientError) {
        guard request.path == path else { return }
        let body: [UInt8] = Array(PercentEncoding.encodedQuery(request.query).utf8)
        guard body.count > maximumQueryByteCount else { return }
        guard body.count <= maximumByteCount else {
            throw .invalid(
                "The list of directories exceeds \(maximumByteCount >> 20) MiB. Name a directory that contains them.")
        }
        request.headers.append(HTTPRequest.Parameter("Content-Type", contentType))
        (request.query, request.body) = ([], body)
    }

    /// Whether a node of release 1.20 or earlier has rejected the body. It has then started nothing.
    package static func isUnsupported(_ error: AdminClientError) -> Bool {
        guard case .invalid(let reason) = error else { return false }
        return reason.hasPrefix("\(path) takes no request body") || reason == "The request body is too long."
    }
}
