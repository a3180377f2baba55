package import CQL
package import Environment
package import Primitives

/// One message from a server.
package struct WireResponse: Sendable {
    package let header: FrameHeader
    package let body: [UInt8]

    package var stream: Int16 { header.stream }

    package func decoded() throws -> Response { try Response.decode(header, body.span.bytes).response }

    /// The optional fields that precede the message body.
    package func prefix() throws -> ResponsePrefix { try Response.decode(header, body.span.bytes).prefix }

    /// Returns the rows of a result, or no rows for other responses.
    package func rows() throws -> [[[UInt8]?]] {
        guard case .rows(let rows) = try decoded() else { return [] }
        return rows.rows(in: body.span.bytes)
    }

    /// The error, or nil if the response is not an error.
    package var error: CQLError? {
        guard case .error(let error)? = try? decoded() else { return nil }
        return error
    }
}

/// A raw protocol client that controls every byte, for sending coalesced, fragmented or malformed messages.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class WireClient: ConnectionHandler, @unchecked Sendable {
    package struct Closed: Error {}
    package struct NotStarted: Error {
        package let answer: WireResponse
    }

    package let version: ProtocolVersion
    /// All received messages in order, including events.
    package private(set) var responses: [WireResponse] = []
    package private(set) var isClosed = false
    /// The reason that the received bytes could not be parsed, or nil if they could.
    package private(set) var parseError: String?
    private let loop: any Loop
    private var connection: (any Connection)?
    private var splitter = FrameSplitter(side: .client, limits: .client)
    private var frames: FrameWriter
    private var waiters: [(isDone: () -> Bool, continuation: UnsafeContinuation<Void, Never>)] = []
    private var nextResponseIndex = 0

    private init(version: ProtocolVersion, loop: any Loop) {
        self.version = version
        self.loop = loop
        self.frames = FrameWriter(version: version)
    }

    static func open(to address: SocketAddress, version: ProtocolVersion, host: Host) async throws -> WireClient {
        let client = WireClient(version: version, loop: host.loops[0])
        _ = try await host.network.connect(to: address, on: host.loops[0], timeout: .seconds(5)) { client }
        return client
    }

    // MARK: Sending

    /// Sends STARTUP and waits for READY.
    package func start(compression: Compression = .none, options: [String: String] = [:]) async throws {
        send(message(.startup, stream: 0) { $0.writeStartup(compression: compression, options: options) })
        let answer: WireResponse = try await next()
        guard answer.header.opcode == .ready else { throw NotStarted(answer: answer) }
        splitter.startFraming(version: version, compression: compression)
        frames.startFraming(version: version, compression: compression)
    }

    /// Encodes a single message in the connection's framing.
    package func message(
        _ opcode: Opcode, stream: Int16, flags: FrameFlags = [], _ body: (inout ByteWriter) -> Void = { _ in }
    ) -> [UInt8] {
        var output = ByteWriter()
        frames.begin(opcode, stream: stream, flags: flags, into: &output)
        body(&output)
        frames.end(in: &output)
        frames.finish(&output)
        return output.array()
    }

    package typealias MessageWriter = (Opcode, Int16, FrameFlags, (inout ByteWriter) -> Void) -> Void

    /// Encodes messages that are sent together. In protocol v5 they share segments.
    package func messages(_ write: (MessageWriter) -> Void) -> [UInt8] {
        var output = ByteWriter()
        write { opcode, stream, flags, body in
            frames.begin(opcode, stream: stream, flags: flags, into: &output)
            body(&output)
            frames.end(in: &output)
        }
        frames.finish(&output)
        return output.array()
    }

    /// Sends bytes in a single write.
    package func send(_ bytes: [UInt8]) {
        loop.execute { [self] in
            var writer = ByteWriter()
            writer.write(bytes)
            connection?.send(&writer)
        }
    }

    /// Sends a query and waits for its response, which must be the next message.
    package func query(_ text: String, stream: Int16 = 0, options: QueryOptions = QueryOptions()) async throws
        -> WireResponse
    {
        let version: ProtocolVersion = self.version
        send(message(.query, stream: stream) { $0.writeQuery(text, options: options, version: version) })
        return try await next()
    }

    package func prepare(_ text: String) async throws -> PreparedResult {
        let version: ProtocolVersion = self.version
        send(message(.prepare, stream: 0) { $0.writePrepare(text, version: version) })
        let answer: WireResponse = try await next()
        guard case .prepared(let result) = try answer.decoded() else { throw NotStarted(answer: answer) }
        return result
    }

    /// Half-closes the connection: stops sending and continues reading.
    package func endSending() {
        loop.execute { [self] in connection?.endSending() }
    }

    package func close() {
        loop.execute { [self] in connection?.close() }
    }

    /// Pauses or resumes reading from the server.
    package func pause(_ isPaused: Bool) {
        loop.execute { [self] in
            if isPaused { connection?.pauseReading() } else { connection?.resumeReading() }
        }
    }

    /// The number of bytes that the server has not accepted yet.
    package var unsentByteCount: Int { connection?.unsentByteCount ?? 0 }

    // MARK: Waiting

    /// Returns the next response.
    ///
    /// - Throws: `Closed` if the connection closes first.
    package func next() async throws -> WireResponse {
        try await next(1)[0]
    }

    /// Returns the next `count` responses.
    ///
    /// - Throws: `Closed` if the connection closes first.
    package func next(_ count: Int) async throws -> [WireResponse] {
        let end: Int = nextResponseIndex + count
        await wait { [unowned self] in responses.count >= end || isClosed }
        guard responses.count >= end else { throw Closed() }
        defer { nextResponseIndex = end }
        return Array(responses[nextResponseIndex..<end])
    }

    package func waitUntilClosed() async {
        await wait { [unowned self] in isClosed }
    }

    private func wait(until isDone: @escaping () -> Bool) async {
        if isDone() { return }
        await withUnsafeContinuation { waiters.append((isDone, $0)) }
    }

    private func wake() {
        let done = waiters.filter { $0.isDone() }
        waiters.removeAll { $0.isDone() }
        for entry in done { entry.continuation.resume() }
    }

    // MARK: ConnectionHandler

    package func opened(_ connection: any Connection) {
        self.connection = connection
    }

    package func received(_ bytes: UnsafeRawBufferPointer) -> Int {
        var used = 0
        while parseError == nil {
            switch splitter.next(UnsafeRawBufferPointer(rebasing: bytes[used...])) {
            case .envelope(let envelope, let consumed):
                responses.append(WireResponse(header: envelope.header, body: [UInt8](envelope.body)))
                used += consumed
            case .needMore(let consumed): return used + consumed
            case .rejected(let fault, _, _), .broken(let fault, _): parseError = fault.error.message
            case .unsupportedVersion(let server): parseError = "an answer of version \(server.number)"
            }
            // The framing changes after READY. `start` switches it before any further request is sent.
            wake()
        }
        return bytes.count
    }

    package func receiveCompleted() {
        wake()
    }

    package func drained() {}

    package func closed(_ error: NetworkError?) {
        isClosed = true
        connection = nil
        wake()
    }
}
