package import CQL
import Coordination
package import Environment
package import Query

/// Single statements of clients that have no session, such as the dashboard.
extension StatementService {
    package typealias Credentials = (user: String, password: String)

    private final class SessionlessClient: StatementClient {
        private let service: StatementService
        let address: SocketAddress?
        let keyspace: String? = nil
        private(set) var login: Login?

        init(_ service: StatementService, address: SocketAddress, login: Login?) {
            self.service = service
            self.address = address
            self.login = login
        }

        func confirmLogin() throws(CQLError) {
            guard let earlier = login, let address else { return }
            login = try service.login(after: earlier, from: address)
        }
    }

    /// Logs in if the node requires it, and runs one statement without bind markers. Called on the shard's loop.
    package func query(
        _ text: String, _ options: RequestContext, as credentials: Credentials?, from address: SocketAddress
    ) async throws(CQLError) -> QueryResult {
        executor.loop.mustBeCurrent()
        sessionlessCount += 1
        defer { sessionlessCount -= 1 }
        let closings: Int = closingCount
        // The password is checked against the current roles too.
        if let staleness = await executor.catchUp(), staleness.affectsAccess, !authenticator.options.methods.isEmpty {
            throw .overloaded(message: "Permissions cannot be checked, because this node \(staleness.reason)")
        }
        let client: SessionlessClient = SessionlessClient(
            self, address: address, login: try await logIn(credentials, from: address))
        let isSampled: Bool = executor.traceThreshold != 0 && executor.shouldSampleTrace()
        var result: QueryResult = .void
        let failure: CQLError? = await run(arrived(.statement, from: address), for: client) { run in
            guard closings == closingCount else {
                throw CQLError.overloaded(message: "The node has stopped accepting clients")
            }
            run.beginTrace(isStored: isSampled)
            result = try await run.query(text, options) { statement in
                if statement.markerNames.isEmpty { return [] }
                throw CQLError.invalid(message: "Invalid amount of bind variables")
            }
        }
        guard let failure else { return result }
        note(failure)
        throw failure
    }

    /// Returns nil if authentication is disabled.
    private func logIn(_ credentials: Credentials?, from address: SocketAddress) async throws(CQLError) -> Login? {
        let methods: [AccessOptions.Method] = authenticator.options.methods
        if methods.isEmpty { return nil }
        let given: Credentials? = methods.contains(.password) ? credentials : nil
        if given == nil, methods.contains(.password) {
            throw .badCredentials(message: "A username and a password are required to run statements.")
        }
        let name: String = given?.user ?? "unknown"
        do throws(CQLError) {
            let role: String
            if let given {
                role = try await authenticator.authenticate(given.user, given.password, from: address)
            } else {
                // Only certificates are accepted, and this client has none.
                role = try authenticator.authenticate(nil, from: address)
            }
            let login: Login = try login(as: role, from: address)
            audit?.noteLogin(role: name, address: address, succeeded: true)
            return login
        } catch {
            audit?.noteLogin(role: name, address: address, succeeded: false, reason: error.message)
            throw error
        }
    }
}
