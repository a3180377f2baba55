import DataModel
import Environment
import Logging

/// Reloads changed certificate files once a minute, and logs a warning before a certificate expires.
struct CertificateWatch: Sendable {
    private let certificates: NodeCertificates
    private let host: Host
    private let log: Logger

    private static let interval: Duration = .seconds(60)

    init(_ certificates: NodeCertificates, _ host: Host, _ log: Logger) {
        self.certificates = certificates
        self.host = host
        self.log = log
    }

    func run() async {
        if certificates.expiries.isEmpty { return }
        var logPolicy = CertificateLogPolicy()
        while true {
            for expiry in certificates.expiries {
                report(logPolicy.checkExpiry(expiry, at: host.time.wallMicroseconds / 1_000_000), of: expiry)
            }
            guard await host.time.tick(CertificateWatch.interval) else { return }
            for (expiry, change) in await certificates.reloadChanged() {
                report(logPolicy.changed(change, of: expiry.port), of: expiry)
            }
        }
    }

    private func report(_ message: CertificateLogPolicy.Message?, of expiry: NodeCertificates.CertificateExpiry) {
        var metadata: Logger.Metadata = [
            "port": "\(expiry.port)", "setting": "\(expiry.setting)",
            "end.date": "\(CivilDate.text(ofSeconds: expiry.seconds))",
        ]
        switch message {
        case nil: break
        case .reloaded: log.notice("Reloaded changed certificates; new connections will use them", metadata: metadata)
        case .unusable(let reason):
            metadata["reason"] = "\(reason)"
            log.warning(
                "Cannot load the certificate files; the previous certificate remains in use", metadata: metadata)
        case .expiresSoon:
            log.warning(
                "A certificate expires soon; the node will not start with an expired certificate", metadata: metadata)
        case .expired:
            log.error("A certificate has expired; peers that verify it can no longer connect", metadata: metadata)
        }
    }
}

/// Decides which certificate events to log, and how often.
struct CertificateLogPolicy {
    enum Message: Equatable {
        case reloaded
        case unusable(String)
        case expiresSoon
        case expired
    }

    /// How long before expiry the warnings start, and the interval between them, in seconds.
    static let warningSeconds: Int64 = 30 * 86_400
    static let warningInterval: Int64 = 86_400

    /// The number of consecutive failed reloads for each port.
    private var failures: [SecuredPort: Int] = [:]
    /// The expiry time in each port's last warning, and when it was logged.
    private var warnings: [SecuredPort: (expiry: Int64, at: Int64)] = [:]

    /// Files are replaced one by one and may briefly mismatch, so only a persistent failure is reported, and only once.
    mutating func changed(_ change: NodeCertificates.Change, of port: SecuredPort) -> Message? {
        guard case .unusable(let reason) = change else {
            failures[port] = nil
            if case .reloaded = change { return .reloaded }
            return nil
        }
        failures[port, default: 0] += 1
        return failures[port] == 2 ? .unusable(reason) : nil
    }

    /// - Parameter now: seconds since the Unix epoch.
    mutating func checkExpiry(_ expiry: NodeCertificates.CertificateExpiry, at now: Int64) -> Message? {
        guard expiry.seconds - now < CertificateLogPolicy.warningSeconds else { return nil }
        if let last = warnings[expiry.port], last.expiry == expiry.seconds,
            now - last.at < CertificateLogPolicy.warningInterval
        {
            return nil
        }
        warnings[expiry.port] = (expiry.seconds, now)
        return expiry.seconds < now ? .expired : .expiresSoon
    }
}
