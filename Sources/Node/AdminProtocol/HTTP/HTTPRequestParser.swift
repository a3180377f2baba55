/// Parses requests from the start of a client's buffered bytes. A pure value: the same bytes give the same result.
package struct HTTPRequestParser: Sendable {
    package enum Outcome: Equatable, Sendable {
        /// More bytes are needed.
        case incomplete
        /// A request and the number of bytes that it occupies.
        case request(HTTPRequest, byteCount: Int)
        /// The request is rejected, and no later request can be parsed. The server must send this response and close
        /// the connection.
        case refused(status: Int, reason: String)
    }

    package var maximumHeadByteCount = 8 << 10
    package var maximumBodyByteCount = 64 << 10

    package init() {}

    package func next(_ bytes: UnsafeRawBufferPointer) -> Outcome {
        do throws(HTTPHead.Fault) {
            let head = try HTTPHead(bytes, limit: maximumHeadByteCount)
            return try request(head, bytes)
        } catch {
            switch error {
            case .incomplete:
                if HTTPRequestParser.isPossibleRequestStart(bytes) { return .incomplete }
                return .refused(status: 400, reason: "This port expects HTTP.")
            case .tooLong: return .refused(status: 431, reason: "The request headers are too long.")
            case .malformed(let reason): return .refused(status: 400, reason: reason)
            }
        }
    }

    /// Whether the bytes can be the start of a request. A client of another protocol, such as JMX, would otherwise hang
    /// waiting for a response.
    private static func isPossibleRequestStart(_ bytes: UnsafeRawBufferPointer) -> Bool {
        for (index, byte) in bytes.prefix(maximumMethodByteCount).enumerated() {
            if byte == 0x20 { return index > 0 }
            guard HTTPHead.isTokenByte(byte) else { return false }
        }
        return bytes.count < maximumMethodByteCount
    }

    private static let maximumMethodByteCount: Int = 24

    private func request(_ head: HTTPHead, _ bytes: UnsafeRawBufferPointer) throws(HTTPHead.Fault) -> Outcome {
        let parts: [ArraySlice<UInt8>] = head.firstLine.split(
            separator: 0x20, maxSplits: 3, omittingEmptySubsequences: false)
        guard parts.count == 3, !parts[0].isEmpty, parts[0].allSatisfy(HTTPHead.isTokenByte) else {
            throw .malformed("The first line is not METHOD TARGET VERSION.")
        }
        let version = String(decoding: parts[2], as: UTF8.self)
        guard version.hasPrefix("HTTP/1.") else {
            return .refused(status: 505, reason: "Only HTTP/1.1 and HTTP/1.0 are supported.")
        }
        if head.header("transfer-encoding") != nil {
            return .refused(status: 501, reason: "Bodies must have a Content-Length.")
        }
        let bodyByteCount: Int = try head.bodyByteCount() ?? 0
        guard let target = Target(parts[1]) else { throw .malformed("The target is malformed.") }
        let isForm: Bool = FormBody.isAccepted(at: target.path, contentType: head.header("content-type"))
        guard bodyByteCount <= (isForm ? FormBody.maximumByteCount : maximumBodyByteCount) else {
            return .refused(status: 413, reason: "The request body is too long.")
        }
        let end: Int = head.byteCount + bodyByteCount
        guard bytes.count >= end else { return .incomplete }
        let connection: String = (head.header("connection") ?? "").lowercased()
        var request: HTTPRequest = HTTPRequest(
            method: String(decoding: parts[0], as: UTF8.self), path: target.path, query: target.query,
            headers: head.headers, body: [UInt8](bytes[head.byteCount..<end]),
            keepsConnection: version == "HTTP/1.0" ? connection == "keep-alive" : connection != "close")
        // curl gives every body this content type, even `{}`.
        if isForm, request.body.contains(UInt8(ascii: "=")) {
            guard request.body.count(where: { $0 == UInt8(ascii: "&") }) < FormBody.maximumParameterCount else {
                return .refused(status: 413, reason: "The request body has too many parameters.")
            }
            guard let form = Target.parameters(request.body[...]) else { throw .malformed("The body is malformed.") }
            (request.query, request.body) = (target.query + form, [])
        }
        return .request(request, byteCount: end)
    }

    /// The path and the query of a request (RFC 9112, section 3.2.1).
    private struct Target {
        let path: String
        let query: [HTTPRequest.Parameter]

        init?(_ bytes: ArraySlice<UInt8>) {
            guard bytes.first == UInt8(ascii: "/") else { return nil }
            let parts: [ArraySlice<UInt8>] = bytes.split(
                separator: UInt8(ascii: "?"), maxSplits: 1, omittingEmptySubsequences: false)
            guard let path = PercentEncoding.decoded(parts[0], plusIsSpace: false) else { return nil }
            guard let query = Target.parameters(parts.count == 2 ? parts[1] : []) else { return nil }
            self.path = path
            self.query = query
        }

        static func parameters(_ bytes: ArraySlice<UInt8>) -> [HTTPRequest.Parameter]? {
            var query: [HTTPRequest.Parameter] = []
            for pair in bytes.split(separator: UInt8(ascii: "&")) {
                let halves: [ArraySlice<UInt8>] = pair.split(
                    separator: UInt8(ascii: "="), maxSplits: 1, omittingEmptySubsequences: false)
                guard let name = PercentEncoding.decoded(halves[0], plusIsSpace: true),
                    let value = PercentEncoding.decoded(halves.count == 2 ? halves[1] : [], plusIsSpace: true)
                else { return nil }
                query.append(HTTPRequest.Parameter(name, value))
            }
            return query
        }
    }
}
