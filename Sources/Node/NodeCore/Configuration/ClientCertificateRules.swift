import DataModel
import Environment
import Logging
import Synchronization

/// Applies `client_encryption_options.max_certificate_validity_period` and `certificate_validity_warn_threshold` to
/// client certificates that have passed verification.
final class ClientCertificateRules: Sendable {
    /// The maximum validity period, and how long before expiry to warn, in seconds. 0 disables either check.
    private let maximumValiditySeconds: Int64
    private let warningSeconds: Int64
    private let time: any TimeSource
    private let log: Logger
    private let loggedNames = Mutex(LoggedNames())

    /// The certificate names that have been logged today.
    private struct LoggedNames {
        var day: Int64 = 0
        var names: Set<String> = []
    }

    /// The maximum number of names logged per day.
    private static let nameLimit = 100

    init(_ configuration: NodeConfiguration, _ time: any TimeSource, _ log: Logger) {
        self.maximumValiditySeconds = configuration[.clientEncryptionMaxCertificateValidityPeriod].components.seconds
        self.warningSeconds = configuration[.clientEncryptionCertificateValidityWarnThreshold].components.seconds
        self.time = time
        self.log = log
    }

    /// Returns why a client with this certificate is rejected, or nil if it is accepted.
    func objection(to certificate: PeerCertificate, from address: SocketAddress) -> SecurityFault? {
        let validitySeconds: Int64 = certificate.endSeconds - certificate.beginSeconds
        if maximumValiditySeconds > 0, validitySeconds > maximumValiditySeconds {
            warn("Rejected a client: the validity period of its certificate is too long", certificate, address)
            return .refusedPeer("its validity period exceeds max_certificate_validity_period")
        }
        // Do not warn about certificates whose whole lifetime is below the threshold: they are renewed automatically.
        let remainingSeconds: Int64 = certificate.endSeconds - time.wallMicroseconds / 1_000_000
        if remainingSeconds < warningSeconds, validitySeconds > warningSeconds {
            warn("A client certificate expires soon", certificate, address)
        }
        return nil
    }

    private func warn(_ message: Logger.Message, _ certificate: PeerCertificate, _ address: SocketAddress) {
        let name: String = certificate.uris.first ?? certificate.commonName ?? address.hostText
        let day: Int64 = time.wallMicroseconds / 86_400_000_000
        let shouldLog: Bool = loggedNames.withLock { logged in
            if logged.day != day { logged = LoggedNames(day: day) }
            return logged.names.count < ClientCertificateRules.nameLimit && logged.names.insert(name).inserted
        }
        guard shouldLog else { return }
        log.warning(
            message,
            metadata: [
                "client.name": "\(name)", "client.address": "\(address)",
                "end.date": "\(CivilDate.text(ofSeconds: certificate.endSeconds))",
            ])
    }
}
