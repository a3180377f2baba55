import CQL
import Consensus
import Coordination
import DataModel
import Environment
import Primitives

/// Runs one statement on the schema, roles or service levels, within `request_timeout` of its arrival.
struct DefinitionRun {
    private let executor: ShardExecutor
    private let context: RequestContext
    /// No change is proposed after this. The rest of the time lets a vote end, so that the client learns its outcome.
    private let proposalDeadline: Deadline
    private let responseDeadline: Deadline

    init(_ executor: ShardExecutor, _ context: RequestContext) {
        let timeout: Duration = executor.configuration.timeouts.other
        self.executor = executor
        self.context = context
        self.proposalDeadline = context.deadline(afterArrival: timeout * 7 / 10, executor.time)
        self.responseDeadline = context.deadline(afterArrival: timeout, executor.time)
    }

    func changeSchema(_ change: Statement, in keyspace: String?) async throws -> QueryResult {
        let changes: any SchemaStatements = executor.node.schemaChanges
        let creator: Principal? = context.login?.principal
        let guardrails = RetriedGuardrails(executor.guardrails(for: context.login))
        defer { for violation in guardrails.lastCheck.violations { executor.node.guardrails.record(violation) } }
        // A failure does not prevent the DROP, which may be the way to unblock the transactions of a lost table.
        let lease: IntentBarrier.Lease? = await executor.group.consensus.intents.raise(
            on: executor.catalog.schema.tables(droppedBy: change, in: keyspace),
            timeout: min(.seconds(2), proposalDeadline.remaining(executor.time) / 2))
        defer { executor.group.consensus.intents.lift(lease) }
        let result: QueryResult = try await run("schema change") { deadline in
            try await changes.apply(change, keyspace: keyspace, by: creator, guardrails: guardrails, deadline: deadline)
        }
        return result.prepending(guardrails.lastCheck.warnings + (lease?.warnings ?? []))
    }

    func changeAccess(_ statement: Statement, in keyspace: String?) async throws -> QueryResult {
        guard let principal = context.login?.principal, let changes = executor.node.roleChanges else {
            throw Principal.anonymous
        }
        if let rows = try changes.list(statement, by: principal, keyspace: keyspace, executor.catalog.schema) {
            return rows
        }
        return try await run("role change") { deadline in
            try await changes.apply(statement, by: principal, keyspace: keyspace, deadline: deadline)
        }
    }

    private func run(_ name: StaticString, _ change: @escaping @Sendable (Deadline) async throws -> QueryResult)
        async throws -> QueryResult
    {
        try executor.rejectDefinitionIfStalled()
        let limit: Duration = responseDeadline.remaining(executor.time)
        let result: QueryResult? = try await executor.host.within(limit, on: executor.loop, name) {
            [proposalDeadline] in
            try await change(proposalDeadline)
        }
        guard let result else { throw CQLError.serverError(message: "The \(name) timed out; it may still take effect") }
        return result
    }
}
