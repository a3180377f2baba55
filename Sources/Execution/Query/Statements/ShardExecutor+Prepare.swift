package import CQL

/// Prepares statements and looks them up by ID: on this shard, on all shards, and after a restart.
extension ShardExecutor {
    /// Returns the prepared statement with this ID. Hot: runs once per EXECUTE.
    public func prepared(_ id: StatementID) -> PreparedStatement? { statements.find(id) }

    package func preparer(keyspace: String?) -> StatementPreparer {
        StatementPreparer(catalog, keyspace: keyspace, acceptsTransactions: node.limits.acceptsTransactions)
    }

    /// Prepares a statement for a single execution, without caching it.
    package func parse(_ text: String, keyspace: String?) throws(CQLError) -> PreparedStatement {
        try preparer(keyspace: keyspace).prepare(text)
    }

    /// Prepares a statement for EXECUTE, caches it on every shard, and stores it so that it survives a restart.
    package func prepare(_ text: String, keyspace: String?) async throws -> PreparedStatement {
        let keyspaceScopedID = StatementID(text: text, keyspace: keyspace)
        let unqualified = StatementID(text: text, keyspace: nil)
        if let cached = statements.find(unqualified), !cached.plan.hasUnresolvedKeyspace { return cached }
        if let cached = statements.find(keyspaceScopedID) { return cached }
        let statement = try parse(text, keyspace: keyspace)
        if case .unavailable(_, let error) = statement.plan { throw error }
        // A text whose names are all qualified is the same statement regardless of the session's keyspace.
        var canonical = statement
        if keyspace != nil, !statement.plan.hasUnresolvedKeyspace,
            let same = try? parse(text, keyspace: nil)
        {
            canonical = same
        }
        let ids: [StatementID] =
            canonical.id == keyspaceScopedID ? [keyspaceScopedID] : [canonical.id, keyspaceScopedID]
        let shared = canonical
        let byteCount: Int = StatementCache.byteCount(of: shared)
        guard byteCount <= statements.byteLimit else {
            throw CQLError.invalid(
                message:
                    "A prepared statement of \(byteCount) bytes is larger than prepared_statements_cache_size, which is "
                    + "\(statements.byteLimit) bytes")
        }
        for shard in group.executors.indices where shard != index {
            try await group.run(on: shard) { executor in _ = executor.cache(shared, ids) }
        }
        let evicted: [PreparedStatement] = cache(shared, ids)
        await PreparedStatementStore(executor: self).add(shared, evicting: evicted)
        return shared
    }

    /// Caches a statement if it is still valid, and returns the statements that it evicted.
    func cache(_ statement: PreparedStatement, _ ids: [StatementID]) -> [PreparedStatement] {
        guard statement.isValid(in: catalog) else { return [] }
        return statements.insert(statement, ids)
    }

    /// Loads the stored prepared statements into every shard.
    package func restoreStatements() async throws {
        try await PreparedStatementStore(executor: self).restore { statement in
            let ids: [StatementID] = [statement.id]
            for shard in group.executors.indices {
                try await group.run(on: shard) { executor in _ = executor.cache(statement, ids) }
            }
        }
    }
}
