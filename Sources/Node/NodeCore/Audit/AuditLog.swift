package import Administration
import CQL
package import Environment
import Logging
import Primitives
import Query

/// Who has done what on this node, for those who must be able to say so later.
///
///     session ─▶ entry ─▶ filter ─▶ queue ─▶ file
///                                └▶ the node's log
///
/// One of these has the same options as long as it lives; `AuditSwitch` gives the shards another one when they change.
package final class AuditLog: Sendable {
    private enum Place {
        case files(AuditQueue)
        case log(Logger)
        case nowhere
    }

    package let options: AuditOptions
    private let place: Place
    private let node: String
    private let host: Host

    /// - Parameter node: how the node is called in the entries.
    /// - Throws: when the folder cannot be made or read.
    init(_ options: AuditOptions, node: String, on host: Host, _ logs: NodeLog) async throws(DiskError) {
        self.options = options
        self.node = node
        self.host = host
        switch options.place {
        case .files:
            let files = AuditFiles(options, on: host.disk)
            try await files.open()
            place = .files(AuditQueue(options, files, on: host, logs.logger("audit")))
        case .nodeLog:
            // It is written whatever `log_level` says.
            var log: Logger = logs.logger("audit")
            log.logLevel = .info
            place = .log(log)
        case .nowhere: place = .nowhere
        }
    }

    /// Whether all requests go the general way, where they are noted.
    package var wantsRequests: Bool {
        if case .nowhere = place { return false }
        return options.filter.admitsRequests
    }

    package var droppedCount: Int {
        if case .files(let queue) = place { return queue.droppedCount }
        return 0
    }

    package func close() async {
        if case .files(let queue) = place { await queue.close() }
    }

    // MARK: Requests

    /// Notes a request of the general path that has ended, before its client is answered.
    func note(
        _ request: RunningRequest, _ failure: CQLError?, role: String?, keyspace: String?
    ) async {
        var entry: AuditEntry = makeEntry(.requestFailure, role, request.client, request.text)
        if let failure {
            if request.kind == .batch {
                entry.operation = ([request.text] + request.statements.map(\.text)).joined(separator: "; ")
            }
            let audited: [AuditedStatement] = request.statements.map { AuditedStatement($0) }
            entry.fail(failure, audited.first ?? AuditedStatement(text: request.text, keyspace: keyspace))
            // A filter on the first keyspace of a batch must not hide the others.
            if Set(audited.map(\.keyspace)).count > 1 { (entry.keyspace, entry.scope) = (nil, nil) }
            return await write(entry)
        }
        if request.kind == .batch {
            entry.kind = .batch
            entry.batch = UUID.version4(high: host.entropy.next(), low: host.entropy.next())
            await write(entry)
        }
        for statement in request.statements {
            let audited = AuditedStatement(statement)
            entry.kind = request.kind == .prepare ? .prepareStatement : audited.kind
            entry.keyspace = audited.keyspace
            entry.scope = audited.scope
            entry.operation = statement.text
            await write(entry)
        }
    }

    // MARK: Logins and operators

    /// Notes that somebody has logged in, or has not been let in.
    ///
    /// - Parameter reason: why not.
    package func noteLogin(role: String, address: SocketAddress?, succeeded: Bool, reason: String? = nil) {
        var entry: AuditEntry = makeEntry(
            succeeded ? .loginSuccess : .loginError, role, address, succeeded ? "LOGIN SUCCESSFUL" : "LOGIN FAILURE")
        entry.reason = reason
        writeAtOnce(entry)
    }

    /// Notes that somebody has tried what they may not do. Requests that fail with the code 0x2100 are noted by
    /// themselves.
    package func noteUnauthorizedAttempt(
        role: String?, address: SocketAddress?, keyspace: String? = nil, scope: String? = nil, operation: String
    ) {
        var entry: AuditEntry = makeEntry(.unauthorizedAttempt, role, address, operation)
        entry.keyspace = keyspace
        entry.scope = scope
        writeAtOnce(entry)
    }

    /// Notes what somebody has the node do through the admin port, before it is done: it may be that nothing is to be
    /// audited any more.
    package func noteChange(_ request: HTTPRequest, by user: String?, from address: SocketAddress?) {
        let parameters: String = BackupParameter.redactedQuery(of: request).map { "\($0.name)=\($0.value)" }.joined(
            separator: "&")
        writeAtOnce(makeEntry(.jmx, user, address, request.path + (parameters.isEmpty ? "" : "?" + parameters)))
    }

    // MARK: Entries

    private func makeEntry(
        _ kind: AuditKind, _ role: String?, _ source: SocketAddress?, _ operation: String
    ) -> AuditEntry {
        AuditEntry(
            microseconds: host.time.wallMicroseconds, kind: kind, user: role ?? AuditEntry.anonymous, source: source,
            operation: operation)
    }

    private func write(_ entry: AuditEntry) async {
        guard case .files(let queue) = place else { return writeAtOnce(entry) }
        if options.filter.admits(entry) { await queue.add(entry.line(host: node)) }
    }

    private func writeAtOnce(_ entry: AuditEntry) {
        guard options.filter.admits(entry) else { return }
        switch place {
        case .files(let queue): queue.addAtOnce(entry.line(host: node))
        case .log(let log): log.info("A request", metadata: entry.metadata(host: node))
        case .nowhere: break
        }
    }
}

extension AuditEntry {
    /// Makes it one of a request that has failed, and says why.
    fileprivate mutating func fail(_ failure: CQLError, _ statement: AuditedStatement) {
        kind =
            switch failure {
            case .unauthorized: .unauthorizedAttempt
            case .badCredentials: .loginError
            default: .requestFailure
            }
        keyspace = statement.keyspace
        scope = statement.scope
        reason = failure.message
    }
}
