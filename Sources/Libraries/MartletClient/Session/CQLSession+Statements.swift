import CQL
public import Driver

/// Statements with interpolated values.
///
/// One with values is prepared when it is needed for the first time, so that they take the types that the table has, and
/// goes to a node that holds its row. `options` that are nil are the session's: `ClusterOptions.requestDefaults`.
extension CQLSession {
    /// The rows of a result. A page is fetched when its first row is asked for, so a slow reader slows the server down.
    ///
    ///     for try await row in session.rows("SELECT name FROM characters WHERE block = \(block)") { … }
    ///
    /// - Parameter pageSize: how many rows are fetched at once.
    public func rows(_ statement: CQLStatement, options: QueryOptions? = nil, pageSize: Int32 = 5_000) -> AsyncRows {
        pages(statement, options: options, pageSize: pageSize).rows
    }

    /// The pages of a result, each with its warnings, fetched when it is asked for.
    public func pages(
        _ statement: CQLStatement, options: QueryOptions? = nil, pageSize: Int32 = 5_000
    ) -> ResultPages {
        pages(options: options ?? requestDefaults, pageSize: pageSize) { session in
            try await session.content(of: statement)
        }
    }

    /// Carries a statement out and returns when it is done.
    ///
    /// - Parameters:
    ///   - isIdempotent: whether it may happen twice; if so it is sent again when an answer is lost. Those that read are.
    ///   - isTraced: whether the server is to record what it does, under the result's `tracingID`.
    /// - Throws: the server's `CQLError`, a `ClientError`, or `NoNodeAvailable`.
    @discardableResult
    public func execute(
        _ statement: CQLStatement, options: QueryOptions? = nil, isIdempotent: Bool = false, isTraced: Bool = false
    ) async throws -> QueryResult {
        var request = SessionRequest(try await content(of: statement), options: options ?? requestDefaults)
        (request.isIdempotent, request.isTraced) = (isIdempotent, isTraced)
        return try await send(request)
    }

    /// The same as `execute`. It is here so that values are not text either when they are interpolated in a `query`.
    @discardableResult
    public func query(
        _ statement: CQLStatement, options: QueryOptions? = nil, isIdempotent: Bool = false, isTraced: Bool = false
    ) async throws -> QueryResult {
        try await execute(statement, options: options, isIdempotent: isIdempotent, isTraced: isTraced)
    }

    /// Carries several writes out as one.
    ///
    /// - Parameter type: `.logged` for all or nothing, `.unlogged` for writes to one partition, `.counter` for counters.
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
        try statement.checkThatValuesMayStand()
        let prepared = try await prepared(statement.text)
        return .prepared(prepared, values: try statement.marked(for: prepared.markers.columns))
    }
}
