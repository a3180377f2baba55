package import Environment
import NIOCore
import NIOSSL
package import SystemHost

/// TLS 1.2 or later for the connections of the system host, implemented with BoringSSL.
///
/// Keys and certificates are passed as bytes. The only files that are read are those of the system trust store.
package struct TLSSecuring: ChannelSecuring {
    private let handshakeTimeout: Duration
    /// How long to wait for the peer's close_notify.
    private static let closeNotifyTimeout: TimeAmount = .seconds(1)

    package init(handshakeLimit: Duration = .seconds(10)) {
        self.handshakeTimeout = handshakeLimit
    }

    package func make(
        _ security: ServerSecurity, atSeconds seconds: Int64
    ) throws(SecurityFault) -> any ChannelSecurity {
        let identity = try LoadedIdentity(security.identity, atSeconds: seconds)
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: identity.chain, privateKey: .privateKey(identity.key))
        switch security.clientCertificates {
        case .ignored: configuration.certificateVerification = .none
        case .checked: configuration.certificateVerification = .optionalVerification
        case .required: configuration.certificateVerification = .noHostnameVerification
        }
        if !security.trusted.isEmpty {
            configuration.trustRoots = .certificates(try TLSSecuring.authorities(security.trusted))
            configuration.sendCANameList = true
        }
        return TLSSecurity(
            try TLSSecuring.context(configuration), side: .server(acceptsPlain: security.acceptsPlain),
            handshakeTimeout: handshakeTimeout, endSeconds: identity.endSeconds, objection: security.objection)
    }

    package func make(
        _ security: ClientSecurity, atSeconds seconds: Int64
    ) throws(SecurityFault) -> any ChannelSecurity {
        var configuration = TLSConfiguration.makeClientConfiguration()
        switch security.verification {
        case .full: configuration.certificateVerification = .fullVerification
        case .certificate: configuration.certificateVerification = .noHostnameVerification
        case .none: configuration.certificateVerification = .none
        }
        if let trusted = security.trusted {
            configuration.trustRoots = .certificates(try TLSSecuring.authorities(trusted))
        }
        var endSeconds: Int64?
        if let clientIdentity = security.identity {
            let identity = try LoadedIdentity(clientIdentity, atSeconds: seconds)
            configuration.certificateChain = identity.chain
            configuration.privateKey = .privateKey(identity.key)
            endSeconds = identity.endSeconds
        }
        return TLSSecurity(
            try TLSSecuring.context(configuration), side: .client(hostName: security.hostName),
            handshakeTimeout: handshakeTimeout, endSeconds: endSeconds)
    }

    private static func authorities(_ bytes: [UInt8]) throws(SecurityFault) -> [NIOSSLCertificate] {
        guard let certificates = try? NIOSSLCertificate.fromPEMBytes(bytes), !certificates.isEmpty else {
            throw .malformedTrust
        }
        return certificates
    }

    private static func context(_ base: TLSConfiguration) throws(SecurityFault) -> NIOSSLContext {
        var configuration: TLSConfiguration = base
        configuration.minimumTLSVersion = .tlsv12
        configuration.shutdownTimeout = closeNotifyTimeout
        do {
            return try NIOSSLContext(configuration: configuration)
        } catch NIOSSLError.failedToLoadPrivateKey {
            // The key has already been parsed, so the only remaining cause is that it does not match the certificate.
            throw .keyMismatch
        } catch { throw .unusable(TLSErrorText.reason(error)) }
    }
}

/// A parsed key and a certificate chain that is currently valid.
private struct LoadedIdentity {
    let chain: [NIOSSLCertificateSource]
    let key: NIOSSLPrivateKey
    /// The earliest expiry time in the chain.
    let endSeconds: Int64

    init(_ identity: TransportIdentity, atSeconds seconds: Int64) throws(SecurityFault) {
        guard let certificates = try? NIOSSLCertificate.fromPEMBytes(identity.certificateChain),
            let end = certificates.map(\.notValidAfter).min()
        else {
            throw .malformedCertificate
        }
        guard let key = try? NIOSSLPrivateKey(bytes: identity.privateKey, format: .pem) else {
            let isLocked: Bool = String(decoding: identity.privateKey, as: UTF8.self).contains("ENCRYPTED")
            throw isLocked ? .lockedKey : .malformedKey
        }
        for certificate in certificates {
            let (begin, end) = (Int64(certificate.notValidBefore), Int64(certificate.notValidAfter))
            if seconds > end { throw .expired(endSeconds: end) }
            if seconds < begin { throw .notYetValid(beginSeconds: begin) }
        }
        self.chain = certificates.map { .certificate($0) }
        self.key = key
        self.endSeconds = Int64(end)
    }
}
