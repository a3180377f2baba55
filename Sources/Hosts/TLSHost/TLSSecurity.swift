import Environment
import NIOCore
import NIOSSL
import Synchronization
import SystemHost

/// A BoringSSL context with keys and certificates, shared by any number of channels.
///
///     socket ── (TLSDetectionHandler) ── NIOSSLHandler ── HandshakeMonitor ── SystemConnection
final class TLSSecurity: ChannelSecurity {
    enum Side: Sendable {
        /// `acceptsPlain`: whether a connection that does not start with a handshake is accepted as plaintext.
        case server(acceptsPlain: Bool)
        case client(hostName: String?)
    }

    private struct Contents {
        var context: NIOSSLContext
        var endSeconds: Int64?
        var objection: ServerSecurity.Objection?
    }

    private let contents: Mutex<Contents>
    private let side: Side
    private let handshakeTimeout: Duration

    init(
        _ context: NIOSSLContext, side: Side, handshakeTimeout: Duration, endSeconds: Int64?,
        objection: ServerSecurity.Objection? = nil
    ) {
        self.contents = Mutex(Contents(context: context, endSeconds: endSeconds, objection: objection))
        self.side = side
        self.handshakeTimeout = handshakeTimeout
    }

    var endSeconds: Int64? { contents.withLock { $0.endSeconds } }

    func replace(with other: any TransportSecurity) {
        guard let other = other as? TLSSecurity else { return }
        let newer: Contents = other.contents.withLock { $0 }
        contents.withLock { $0 = newer }
    }

    func secure(_ channel: any Channel, within timeout: Duration?) throws {
        let pipeline: ChannelPipeline.SynchronousOperations = channel.pipeline.syncOperations
        let contents: Contents = self.contents.withLock { $0 }
        let context: NIOSSLContext = contents.context
        var requirements = PeerRequirements(
            isChecked: context.configuration.certificateVerification != .none, objection: contents.objection)
        let limit: Duration = min(handshakeTimeout, timeout ?? handshakeTimeout)
        switch side {
        case .client(let hostName):
            // An IP address is only checked against the certificate. A host name is also sent as SNI.
            let isAddress: Bool = hostName.map { (try? SocketAddress(ipAddress: $0, port: 0)) != nil } ?? true
            let handler: NIOSSLClientHandler
            do {
                handler = try NIOSSLClientHandler(context: context, serverHostname: isAddress ? nil : hostName)
            } catch { throw NetworkError.insecure(.wrongHost(hostName ?? "")) }
            requirements.hostName = hostName
            try pipeline.addHandler(handler)
            try pipeline.addHandler(HandshakeMonitor(handler, requirements, limit: limit))
        case .server(acceptsPlain: false):
            let handler = NIOSSLServerHandler(context: context)
            try pipeline.addHandler(handler)
            try pipeline.addHandler(HandshakeMonitor(handler, requirements, limit: limit))
        case .server(acceptsPlain: true):
            let monitor = HandshakeMonitor(nil, requirements, limit: limit)
            try pipeline.addHandler(TLSDetectionHandler(context, monitor))
            try pipeline.addHandler(monitor)
        }
    }

    private typealias SocketAddress = NIOCore.SocketAddress
}

/// Detects TLS from the first byte of a connection. A handshake starts with 22, which is not a CQL protocol version.
///
/// It is the first handler in the pipeline, and removes itself once that byte has arrived.
private final class TLSDetectionHandler: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer

    private static let handshake: UInt8 = 22

    private let security: NIOSSLContext
    private let monitor: HandshakeMonitor

    init(_ security: NIOSSLContext, _ monitor: HandshakeMonitor) {
        self.security = security
        self.monitor = monitor
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let buffer: ByteBuffer = unwrapInboundIn(data)
        guard let first = buffer.getInteger(at: buffer.readerIndex, as: UInt8.self) else { return }
        if first == TLSDetectionHandler.handshake {
            let handler = NIOSSLServerHandler(context: security)
            do {
                try context.pipeline.syncOperations.addHandler(handler, position: .after(self))
            } catch {
                context.close(promise: nil)
                return
            }
            monitor.handler = handler
        } else {
            context.fireUserInboundEventTriggered(ChannelReady(encryptionProtocol: nil))
        }
        context.fireChannelRead(data)
        context.pipeline.syncOperations.removeHandler(self, promise: nil)
    }
}
