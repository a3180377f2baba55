import Administration
import CQL
import Coordination
import DataModel
import Environment
package import NodeCore
import Primitives
import Query
import Synchronization

/// The roles of clients, at the admin port: `SELECT ON ALL MBEANS` is for looking, `EXECUTE ON ALL MBEANS` for changing,
/// as it is for operators of Cassandra.
package final class AdminRoles: Sendable {
    /// Nil while the node does not know its cluster.
    private let held = Mutex<Authenticator?>(nil)

    /// Waits for metadata that the node has heard of, and says why it has not come.
    private let catchUp = Hook<@Sendable () async -> StaleMetadata?>()

    package init() {}

    package func take(_ authenticator: Authenticator) { held.withLock { $0 = authenticator } }

    /// Has requests refused while the node may lack changes of roles and permissions.
    func refuseWhileStale(_ catchUp: @escaping @Sendable () async -> StaleMetadata?) {
        self.catchUp.set(catchUp)
    }

    /// The role that a caller's certificate is bound to. It takes precedence over a username.
    func certifiedRole(of caller: AdminCaller) -> String? {
        guard let certificate = caller.certificate else { return nil }
        return held.withLock { $0 }?.role(of: certificate)
    }

    /// Why a request is not answered; nil when it is. Sets the role of a caller who is authenticated.
    func refusal(of request: HTTPRequest, from caller: inout AdminCaller, changes: Bool) async -> AdminAnswer? {
        guard let authenticator = held.withLock({ $0 }), let address = caller.address else {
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
        guard let actor = authenticator.actor(role) else {
            return .failure(status: 401, reason: "The role \(role) no longer exists.")
        }
        caller.role = role
        // Where rights are asked for nowhere, those who may everything are left.
        let permissions: PermissionSet = actor.isChecked || actor.isSuperuser ? actor.permissions(on: .allBeans) : []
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
