import CQL
import Cluster
import DataModel
import Definitions
import Environment
import Logging
import NodeRuntime

/// Creates the initial superuser, or resets a superuser when operators are locked out.
///
/// The password comes from the configuration, or is generated and written to a file that only the node's owner can
/// read.
struct InitialSuperuser {
    private static let name = "cassandra"
    private static let fileName = "initial-password"
    private static let retryInterval: Duration = .seconds(5)

    let configuration: NodeConfiguration
    let metadata: MetadataLog
    let host: Host
    let log: Logger

    /// The role to reset to a superuser, whatever its current state; nil if none is configured.
    private var roleToReset: String? {
        let name: String = configuration[.resetSuperuser]
        return name.isEmpty ? nil : name
    }

    /// Creates or resets the role if needed. Retries in the background while the cluster cannot commit the change.
    func begin() async throws {
        guard try !configuration.access().methods.isEmpty else { return }
        if try await attempt(isFirst: true) { return }
        host.background.run("make the first role", on: host.loops[0]) {
            do {
                while await host.time.tick(InitialSuperuser.retryInterval), try await !attempt(isFirst: false) {}
            } catch is CancellationError {} catch {
                log.error("The initial superuser could not be created", metadata: ["reason": "\(error)"])
            }
        }
    }

    /// Returns true if no further attempt is needed.
    ///
    /// - Throws: if the configuration is invalid.
    private func attempt(isFirst: Bool) async throws -> Bool {
        guard let current = metadata.current else { return false }
        if roleToReset == nil, !current.access.roles.isEmpty { return true }
        try checkIdentity()
        guard current.formats >= .roles else {
            if isFirst {
                log.warning(
                    "Logins are not possible yet: roles require all nodes to run this release and the cluster to have upgraded its formats",
                    metadata: ["formats": "\(current.formats)"])
            }
            return false
        }
        let path: String = configuration.dataDirectory + "/" + InitialSuperuser.fileName
        let given: String? = try await configuredPassword()
        // Write the file first: it is harmless without the role, whereas the reverse order could lose the password.
        let password: String
        if let given { password = given } else { password = try await generatedPassword(in: path) }
        do {
            let isCreated: Bool = try await commitRole(password)
            if isCreated { logCreation(given == nil ? path : nil) }
            if !isCreated, given == nil { try? await host.disk.remove(path) }
            return true
        } catch let failure as MetadataFailure {
            if isFirst {
                log.warning("Creation of the initial superuser is postponed", metadata: ["reason": "\(failure)"])
            }
            return false
        }
    }

    /// If clients authenticate only by certificate, a superuser without a bound identity could never log in.
    private func checkIdentity() throws(ConfigurationError) {
        guard roleToReset == nil, configuration[.initialIdentity].isEmpty,
            try configuration.access().methods == [.certificate]
        else { return }
        throw ConfigurationError(
            "MutualTlsAuthenticator alone does not accept passwords: set initial_identity to the identity in the "
                + "initial superuser's certificate.")
    }

    /// Commits the role. Returns false if other roles were created in the meantime and no reset is requested.
    private func commitRole(_ password: String) async throws -> Bool {
        let bytes: [UInt8] = Array(password.utf8)
        let hash: String
        do throws(CQLError) { hash = try await RoleChanges.hash(bytes, on: host) } catch {
            throw ConfigurationError(
                "The configured password of the initial superuser is invalid: \(error.message).")
        }
        let (roleToReset, identity) = (self.roleToReset, configuration[.initialIdentity])
        let committed: ClusterMetadata = try await metadata.change(timeout: .seconds(10)) { before in
            if roleToReset == nil, !before.access.roles.isEmpty { return nil }
            let name: String = roleToReset ?? InitialSuperuser.name
            var role: Role = before.access.roles[name] ?? Role(name: name)
            if role.creationEpoch == 0 { role.creationEpoch = before.epoch &+ 1 }
            role.isSuperuser = true
            role.canLogin = true
            role.passwordHash = hash
            role.datacenters = []
            role.networks = []
            var after: ClusterMetadata = before
            after.access.set(role)
            if !identity.isEmpty { after.access.bind(identity, to: name) }
            return after
        }
        guard let storedHash = committed.access.roles[roleToReset ?? InitialSuperuser.name]?.passwordHash,
            let hashing = host.passwords
        else {
            return false
        }
        // An earlier attempt with an unknown outcome may have stored a different hash of the same password.
        return await PasswordHash.matches(bytes, storedHash, by: hashing)
    }

    private func logCreation(_ path: String?) {
        let name: String = roleToReset ?? InitialSuperuser.name
        if roleToReset != nil {
            log.warning(
                "The superuser was reset; remove the setting reset_superuser",
                metadata: ["role": "\(name)", "password.file": "\(path ?? "as configured")"])
        } else {
            log.notice(
                "Created the initial superuser; change its password and delete the password file",
                metadata: ["role": "\(name)", "password.file": "\(path ?? "as configured")"])
        }
    }

    private func configuredPassword() async throws -> String? {
        let text: String = configuration[.initialPassword]
        if !text.isEmpty { return text }
        let path: String = configuration[.initialPasswordFile]
        if path.isEmpty { return nil }
        let bytes: [UInt8] = try await SettingFile("initial_password_file", path).read(host)
        let line: Substring = String(decoding: bytes, as: UTF8.self).prefix { !$0.isNewline }
        guard !line.isEmpty else {
            throw ConfigurationError("The first line of \(path) (initial_password_file) does not contain a password.")
        }
        return String(line)
    }

    /// Returns the password in the file, or generates one and writes it there.
    ///
    /// An existing password is reused: an earlier attempt may have created the role with it.
    private func generatedPassword(in path: String) async throws -> String {
        if try await host.disk.kind(of: path) != nil {
            let bytes: [UInt8] = try await SettingFile(InitialSuperuser.fileName, path).read(host)
            let existing = String(decoding: bytes.prefix { $0 != UInt8(ascii: "\n") }, as: UTF8.self)
            if roleToReset == nil, GeneratedPassword.isWellFormed(existing) { return existing }
        }
        let password: String = GeneratedPassword.make(host.entropy)
        try await write(password, to: path)
        return password
    }

    private func write(_ password: String, to path: String) async throws {
        if try await host.disk.kind(of: path) != nil { try await host.disk.remove(path) }
        let file: any DiskFile = try await host.disk.open(path, .createSecret)
        do {
            try await file.write(Array((password + "\n").utf8), at: 0)
            try await file.sync()
        } catch {
            await file.close()
            throw error
        }
        await file.close()
        try await host.disk.syncDirectory(configuration.dataDirectory)
    }
}
