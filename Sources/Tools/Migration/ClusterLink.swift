import CQL
package import DataModel
package import Driver
import Environment

/// Why a step, or its work on one object, cannot be done.
package struct MigrationFailure: Error, CustomStringConvertible {
    package let description: String

    init(_ description: String) { self.description = description }

    package init(_ error: any Error) { description = (error as? CQLError)?.message ?? "\(error)" }
}

/// The session with the source or the target. It retries requests while the cluster is unavailable or overloaded.
package struct ClusterLink: Sendable {
    private struct Serialized: CQLEncodable {
        let value: BoundValue

        func boundValue(as type: CQLType?) -> BoundValue { value }
    }

    private static let retryLimit: Duration = .seconds(120)

    let session: CQLSession
    /// `source` or `target`.
    let name: String
    let user: String?
    private let consistency: Consistency
    private let notify: @Sendable (String) -> Void

    package init(
        _ session: CQLSession, name: String, user: String?, consistency: Consistency,
        notify: @escaping @Sendable (String) -> Void
    ) {
        (self.session, self.name, self.user, self.consistency, self.notify) = (session, name, user, consistency, notify)
    }

    var host: Host { session.host }
    var nodes: [ClusterNode] { session.cluster?.topology.nodes ?? [] }

    /// Reads all of a small system table, or the result of DESCRIBE or LIST.
    func rows(_ text: String, _ values: String...) async throws -> [Row] {
        try await retrying {
            var rows: [Row] = []
            let level: Consistency = text.contains("system_auth.") ? consistency : .one
            for try await row in session.pages(text, values: values, options: QueryOptions(consistency: level)).rows {
                rows.append(row)
            }
            return rows
        }
    }

    /// Returns nil if this server does not have the table or syntax that `body` uses.
    func ifSupported<Value>(_ body: () async throws -> Value) async throws -> Value? {
        do { return try await body() } catch CQLError.invalid, CQLError.syntaxError { return nil }
    }

    func prepare(_ text: String) async throws -> PreparedStatement {
        try await retrying { try await session.prepare(text) }
    }

    /// Makes a single attempt.
    @discardableResult
    func send(
        _ statement: PreparedStatement, _ values: [BoundValue], pageSize: Int32? = nil, after state: [UInt8]? = nil
    ) async throws -> QueryResult {
        var options: QueryOptions = QueryOptions(consistency: consistency)
        (options.pageSize, options.pagingState) = (pageSize, state)
        return try await session.execute(statement, values: values.map(Serialized.init), options: options)
    }

    /// Applies idempotent writes to one partition together. Each attempt makes them again, since their TTLs run down.
    func write(at token: Int64, _ make: () async throws -> [RowWrite]) async throws {
        try await retrying {
            let writes: [RowWrite] = try await make()
            guard writes.count > 1, let cluster = session.cluster else {
                for write in writes { try await send(write.statement, write.values) }
                return
            }
            _ = try await cluster.batch(
                writes.map { .init($0.statement, bound: $0.values) }, type: .unlogged,
                options: QueryOptions(consistency: consistency), isIdempotent: true, token: Token(token))
        }
    }

    func retrying<Value>(_ request: () async throws -> Value) async throws -> Value {
        let start: UInt64 = host.time.monotonicNanoseconds
        var attemptCount: Int = 0
        var backoff = Backoff(from: .milliseconds(200), to: .milliseconds(6_400), jitter: host.entropy)
        while true {
            do { return try await request() } catch let error where FeedSource.isTransient(error) {
                let cause: String = "the \(name) fails: \(MigrationFailure(error))"
                guard .nanoseconds(host.time.monotonicNanoseconds - start) < Self.retryLimit, !session.isClosed else {
                    throw MigrationFailure(cause)
                }
                attemptCount += 1
                if attemptCount == 4 { notify("Retrying for two minutes, because \(cause)") }
                try await backoff.sleep(host.time)
            }
        }
    }
}

/// The columns of system tables differ between servers. One that is missing reads as empty.
extension Row {
    func text(_ name: String) -> String { bytes(name).map { String(decoding: $0, as: UTF8.self) } ?? "" }
    func texts(_ name: String) throws -> [String] {
        index(of: name) == nil ? [] : try self[name, as: [String].self] ?? []
    }
    func flag(_ name: String) -> Bool { bytes(name) == [1] }
    /// The text as a CQL identifier.
    func name(_ name: String) -> String { Identifier.quotedIfNeeded(text(name)) }
}
