package import CQL
package import Cluster
import Coordination
import DataModel
import Environment
import Storage

extension ShardGroup {
    package var guardrails: NodeGuardrails { executors[0].node.guardrails }

    /// Installs the settings on every shard, and returns when all apply them to new requests.
    package func publish(_ settings: GuardrailSettings) async throws {
        guardrails.settings = settings
        for shard in executors.indices {
            try await run(on: shard) { $0.configure(settings) }
        }
    }

    package func publish(diskUsage states: [NodeID: ReplicaDiskUsage.State]) async throws {
        for shard in executors.indices {
            try await run(on: shard) { executor in
                executor.configuration.diskUsage.states = states
                executor.configure(executor.configuration.guardrails)
            }
        }
    }
}

extension Login {
    /// As in Cassandra, guardrails apply to neither superusers nor unauthenticated clients.
    var isBoundByGuardrails: Bool { !principal.isSuperuser }
}

/// Guardrails on the general path. They are checked at each execution, so a change also reaches prepared statements.
extension ShardExecutor {
    func configure(_ settings: GuardrailSettings) {
        configuration.guardrails = settings
        writer.timestampLimit = TimestampLimit(settings)
        hotPath.timestampLimit = writer.timestampLimit
        hasGuardrails = settings.guardsRequests || !configuration.diskUsage.states.isEmpty
        fastStatements.removeAll()
    }

    func guardrails(for login: Login?) -> GuardrailSettings {
        login?.isBoundByGuardrails == true ? configuration.guardrails : configuration.guardrails.forExemptClients
    }

    /// Checks a statement against guardrails and rate limits, and returns its warnings. Writes are checked by `admitWrites`.
    func admit(_ statement: PreparedStatement, _ values: [TermValue], _ context: RequestContext) throws -> [String] {
        switch statement.plan {
        case .modification, .batch, .use, .cancel: return []
        case .transaction(let plan):
            try chargeRole(context, statementCount: plan.writes.count)
            return try plan.selects.flatMap {
                try admitRead($0, statement.functions, values, context.forTransactionReads)
            }
        case .select(let plan): return try admitRead(plan, statement.functions, values, context)
        case .explain(let explained) where explained.statement.isAnalyze:
            return try admitRead(explained.plan, statement.functions, values, context)
        case .truncate:
            try chargeRole(context)
            return try checking(context) { try $0.use(.dropOrTruncateTable) }
        default:
            try chargeRole(context)
            return []
        }
    }

    private func admitRead(
        _ plan: SelectPlan, _ functions: FunctionUses, _ values: [TermValue], _ context: RequestContext
    ) throws -> [String] {
        let table: CompiledTable = plan.table
        // A driver must read these tables to connect, even while its role is at its limit.
        let isExempt: Bool = SystemKeyspaceNames.isReadable(table.keyspace, table.name) && functions.called.isEmpty
        if !isExempt { try chargeRole(context) }
        let warnings: [String] = try checking(context) { check in
            let replication: [String: String] = catalog.schema.keyspace(table.keyspace)?.replication ?? [:]
            try check.read(
                plan, bindings(values, context), context,
                isReplicated: ReplicationFactor.total(of: replication) > 1,
                sstableCount: store.table(table.definition.id)?.sstableCount ?? 0)
        }
        if context.isRateLimited, plan.restrictions.namesPartitions,
            configuration.guardrails.rates.limit(of: table, isRead: true) != nil
        {
            let keys: [[UInt8]] = try plan.restrictions.partitionKeys(table, bindings(values, context))
            try chargePartitions(keys.map { (table, Token(ofKey: $0.span.bytes)) }, isRead: true)
        }
        return warnings
    }

    /// Groups statements by partition as `ShardWriter.partition` does, checks them, and returns their warnings.
    func admitWrites(
        _ statements: [(plan: ModificationPlan, values: [TermValue])], _ kind: BatchStatement.Kind?,
        isConditional: Bool, _ context: RequestContext, into workItems: inout [PartitionWork]
    ) throws -> [String] {
        try chargeRole(context, statementCount: statements.count)
        var steps: [ModificationExecution] = []
        try writer.partition(statements, kind, isConditional: isConditional, context, into: &workItems) {
            steps.append($0)
        }
        let warnings: [String] = try checkWrites(steps, to: workItems, context)
        try chargeWrites(workItems, context)
        return warnings
    }

    /// Checks the values of writes and the disks of their replicas, and returns the warnings.
    func checkWrites(_ steps: [ModificationExecution], to workItems: [PartitionWork], _ context: RequestContext) throws
        -> [String]
    {
        try checking(context) { check in
            try check.provide([context.consistency.name, context.serialConsistency.name], to: .writeConsistency)
            let meter: WorkMeter = WorkMeter()
            for step in steps {
                var bindings: Bindings = step.bindings
                bindings.meter = meter
                try check.write(step, bindings, now: time.wallMicroseconds)
            }
            let now: UInt64 = time.monotonicNanoseconds
            for work in workItems where configuration.diskUsage.mayViolate(now: now) {
                let replicas: ReplicaSet = try placements.replicaPlan(of: work.table, work.token).set
                if let violation = configuration.diskUsage.violation(writingTo: replicas, now: now) {
                    try check.report(violation)
                }
            }
        }
    }

    /// Runs checks unless the client is exempt, records their violations, and returns the warnings.
    private func checking(_ context: RequestContext, _ body: (inout GuardrailCheck) throws -> Void) throws -> [String] {
        guard context.login?.isBoundByGuardrails == true else { return [] }
        var check: GuardrailCheck = GuardrailCheck(configuration.guardrails)
        defer {
            for violation in check.violations {
                node.guardrails.record(violation)
                context.trace?.add(violation.message)
            }
        }
        try body(&check)
        return check.warnings
    }

    /// Replaces the advice to use ALLOW FILTERING if a guardrail forbids it for the client.
    package func adjustingAdvice(_ failure: CQLError, for login: Login?) -> CQLError {
        guard hasGuardrails, case .invalid(let message) = failure, message.hasSuffix(SelectPlanner.filteringAdvice),
            guardrails(for: login).disabledFeatures.contains(.allowFiltering)
        else { return failure }
        return .invalid(
            message:
                "\(message.dropLast(SelectPlanner.filteringAdvice.count))Executing this query despite the performance "
                + "unpredictability with ALLOW FILTERING has been disabled by the allow_filtering_enabled property in "
                + "cassandra.yaml")
    }
}
