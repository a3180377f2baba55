import DataModel
import Environment
import Primitives

/// One request and its response, which is either a single message or a stream of lines until the connection closes.
///
/// `Sendable` is unchecked because all mutation happens on the connection's loop.
final class AdminExchange: ConnectionHandler, @unchecked Sendable {
    enum Outcome: Sendable {
        case response(HTTPResponse)
        /// A streamed response has ended. Its lines were passed to `onLine`.
        case ended
        case timedOut
        case noResponse
        case malformed(String)
    }

    private let request: [UInt8]
    private let loop: any Loop
    private let idleTimeout: Duration
    /// Called with each line, and returns whether to continue. Nil if the response is a single message.
    private let onLine: (@Sendable (JSONValue) -> Bool)?
    private var buffer: [UInt8] = []
    private var isStreaming = false
    private var connection: (any Connection)?
    private var outcome: Outcome?
    private var continuation: UnsafeContinuation<Outcome, Never>?
    private var timer: (any LoopTimer)?

    private static let maximumLineByteCount = 64 << 20

    init(
        _ request: [UInt8], on loop: any Loop, idleTimeout: Duration, onLine: (@Sendable (JSONValue) -> Bool)?
    ) {
        self.request = request
        self.loop = loop
        self.idleTimeout = idleTimeout
        self.onLine = onLine
    }

    func wait(_ continuation: UnsafeContinuation<Outcome, Never>) {
        if let outcome { return continuation.resume(returning: outcome) }
        self.continuation = continuation
        startTimer()
    }

    private func startTimer() {
        timer?.cancel()
        timer = loop.schedule(after: idleTimeout) { [weak self] in self?.finish(.timedOut) }
    }

    private func finish(_ outcome: Outcome) {
        guard self.outcome == nil else { return }
        self.outcome = outcome
        timer?.cancel()
        connection?.close()
        continuation?.resume(returning: outcome)
        continuation = nil
    }

    func opened(_ connection: any Connection) {
        self.connection = connection
        var writer = ByteWriter()
        writer.write(request)
        connection.send(&writer)
    }

    func received(_ bytes: UnsafeRawBufferPointer) -> Int {
        buffer += bytes
        startTimer()
        parseResponse(isAtEnd: false)
        return bytes.count
    }

    func receiveCompleted() {}

    func drained() {}

    func closed(_ error: NetworkError?) {
        parseResponse(isAtEnd: true)
        connection = nil
        finish(isStreaming ? .ended : .malformed("The response is truncated."))
    }

    private func parseResponse(isAtEnd: Bool) {
        guard outcome == nil else { return }
        if isStreaming { return consumeLines() }
        if onLine != nil, let head = buffer.withUnsafeBytes({ try? HTTPHead($0, limit: 16 << 10) }),
            head.header("content-type") == HTTPResponse.lineStreamType
        {
            isStreaming = true
            buffer.removeFirst(head.byteCount)
            return consumeLines()
        }
        let next: HTTPResponseParser.Outcome = buffer.withUnsafeBytes {
            HTTPResponseParser().next($0, isAtEnd: isAtEnd)
        }
        switch next {
        case .incomplete: break
        case .response(let response): finish(.response(response))
        case .noResponse: finish(.noResponse)
        case .malformed(let reason): finish(.malformed(reason))
        }
    }

    private func consumeLines() {
        while let end = buffer.firstIndex(of: 0x0A) {
            let line = String(decoding: buffer[..<end], as: UTF8.self)
            buffer.removeFirst(end + 1)
            guard let json = try? JSONValue(parsing: line) else {
                return finish(.malformed("A line of the response is not JSON."))
            }
            if let onLine, !onLine(json) { return finish(.ended) }
        }
        if buffer.count > AdminExchange.maximumLineByteCount {
            finish(.malformed("A line of the response is too long."))
        }
    }
}
