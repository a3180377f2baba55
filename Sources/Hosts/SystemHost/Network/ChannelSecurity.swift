package import Environment
package import NIOCore

/// Prepares keys and certificates. The process injects it, so that this layer has no dependency on cryptography.
package protocol ChannelSecuring: Sendable {
    /// May block on file I/O.
    ///
    /// - Parameter seconds: the current time in seconds since 1970, for checking certificate validity.
    func make(_ security: ServerSecurity, atSeconds seconds: Int64) throws(SecurityFault) -> any ChannelSecurity
    func make(_ security: ClientSecurity, atSeconds seconds: Int64) throws(SecurityFault) -> any ChannelSecurity
}

/// A TLS layer between a channel's socket and its connection.
package protocol ChannelSecurity: TransportSecurity {
    /// Adds its handlers to an empty pipeline, on the channel's loop. The last handler fires an inbound `ChannelReady`
    /// event when data can flow, or a `NetworkError` if it never will.
    ///
    /// - Parameter timeout: the handshake timeout, or nil for the default.
    func secure(_ channel: any Channel, within timeout: Duration?) throws
}

/// The event for a completed TLS handshake, or for a connection accepted as plaintext.
package struct ChannelReady: Sendable {
    /// Such as TLSv1.3. Nil for a plaintext connection.
    package let encryptionProtocol: String?
    /// The peer's certificate. Nil if none was presented or verified.
    package let peerCertificate: PeerCertificate?

    package init(encryptionProtocol: String?, peerCertificate: PeerCertificate? = nil) {
        self.encryptionProtocol = encryptionProtocol
        self.peerCertificate = peerCertificate
    }
}
