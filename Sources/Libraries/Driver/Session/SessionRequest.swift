package import CQL
package import DataModel
import Environment

/// One request as a session hands it to the connection that is to carry it out.
package struct SessionRequest: Sendable {
    package enum Content: Sendable {
        case text(String, values: [(any CQLEncodable)?])
        case prepared(PreparedStatement, values: [(any CQLEncodable)?])
        case batch([BatchStatement], BatchType)

        /// Whether it only reads, so that it may be executed any number of times.
        var isSelect: Bool {
            switch self {
            case .text(let text, _): Content.isSelect(text)
            case .prepared(let statement, _): Content.isSelect(statement.text)
            case .batch: false
            }
        }

        /// Whether it is a backup statement. A second execution would start a second job.
        var isBackup: Bool {
            switch self {
            case .text(let text, let values): values.isEmpty && BackupStatement.begins(text)
            case .prepared(let statement, let values): values.isEmpty && BackupStatement.begins(statement.text)
            case .batch: false
            }
        }

        /// Whether it waits for a backup job or reads all the backups of a destination, which no timeout suits.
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
    /// Whether it may be executed twice.
    package var isIdempotent = false
    /// Where the data is; what is prepared says it itself.
    package var token: Token?
    /// Whether the server is to record what it does.
    package var isTraced = false
    /// What servers that speak version 4 or later hand to their plug-ins and give back.
    package var payload: [String: [UInt8]?] = [:]

    package init(_ content: Content, options: QueryOptions = QueryOptions()) {
        self.content = content
        self.options = options
    }
}

/// Is told of every request of a session, and may add to it: what measures and traces.
package protocol RequestObserver: Sendable {
    /// - Parameters:
    ///   - keyspace: that of unqualified names.
    ///   - send: carries the request out; called once.
    func observe(
        _ request: SessionRequest, keyspace: String?, send: (SessionRequest) async throws -> QueryResult
    ) async throws -> QueryResult
}

/// What a session stands on: connections to one or many nodes.
protocol RequestCarrier: AnyObject, Sendable {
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
