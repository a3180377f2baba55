import AdminProtocol
import DataModel
package import Environment
import Primitives

/// The server of the admin port: HTTP/1.1 with JSON, for `martlet nodetool`, scripts and monitoring.
///
/// It runs entirely on loop 0. The cost of an untrusted client is bounded by limits on the number of connections, the
/// request size, and the time a request may take to arrive.
package final class AdminServer: Sendable {
    package struct Limits: Sendable {
        package var connections = 64
        /// How long a connection may take to send a request, or stay idle between requests.
        package var requestTimeout: Duration = .seconds(30)

        package init() {}
    }

    private let listener: any Listener
    private let registry: AdminConnectionRegistry
    private let loop: any Loop

    package var address: SocketAddress { listener.address }

    private init(listener: any Listener, registry: AdminConnectionRegistry, loop: any Loop) {
        self.listener = listener
        self.registry = registry
        self.loop = loop
    }

    package static func start(
        at address: SocketAddress, for node: any NodeAdministration, access: AdminAccess? = nil,
        security: (any TransportSecurity)? = nil, limits: Limits = Limits(), on host: Host
    ) async throws(NetworkError) -> AdminServer {
        try await start(
            at: address, with: AdminRoutes(node, access: access), security: security, limits: limits, on: host)
    }

    package static func start(
        at address: SocketAddress, with routes: AdminRoutes, security: (any TransportSecurity)? = nil,
        limits: Limits = Limits(), on host: Host
    ) async throws(NetworkError) -> AdminServer {
        let loop: any Loop = host.loops[0]
        let registry = AdminConnectionRegistry(
            routes: routes, limits: limits, background: host.background, time: host.time)
        let listener: any Listener = try await host.network.listen(at: address, on: [loop], security: security) {
            AdminConnection(registry: registry, loop: $0)
        }
        return AdminServer(listener: listener, registry: registry, loop: loop)
    }

    /// Stops listening and closes all connections.
    package func stop() async {
        await listener.close()
        let (loop, registry) = (self.loop, self.registry)
        await withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
            loop.execute {
                registry.closeAll()
                continuation.resume()
            }
        }
    }
}

/// The sender of an admin request, as far as the connection identifies it.
package struct AdminCaller: Equatable, Sendable {
    /// Nil if the connection has already closed.
    package var address: SocketAddress?
    /// The client certificate, verified against `admin_tls_trusted_certificates`.
    package var certificate: PeerCertificate?
    /// The authenticated role; nil if the port does not use roles.
    var role: String?

    package init(address: SocketAddress? = nil, certificate: PeerCertificate? = nil) {
        self.address = address
        self.certificate = certificate
    }
}

/// The state shared by the connections of an admin port.
///
/// `Sendable` is unchecked because `connections` changes only on the loop.
final class AdminConnectionRegistry: @unchecked Sendable {
    let routes: AdminRoutes
    let limits: AdminServer.Limits
    let background: any Background
    let time: any TimeSource
    private var connections: [ObjectIdentifier: AdminConnection] = [:]

    init(
        routes: AdminRoutes, limits: AdminServer.Limits, background: any Background, time: any TimeSource
    ) {
        self.routes = routes
        self.limits = limits
        self.background = background
        self.time = time
    }

    /// Registers a connection. Returns false if the limit is reached.
    func register(_ connection: AdminConnection) -> Bool {
        guard connections.count < limits.connections else { return false }
        connections[ObjectIdentifier(connection)] = connection
        return true
    }

    func unregister(_ connection: AdminConnection) {
        connections[ObjectIdentifier(connection)] = nil
    }

    func closeAll() {
        for connection in connections.values { connection.end() }
    }
}

/// One connection to the admin port. It handles one request at a time; further input waits in the socket.
///
/// `Sendable` is unchecked because everything happens on the loop.
final class AdminConnection: ConnectionHandler, @unchecked Sendable {
    private enum State {
        case reading
        case answering
        /// The last response is being sent, or the stream has ended.
        case ended
    }

    private let registry: AdminConnectionRegistry
    private let loop: any Loop
    private let parser = HTTPRequestParser()
    private var state = State.reading
    private var connection: (any Connection)?
    private var timer: (any LoopTimer)?
    private var hasInputEnded = false

    init(registry: AdminConnectionRegistry, loop: any Loop) {
        self.registry = registry
        self.loop = loop
    }

    func opened(_ connection: any Connection) {
        self.connection = connection
        guard registry.register(self) else {
            return send(AdminRoutes.failure(503, "Too many connections."), isLast: true)
        }
        startTimer()
    }

    func received(_ bytes: UnsafeRawBufferPointer) -> Int {
        switch state {
        case .ended: return bytes.count
        case .answering: return 0
        case .reading: break
        }
        switch parser.next(bytes) {
        case .incomplete:
            return 0
        case .refused(let status, let reason):
            send(AdminRoutes.failure(status, reason), isLast: true)
            return bytes.count
        case .request(let request, let byteCount):
            start(request)
            return byteCount
        }
    }

    func receiveCompleted() {
        if hasInputEnded, state == .reading { end() }
    }

    /// A client that half-closes after its request still gets the response.
    func inputEnded() -> Bool {
        hasInputEnded = true
        return state != .reading
    }

    func drained() {
        // Requests can arrive faster than responses are read, so the next one waits until the last response is sent.
        if state == .reading { connection?.resumeReading() }
    }

    func closed(_ error: NetworkError?) {
        state = .ended
        timer?.cancel()
        connection = nil
        registry.unregister(self)
    }

    func end() {
        guard state != .ended else { return }
        state = .ended
        timer?.cancel()
        connection?.close()
    }

    private func start(_ request: HTTPRequest) {
        state = .answering
        timer?.cancel()
        connection?.pauseReading()
        let caller = AdminCaller(address: connection?.remoteAddress, certificate: connection?.peerCertificate)
        registry.background.run("admin request", on: loop) { [self] in
            let answer: AdminResponse = await registry.routes.answer(request, from: caller)
            if case .operation(let operation, let filter) = answer { return await streamProgress(operation, filter) }
            guard let response = registry.routes.response(answer, to: request) else { return }
            loop.execute { [self] in finish(request, response) }
        }
    }

    /// A line is sent at least this often, so that the client can tell that the node is alive.
    private static let lineInterval: Duration = .milliseconds(500)
    /// Progress lines are skipped while a slow reader has more unsent bytes than this.
    private static let maximumUnsentByteCount = 64 << 10
    /// Responses are sent in chunks of this size, so that the buffer memory is reused.
    private static let chunkByteCount = 64 << 10

    /// Streams progress until the operation finishes or the client disconnects.
    private func streamProgress(_ operation: Job, _ filter: @Sendable (JSONValue) -> JSONValue) async {
        loop.execute { [self] in write(HTTPResponse.streamHead(contentType: HTTPResponse.lineStreamType), isLast: false)
        }
        var backoff = Backoff(from: .milliseconds(2), to: AdminConnection.lineInterval)
        var sinceLastLine: Duration = .zero
        while state == .answering {
            let report: OperationReport = await operation.currentReport()
            let isLast: Bool = report.state != .running
            if isLast || sinceLastLine >= AdminConnection.lineInterval {
                sinceLastLine = .zero
                let line: [UInt8] = Array((filter(report.json).compactText + "\n").utf8)
                loop.execute { [self] in write(line, isLast: isLast) }
            }
            let delay: Duration = backoff.next()
            guard !isLast, await registry.time.tick(delay) else { return }
            sinceLastLine += delay
        }
    }

    private func write(_ bytes: [UInt8], isLast: Bool) {
        guard state == .answering, let connection else { return }
        if isLast || connection.unsentByteCount < AdminConnection.maximumUnsentByteCount {
            var writer = ByteWriter()
            writer.write(bytes)
            connection.send(&writer)
        }
        if isLast { end() }
    }

    private func finish(_ request: HTTPRequest, _ response: HTTPResponse) {
        guard state == .answering else { return }
        send(response, isLast: !request.keepsConnection, hasBody: request.method != "HEAD")
        guard request.keepsConnection, let connection else { return }
        state = .reading
        startTimer()
        if connection.unsentByteCount == 0 { connection.resumeReading() }
    }

    private func send(_ response: HTTPResponse, isLast: Bool, hasBody: Bool = true) {
        let body: RawSpan = response.body.span.bytes
        var writer = ByteWriter()
        writer.write(response.head(keepsConnection: !isLast))
        var rest: Range<Int> = 0..<(hasBody ? body.byteCount : 0)
        repeat {
            let chunk: Range<Int> = rest.prefix(AdminConnection.chunkByteCount)
            writer.write(body.extracting(chunk))
            connection?.send(&writer)
            rest = chunk.upperBound..<rest.upperBound
        } while !rest.isEmpty
        if isLast { end() }
    }

    private func startTimer() {
        timer = loop.schedule(after: registry.limits.requestTimeout) { [weak self] in
            guard let self, state == .reading else { return }
            send(AdminRoutes.failure(408, "Timed out waiting for the request."), isLast: true)
        }
    }
}
