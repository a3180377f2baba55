import AdminProtocol
import CQL
import Coordination
import DataModel
package import NodeRuntime
import Primitives
import Query
import Synchronization

/// Authorizes admin requests with CQL roles. As in Cassandra, `SELECT ON ALL MBEANS` permits reading and `EXECUTE ON
/// ALL MBEANS` permits changes.
package final class AdminRoles: Sendable {
    /// Nil until the node has found its cluster.
    private let currentAuthenticator = Mutex<Authenticator?>(nil)

    /// Waits for newer metadata that the node knows to exist, and returns why if it does not arrive.
    private let catchUp = Hook<@Sendable () async -> StaleMetadata?>()

    package init() {}

    package func attach(_ authenticator: Authenticator) { currentAuthenticator.withLock { $0 = authenticator } }

    /// Rejects requests while the node may be missing changes to roles and permissions.
    func refuseWhileStale(_ catchUp: @escaping @Sendable () async -> StaleMetadata?) {
        self.catchUp.set(catchUp)
    }

    /// The role that a caller's certificate is bound to. It takes precedence over a username.
    func certifiedRole(of caller: AdminCaller) -> String? {
        guard let certificate = caller.certificate else { return nil }
        return currentAuthenticator.withLock { $0 }?.role(of: certificate)
    }

    /// Returns the rejection of a request, or nil if it is allowed. Sets the role of an authenticated caller.
    func refusal(of request: HTTPRequest, from caller: inout AdminCaller, changes: Bool) async -> AdminResponse? {
        guard let authenticator = currentAuthenticator.withLock({ $0 }), let address = caller.address else {
            return .failure(status: 503, reason: "The node is starting and has not loaded the cluster's roles yet.")
        }
        if let staleness = await catchUp.function?(), staleness.affectsAccess {
            return .failure(
                status: 503, reason: "Permissions cannot be checked, because this node \(staleness.reason).")
        }
        let role: String
        do throws(CQLError) {
            if let certificate = caller.certificate, authenticator.role(of: certificate) != nil {
                role = try authenticator.authenticate(certificate, from: address)
            } else if !authenticator.options.methods.contains(.password) {
                return .failure(
                    status: 401,
                    reason: "Passwords are disabled: a client certificate that is bound to a role is required "
                        + "(admin_tls_require_client_auth, ADD IDENTITY).")
            } else if let given = request.header("authorization").flatMap({ BasicCredentials.parse($0) }) {
                role = try await authenticator.authenticate(given.user, given.password, from: address)
            } else {
                return .failure(status: 401, reason: "A username and a password are required.")
            }
        } catch {
            if case .overloaded = error { return .failure(status: 503, reason: error.message + ".") }
            return .failure(status: 401, reason: error.message + ".")
        }
        guard let principal = authenticator.principal(role) else {
            return .failure(status: 401, reason: "The role \(role) no longer exists.")
        }
        caller.role = role
        // Without an authorizer, only superusers are allowed.
        let permissions: PermissionSet =
            principal.enforcesPermissions || principal.isSuperuser ? principal.permissions(on: .allBeans) : []
        let isAllowed: Bool =
            changes ? permissions.contains(.execute) : !permissions.isDisjoint(with: [.select, .describe, .execute])
        if isAllowed { return nil }
        let missing: Permission = changes ? .execute : .select
        return .failure(
            status: 403,
            reason: "User \(role) has no \(missing.rawValue) permission on \(AccessResource.allBeans): use GRANT "
                + "\(missing.rawValue) ON ALL MBEANS TO the role.")
    }
}
