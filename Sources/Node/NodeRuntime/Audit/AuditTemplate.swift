package import CQL
package import Environment
package import Query

/// Audits the hot path's executions of one statement by one client. Their entries differ only in the time.
///
/// Hot: once per audited request. Confined to the loop of its session.
package final class AuditTemplate {
    package let statement: PreparedStatement
    package let login: Login?
    private let client: SocketAddress?
    private let text: String
    /// The log for which the following properties are valid.
    private var log: AuditLog?
    private var admitsSuccess: Bool = false
    /// The line of a successful request in one second, and the offset of its milliseconds.
    private var cached: (second: Int64, line: [UInt8], offset: Int)?

    /// The longest text of a prepared statement. Lines are queued without waiting, so they must not be much larger than requests.
    package static var textByteLimit: Int { 8 << 10 }

    /// - Parameter text: the statement as the client has sent it, if it is not prepared.
    package init(_ statement: PreparedStatement, text: String?, login: Login?, client: SocketAddress?) {
        (self.statement, self.text, self.login, self.client) = (statement, text ?? statement.text, login, client)
    }

    /// Records the outcome of a request, before its response is sent.
    package func note(_ failure: CQLError?, in log: AuditLog) {
        if let failure {
            var entry: AuditEntry = makeEntry(log)
            entry.fail(failure, AuditedStatement(statement))
            if log.options.filter.admits(entry) { log.write(admitted: entry) { node, _ in entry.line(host: node) } }
            return
        }
        if log !== self.log {
            (self.log, admitsSuccess, cached) = (log, log.options.filter.admits(makeEntry(log)), nil)
        }
        guard admitsSuccess else { return }
        log.write(admitted: makeEntry(log)) { node, microseconds in line(at: microseconds, node, log) }
    }

    private func makeEntry(_ log: AuditLog) -> AuditEntry {
        let audited = AuditedStatement(statement)
        var entry: AuditEntry = log.makeEntry(audited.kind, login?.principal.role, client, text)
        (entry.keyspace, entry.scope) = (audited.keyspace, audited.scope)
        return entry
    }

    private func line(at microseconds: Int64, _ node: String, _ log: AuditLog) -> [UInt8] {
        let (second, milliseconds): (Int64, Int64) = (microseconds / 1_000).quotientAndRemainder(dividingBy: 1_000)
        if let cached, cached.second == second, microseconds >= 0 {
            var line: [UInt8] = cached.line
            line[cached.offset] = UInt8(ascii: "0") + UInt8(milliseconds / 100)
            line[cached.offset + 1] = UInt8(ascii: "0") + UInt8(milliseconds / 10 % 10)
            line[cached.offset + 2] = UInt8(ascii: "0") + UInt8(milliseconds % 10)
            return line
        }
        var entry: AuditEntry = makeEntry(log)
        entry.microseconds = microseconds
        let line: [UInt8] = entry.line(host: node)
        // A line starts with its timestamp.
        cached = line.firstIndex(of: UInt8(ascii: ".")).map { (second, line, $0 + 1) }
        return line
    }
}
