public import Primitives

/// Byte streams between processes.
public protocol Network: Sendable {
    /// Accepts connections at `address` (port 0 picks a free port) and distributes them over `loops`.
    ///
    /// `makeHandler` runs on the connection's loop when the peer has connected. With `security` it runs before the TLS
    /// handshake, so that connections that never complete it are counted too.
    func listen(
        at address: SocketAddress, on loops: [any Loop], security: (any TransportSecurity)?,
        makeHandler: @escaping @Sendable (any Loop) -> any ConnectionHandler
    ) async throws(NetworkError) -> any Listener

    /// Connects to `address`. The connection is confined to `loop`, where `makeHandler` runs; with `security`, only
    /// after the peer is authenticated.
    func connect(
        to address: SocketAddress, on loop: any Loop, security: (any TransportSecurity)?, timeout: Duration,
        makeHandler: @escaping @Sendable () -> any ConnectionHandler
    ) async throws(NetworkError) -> any Connection

    /// Resolves a host name or an address literal.
    func resolve(_ host: String, port: UInt16) async throws(NetworkError) -> [SocketAddress]

    /// Validates keys and certificates and prepares them for `listen`.
    ///
    /// - Throws: `.insecure` with the reason, which is `.unavailable` if the network does not support TLS.
    func prepare(_ security: ServerSecurity) async throws(NetworkError) -> any TransportSecurity

    /// Validates keys and certificates and prepares them for `connect`.
    ///
    /// - Throws: the same errors as for a server.
    func prepare(_ security: ClientSecurity) async throws(NetworkError) -> any TransportSecurity
}

extension Network {
    /// Accepts unencrypted connections.
    public func listen(
        at address: SocketAddress, on loops: [any Loop],
        makeHandler: @escaping @Sendable (any Loop) -> any ConnectionHandler
    ) async throws(NetworkError) -> any Listener {
        try await listen(at: address, on: loops, security: nil, makeHandler: makeHandler)
    }

    /// Connects without encryption.
    public func connect(
        to address: SocketAddress, on loop: any Loop, timeout: Duration,
        makeHandler: @escaping @Sendable () -> any ConnectionHandler
    ) async throws(NetworkError) -> any Connection {
        try await connect(to: address, on: loop, security: nil, timeout: timeout, makeHandler: makeHandler)
    }

    public func prepare(_ security: ServerSecurity) async throws(NetworkError) -> any TransportSecurity {
        throw .insecure(.unavailable)
    }

    public func prepare(_ security: ClientSecurity) async throws(NetworkError) -> any TransportSecurity {
        throw .insecure(.unavailable)
    }
}

public protocol Listener: AnyObject, Sendable {
    /// The bound address, including the chosen port.
    var address: SocketAddress { get }
    /// Stops accepting. Existing connections stay open.
    func close() async
}

/// One end of a stream. All methods must be called on its loop.
public protocol Connection: AnyObject, Sendable {
    var loop: any Loop { get }
    var remoteAddress: SocketAddress { get }
    var localAddress: SocketAddress { get }

    /// Sends the writer's bytes and empties it. Takes one system call if the peer keeps up.
    ///
    /// Hot: once per read of a busy connection.
    func send(_ bytes: inout ByteWriter)

    /// Sends several buffers as one contiguous stream. They need to be valid only during the call.
    func send(pieces: [UnsafeRawBufferPointer])

    /// The encryption protocol, such as TLSv1.3. Nil for a plaintext connection and before the handshake completes.
    var encryptionProtocol: String? { get }

    /// The peer's verified certificate. Nil if none was presented or verified, and before the handshake completes.
    var peerCertificate: PeerCertificate? { get }

    /// The number of bytes still queued for sending. A caller that has seen a nonzero value is notified by `drained`
    /// when the queue is empty, even if the next system call sends everything.
    var unsentByteCount: Int { get }

    /// Stops delivering input, which applies backpressure to the peer. Resuming redelivers the unconsumed bytes, even
    /// if nothing new has arrived.
    func pauseReading()
    func resumeReading()

    /// Sends the queued bytes, then half-closes the stream. The peer may still respond.
    func endSending()

    /// Sends the queued bytes, then closes the stream in both directions.
    func close()
    /// Discards the queued bytes and closes the stream.
    func abort()
    /// Limits the size of each buffer that the connection keeps between messages.
    func limitBuffers(to byteCount: Int)
}

extension Connection {
    public func send(pieces: [UnsafeRawBufferPointer]) {
        var whole = ByteWriter(capacity: pieces.reduce(0) { $0 + $1.count })
        for piece in pieces { whole.write(piece) }
        send(&whole)
    }

    public var encryptionProtocol: String? { nil }
    public var peerCertificate: PeerCertificate? { nil }
}

/// Receives the events of a connection, always on the connection's loop.
public protocol ConnectionHandler: AnyObject {
    /// The connection is established. Always the first call.
    func opened(_ connection: any Connection)

    /// Delivers the bytes left by the previous call, followed by new input. Returns the number of bytes consumed; the
    /// rest is delivered again with the next input.
    ///
    /// Hot: once per read. The buffer is valid only during the call.
    func received(_ bytes: UnsafeRawBufferPointer) -> Int

    /// All currently available input has been delivered. This is the time to send responses.
    func receiveCompleted()

    /// The send queue has become empty.
    func drained()

    /// The peer has half-closed the stream and may still read. Called once, immediately. If reading is paused, the
    /// remaining input is delivered on resume, always followed by `receiveCompleted`.
    ///
    /// - Returns: true if the handler still has responses to send and will close the connection afterward. Otherwise
    ///   the connection is closed now.
    func inputEnded() -> Bool

    /// The connection is closed. Always the last call.
    func closed(_ error: NetworkError?)
}

extension ConnectionHandler {
    public func inputEnded() -> Bool { false }
}

/// Why a network operation failed.
public enum NetworkError: Error, Equatable, Sendable {
    case refused(SocketAddress)
    case timedOut(SocketAddress)
    case addressInUse(SocketAddress)
    case unknownHost(String)
    case closed
    /// TLS could not be set up, or the peer failed authentication.
    case insecure(SecurityFault)
    /// Any other system error, with its code and message.
    case failed(code: Int32, reason: String)
}

extension Connection {
    public func abort() { close() }

    public func limitBuffers(to byteCount: Int) {}
}
