import Environment
import NIOCore
import NIOSSL
import NIOTLS
import SystemHost

/// The requirements for the peer's certificate.
struct PeerRequirements {
    /// The expected host name, or nil to check the peer's IP address.
    var hostName: String?
    /// Whether the peer's certificate is verified against the trust store.
    let isChecked: Bool
    let objection: ServerSecurity.Objection?
}

/// Monitors a TLS handshake. It notifies the connection when the handshake completes, closes the channel on a timeout,
/// and translates TLS errors into `SecurityFault`.
final class HandshakeMonitor: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    /// The TLS handler, or nil until the connection is known to be encrypted.
    var handler: NIOSSLHandler?
    private let requirements: PeerRequirements
    private let limit: TimeAmount
    private var deadline: Scheduled<Void>?
    private var isDone = false

    init(_ handler: NIOSSLHandler?, _ requirements: PeerRequirements, limit: Duration) {
        self.handler = handler
        self.requirements = requirements
        let (seconds, attoseconds) = limit.components
        self.limit = .seconds(min(seconds, 3_600)) + .nanoseconds(attoseconds / 1_000_000_000)
    }

    func handlerAdded(context: ChannelHandlerContext) {
        if context.channel.isActive { startDeadline(context) }
    }

    func channelActive(context: ChannelHandlerContext) {
        startDeadline(context)
        context.fireChannelActive()
    }

    func channelInactive(context: ChannelHandlerContext) {
        deadline?.cancel()
        context.fireChannelInactive()
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        deadline?.cancel()
        handler = nil
    }

    private func startDeadline(_ context: ChannelHandlerContext) {
        guard deadline == nil, !isDone else { return }
        deadline = context.eventLoop.assumeIsolated().scheduleTask(in: limit) { [self] in
            guard !isDone else { return }
            context.fireErrorCaught(NetworkError.insecure(.lateHandshake))
        }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        switch event {
        case let event as TLSUserEvent:
            guard case .handshakeCompleted = event else { return context.fireUserInboundEventTriggered(event) }
            finish()
            let certificate: NIOSSLCertificate? = requirements.isChecked ? handler?.peerCertificate : nil
            let peer: PeerCertificate? = certificate.flatMap(PeerCertificate.init)
            if let peer, let fault = objection(to: peer, context) {
                return context.fireErrorCaught(NetworkError.insecure(fault))
            }
            context.fireUserInboundEventTriggered(
                ChannelReady(encryptionProtocol: handler?.tlsVersion.map(name), peerCertificate: peer))
        case is ChannelReady:
            finish()
            context.fireUserInboundEventTriggered(event)
        default:
            context.fireUserInboundEventTriggered(event)
        }
    }

    private func objection(to peer: PeerCertificate, _ context: ChannelHandlerContext) -> SecurityFault? {
        guard let objection = requirements.objection else { return nil }
        guard let address = context.remoteAddress.flatMap(Environment.SocketAddress.init(native:)) else {
            return .failed("the peer closed the connection")
        }
        return objection(peer, address)
    }

    private func finish() {
        isDone = true
        deadline?.cancel()
        deadline = nil
    }

    private func name(_ version: TLSVersion) -> String {
        switch version {
        case .tlsv1: "TLSv1"
        case .tlsv11: "TLSv1.1"
        case .tlsv12: "TLSv1.2"
        case .tlsv13: "TLSv1.3"
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        switch error {
        case NIOSSLError.uncleanShutdown where isDone:
            // The peer closed without a close_notify. That is harmless, because the protocols inside frame their own
            // messages.
            break
        case NIOSSLError.shutdownFailed, is NIOSSLCloseTimedOutError:
            // The channel is already closing, and any cause that matters has been reported.
            break
        case is NetworkError, is IOError, is ChannelError:
            context.fireErrorCaught(error)
        default:
            context.fireErrorCaught(NetworkError.insecure(fault(error, context)))
        }
    }

    private func fault(_ error: any Error, _ context: ChannelHandlerContext) -> SecurityFault {
        if let error = error as? NIOSSLExtraError, error == .failedToValidateHostname {
            return .wrongHost(requirements.hostName ?? context.remoteAddress?.ipAddress ?? "this address")
        }
        let reason: String = TLSErrorText.reason(error)
        switch reason {
        case "certificate verify failed": return .untrustedPeer(reason)
        case "wrong version number", "http request", "invalid alert":
            return .failed("the other side does not speak TLS")
        case "EOF during handshake": return .hungUp
        default: return .failed(reason)
        }
    }
}

extension PeerCertificate {
    fileprivate init?(_ certificate: NIOSSLCertificate) {
        guard let bytes = try? certificate.toDERBytes() else { return nil }
        let names = SubjectNames(certificate: bytes)
        self.init(
            commonName: names.commonName, uris: names.uris, beginSeconds: Int64(certificate.notValidBefore),
            endSeconds: Int64(certificate.notValidAfter))
    }
}

/// Converts BoringSSL errors into messages.
enum TLSErrorText {
    /// Extracts the reason code, such as CERTIFICATE_VERIFY_FAILED, and returns it as lowercase words.
    static func reason(_ error: any Error) -> String {
        let text: String = stack(error)?.first.map { "\($0)" } ?? "\(error)"
        guard
            let reason = text.split(separator: ":").first(where: { part in
                part.split(separator: " ").first.map { $0.contains("_") && $0.allSatisfy(isUpper) } ?? false
            }), let name = reason.split(separator: " ").first
        else { return text.hasPrefix("Error:") ? String(text.dropFirst(6).drop { $0 == " " }) : text }
        return name.split(separator: "_").joined(separator: " ").lowercased()
    }

    private static func isUpper(_ character: Character) -> Bool {
        character.isASCII && (character.isUppercase || character.isNumber || character == "_")
    }

    private static func stack(_ error: any Error) -> NIOBoringSSLErrorStack? {
        switch error {
        case NIOSSLError.handshakeFailed(let inner), NIOSSLError.shutdownFailed(let inner): stack(inner)
        case BoringSSLError.sslError(let stack), BoringSSLError.unknownError(let stack),
            BoringSSLError.invalidSNIName(let stack):
            stack
        default: nil
        }
    }
}
