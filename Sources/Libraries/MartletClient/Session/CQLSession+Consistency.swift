import CQL
public import Driver

/// Requests with an explicit consistency level. Other settings come from `options` or the session's defaults.
extension CQLSession {
    /// The rows of a result, read at `consistency`.
    public func rows(
        _ statement: CQLStatement, consistency: Consistency, options: QueryOptions? = nil, pageSize: Int32 = 5_000
    ) -> AsyncRows {
        rows(statement, options: resolved(options, consistency), pageSize: pageSize)
    }

    /// The pages of a result, each read at `consistency`.
    public func pages(
        _ statement: CQLStatement, consistency: Consistency, options: QueryOptions? = nil, pageSize: Int32 = 5_000
    ) -> ResultPages {
        pages(statement, options: resolved(options, consistency), pageSize: pageSize)
    }

    /// Executes a statement at `consistency`.
    @discardableResult
    public func execute(
        _ statement: CQLStatement, consistency: Consistency, options: QueryOptions? = nil,
        isIdempotent: Bool = false, isTraced: Bool = false
    ) async throws -> QueryResult {
        try await execute(
            statement, options: resolved(options, consistency), isIdempotent: isIdempotent, isTraced: isTraced)
    }

    /// The same as `execute`.
    @discardableResult
    public func query(
        _ statement: CQLStatement, consistency: Consistency, options: QueryOptions? = nil,
        isIdempotent: Bool = false, isTraced: Bool = false
    ) async throws -> QueryResult {
        try await query(
            statement, options: resolved(options, consistency), isIdempotent: isIdempotent, isTraced: isTraced)
    }

    /// Executes a batch at `consistency`.
    @discardableResult
    public func batch(
        _ statements: [CQLStatement], type: BatchType = .logged, consistency: Consistency,
        options: QueryOptions? = nil, isIdempotent: Bool = false
    ) async throws -> QueryResult {
        try await batch(statements, type: type, options: resolved(options, consistency), isIdempotent: isIdempotent)
    }

    /// Executes a prepared statement at `consistency`.
    @discardableResult
    public func execute(
        _ statement: PreparedStatement, values: [(any CQLEncodable)?] = [], consistency: Consistency,
        isTraced: Bool = false
    ) async throws -> QueryResult {
        try await execute(statement, values: values, options: resolved(nil, consistency), isTraced: isTraced)
    }

    /// The pages of a prepared statement's result, each read at `consistency`.
    public func pages(
        _ statement: PreparedStatement, values: [(any CQLEncodable)?] = [], consistency: Consistency,
        pageSize: Int32 = 5_000
    ) -> ResultPages {
        pages(statement, values: values, options: resolved(nil, consistency), pageSize: pageSize)
    }

    /// Sends a statement's text verbatim, with values for its bind markers, at `consistency`.
    @discardableResult
    public func query(
        _ text: String, values: [(any CQLEncodable)?], consistency: Consistency, isTraced: Bool = false
    ) async throws -> QueryResult {
        try await query(text, values: values, options: resolved(nil, consistency), isTraced: isTraced)
    }

    /// The pages of a statement with bind markers, each read at `consistency`.
    public func pages(
        _ text: String, values: [(any CQLEncodable)?], consistency: Consistency, pageSize: Int32 = 5_000
    ) -> ResultPages {
        pages(text, values: values, options: resolved(nil, consistency), pageSize: pageSize)
    }

    /// Executes a batch of prepared statements or texts at `consistency`.
    @_disfavoredOverload
    @discardableResult
    public func batch(
        _ statements: [Driver.BatchStatement], type: BatchType = .logged, consistency: Consistency,
        isTraced: Bool = false
    ) async throws -> QueryResult {
        try await batch(statements, type: type, options: resolved(nil, consistency), isTraced: isTraced)
    }

    /// The options of a request, or else the session's, with the request's consistency level.
    private func resolved(_ options: QueryOptions?, _ consistency: Consistency) -> QueryOptions {
        var resolved: QueryOptions = options ?? requestDefaults
        resolved.consistency = consistency
        return resolved
    }
}
