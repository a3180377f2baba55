import Cluster
package import DataModel
package import Environment
package import Logging

/// Builds the TLS context of each port from the configured files, and reports problems as configuration errors.
package struct PortSecurity {
    private let configuration: NodeConfiguration
    private let host: Host
    private let log: Logger
    private let certificates: NodeCertificates

    /// - Parameter certificates: registers the files, so that they can be reloaded.
    package init(_ configuration: NodeConfiguration, _ host: Host, _ log: Logger, _ certificates: NodeCertificates) {
        self.configuration = configuration
        self.host = host
        self.log = log
        self.certificates = certificates
    }

    /// Returns the TLS context of the admin port, or nil if it is unencrypted.
    package func admin() async throws -> (any TransportSecurity)? {
        let names = Names.admin
        if configuration.text(names.certificate).isEmpty, configuration.text(names.key).isEmpty { return nil }
        return try await certificates.first(.admin, names.certificate) {
            let security: ServerSecurity = try await server(names)
            return files(of: security) { [try await prepare(security, names)] }
        }[0]
    }

    /// Returns the TLS context of the client port, or nil if it is unencrypted.
    package func clients() async throws -> (any TransportSecurity)? {
        let prefix: String = "client_encryption_options."
        let isOptional: Bool = configuration.boolean(prefix + "optional")
        guard configuration.boolean(prefix + "enabled") else {
            if !isOptional { return nil }
            throw ConfigurationError.permanent(
                "\(prefix)optional makes TLS optional for clients, and requires \(prefix)enabled.")
        }
        let names = Names(below: prefix)
        let rules = ClientCertificateRules(configuration, host.time, log)
        return try await certificates.first(.clients, names.certificate) {
            var security: ServerSecurity = try await server(names, isOptional)
            security.objection = { rules.objection(to: $0, from: $1) }
            return files(of: security) { [security] in [try await prepare(security, names)] }
        }[0]
    }

    /// Adds the internode TLS contexts to the messaging settings.
    func secured(_ plain: MessageSettings) async throws -> MessageSettings {
        let prefix: String = "server_encryption_options."
        let encryption = InternodeEncryption(rawValue: configuration.text(prefix + "internode_encryption")) ?? .none
        let isOptional: Bool = configuration.boolean(prefix + "optional")
        guard encryption != .none || isOptional else { return plain }
        let names = Names(below: prefix)
        guard !configuration.text(names.trusted).isEmpty else {
            throw ConfigurationError.permanent(
                "Internode TLS requires \(prefix)trusted_certificates: the CAs that sign node certificates.")
        }
        // Peers in the same rack or datacenter may use plaintext, and their location is known only after the handshake.
        let takesBoth: Bool = isOptional || encryption != .all
        let made: [any TransportSecurity] = try await certificates.first(.nodes, names.certificate) {
            let listening: ServerSecurity = try await server(names, takesBoth)
            return files(of: listening) {
                [try await prepare(listening, names), try await calling(listening, names, prefix)]
            }
        }
        var settings: MessageSettings = plain
        settings.encryption = encryption
        settings.takesPlain = isOptional
        settings.listeningSecurity = made[0]
        if encryption != .none { settings.callingSecurity = made[1] }
        return settings
    }

    /// Builds the TLS context for outbound internode connections.
    private func calling(
        _ listening: ServerSecurity, _ names: Names, _ prefix: String
    ) async throws -> any TransportSecurity {
        var security = ClientSecurity()
        security.identity = listening.identity
        security.trusted = listening.trusted
        let isExact: Bool = configuration.boolean(prefix + "require_endpoint_verification")
        security.verification = isExact ? .full : .certificate
        do throws(NetworkError) {
            return try await host.network.prepare(security)
        } catch {
            guard case .insecure(let fault) = error else { throw error }
            throw ConfigurationError(sentence(fault, names))
        }
    }

    /// The names of one port's TLS settings.
    private struct Names: Sendable {
        let certificate: String
        let key: String
        let trusted: String
        let clients: String

        static let admin = Names(
            certificate: "admin_tls_certificate", key: "admin_tls_key", trusted: "admin_tls_trusted_certificates",
            clients: "admin_tls_require_client_auth")

        private init(certificate: String, key: String, trusted: String, clients: String) {
            self.certificate = certificate
            self.key = key
            self.trusted = trusted
            self.clients = clients
        }

        /// The names under a prefix such as `client_encryption_options.`.
        init(below prefix: String) {
            self.init(
                certificate: prefix + "certificate", key: prefix + "key", trusted: prefix + "trusted_certificates",
                clients: prefix + "require_client_auth")
        }
    }

    private func file(_ setting: String) -> SettingFile {
        SettingFile(setting, configuration.text(setting))
    }

    private func files(
        of security: ServerSecurity, _ prepare: @escaping @Sendable () async throws -> [any TransportSecurity]
    ) -> NodeCertificates.Files {
        NodeCertificates.Files(
            contents: [security.identity.certificateChain, security.identity.privateKey, security.trusted],
            prepare: prepare)
    }

    private func server(_ names: Names, _ acceptsPlain: Bool = false) async throws -> ServerSecurity {
        var security = ServerSecurity(try await identity(names))
        security.acceptsPlain = acceptsPlain
        if !configuration.text(names.trusted).isEmpty { security.trusted = try await file(names.trusted).read(host) }
        switch configuration.text(names.clients) {
        case "true": security.clientCertificates = .required
        case "optional": security.clientCertificates = .checked
        default: break
        }
        if security.clientCertificates != .ignored, security.trusted.isEmpty {
            throw ConfigurationError.permanent(
                "\(names.clients) requires \(names.trusted): the CAs that sign client certificates.")
        }
        return security
    }

    private func identity(_ names: Names) async throws -> TransportIdentity {
        for (missing, other) in [(names.certificate, names.key), (names.key, names.certificate)]
        where configuration.text(missing).isEmpty {
            throw ConfigurationError.permanent(
                "TLS requires the setting \(missing) as well as \(other): the path of a PEM file.")
        }
        return TransportIdentity(
            certificateChain: try await file(names.certificate).read(host),
            privateKey: try await file(names.key).read(host))
    }

    private func prepare(_ security: ServerSecurity, _ names: Names) async throws -> any TransportSecurity {
        do throws(NetworkError) {
            return try await host.network.prepare(security)
        } catch {
            guard case .insecure(let fault) = error else { throw error }
            throw ConfigurationError(sentence(fault, names))
        }
    }

    private func sentence(_ fault: SecurityFault, _ names: Names) -> String {
        let certificate: String = "The certificate in \(file(names.certificate))"
        let key: String = "The key in \(file(names.key))"
        return switch fault {
        case .malformedCertificate: "There is no PEM certificate in \(file(names.certificate))."
        case .malformedKey: "There is no PEM private key in \(file(names.key))."
        case .lockedKey: "\(key) is protected by a passphrase; only unencrypted keys are supported."
        case .malformedTrust: "There is no PEM certificate in \(file(names.trusted))."
        case .keyMismatch: "\(key) does not match the certificate in \(file(names.certificate))."
        case .expired(let end): "\(certificate) expired on \(CivilDate.text(ofSeconds: end))."
        case .notYetValid(let begin): "\(certificate) is not valid before \(CivilDate.text(ofSeconds: begin))."
        case .unavailable: "This build does not support TLS: \(names.certificate) cannot be set."
        default: "\(certificate) cannot be used: \(fault)."
        }
    }
}

extension CivilDate {
    /// Formats the UTC date of a time given in seconds since the Unix epoch.
    package static func text(ofSeconds seconds: Int64) -> String {
        let days: Int64 = (seconds >= 0 ? seconds : seconds - 86_399) / 86_400
        return CivilDate(daysSinceEpoch: Int(clamping: days)).text(marksLongYears: false)
    }
}

/// A file that a setting names.
package struct SettingFile: CustomStringConvertible {
    private let setting: String
    private let path: String

    private static let byteLimit = 1 << 20

    package init(_ setting: String, _ path: String) {
        self.setting = setting
        self.path = path
    }

    package var description: String { "\(path) (\(setting))" }

    /// - Throws: if the file is missing, unreadable or larger than `byteLimit`.
    package func read(_ host: Host) async throws(ConfigurationError) -> [UInt8] {
        do throws(DiskError) {
            let file: any DiskFile = try await host.disk.open(path, .read)
            let count: Int = file.byteCount
            guard count <= SettingFile.byteLimit else {
                await file.close()
                throw DiskError.failed(path: path, code: 0, reason: "it is too large (\(count) bytes)")
            }
            let bytes: [UInt8] = try await file.read(count, at: 0)
            await file.close()
            return bytes
        } catch {
            switch error {
            case .notFound:
                throw ConfigurationError("The file \(path) of \(setting) cannot be read: it does not exist.")
            case .failed(_, _, let reason):
                throw ConfigurationError("The file \(path) of \(setting) cannot be read: \(reason).")
            default: throw ConfigurationError("The file \(path) of \(setting) cannot be read: \(error).")
            }
        }
    }
}
