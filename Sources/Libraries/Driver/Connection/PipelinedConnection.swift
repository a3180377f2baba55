public import CQL
public import Environment
public import Primitives

/// A low-level connection that pipelines many requests with minimal overhead.
///
/// Requests are appended to one output buffer, which `flush` sends. Responses go to the handler in arrival order. Once
/// connected, it starts no task, stores no closure and allocates nothing per request. `CQLConnection` adds an `async`
/// interface on top of it.
///
/// `Sendable` is unchecked because all state is accessed only on `loop`. The network calls it there, and so must every
/// other caller.
public final class PipelinedConnection: ConnectionHandler, @unchecked Sendable {
    enum Outcome {
        case ready
        case versionRefused(message: String)
        case failed(any Error)
    }

    /// The loop on which all methods must be called.
    public let loop: any Loop
    /// The server's address.
    public let address: SocketAddress
    /// The negotiated protocol version.
    public let version: ProtocolVersion
    private let options: ConnectionOptions
    private let makeHandler: @Sendable (PipelinedConnection) -> any ResponseHandler
    private var connection: (any Connection)?
    private var handler: (any ResponseHandler)?
    private var splitter = FrameSplitter(side: .client, limits: .client)
    private var frames: FrameWriter
    private var output = ByteWriter(capacity: 16 * 1_024)
    private var streams: StreamPool
    private var handshake: Handshake?
    private var handshakeTimer: (any LoopTimer)?
    private var outcome: Outcome?
    private var waiting: UnsafeContinuation<Outcome, Never>?
    private var failure: ClientError?

    private init(
        address: SocketAddress, loop: any Loop, version: ProtocolVersion, options: ConnectionOptions,
        credentials: Credentials?, makeHandler: @escaping @Sendable (PipelinedConnection) -> any ResponseHandler
    ) {
        self.address = address
        self.loop = loop
        self.version = version
        self.options = options
        self.makeHandler = makeHandler
        self.frames = FrameWriter(version: version)
        self.streams = StreamPool(limit: options.inFlightLimit)
        self.handshake = Handshake(credentials: credentials)
    }

    /// Connects, negotiates a version (newest first) and authenticates.
    ///
    /// - Parameter makeHandler: runs once on `loop`, when requests can be sent.
    /// - Throws: a `ClientError`, the `CQLError` with which the server rejects the connection, or the error of
    ///   `credentialSource`.
    public static func connect(
        to address: SocketAddress, on loop: any Loop, network: any Network,
        options: ConnectionOptions = ConnectionOptions(),
        makeHandler: @escaping @Sendable (PipelinedConnection) -> any ResponseHandler
    ) async throws -> PipelinedConnection {
        let credentials: Credentials? = try await options.credentialSource?() ?? options.credentials
        var versionError = ""
        for version in options.versions {
            let pipeline = PipelinedConnection(
                address: address, loop: loop, version: version, options: options, credentials: credentials,
                makeHandler: makeHandler)
            do {
                _ = try await network.connect(
                    to: address, on: loop, security: options.security, timeout: options.connectTimeout
                ) { pipeline }
            } catch {
                throw ClientError.unreachable(address, error)
            }
            let outcome: Outcome = await withUnsafeContinuation { continuation in
                loop.execute { pipeline.deliverOutcome(to: continuation) }
            }
            switch outcome {
            case .ready: return pipeline
            case .versionRefused(let message): versionError = message
            // No request has been sent yet, so no outcome is unknown. Report the node as unreachable.
            case .failed(ClientError.connectionClosed(let error)):
                throw ClientError.unreachable(address, error ?? .closed)
            case .failed(let error): throw error
            }
        }
        throw ClientError.versionRefused(message: versionError)
    }

    // MARK: Requests

    /// The number of requests awaiting a response.
    public var inFlightCount: Int { streams.waitingCount }
    /// The maximum number of in-flight requests.
    public var inFlightLimit: Int { streams.limit }
    /// Whether requests can be sent.
    public var isOpen: Bool { connection != nil && handshake == nil && failure == nil }
    /// The number of flushed bytes that are still queued. A sender can check it to apply backpressure.
    public var unsentByteCount: Int { connection?.unsentByteCount ?? 0 }

    /// Buffers a request, which is sent by the next `flush`.
    ///
    /// Hot. `writeBody` must not call this connection.
    ///
    /// - Returns: the stream ID of the response, or nil if the in-flight limit is reached or the connection is closed.
    public func send(
        _ opcode: Opcode, flags: FrameFlags = [], writeBody: (inout ByteWriter, ProtocolVersion) -> Void
    ) -> Int16? {
        guard isOpen, let stream = streams.acquire() else { return nil }
        frames.begin(opcode, stream: stream, flags: flags, into: &output)
        writeBody(&output, version)
        frames.end(in: &output)
        return stream
    }

    /// Buffers an EXECUTE from a template, which is sent by the next `flush`.
    ///
    /// Hot: two copies plus the values. `writeValues` must append `template.valueCount` [value]s with `writeValue`.
    ///
    /// - Returns: the stream ID of the response, or nil if the in-flight limit is reached or the connection is closed.
    public func execute(
        _ template: ExecuteTemplate, flags: FrameFlags = [], writeValues: (inout ByteWriter) -> Void
    ) -> Int16? {
        guard isOpen, let stream = streams.acquire() else { return nil }
        frames.begin(.execute, stream: stream, flags: flags, into: &output)
        output.write(template.head)
        if template.valueCount > 0 { writeValues(&output) }
        if !template.tail.isEmpty { output.write(template.tail) }
        frames.end(in: &output)
        return stream
    }

    /// Sends the buffered requests. Requests written during a handler callback are flushed automatically.
    public func flush() {
        guard let connection, !output.isEmpty else { return }
        frames.finish(&output)
        connection.send(&output)
    }

    /// Sends the buffered requests and closes the connection. The handler is notified.
    public func close() {
        flush()
        connection?.close()
    }

    // MARK: Network callbacks

    public func opened(_ connection: any Connection) {
        self.connection = connection
        splitter.accept(options.compression)
        var startup: [String: String] = [:]
        startup["DRIVER_NAME"] = options.driverName
        startup["DRIVER_VERSION"] = options.driverVersion
        frames.begin(.startup, stream: 0, into: &output)
        output.writeStartup(compression: options.compression, options: startup)
        frames.end(in: &output)
        flush()
        let limit: Duration = options.connectTimeout
        handshakeTimer = loop.schedule(after: limit) { [self] in
            guard handshake != nil else { return }
            self.finish(.failed(ClientError.timedOut(limit)))
        }
    }

    public func received(_ bytes: UnsafeRawBufferPointer) -> Int {
        var used = 0
        while failure == nil, connection != nil {
            let rest = UnsafeRawBufferPointer(rebasing: bytes[used...])
            switch splitter.next(rest) {
            case .envelope(let envelope, let consumed):
                handleEnvelope(envelope)
                used += consumed
            case .needMore(let consumed): return used + consumed
            case .rejected(let fault, _, _), .broken(let fault, _):
                fail(.malformedResponse(fault.error.message))
            case .unsupportedVersion(let server):
                let reason = "it responds with protocol version \(server.number)"
                if handshake == nil {
                    fail(.malformedResponse(reason))
                } else if let foreignProtocol = rest.first.flatMap({ ForeignProtocol(firstByte: $0) }) {
                    fail(.unreachable(address, .failed(code: 0, reason: foreignProtocol.description)))
                } else {
                    finish(.versionRefused(message: reason))
                }
            }
        }
        return bytes.count
    }

    public func receiveCompleted() {
        handler?.receiveCompleted()
        flush()
    }

    public func drained() {
        handler?.drained()
        flush()
    }

    public func closed(_ error: NetworkError?) {
        connection = nil
        let reason: ClientError = failure ?? .connectionClosed(error)
        failure = reason
        if handshake != nil { finish(.failed(reason)) }
        let owner: (any ResponseHandler)? = handler
        handler = nil
        owner?.closed(reason)
    }

    // MARK: Response handling

    private func handleEnvelope(_ envelope: Envelope) {
        if handshake != nil { return continueHandshake(envelope) }
        let stream: Int16 = envelope.header.stream
        if stream < 0 {
            handler?.pushed(envelope)
        } else if streams.release(stream) {
            handler?.completed(stream, envelope)
        } else {
            fail(.malformedResponse("an unsolicited response on stream \(stream)"))
        }
    }

    private func continueHandshake(_ envelope: Envelope) {
        let response: Response
        do {
            response = try Response.decode(envelope.header, envelope.body.bytes).response
        } catch {
            return finish(.failed(ClientError.malformedResponse(error.message)))
        }
        // The negotiated framing starts right after the response to STARTUP, even if authentication follows.
        switch response {
        case .ready, .authenticate:
            splitter.startFraming(version: version, compression: options.compression)
            frames.startFraming(version: version, compression: options.compression)
        default: break
        }
        guard let step = handshake?.received(response) else { return }
        switch step {
        case .sendAuthResponse(let token):
            frames.begin(.authResponse, stream: 0, into: &output)
            output.writeAuthResponse(token)
            frames.end(in: &output)
        case .ready: finish(.ready)
        case .versionRefused(let message): finish(.versionRefused(message: message))
        case .rejected(let error): finish(.failed(error))
        case .failed(let error): finish(.failed(error))
        }
    }

    private func finish(_ outcome: Outcome) {
        handshake = nil
        handshakeTimer?.cancel()
        handshakeTimer = nil
        if case .ready = outcome {
            handler = makeHandler(self)
        } else {
            if failure == nil { failure = .connectionClosed(nil) }
            connection?.close()
        }
        self.outcome = outcome
        waiting?.resume(returning: outcome)
        waiting = nil
    }

    private func deliverOutcome(to continuation: UnsafeContinuation<Outcome, Never>) {
        if let outcome { return continuation.resume(returning: outcome) }
        waiting = continuation
    }

    private func fail(_ error: ClientError) {
        guard failure == nil else { return }
        failure = error
        if handshake != nil { finish(.failed(error)) } else { connection?.close() }
    }
}
