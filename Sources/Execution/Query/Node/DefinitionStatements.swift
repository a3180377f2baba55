package import CQL
package import Cluster
package import DataModel
package import Environment

/// Executes the statements that change or describe the schema. The `Definitions` target implements it.
package protocol SchemaStatements: Sendable {
    /// - Parameters:
    ///   - creator: the issuing role, which is granted all permissions on what it creates. Nil for none.
    ///   - deadline: the change is never proposed after it.
    func apply(
        _ statement: Statement, keyspace: String?, by creator: Principal?, guardrails: RetriedGuardrails,
        deadline: Deadline
    ) async throws -> QueryResult

    /// Returns one page of a DESCRIBE result. Its paging state is valid only until the schema changes.
    func describe(
        _ statement: DescribeStatement, _ schema: Schema, _ context: RequestContext, _ topology: Topology,
        clusterName: String
    ) throws(CQLError) -> QueryResult
}

/// Executes the statements that change or list roles and permissions. The `Definitions` target implements it.
package protocol RoleStatements: Sendable {
    /// Returns the result of a LIST statement, or nil for any other statement.
    func list(_ statement: Statement, by principal: Principal, keyspace: String?, _ schema: Schema) throws(CQLError)
        -> QueryResult?

    func apply(_ statement: Statement, by principal: Principal, keyspace: String?, deadline: Deadline) async throws
        -> QueryResult
}
