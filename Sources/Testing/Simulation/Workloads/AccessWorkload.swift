import CQL
import Driver
import Environment
import Primitives

/// Administrators change roles and permissions on any node, while users test their access on any node.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class AccessWorkload: Workload, @unchecked Sendable {
    /// The node settings that enable authentication with an initial superuser.
    static let settings = ["authenticator": "PasswordAuthenticator", "initial_password": administrator.password]
    static let administrator = Credentials(user: "cassandra", password: "first")

    private let cluster: SimulatedCluster
    private let recorder: HistoryRecorder<AccessStatement, AccessConfirmation>
    private let sessions: UserSessions
    private let settlingMilliseconds: Int
    private var directory = AccessDirectory()
    private let initial: AccessDirectory
    private var hasStartedFinalLogins = false

    /// - Parameter settlingMilliseconds: how long a request that its client has abandoned may still be in flight.
    package init(_ clock: HistoryClock, _ cluster: SimulatedCluster, settlingMilliseconds: Int) {
        self.cluster = cluster
        self.recorder = HistoryRecorder("roles", clock)
        self.sessions = UserSessions(clock, cluster)
        self.settlingMilliseconds = settlingMilliseconds
        self.initial = directory
    }

    package var schema: [String] { initial.schema }

    package func act(_ client: WorkloadClient) async {
        // A change waits for unresponsive nodes, so only some clients make changes, or all could block at once.
        if client.number % 2 == 1, client.generator.oneIn(4) { return await administer(client) }
        let node: Int = client.generator.pick(cluster.present)
        let user: String = client.generator.pick(AccessDirectory.users)
        let permission: AccessPermission = client.generator.pick(AccessDirectory.permissions)
        let variant: Int = client.generator.below(5)
        if client.generator.oneIn(8) { logIn(user, at: node, client, keepsConnection: false) }
        if await sessions.use(permission, user, at: node, client, variant: variant) { return }
        if directory.admits(user) || client.generator.oneIn(10) { logIn(user, at: node, client, keepsConnection: true) }
    }

    package func finalRead(_ client: WorkloadClient) async -> Bool {
        guard hasStartedFinalLogins else {
            hasStartedFinalLogins = true
            for node in cluster.present {
                for user in AccessDirectory.users { logIn(user, at: node, client, keepsConnection: true) }
            }
            return false
        }
        guard sessions.isQuiet else { return false }
        for node in cluster.present {
            for user in AccessDirectory.users {
                for permission in AccessDirectory.permissions {
                    await sessions.use(permission, user, at: node, client, variant: 2)
                }
            }
        }
        sessions.close()
        return true
    }

    package func violations() -> [Violation] {
        let checker = AccessChecker(
            recorder.history(of: 0), initial: initial.facts, groups: AccessDirectory.groups,
            nodes: 1...cluster.nodes.count, faultTimeline: cluster.faultTimeline,
            settlingMilliseconds: settlingMilliseconds)
        return checker.violation(sessions.attempts).map { [$0] } ?? []
    }

    /// Logs in, usually with the newest password and occasionally with an older one.
    private func logIn(_ user: String, at node: Int, _ client: WorkloadClient, keepsConnection: Bool) {
        var password: Int = directory.password(of: user)
        if password < 1 || client.generator.oneIn(6) { password = 1 + client.generator.below(max(1, password)) }
        sessions.logIn(user, password: password, at: node, client: client.number, keepsConnection: keepsConnection)
    }

    private func administer(_ client: WorkloadClient) async {
        let node: Int = client.nextNode()
        let statement: AccessStatement = directory.next(&client.generator)
        let ticket = recorder.begin(0, statement, client: client.number, node: node + 1)
        let answer = await client.send(statement.text, [], QueryOptions(), to: node, isPrepared: false)
        switch answer {
        case .done(let result):
            directory.apply(statement)
            recorder.end(ticket, AccessConfirmation(missing: missing(result.warnings)))
        case .refused(let reason): recorder.forget(ticket, because: reason)
        case .unknown(let reason): recorder.leaveOpen(ticket, because: reason)
        }
    }

    /// Returns the nodes on which a change is not yet in effect, according to the server's warning.
    private func missing(_ warnings: [String]) -> [Int] {
        guard let warning = warnings.first(where: { $0.contains("in effect on all nodes except") }) else { return [] }
        let names: [String] = cluster.nodes.map { " \($0.address.hostText):" }
        return names.indices.filter { warning.contains(names[$0]) }.map { $0 + 1 }
    }
}
