import CQL
public import Driver

/// Statements with interpolated values.
///
/// A statement with values is prepared on first use, so that the values are encoded as the table's types and the
/// request is routed to a replica. Nil `options` select the session's `ClusterOptions.requestDefaults`.
extension CQLSession {
    /// The rows of a result. Each page is fetched on demand, so a slow reader applies backpressure.
    ///
    ///     for try await row in session.rows("SELECT name FROM characters WHERE block = \(block)") { … }
    ///
    /// - Parameter pageSize: the number of rows per page.
    public func rows(_ statement: CQLStatement, options: QueryOptions? = nil, pageSize: Int32 = 5_000) -> AsyncRows {
        pages(statement, options: options, pageSize: pageSize).rows
    }

    /// The pages of a result, each with its warnings, fetched on demand.
    public func pages(
        _ statement: CQLStatement, options: QueryOptions? = nil, pageSize: Int32 = 5_000
    ) -> ResultPages {
        pages(options: options ?? requestDefaults, pageSize: pageSize) { session in
            try await session.content(of: statement)
        }
    }

    /// Executes a statement and waits for its result.
    ///
    /// - Parameters:
    ///   - isIdempotent: whether it is safe to apply twice, and so to retry if the response is lost. A SELECT always
    ///     is.
    ///   - isTraced: whether the server records a trace under the result's `tracingID`.
    /// - Throws: the server's `CQLError`, a `ClientError`, or `NoNodeAvailable`.
    @discardableResult
    public func execute(
        _ statement: CQLStatement, options: QueryOptions? = nil, isIdempotent: Bool = false, isTraced: Bool = false
    ) async throws -> QueryResult {
        var request = SessionRequest(try await content(of: statement), options: options ?? requestDefaults)
        (request.isIdempotent, request.isTraced) = (isIdempotent, isTraced)
        return try await send(request)
    }

    /// The same as `execute`. It exists so that values interpolated in a `query` are also bound, not inserted as text.
    @discardableResult
    public func query(
        _ statement: CQLStatement, options: QueryOptions? = nil, isIdempotent: Bool = false, isTraced: Bool = false
    ) async throws -> QueryResult {
        try await execute(statement, options: options, isIdempotent: isIdempotent, isTraced: isTraced)
    }

    /// Executes several writes as a batch.
    ///
    /// - Parameter type: `.logged` for all or nothing, `.unlogged` for writes to one partition, `.counter` for
    ///   counters.
    @_disfavoredOverload
    @discardableResult
    public func batch(
        _ statements: [CQLStatement], type: BatchType = .logged, options: QueryOptions? = nil,
        isIdempotent: Bool = false
    ) async throws -> QueryResult {
        var entries: [Driver.BatchStatement] = []
        for statement in statements {
            switch try await content(of: statement) {
            case .prepared(let prepared, let values): entries.append(Driver.BatchStatement(prepared, values: values))
            default: entries.append(Driver.BatchStatement(statement.text))
            }
        }
        var request = SessionRequest(.batch(entries, type), options: options ?? requestDefaults)
        request.isIdempotent = isIdempotent
        return try await send(request)
    }

    private func content(of statement: CQLStatement) async throws -> SessionRequest.Content {
        if statement.values.isEmpty { return .text(statement.text, values: []) }
        try statement.checkAllowsBindValues()
        let prepared = try await prepared(statement.text)
        return .prepared(prepared, values: try statement.boundValues(for: prepared.markers.columns))
    }
}
