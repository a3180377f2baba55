import DataModel
import Environment
import NodeRuntime
import Query

/// Applies each new version of the access rules to existing sessions and to new logins.
final class NodeAccess: Sendable {
    let authenticator: Authenticator
    private let statements: [StatementService]
    private let sessions: [any ClientSessions]
    private let loops: [any Loop]

    init(
        _ authenticator: Authenticator, _ statements: [StatementService], _ sessions: [any ClientSessions],
        on host: Host
    ) {
        self.authenticator = authenticator
        self.statements = statements
        self.sessions = sessions
        self.loops = host.loops
    }

    /// Returns once the old rules apply only to requests that are already running.
    func follow(_ rules: AccessRules) async {
        authenticator.apply(rules)
        #if PLANTS
        if InjectedBug.isEnabled(.confirmRulesEarly) {
            for (shard, loop) in loops.enumerated() {
                loop.execute { _ = loop.schedule(after: .milliseconds(300)) { self.followRules(on: shard) } }
            }
            return
        }
        #endif
        for (shard, loop) in loops.enumerated() { await loop.value { self.followRules(on: shard) } }
    }

    /// Closes the sessions of roles that may no longer log in, and applies the new rules to the rest.
    private func followRules(on shard: Int) {
        #if PLANTS
        if InjectedBug.isEnabled(.keepOldRights) { return }
        #endif
        statements[shard].forgetLogins()
        sessions[shard].applyAccessRules()
    }
}
