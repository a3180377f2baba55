import CQL
public import Driver

/// Explicitly prepared statements at a consistency level of their own, with the session's other defaults.
extension CQLSession {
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

    /// The options of a request, or else the session's, with the request's consistency level if it has one.
    func resolved(_ options: QueryOptions?, _ consistency: Consistency?) -> QueryOptions {
        var resolved: QueryOptions = options ?? requestDefaults
        if let consistency { resolved.consistency = consistency }
        return resolved
    }
}
