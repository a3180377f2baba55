import CQL
import DataModel
import Driver
import Environment
import Primitives

/// The activity of ordinary users: they log in to nodes, keep their connections, and use tables.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
final class UserSessions: @unchecked Sendable {
    private struct SessionKey: Hashable {
        let node: Int
        let user: String
    }

    private let cluster: SimulatedCluster
    private let recorder: HistoryRecorder<AccessAttempt, AccessOutcome>
    /// Connections that stay open, regardless of changes to their users' permissions.
    private var connections: [SessionKey: CQLConnection] = [:]
    private var statements: [SessionKey: [String: PreparedStatement]] = [:]
    /// The persistent logins that are in progress.
    private var pendingLogins: Set<SessionKey> = []
    private var loginCount = 0
    private let keyCount = 20

    init(_ clock: HistoryClock, _ cluster: SimulatedCluster) {
        self.cluster = cluster
        self.recorder = HistoryRecorder("access", clock)
    }

    /// All attempts, in order of invocation.
    var attempts: AccessChecker.Attempts {
        recorder.keys.flatMap { recorder.history(of: $0) }.sorted { $0.invoked < $1.invoked }
    }

    /// Whether no login is in progress.
    var isQuiet: Bool { loginCount == 0 }

    /// Logs a user in. It runs in the background, because the response to a rejected login is delayed.
    ///
    /// - Parameter keepsConnection: whether to keep and use the connection. Otherwise it only tests the login.
    func logIn(_ user: String, password: Int, at node: Int, client: Int, keepsConnection: Bool) {
        let sessionKey = SessionKey(node: node, user: user)
        if keepsConnection, !pendingLogins.insert(sessionKey).inserted { return }
        loginCount += 1
        cluster.clients.host.background.run("log in", on: cluster.clients.host.loops[client % 2]) { [self] in
            let connection: CQLConnection? = await connect(sessionKey, password, client)
            if keepsConnection {
                connections[sessionKey] = connection
                statements[sessionKey] = nil
                pendingLogins.remove(sessionKey)
            } else {
                connection?.close()
            }
            loginCount -= 1
        }
    }

    private func connect(_ sessionKey: SessionKey, _ password: Int, _ client: Int) async -> CQLConnection? {
        var options = ConnectionOptions()
        options.credentials = Credentials(
            user: sessionKey.user, password: AccessDirectory.text(ofPassword: password))
        options.connectTimeout = .seconds(5)
        options.requestTimeout = .seconds(2)
        let ticket = begin(.logIn(sessionKey.user, password: password), sessionKey, client)
        do {
            let connection = try await cluster.clients.connect(
                to: cluster.nodes[sessionKey.node], options: options, loop: client % 2)
            recorder.end(ticket, .permitted)
            return connection
        } catch CQLError.badCredentials {
            recorder.end(ticket, .refused)
        } catch {
            recorder.forget(ticket, because: "\(error)")
        }
        return nil
    }

    /// Reads or writes a table as a user.
    ///
    /// - Parameter variant: 0 sends the statement as text, 1 sends a write in a batch, and higher values prepare it.
    /// - Returns: whether there was a connection and a response.
    @discardableResult
    func use(_ permission: AccessPermission, _ user: String, at node: Int, _ client: WorkloadClient, variant: Int) async
        -> Bool
    {
        let sessionKey = SessionKey(node: node, user: user)
        guard let connection = connections[sessionKey], connection.isOpen else {
            connections[sessionKey] = nil
            return false
        }
        let key = Int32(truncatingIfNeeded: client.generator.below(keyCount))
        let text: String =
            permission.isWrite
            ? "INSERT INTO sim.\(permission.table) (k, v) VALUES (?, ?)"
            : "SELECT v FROM sim.\(permission.table) WHERE k = ?"
        let values: [(any CQLEncodable)?] = permission.isWrite ? [key, key] : [key]
        var options = QueryOptions(consistency: .one)
        // Supply a timestamp, because a node with a wrong clock does not assign one.
        if permission.isWrite { options.timestamp = 1 }
        var prepared: PreparedStatement?
        do {
            if variant > 1 { prepared = try await statement(text, sessionKey, connection) }
        } catch { return false }
        let ticket = begin(.use(user, permission), sessionKey, client.number)
        do {
            if let prepared {
                _ = try await connection.execute(prepared, values: values, options: options)
            } else if variant == 1, permission.isWrite {
                _ = try await connection.batch(
                    [BatchStatement(text, values: values)], type: .unlogged, options: options)
            } else {
                _ = try await connection.query(text, values: values, options: options)
            }
            recorder.end(ticket, .permitted)
        } catch CQLError.unauthorized(let message) {
            recorder.end(ticket, message.hasPrefix("You have to be logged in") ? .loggedOut : .refused)
        } catch {
            recorder.forget(ticket, because: "\(error)")
            return false
        }
        return true
    }

    func close() {
        for sessionKey in connections.keys.sorted(by: { ($0.node, $0.user) < ($1.node, $1.user) }) {
            connections[sessionKey]?.close()
        }
        connections = [:]
    }

    private func statement(
        _ text: String, _ sessionKey: SessionKey, _ connection: CQLConnection
    ) async throws -> PreparedStatement {
        if let statement = statements[sessionKey]?[text] { return statement }
        let prepared = try await connection.prepare(text)
        statements[sessionKey, default: [:]][text] = prepared
        return prepared
    }

    private func begin(
        _ attempt: AccessAttempt, _ sessionKey: SessionKey, _ client: Int
    ) -> HistoryRecorder<AccessAttempt, AccessOutcome>.Ticket {
        recorder.begin(sessionKey.node, attempt, client: client, node: sessionKey.node + 1)
    }
}
