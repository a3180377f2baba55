import CQL
import DataModel
package import Environment
package import Logging
package import Primitives

/// An audit log record of one attempted or completed operation.
package struct AuditEntry: Sendable {
    package static let anonymous = "anonymous"

    /// Since the Unix epoch.
    package var microseconds: Int64
    package var kind: AuditKind
    package var user: String
    /// The client's address, if known.
    package var source: SocketAddress?
    /// The ID shared by the statements of a batch.
    package var batch: UUID?
    package var keyspace: String?
    var scope: String?
    /// The statement text as received.
    package var operation: String
    /// The error message, if the operation failed.
    package var reason: String?

    /// Returns the fields in output order.
    ///
    /// - Parameter host: the node's internode address.
    private func members(host: String) -> [(name: String, value: JSONValue)] {
        var members: [(name: String, value: JSONValue)] = [
            ("type", .string(kind.rawValue)), ("category", .string(kind.category.rawValue)), ("user", .string(user)),
            ("host", .string(host)),
        ]
        if let source {
            members.append(("source", .string(source.hostText)))
            members.append(("port", .integer(Int(source.port))))
        }
        if let batch { members.append(("batch", .string(batch.description))) }
        if let keyspace { members.append(("keyspace", .string(keyspace))) }
        if let scope { members.append(("scope", .string(scope))) }
        members.append(("operation", .string(shownOperation)))
        return members
    }

    private var shownOperation: String {
        // Queries and DML do not define roles, so most entries need no scan for secrets.
        if kind.category == .query || kind.category == .dml { return operation }
        return [StatementSecrets.redacted(operation), reason ?? ""].filter { !$0.isEmpty }.joined(separator: "; ")
    }

    /// Encodes the entry as a JSON object followed by a line feed.
    func line(host: String) -> [UInt8] {
        let time = JSONValue.Member(name: "timestamp", value: .string(TimestampText.text(microseconds / 1_000)))
        let rest = members(host: host).map { JSONValue.Member(name: $0.name, value: $0.value) }
        return Array((JSONValue.object([time] + rest).compactText + "\n").utf8)
    }

    /// Returns the fields as metadata for the node's log, which adds its own timestamp.
    package func metadata(host: String) -> Logger.Metadata {
        var metadata: Logger.Metadata = [:]
        for member in members(host: host) { metadata["audit.\(member.name)"] = "\(member.value.plainText)" }
        return metadata
    }
}
