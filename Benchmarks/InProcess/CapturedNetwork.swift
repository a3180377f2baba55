import Environment
import Primitives
import Synchronization

/// A network without sockets for clients: it keeps what a node would give to their connections. Other ports are passed on.
final class CapturedNetwork: Network {
    private struct NotListening: Error {}

    static let nativePort: UInt16 = 9_042

    private let underlying: any Network
    private let makeHandler = Mutex<(@Sendable (any Loop) -> any ConnectionHandler)?>(nil)

    init(_ underlying: any Network) {
        self.underlying = underlying
    }

    /// What answers a connection that would be made now.
    func handler(_ loop: any Loop) throws -> @Sendable () -> any ConnectionHandler {
        guard let make = makeHandler.withLock({ $0 }) else { throw NotListening() }
        return { make(loop) }
    }

    func listen(
        at address: SocketAddress, on loops: [any Loop], security: (any TransportSecurity)?,
        makeHandler: @escaping @Sendable (any Loop) -> any ConnectionHandler
    ) async throws(NetworkError) -> any Listener {
        guard address.port == CapturedNetwork.nativePort else {
            return try await underlying.listen(
                at: address, on: loops, security: security, makeHandler: makeHandler)
        }
        self.makeHandler.withLock { $0 = makeHandler }
        return CapturedListener(address: address)
    }

    func connect(
        to address: SocketAddress, on loop: any Loop, security: (any TransportSecurity)?, timeout: Duration,
        makeHandler: @escaping @Sendable () -> any ConnectionHandler
    ) async throws(NetworkError) -> any Connection {
        try await underlying.connect(
            to: address, on: loop, security: security, timeout: timeout, makeHandler: makeHandler)
    }

    func resolve(_ host: String, port: UInt16) async throws(NetworkError) -> [SocketAddress] {
        try await underlying.resolve(host, port: port)
    }
}

private final class CapturedListener: Listener {
    let address: SocketAddress

    init(address: SocketAddress) {
        self.address = address
    }

    func close() async {}
}

/// The server's end of a connection whose other end is in the same process.
///
/// `Sendable` is unchecked because it is touched on its loop only.
final class MemoryConnection: Connection, @unchecked Sendable {
    let loop: any Loop
    let remoteAddress: SocketAddress = .loopback(port: 1)
    let localAddress: SocketAddress = .loopback(port: CapturedNetwork.nativePort)
    private let client: MeasureClient

    init(loop: any Loop, client: MeasureClient) {
        self.loop = loop
        self.client = client
    }

    var unsentByteCount: Int { 0 }

    func send(_ bytes: inout ByteWriter) {
        bytes.withUnsafeBytes { client.take($0) }
        bytes.removeAll()
    }

    func send(pieces: [UnsafeRawBufferPointer]) { client.take(answerBeginning: pieces[0]) }

    func pauseReading() {}
    func resumeReading() {}
    func endSending() {}
    func close() {}
}
