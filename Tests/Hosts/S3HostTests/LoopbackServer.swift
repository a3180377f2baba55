import Environment
import Synchronization

@testable import S3Host

/// An HTTP server that sends scripted replies first, and then behaves like an S3 bucket with pages of two keys.
final class LoopbackServer: Sendable {
    struct Request {
        var method: String
        var key: String
        var query: [String: String] = [:]
        var headers: [String: String] = [:]
        var body: [UInt8] = []
    }

    enum Reply: Sendable {
        case http(Int, String = "", headers: [String: String] = [:])
        /// Sends the text and closes the connection.
        case raw(String)
        /// Carries the request out, and closes the connection in the middle of the response.
        case lost
        case silence(then: @Sendable () -> Void)

        static func error(_ status: Int, _ code: String, _ message: String = "No.") -> Reply {
            .http(status, "<Error><Code>\(code)</Code><Message>\(message)</Message></Error>")
        }
    }

    struct State {
        var script: [Reply] = []
        var requests: [Request] = []
        var connectionCount = 0
        var objects: [String: Request] = [:]
        var uploads: [String: Request] = [:]
    }

    let state = Mutex(State())

    var requests: [Request] { state.withLock { $0.requests } }

    func script(_ replies: [Reply]) { state.withLock { $0.script = replies } }
}

private func response(_ status: Int, _ body: some Collection<UInt8>, _ headers: [String: String] = [:]) -> [UInt8] {
    let lines: String = headers.map { "\($0): \($1)\r\n" }.joined()
    return Array("HTTP/1.1 \(status) X\r\n\(lines)Content-Length: \(body.count)\r\n\r\n".utf8) + Array(body)
}

extension LoopbackServer.State {
    fileprivate mutating func serve(_ request: LoopbackServer.Request) -> [UInt8] {
        if let id = request.query["uploadId"] {
            if uploads[id] == nil { return response(404, "<Error><Code>NoSuchUpload</Code></Error>".utf8) }
            if request.method == "PUT" {
                uploads[id]?.body += request.body
                return response(200, [], ["ETag": "\"part\""])
            }
            let upload = uploads.removeValue(forKey: id)
            if request.method == "POST" { objects[request.key] = upload }
            return response(200, "<CompleteMultipartUploadResult/>".utf8)
        }
        switch request.method {
        case "POST":
            let (id, root) = ("id+/\(requests.count)", "InitiateMultipartUploadResult")
            uploads[id] = request
            return response(200, "<\(root)><UploadId>\(id)</UploadId></\(root)>".utf8)
        case "PUT", "DELETE":
            objects[request.key] = request.method == "PUT" ? request : nil
            return response(200, [], ["ETag": "\"object\""])
        default: return request.key.isEmpty ? list(request.query) : read(request)
        }
    }

    private func read(_ request: LoopbackServer.Request) -> [UInt8] {
        guard let object = objects[request.key] else {
            return response(404, "<Error><Code>NoSuchKey</Code></Error>".utf8)
        }
        let range: [Int] = (request.headers["range"] ?? "").split { !$0.isNumber }.compactMap { Int($0) }
        let last: Int = min(range[1], object.body.count - 1)
        if range[0] > last { return response(416, []) }
        var headers = object.headers.filter { $0.key.hasPrefix("x-amz-meta-") }
        headers["Content-Range"] = "bytes \(range[0])-\(last)/\(object.body.count)"
        return response(206, object.body[range[0]...last], headers)
    }

    private func list(_ query: [String: String]) -> [UInt8] {
        let (prefix, after) = (query["prefix"] ?? "", query["continuation-token"] ?? "")
        let keys: [String] = objects.keys.sorted().filter { $0.hasPrefix(prefix) && $0 > after }
        var text = "<EncodingType>url</EncodingType><IsTruncated>\(keys.count > 2)</IsTruncated>"
        if keys.count > 2 { text += "<NextContinuationToken>\(XMLElement.escaped(keys[1]))</NextContinuationToken>" }
        for key in keys.prefix(2) {
            let encoded: String = HTTPText.percentEncoded(key).replacing("%20", with: "+")
            text += "<Contents><Key>\(encoded)</Key><Size>\(objects[key]?.body.count ?? 0)</Size></Contents>"
        }
        return response(200, "<?xml version=\"1.0\"?>\n<ListBucketResult xmlns=\"a/b\">\(text)</ListBucketResult>".utf8)
    }
}

final class LoopbackConnection: ConnectionHandler {
    private let server: LoopbackServer
    private var connection: (any Connection)?
    private var pending: LoopbackServer.Request?

    init(_ server: LoopbackServer) { self.server = server }

    func opened(_ connection: any Connection) {
        self.connection = connection
        server.state.withLock { $0.connectionCount += 1 }
    }

    func received(_ bytes: UnsafeRawBufferPointer) -> Int {
        var start = 0
        if pending == nil {
            guard let blank = bytes.firstRange(of: "\r\n\r\n".utf8) else { return 0 }
            pending = Self.parse(String(decoding: bytes[..<blank.lowerBound], as: UTF8.self))
            start = blank.upperBound
            if pending?.headers["expect"] != nil { send(Array("HTTP/1.1 100 Continue\r\n\r\n".utf8)) }
        }
        pending?.body += UnsafeRawBufferPointer(rebasing: bytes[start...]).bindMemory(to: UInt8.self)
        if let request = pending, request.body.count == Int(request.headers["content-length"] ?? "0") {
            pending = nil
            answer(request)
        }
        return bytes.count
    }

    func receiveCompleted() {}
    func drained() {}
    func inputEnded() -> Bool { false }
    func closed(_ error: NetworkError?) { connection = nil }

    private func answer(_ request: LoopbackServer.Request) {
        let reply: LoopbackServer.Reply? = server.state.withLock {
            $0.requests.append(request)
            return $0.script.isEmpty ? nil : $0.script.removeFirst()
        }
        switch reply {
        case nil: return send(server.state.withLock { $0.serve(request) })
        case .http(let status, let body, let headers): return send(response(status, body.utf8, headers))
        case .silence(let then): return then()
        case .raw(let text): send(Array(text.utf8))
        case .lost: send(server.state.withLock { $0.serve(request) }.dropLast())
        }
        connection?.close()
    }

    private func send(_ bytes: [UInt8]) { bytes.withUnsafeBytes { connection?.send(pieces: [$0]) } }

    private static func parse(_ head: String) -> LoopbackServer.Request {
        let lines = head.split(whereSeparator: \.isNewline)
        let words = lines[0].split(separator: " ")
        let target = words[1].split { $0 == "?" || $0 == "&" }
        let key: String = HTTPText.formDecoded(String(target[0].dropFirst("/bucket/".count))) ?? ""
        var request = LoopbackServer.Request(method: String(words[0]), key: key)
        for pair in target.dropFirst().map({ $0.split(separator: "=", omittingEmptySubsequences: false) }) {
            request.query[String(pair[0])] = HTTPText.formDecoded(String(pair[1]))
        }
        for pair in lines.dropFirst().map({ $0.split(separator: ":", maxSplits: 1) }) {
            request.headers[pair[0].lowercased()] = pair[1].trimmed
        }
        return request
    }
}
