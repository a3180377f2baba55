package import AdminProtocol
package import CQL
package import Environment
import Logging
import Primitives
import Query

/// Records who did what on this node.
///
///     session ─▶ entry ─▶ filter ─▶ queue ─▶ file
///                                └▶ the node's log
///
/// The options of an instance are fixed. When they change, `AuditSwitch` gives the shards a new instance.
package final class AuditLog: Sendable {
    private enum AuditSink {
        case files(AuditQueue)
        case log(Logger)
        case nowhere
    }

    package let options: AuditOptions
    private let sink: AuditSink
    private let node: String
    private let host: Host

    /// - Parameter node: the name of this node in the entries.
    /// - Throws: if the directory cannot be created or read.
    package init(_ options: AuditOptions, node: String, on host: Host, _ logs: NodeLog) async throws(DiskError) {
        self.options = options
        self.node = node
        self.host = host
        switch options.destination {
        case .files:
            let files = AuditFiles(options, on: host.disk)
            try await files.open()
            sink = .files(AuditQueue(options, files, on: host, logs.logger("audit")))
        case .nodeLog:
            // Entries are written regardless of `log_level`.
            var log: Logger = logs.logger("audit")
            log.logLevel = .info
            sink = .log(log)
        case .nowhere: sink = .nowhere
        }
    }

    /// Whether reads and writes may need an entry.
    package var auditsRequests: Bool {
        if case .nowhere = sink { return false }
        return options.filter.admitsRequests
    }

    /// Whether a request would have to wait for space in the queue, which only the general path can do.
    package var isFull: Bool {
        if case .files(let queue) = sink { queue.mustWait } else { false }
    }

    package var droppedCount: Int {
        if case .files(let queue) = sink { return queue.droppedCount }
        return 0
    }

    package func close() async {
        if case .files(let queue) = sink { await queue.close() }
    }

    /// Records a finished request on the general path, before the response is sent.
    func note(
        _ request: RunningRequest, _ failure: CQLError?, role: String?, keyspace: String?
    ) async {
        var entry: AuditEntry = makeEntry(.requestFailure, role, request.client, request.text)
        if let failure {
            if request.kind == .batch {
                entry.fail(failure, batch: request.statements, keyspace: keyspace)
            } else {
                entry.fail(
                    failure,
                    request.statements.first.map { AuditedStatement($0) }
                        ?? AuditedStatement(text: request.text, keyspace: keyspace))
            }
            return await write(entry)
        }
        if request.kind == .batch {
            entry.kind = .batch
            entry.batch = makeBatchID()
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

    /// Records a BATCH message of the hot path, which has begun while the queue had space.
    ///
    /// - Parameter statements: one for each of its statements, all of the same client.
    package func noteBatch(_ statements: [AuditTemplate], _ failure: CQLError?) {
        guard let first = statements.first else { return }
        var entry: AuditEntry = makeEntry(
            .batch, first.login?.principal.role, first.client,
            RunningRequest.batchText(statementCount: statements.count))
        let id: UUID = makeBatchID()
        if let failure {
            entry.fail(failure, batch: statements.map(\.statement), keyspace: nil)
        } else {
            entry.batch = id
        }
        if options.filter.admits(entry) { write(admitted: entry) { node, _ in entry.line(host: node) } }
        guard failure == nil else { return }
        let batch: AuditTemplate.Batch = (id, Array(id.description.utf8))
        for statement in statements { statement.noteSuccess(of: batch, in: self) }
    }

    private func makeBatchID() -> UUID { UUID.version4(high: host.entropy.next(), low: host.entropy.next()) }

    /// - Parameter reason: why the login failed.
    package func noteLogin(role: String, address: SocketAddress?, succeeded: Bool, reason: String? = nil) {
        var entry: AuditEntry = makeEntry(
            succeeded ? .loginSuccess : .loginError, role, address, succeeded ? "LOGIN SUCCESSFUL" : "LOGIN FAILURE")
        entry.reason = reason
        writeWithoutWaiting(entry)
    }

    /// Records an unauthorized attempt. Requests that fail with error code 0x2100 are recorded automatically.
    package func noteUnauthorizedAttempt(
        role: String?, address: SocketAddress?, keyspace: String? = nil, scope: String? = nil, operation: String
    ) {
        var entry: AuditEntry = makeEntry(.unauthorizedAttempt, role, address, operation)
        entry.keyspace = keyspace
        entry.scope = scope
        writeWithoutWaiting(entry)
    }

    /// Records a change requested through the admin port. Call it before making the change, which may disable auditing.
    package func noteChange(_ request: HTTPRequest, by user: String?, from address: SocketAddress?) {
        let parameters: String = BackupParameter.redactedQuery(of: request).map { "\($0.name)=\($0.value)" }.joined(
            separator: "&")
        writeWithoutWaiting(makeEntry(.jmx, user, address, request.path + (parameters.isEmpty ? "" : "?" + parameters)))
    }

    func makeEntry(
        _ kind: AuditKind, _ role: String?, _ source: SocketAddress?, _ operation: String
    ) -> AuditEntry {
        AuditEntry(
            microseconds: host.time.wallMicroseconds, kind: kind, user: role ?? AuditEntry.anonymous, source: source,
            operation: operation)
    }

    private func write(_ entry: AuditEntry) async {
        guard case .files(let queue) = sink else { return writeWithoutWaiting(entry) }
        if options.filter.admits(entry) { await queue.add(entry.line(host: node)) }
    }

    /// Records a request that has begun while the queue had space.
    ///
    /// - Parameter line: returns the entry's line in a file.
    func write(admitted entry: @autoclosure () -> AuditEntry, line: (_ node: String, _ microseconds: Int64) -> [UInt8])
    {
        guard case .files(let queue) = sink else { return writeWithoutWaiting(entry()) }
        queue.addAdmitted(line(node, host.time.wallMicroseconds))
    }

    private func writeWithoutWaiting(_ entry: AuditEntry) {
        guard options.filter.admits(entry) else { return }
        switch sink {
        case .files(let queue): queue.addWithoutWaiting(entry.line(host: node))
        case .log(let log): log.info("A request", metadata: entry.metadata(host: node))
        case .nowhere: break
        }
    }
}

extension AuditEntry {
    mutating func fail(_ failure: CQLError, _ statement: AuditedStatement) {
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

    /// - Parameter keyspace: the session's, for a batch of which no statement is known.
    fileprivate mutating func fail(_ failure: CQLError, batch statements: [PreparedStatement], keyspace: String?) {
        let audited: [AuditedStatement] = statements.map { AuditedStatement($0) }
        fail(failure, audited.first ?? AuditedStatement(text: operation, keyspace: keyspace))
        operation = ([operation] + statements.map(\.text)).joined(separator: "; ")
        // A filter on the first keyspace of a batch must not hide the others.
        if Set(audited.map(\.keyspace)).count > 1 { (self.keyspace, scope) = (nil, nil) }
    }
}
