package import Environment
import Primitives
import Synchronization

/// A port of a node that can present a certificate.
package enum SecuredPort: String, Sendable {
    case clients, nodes, admin
}

/// The TLS certificates of a node's ports. They are reloadable, so that renewing one needs no restart.
package final class NodeCertificates: Sendable {
    /// The TLS files of a port as read from disk, ready to be turned into TLS contexts.
    package struct Files: Sendable {
        /// Changes when any file changes. The contents are not kept, because they include a private key.
        fileprivate let digest: [UInt8]
        /// Builds the port's TLS contexts, the same number each time. Throws if the files are unusable.
        fileprivate let prepare: @Sendable () async throws -> [any TransportSecurity]

        init(contents: [[UInt8]], prepare: @escaping @Sendable () async throws -> [any TransportSecurity]) {
            self.digest = contents.flatMap { SHA2.digest256($0) }
            self.prepare = prepare
        }
    }

    package typealias Reading = @Sendable () async throws -> Files

    /// The expiry of a port's certificate.
    package struct CertificateExpiry: Equatable, Sendable {
        package let port: SecuredPort
        /// The setting that names the certificate file.
        let setting: String
        /// Since the Unix epoch.
        package let seconds: Int64
    }

    /// The result of checking a port's files for changes.
    enum Change: Sendable {
        case none
        /// The files changed and are now in use.
        case reloaded
        /// The new files are unusable for the given reason, so the old ones stay in use.
        case unusable(String)
    }

    private struct Port: Sendable {
        let port: SecuredPort
        let setting: String
        let securities: [any TransportSecurity]
        let read: Reading
        var digest: [UInt8]

        /// Applies to new connections only.
        mutating func install(_ files: Files, _ renewed: [any TransportSecurity]) {
            for (security, other) in zip(securities, renewed) { security.replace(with: other) }
            digest = files.digest
        }
    }

    private let ports = Mutex<[Port]>([])

    package init() {}

    /// Loads a port's files for the first time, and keeps `read` for later reloads.
    package func register(
        _ port: SecuredPort, _ setting: String, _ read: @escaping Reading
    ) async throws -> [any TransportSecurity] {
        let files: Files = try await read()
        let securities: [any TransportSecurity] = try await files.prepare()
        let registered = Port(port: port, setting: setting, securities: securities, read: read, digest: files.digest)
        ports.withLock { $0.append(registered) }
        return securities
    }

    /// Reloads the files of all ports.
    ///
    /// - Returns: whether any port uses TLS.
    /// - Throws: if any file is unusable. Nothing has changed in that case.
    package func reload() async throws -> Bool {
        let known: [Port] = ports.withLock { $0 }
        var renewed: [(files: Files, securities: [any TransportSecurity])] = []
        for port in known {
            let files: Files = try await port.read()
            renewed.append((files, try await files.prepare()))
        }
        // Ports are only ever appended, so the indexes are still valid.
        ports.withLock { ports in
            for (index, new) in renewed.enumerated() { ports[index].install(new.files, new.securities) }
        }
        return !known.isEmpty
    }

    /// Reloads the files that have changed and are usable, independently for each port.
    func reloadChanged() async -> [(end: CertificateExpiry, change: Change)] {
        var found: [(end: CertificateExpiry, change: Change)] = []
        for (index, port) in ports.withLock({ $0 }).enumerated() {
            var change: Change = .none
            do {
                let files: Files = try await port.read()
                if files.digest != port.digest {
                    let renewed: [any TransportSecurity] = try await files.prepare()
                    ports.withLock { $0[index].install(files, renewed) }
                    change = .reloaded
                }
            } catch { change = .unusable("\(error)") }
            guard let end = NodeCertificates.expiry(of: port) else { continue }
            found.append((end, change))
        }
        return found
    }

    package var expiries: [CertificateExpiry] { ports.withLock { $0 }.compactMap(NodeCertificates.expiry) }

    private static func expiry(of port: Port) -> CertificateExpiry? {
        port.securities.first?.endSeconds.map { CertificateExpiry(port: port.port, setting: port.setting, seconds: $0) }
    }
}
