package import CQL
package import DataModel
import Environment

/// A request that a session passes to a connection.
package struct SessionRequest: Sendable {
    package enum Content: Sendable {
        case text(String, values: [(any CQLEncodable)?])
        case prepared(PreparedStatement, values: [(any CQLEncodable)?])
        case batch([BatchStatement], BatchType)

        /// Whether the request is a SELECT, which is always safe to retry.
        var isSelect: Bool {
            switch self {
            case .text(let text, _): Content.isSelect(text)
            case .prepared(let statement, _): Content.isSelect(statement.text)
            case .batch: false
            }
        }

        /// Whether the request is a backup statement. A second execution would start a second job.
        var isBackup: Bool {
            switch self {
            case .text(let text, let values): values.isEmpty && BackupStatement.begins(text)
            case .prepared(let statement, let values): values.isEmpty && BackupStatement.begins(statement.text)
            case .batch: false
            }
        }

        /// Whether the request waits for a backup job or lists a destination's backups. Such requests have no timeout.
        var isLongRunning: Bool {
            switch self {
            case .text(let text, _): isBackup && Content.isLongRunning(text)
            case .prepared(let statement, _): isBackup && Content.isLongRunning(statement.text)
            case .batch: false
            }
        }

        private static func isLongRunning(_ text: String) -> Bool {
            guard case .backup(let backup)? = (try? CQLParser.parse(text))?.statement else { return false }
            if case .list = backup.action { return true }
            let detached: Property? = backup.options.first { $0.name == BackupStatement.Option.detached.rawValue }
            return backup.startsJob && detached?.text?.lowercased() != "true"
        }

        private static func isSelect(_ text: String) -> Bool {
            text.drop { $0.isWhitespace }.prefix(6).lowercased() == "select"
        }
    }

    package let content: Content
    package var options: QueryOptions
    /// Whether the request is safe to execute twice.
    package var isIdempotent = false
    /// The routing token. For a prepared statement it is computed from the bound values instead.
    package var token: Token?
    package var isTraced = false
    /// False if the caller decides how long to wait.
    package var hasTimeout: Bool = true
    /// The custom payload, which servers pass to their plug-ins. Requires protocol v4 or later.
    package var payload: [String: [UInt8]?] = [:]

    package init(_ content: Content, options: QueryOptions = QueryOptions()) {
        self.content = content
        self.options = options
    }
}

/// Intercepts every request of a session and may modify it. Used for metrics and tracing.
package protocol RequestObserver: Sendable {
    /// - Parameters:
    ///   - keyspace: the keyspace of unqualified names.
    ///   - send: executes the request. Must be called once.
    func observe(
        _ request: SessionRequest, keyspace: String?, send: (SessionRequest) async throws -> QueryResult
    ) async throws -> QueryResult
}

/// The transport of a session: connections to one or more nodes.
protocol RequestTransport: AnyObject, Sendable {
    /// The keyspace of unqualified names.
    var keyspace: String? { get }
    var openConnections: [CQLConnection] { get }
    var host: Host { get }
    var requestTimeout: Duration { get }
    var isClosed: Bool { get }

    func send(_ request: SessionRequest) async throws -> QueryResult
    func prepare(_ text: String) async throws -> PreparedStatement
    func close()
}
