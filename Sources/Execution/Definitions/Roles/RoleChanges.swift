package import CQL
package import Cluster
package import DataModel
package import Environment
package import Query
import Synchronization

/// Commits changes of roles and permissions through the metadata log.
///
///     statement ─▶ password hashed ─▶ RoleTransition of the newest metadata ─▶ metadata log ─▶ every node's sessions
///
/// If a change that removes access succeeds without a warning, every node already enforces the new rules when the
/// client gets the response. A change that adds access takes effect immediately on the reachable nodes.
package final class RoleChanges: RoleStatements {
    private let log: MetadataLog
    private let host: Host
    private let liveness: Liveness

    package init(log: MetadataLog, host: Host, liveness: Liveness) {
        self.log = log
        self.host = host
        self.liveness = liveness
    }

    package func list(_ statement: Statement, by principal: Principal, keyspace: String?, _ schema: Schema)
        throws(CQLError)
        -> QueryResult?
    {
        try RoleLists(principal: principal, schema: schema, keyspace: keyspace).result(to: statement)
    }

    package func apply(_ statement: Statement, by principal: Principal, keyspace: String?, deadline: Deadline)
        async throws -> QueryResult
    {
        var secret: Secret = try secret(of: statement)
        if mayNeedHash(secret, statement, by: principal, keyspace: keyspace) { try await secret.computeHash(on: host) }
        let (committed, transition): (ClusterMetadata, RoleTransition)
        do {
            (committed, transition) = try await commit(
                statement, secret, by: principal, keyspace: keyspace, deadline: deadline)
        } catch is HashNeeded {
            try await secret.computeHash(on: host)
            (committed, transition) = try await commit(
                statement, secret, by: principal, keyspace: keyspace, deadline: deadline)
        }
        var warnings: [String] = transition.warnings
        if transition.isRestricting, let warning = try await unconfirmedNodesWarning(of: committed) {
            warnings.append(warning)
        }
        // A role that already existed has kept its password.
        guard let generated = secret.generated, let hash = secret.hash,
            transition.rules.roles.values.contains(where: { $0.passwordHash == hash })
        else { return QueryResult(.void, warnings: warnings) }
        let column = ColumnSpecification(
            keyspace: SystemKeyspaceNames.auth, table: "roles", name: "generated_password", type: .text)
        return QueryResult(
            .rows(QueryRows(columns: [column], rows: [[Array(generated.utf8)]])), warnings: warnings)
    }

    /// The newest metadata needs a password hash, which was skipped because the local metadata did not need it.
    private struct HashNeeded: Error {}

    private func commit(
        _ statement: Statement, _ secret: Secret, by principal: Principal, keyspace: String?, deadline: Deadline
    ) async throws -> (ClusterMetadata, RoleTransition) {
        let lastTransition = Mutex<RoleTransition?>(nil)
        let change: @Sendable (ClusterMetadata) throws -> ClusterMetadata? = { before in
            try RoleChanges.checkFormats(of: before)
            let currentPrincipal: Principal = try principal.renewed(under: before.access)
            let context = RoleTransition.Context(
                principal: currentPrincipal, keyspace: keyspace, passwordHash: secret.hashOrPlaceholder)
            let transition: RoleTransition? = try RoleTransition.applying(statement, to: before, context)
            lastTransition.withLock { $0 = transition }
            var after: ClusterMetadata = before
            after.access = transition?.rules ?? before.access
            if secret.needsHash, after.access != before.access { throw HashNeeded() }
            return after
        }
        let committed: ClusterMetadata
        do {
            committed = try await log.change(by: deadline, change)
        } catch let error as CQLError { throw error } catch let error as HashNeeded { throw error } catch {
            throw CQLError.serverError(message: "The roles could not be changed: \(StorageFailure.message(error))")
        }
        guard let transition = lastTransition.withLock({ $0 }) else {
            throw CQLError.serverError(message: "This statement does not change roles")
        }
        return (committed, transition)
    }

    package static func checkFormats(of metadata: ClusterMetadata) throws(CQLError) {
        guard metadata.formats < .roles else { return }
        throw .invalid(
            message:
                "Roles require all nodes to run a release that supports them, and the cluster to be upgraded to "
                + "formats \(FormatVersion.roles): see nodetool upgrade")
    }

    /// Returns a warning about nodes that may still enforce the old rules, or nil if there are none.
    private func unconfirmedNodesWarning(of committed: ClusterMetadata) async throws -> String? {
        guard let names = try await CommittedChange(metadata: committed, log: log).unconfirmedNodes(liveness) else {
            return nil
        }
        return
            "The change is in effect on all nodes except \(names): an unreachable node "
            + "applies the previous rules until it reaches another node"
    }

    // MARK: Passwords

    /// The password of a statement and its hash.
    private struct Secret: Sendable {
        var password: [UInt8]?
        /// The password, if the server generated it.
        var generated: String?
        var hash: String?

        var needsHash: Bool { password != nil && hash == nil }

        /// The hash or, until it is computed, a placeholder that matches no role's hash.
        var hashOrPlaceholder: String? { needsHash ? "" : hash }

        mutating func computeHash(on host: Host) async throws(CQLError) {
            if let password, hash == nil { hash = try await RoleChanges.hash(password, on: host) }
        }
    }

    private func secret(of statement: Statement) throws(CQLError) -> Secret {
        let options: [RoleOption]
        switch statement {
        case .createRole(let definition), .createUser(let definition), .alterRole(let definition),
            .alterUser(let definition):
            options = definition.options
        default: return Secret()
        }
        var secret = Secret()
        for option in options {
            switch option {
            case .password(let text): secret.password = Array(text.utf8)
            case .generatedPassword:
                let text: String = GeneratedPassword.make(host.entropy)
                secret.generated = text
                secret.password = Array(text.utf8)
            case .hashedPassword(let hash) where !PasswordHash.isValid(hash):
                throw .invalid(message: "Invalid hashed password value. Please use jBcrypt.")
            default: break
            }
        }
        if let password = secret.password { try RoleChanges.check(password) }
        return secret
    }

    /// Returns whether the statement would change the local metadata. This keeps an unauthorized client from making the
    /// server compute hashes.
    private func mayNeedHash(
        _ secret: Secret, _ statement: Statement, by principal: Principal, keyspace: String?
    ) -> Bool {
        guard secret.needsHash, let metadata = log.current else { return false }
        let context = RoleTransition.Context(
            principal: principal, keyspace: keyspace, passwordHash: secret.hashOrPlaceholder)
        guard let transition = try? RoleTransition.applying(statement, to: metadata, context) else { return false }
        return transition.rules != metadata.access
    }

    private static func check(_ password: [UInt8]) throws(CQLError) {
        if password.contains(0) { throw .invalid(message: "A password cannot contain NUL bytes") }
        guard password.count <= PasswordHash.maximumPasswordByteCount else {
            throw .invalid(
                message:
                    "A password is limited to \(PasswordHash.maximumPasswordByteCount) bytes by bcrypt, but this one "
                    + "has \(password.count)")
        }
    }

    /// Hashes a new password.
    ///
    /// - Throws: if the password is invalid.
    package static func hash(_ password: [UInt8], on host: Host) async throws(CQLError) -> String {
        try check(password)
        let setting: String = PasswordHash.setting(from: host.entropy)
        guard let hash = await host.passwords?.hash(password, as: setting) else {
            throw .serverError(message: "This build does not support password hashing")
        }
        return hash
    }
}

/// Generates random passwords.
package enum GeneratedPassword {
    /// Omits characters that are easily confused.
    private static let alphabet: [UInt8] = Array("abcdefghijkmnopqrstuvwxyzABCDEFGHJKLMNPQRSTUVWXYZ23456789".utf8)

    private static let byteCount = 24

    /// Returns whether the text is a well-formed, untruncated generated password.
    package static func isWellFormed(_ text: String) -> Bool {
        text.utf8.count == byteCount && text.utf8.allSatisfy(alphabet.contains)
    }

    /// 24 letters and digits: 139 bits.
    package static func make(_ entropy: any Entropy) -> String {
        let bytes: [UInt8] = (0..<byteCount).map { _ in
            alphabet[Int(truncatingIfNeeded: entropy.next() % UInt64(alphabet.count))]
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
