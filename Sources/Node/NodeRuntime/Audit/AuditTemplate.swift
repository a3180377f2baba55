package import CQL
package import Environment
import Primitives
package import Query

/// Audits the hot path's executions of one statement by one client. Their entries differ only in the time and the batch.
///
/// Hot: once per audited request. Confined to the loop of its session.
package final class AuditTemplate {
    package let statement: PreparedStatement
    package let login: Login?
    let client: SocketAddress?
    private let text: String
    /// The log for which the following properties are valid.
    private var log: AuditLog?
    private var admitsSuccess: Bool = false
    /// The line of a successful request in one second, outside and inside a batch.
    private var cached: (alone: Line?, inBatch: Line?)

    /// The ID of a batch, and its text.
    typealias Batch = (id: UUID, text: [UInt8])

    private struct Line {
        let second: Int64
        var bytes: [UInt8]
        let millisecondsOffset: Int
        let batchOffset: Int
    }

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
        noteSuccess(of: nil, in: log)
    }

    func noteSuccess(of batch: Batch?, in log: AuditLog) {
        if log !== self.log {
            (self.log, admitsSuccess, cached) = (log, log.options.filter.admits(makeEntry(log)), (nil, nil))
        }
        guard admitsSuccess else { return }
        log.write(admitted: makeEntry(log, batch: batch?.id)) { line(at: $1, of: batch, $0, log) }
    }

    private func makeEntry(_ log: AuditLog, batch: UUID? = nil) -> AuditEntry {
        let audited = AuditedStatement(statement)
        var entry: AuditEntry = log.makeEntry(audited.kind, login?.principal.role, client, text)
        (entry.keyspace, entry.scope, entry.batch) = (audited.keyspace, audited.scope, batch)
        return entry
    }

    private func line(at microseconds: Int64, of batch: Batch?, _ node: String, _ log: AuditLog) -> [UInt8] {
        let (second, milliseconds): (Int64, Int64) = (microseconds / 1_000).quotientAndRemainder(dividingBy: 1_000)
        if var line = batch == nil ? cached.alone : cached.inBatch, line.second == second, microseconds >= 0 {
            line.bytes[line.millisecondsOffset] = UInt8(ascii: "0") + UInt8(milliseconds / 100)
            line.bytes[line.millisecondsOffset + 1] = UInt8(ascii: "0") + UInt8(milliseconds / 10 % 10)
            line.bytes[line.millisecondsOffset + 2] = UInt8(ascii: "0") + UInt8(milliseconds % 10)
            if let id = batch?.text {
                line.bytes.replaceSubrange(line.batchOffset..<(line.batchOffset + id.count), with: id)
            }
            return line.bytes
        }
        var entry: AuditEntry = makeEntry(log, batch: batch?.id)
        entry.microseconds = microseconds
        let bytes: [UInt8] = entry.line(host: node)
        // A line starts with its timestamp. The ID of a batch is random, so no other field has it.
        guard let point = bytes.firstIndex(of: UInt8(ascii: ".")),
            let offset = bytes.indices.first(where: { bytes[$0...].starts(with: batch?.text ?? []) })
        else { return bytes }
        let line = Line(second: second, bytes: bytes, millisecondsOffset: point + 1, batchOffset: offset)
        if batch == nil { cached.alone = line } else { cached.inBatch = line }
        return bytes
    }
}
