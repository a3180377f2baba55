package import CQL
package import Cluster
import Coordination
import DataModel
import Environment
package import Query

/// One request inside `StatementService.run`. Runs its statements with the client's permissions, and collects the
/// details for the trace and the audit log.
package struct StatementRun {
    /// The statements of a batch that have been checked so far.
    package struct Batch {
        package fileprivate(set) var context: RequestContext
        fileprivate var entries: [(plan: ModificationPlan, values: [TermValue])] = []
    }

    private let running: RunningRequest
    private let client: any StatementClient
    private let executor: ShardExecutor
    private var trace: RequestTrace?
    private var tracedRequest: TracedRequest?
    private var isTraceStored: Bool = false
    /// Set when the node knows that its cluster metadata is out of date.
    var staleness: StaleMetadata?
    /// Nil unless the result is a set of rows.
    private(set) var rowCount: Int?

    init(_ running: RunningRequest, for client: any StatementClient, on executor: ShardExecutor) {
        self.running = running
        self.client = client
        self.executor = executor
    }

    // MARK: Tracing

    /// Starts a trace if it will be stored or exported.
    ///
    /// - Parameters:
    ///   - isStored: whether it goes into `system_traces`.
    ///   - payload: the client's custom payload, which may have a W3C trace context.
    /// - Returns: nil if the request is not traced.
    @discardableResult
    package mutating func beginTrace(isStored: Bool, payload: [String: [UInt8]?] = [:]) -> RequestTrace? {
        var parent: TraceParent?
        if let header = payload["traceparent"] {
            parent = header.flatMap { TraceParent(String(decoding: $0, as: UTF8.self)) }
            if case let state?? = payload["tracestate"] { parent?.adopt(state: state) }
        }
        // Export the traces that the application has sampled, so that the shared collector gets both sides.
        let isExported: Bool = parent?.isSampled == true && executor.node.exportTrace != nil
        guard isStored || isExported else { return nil }
        tracedRequest = TracedRequest(client: client.address?.host ?? [127, 0, 0, 1])
        tracedRequest?.parent = parent
        isTraceStored = isStored
        trace = executor.makeTrace()
        return trace
    }

    func endTrace(_ failure: CQLError?) {
        guard let trace, var tracedRequest else { return }
        tracedRequest.errorCode = failure?.code
        executor.saveTrace(trace, of: tracedRequest, isStored: isTraceStored)
    }

    // MARK: Statements

    /// Parses and executes a statement.
    ///
    /// - Parameters:
    ///   - options: the client's request options. Errors from evaluating them are audited with the statement.
    ///   - values: returns the values of the statement's bind markers.
    package mutating func query(
        _ text: String, _ options: @autoclosure () throws -> RequestContext,
        values: (PreparedStatement) throws -> [TermValue]
    ) async throws -> QueryResult {
        running.text = text
        let context: RequestContext = self.context(try options())
        describe("Execute CQL3 query", text, context)
        trace?.add("Parsing \(StatementSecrets.redacted(text))")
        let statement: PreparedStatement = try executor.parse(text, keyspace: context.keyspace)
        running.statements = [statement]
        trace?.add("Preparing statement")
        let bound: [TermValue] = try values(statement)
        executor.requests.recordStatement(isPrepared: false)
        return try await perform(statement, bound, context)
    }

    /// Prepares a statement in `keyspace`, or in the client's current keyspace if that is nil.
    package mutating func prepare(
        _ text: String, keyspace: @autoclosure () throws -> String?
    ) async throws -> PreparedStatement {
        running.text = text
        tracedRequest?.request = "Preparing CQL3 query"
        tracedRequest?.parameters = [("query", text)]
        let keyspace: String? = try keyspace() ?? client.keyspace
        trace?.add("Preparing statement")
        let statement: PreparedStatement = try await executor.prepare(text, keyspace: keyspace)
        running.statements = [statement]
        if let staleness { try executor.rejectIfOutdated(statement, staleness) }
        return statement
    }

    /// Executes a prepared statement. Errors of `options` and `values` are audited with it.
    package mutating func execute(
        _ statement: PreparedStatement, _ options: @autoclosure () throws -> RequestContext,
        values: @autoclosure () throws -> [TermValue]
    ) async throws -> QueryResult {
        running.text = statement.text
        running.statements = [statement]
        let context: RequestContext = self.context(try options())
        describe("Execute CQL3 prepared query", statement.text, context)
        let bound: [TermValue] = try values()
        executor.requests.recordStatement(isPrepared: true)
        return try await perform(statement, bound, context)
    }

    // MARK: Batches

    package mutating func beginBatch(of statementCount: Int, _ options: RequestContext) -> Batch {
        let context: RequestContext = self.context(options)
        running.text = RunningRequest.batchText(statementCount: statementCount)
        describe("Execute batch of CQL3 queries", "", context)
        return Batch(context: context)
    }

    /// Checks a statement, its values and the client's permission for it.
    package func add(_ statement: PreparedStatement, _ values: [TermValue], to batch: inout Batch) throws {
        running.statements.append(statement)
        guard case .modification(let plan) = statement.plan else {
            throw CQLError.invalid(
                message: "Invalid statement in batch: only UPDATE, INSERT and DELETE statements are allowed.")
        }
        guard values.count == statement.markerNames.count else {
            throw CQLError.invalid(
                message:
                    "There were \(statement.markerNames.count) markers(?) in CQL but \(values.count) bound variables"
            )
        }
        try batch.context.login?.check(statement, keyspace: nil, executor.catalog.schema)
        batch.context.timeout = try executor.requestedTimeout(statement, values, batch.context)
        if batch.entries.isEmpty, batch.context.timestamp == nil {
            batch.context.reservedTimestamp = executor.nextTimestamp()
        }
        batch.entries.append((plan, values))
    }

    /// Executes the statements that were added.
    package mutating func execute(_ batch: Batch, _ kind: BatchStatement.Kind) async throws -> QueryResult {
        let executor: ShardExecutor = self.executor
        var batch: Batch = batch
        batch.context.applyTimeLimits(executor.host.time)
        let isConditional: Bool = batch.entries.contains { $0.plan.condition.isPresent }
        return counted(
            try await executor.measured(nil, batch.context, batchKind: isConditional ? .conditionalWrite : .write) {
                try await executor.modify(batch.entries, kind: kind, batch.context)
            })
    }

    /// Executes a batch that the executor has already checked and encoded with the context of `batch`.
    package mutating func execute(
        _ batch: Batch, _ kind: BatchStatement.Kind, encoded simple: SimpleBatch
    ) async throws -> QueryResult {
        running.statements = simple.statements
        var batch: Batch = batch
        batch.context.timeout = simple.timeout
        batch.context.applyTimeLimits(executor.host.time)
        let executor: ShardExecutor = self.executor
        return counted(
            try await executor.measured(nil, batch.context) { try await executor.write(simple, kind, batch.context) })
    }

    // MARK: Helpers

    /// Adds the client's identity and the node's metadata state to the request options.
    private func context(_ options: RequestContext) -> RequestContext {
        var context: RequestContext = options
        if context.keyspace == nil { context.keyspace = client.keyspace }
        context.trace = trace
        context.client = client.address
        context.login = client.login
        context.schemaEpoch = executor.catalog.epoch
        context.staleness = staleness
        context.permit = running.permit
        context.queuedNanoseconds = running.startedNanoseconds.map { $0 - running.arrivedNanoseconds } ?? 0
        context.isRateLimited = !running.isCharged
        return context
    }

    private mutating func describe(_ request: String, _ query: String, _ context: RequestContext) {
        running.consistency = context.consistency
        guard trace != nil else { return }
        tracedRequest?.request = request
        tracedRequest?.parameters = [
            ("consistency_level", context.consistency.name), ("page_size", String(max(0, context.pageSize))),
            ("query", query), ("serial_consistency_level", context.serialConsistency.name),
        ]
    }

    private mutating func perform(
        _ statement: PreparedStatement, _ values: [TermValue], _ context: RequestContext
    ) async throws -> QueryResult {
        let executor: ShardExecutor = self.executor
        var context: RequestContext = context
        if statement.isCancellable || statement.startsJob {
            context.cancellation = ReadCancellation()
            running.cancellation = context.cancellation
        }
        return counted(
            try await executor.measured(statement, context) { try await executor.execute(statement, values, context) })
    }

    private mutating func counted(_ result: QueryResult) -> QueryResult {
        if case .rows(let rows) = result.kind { rowCount = rows.rowCount }
        return result
    }
}
