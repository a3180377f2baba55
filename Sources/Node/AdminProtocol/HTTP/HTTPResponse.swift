/// An HTTP/1.1 response.
package struct HTTPResponse: Equatable, Sendable {
    package var status: Int
    package var contentType: String
    package var body: [UInt8]
    /// The methods for the Allow header of a 405 response.
    package var allowed: [String]
    /// Whether the response requests Basic authentication.
    package var asksForPassword = false
    /// Whether the body is a web page. It may then neither load external resources nor be embedded in a frame.
    package var isPage = false
    /// The Retry-After of a received response, if it is a number.
    package var retryAfterSeconds: Int?

    package init(status: Int, contentType: String = "application/json", body: [UInt8] = [], allowed: [String] = []) {
        self.status = status
        self.contentType = contentType
        self.body = body
        self.allowed = allowed
    }

    /// - Parameter hasBody: false for a response to HEAD, which describes the body without including it.
    package func bytes(keepsConnection: Bool, hasBody: Bool = true) -> [UInt8] {
        head(keepsConnection: keepsConnection) + (hasBody ? body : [])
    }

    /// Serializes the status line and headers.
    package func head(keepsConnection: Bool) -> [UInt8] {
        var head = "HTTP/1.1 \(status) \(HTTPResponse.reason(status))\r\n"
        head += "Content-Type: \(contentType)\r\nContent-Length: \(body.count)\r\nCache-Control: no-store\r\n"
        if isPage {
            head +=
                "Content-Security-Policy: default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; "
            head += "connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'\r\n"
            head += "X-Content-Type-Options: nosniff\r\nReferrer-Policy: no-referrer\r\n"
        }
        if asksForPassword { head += "WWW-Authenticate: Basic realm=\"martlet\", charset=\"UTF-8\"\r\n" }
        if !allowed.isEmpty { head += "Allow: \(allowed.joined(separator: ", "))\r\n" }
        if !keepsConnection { head += "Connection: close\r\n" }
        return Array((head + "\r\n").utf8)
    }

    /// Returns the head of a streamed response, whose body ends when the connection closes.
    package static func streamHead(contentType: String) -> [UInt8] {
        Array(
            ("HTTP/1.1 200 OK\r\nContent-Type: \(contentType)\r\nCache-Control: no-store\r\n"
                + "Connection: close\r\n\r\n").utf8)
    }

    /// The content type of a response with one JSON value per line.
    package static let lineStreamType = "application/x-ndjson"

    private static func reason(_ status: Int) -> String {
        switch status {
        case 200: "OK"
        case 400: "Bad Request"
        case 401: "Unauthorized"
        case 403: "Forbidden"
        case 404: "Not Found"
        case 405: "Method Not Allowed"
        case 408: "Request Timeout"
        case 409: "Conflict"
        case 413: "Content Too Large"
        case 421: "Misdirected Request"
        case 431: "Request Header Fields Too Large"
        case 500: "Internal Server Error"
        case 501: "Not Implemented"
        case 503: "Service Unavailable"
        case 505: "HTTP Version Not Supported"
        default: "Unknown"
        }
    }
}

/// Parses the single response of a connection.
package struct HTTPResponseParser: Sendable {
    package enum Outcome: Equatable, Sendable {
        case incomplete
        case response(HTTPResponse)
        case malformed(String)
        /// There was no response, or only the TLS alert that a plaintext client gets.
        case noResponse
    }

    package var maximumHeadByteCount = 16 << 10
    package var maximumBodyByteCount = 64 << 20

    package init() {}

    /// - Parameter isAtEnd: whether the server has closed its side, which ends a body of unknown length.
    package func next(_ bytes: UnsafeRawBufferPointer, isAtEnd: Bool = false) -> Outcome {
        // A TLS alert starts with its record type and the major version.
        if isAtEnd && bytes.isEmpty || bytes.starts(with: [0x15, 0x03]) { return .noResponse }
        let head: HTTPHead
        let length: Int?
        do throws(HTTPHead.Fault) {
            head = try HTTPHead(bytes, limit: maximumHeadByteCount)
            length = try head.bodyByteCount()
        } catch {
            switch error {
            case .incomplete: return isAtEnd ? .malformed("The response is truncated.") : .incomplete
            case .tooLong: return .malformed("The response headers are too long.")
            case .malformed(let reason): return .malformed(reason)
            }
        }
        let parts: [ArraySlice<UInt8>] = head.firstLine.split(separator: 0x20, maxSplits: 2)
        guard parts.count >= 2, String(decoding: parts[0], as: UTF8.self).hasPrefix("HTTP/1."),
            let status = Int(String(decoding: parts[1], as: UTF8.self)), (100...599).contains(status)
        else { return .malformed("The response is not HTTP.") }
        let receivedByteCount: Int = bytes.count - head.byteCount
        guard (length ?? receivedByteCount) <= maximumBodyByteCount else {
            return .malformed("The response is too long.")
        }
        if let length, receivedByteCount < length {
            return isAtEnd ? .malformed("The response is truncated.") : .incomplete
        }
        if length == nil, !isAtEnd { return .incomplete }
        let end: Int = head.byteCount + (length ?? receivedByteCount)
        var response = HTTPResponse(
            status: status, contentType: head.header("content-type") ?? "",
            body: [UInt8](bytes[head.byteCount..<end]))
        response.retryAfterSeconds = head.header("retry-after").flatMap { Int($0) }
        return .response(response)
    }
}
