package import CQL
import Cluster
import Consensus
public import Coordination
import DataModel
package import Environment
package import Primitives
package import Storage

/// The entry point for statements on one shard. It caches and validates them. Simple ones run on its `HotPath`, other
/// reads on its `ShardReader`, and other writes on its `ShardWriter`.
///
/// `Sendable` is unchecked because it is confined to its event loop. Other callers must go through `ShardGroup.run`.
public final class ShardExecutor: @unchecked Sendable {
    package let index: Int
    package let loop: any Loop
    package let store: ShardStore
    package let host: Host
    package let node: NodeContext
    package unowned let group: ShardGroup
    package let identifiers: TimeUUIDSource
    /// Coordinates reads and writes with the replicas.
    public let coordination: ShardCoordination
    /// This shard's replica role.
    public let replica: ReplicaShard
    package var statements: StatementCache
    let placements: PlacementCache
    /// Statistics of the client requests on this shard.
    public var requests = RequestStatistics()
    /// Whether any guardrail or rate limit applies to requests. If not, requests check only this flag.
    package internal(set) var hasGuardrails: Bool = false
    /// A request is traced if a random number is below this threshold. 0 disables sampling.
    package internal(set) var traceThreshold: UInt64 = 0
    var fastStatements = FastStatements()
    let texts = TextStatements()
    let slices: ShardSlices
    let dataClock: DataClock
    let time: any TimeSource
    /// The hot-path statements with their values removed, by table slot.
    var shapes: [Int: [String]] = [:]
    let configuration: ShardConfiguration
    let proxy: ReadProxy
    let reader: ShardReader
    let writer: ShardWriter
    public let hotPath: HotPath
    /// Bound by the service that runs client statements on this executor.
    package var clientServices: LateBinding<ClientServices> = LateBinding()

    package var catalog: Catalog { configuration.catalog }

    package init(
        index: Int, store: ShardStore, host: Host, node: NodeContext, group: ShardGroup, catalog: Catalog,
        coordination: ShardCoordination, limits: ExecutionLimits
    ) {
        self.index = index
        self.loop = host.loops[index]
        self.store = store
        self.coordination = coordination
        self.replica = coordination.replica
        self.host = host
        self.node = node
        self.group = group
        self.slices = group.slices
        self.time = host.time
        self.dataClock = coordination.view.clock.data
        self.configuration = ShardConfiguration(catalog: catalog, timeouts: limits.timeouts)
        coordination.replica.reachSchema(epoch: catalog.epoch)
        self.identifiers = TimeUUIDSource(time: host.time, entropy: host.entropy)
        self.statements = StatementCache(byteLimit: limits.statementCacheByteCount)
        self.placements = PlacementCache(coordination.view)
        self.proxy = ReadProxy(
            index: index, host: host, group: group, coordination: coordination, placements: placements,
            configuration: configuration)
        self.reader = ShardReader(
            index: index, store: store, host: host, node: node, group: group, coordination: coordination, proxy: proxy,
            configuration: configuration, identifiers: identifiers)
        self.writer = ShardWriter(
            index: index, store: store, host: host, limits: node.limits, group: group, coordination: coordination,
            proxy: proxy, configuration: configuration, identifiers: identifiers)
        self.hotPath = HotPath(
            host: host, node: node, coordination: coordination, configuration: configuration, writer: writer,
            identifiers: identifiers)
        group.consensus.transactions.sweeper.configure(limits.timeouts.paxos(requested: nil))
        proxy.paxos.keepOutcomes(for: node.limits.transactionIDRetention)
        replica.makeReduction = { [configuration] in PageReducer($0, $1, in: configuration.catalog) }
        configure(node.limits.guardrails)
    }

    package func configure(_ timeouts: RequestTimeouts) {
        configuration.timeouts = timeouts
        group.consensus.transactions.sweeper.configure(timeouts.paxos(requested: nil))
        replica.setTimeouts(write: timeouts.write, counterWrite: timeouts.counterWrite)
        hotPath.configure(timeouts)
    }

    /// Returns a timestamp for a write that specifies none.
    package func nextTimestamp() -> Int64 { dataClock.next() }

    package func bindings(_ values: [TermValue], _ context: RequestContext) -> Bindings {
        context.bindings(values, time, identifiers)
    }

    /// Executes a statement. Must be called on this shard's event loop, and resumes there.
    package func execute(
        _ statement: PreparedStatement, _ values: [TermValue], _ context: RequestContext
    ) async throws -> QueryResult {
        loop.mustBeCurrent()
        guard values.count == statement.markers.columns.count else {
            throw CQLError.invalid(
                message:
                    "Invalid amount of bind variables: expected \(statement.markers.columns.count), got \(values.count)"
            )
        }
        try rejectIfStale(statement, context)
        // A later USE does not change what a prepared statement refers to.
        let keyspace: String? = statement.keyspace ?? context.keyspace
        try context.login?.check(statement, keyspace: keyspace, catalog.schema)
        var context: RequestContext = context
        (context.statement, context.timeout) = (statement, try requestedTimeout(statement, values, context))
        switch statement.plan {
        case .truncate, .schema, .access: break
        default: context.applyTimeLimits(time)
        }
        let warnings: [String] = hasGuardrails ? try admit(statement, values, context) : []
        context.consistency = statement.table?.level(for: context.consistency, coordination.view) ?? context.consistency
        if case .select(let plan) = statement.plan {
            plan.applyMode(to: &context)
            return try await reader.select(plan, values, context, text: statement.text).prepending(warnings)
        }
        if case .modification(let plan) = statement.plan {
            return try await modify([(plan, values)], kind: nil, context)
        }
        return try await executeOther(statement, values, context, in: keyspace, warnings)
    }

    /// It is a function of its own because its frame takes many kilobytes, which every request would hold.
    @inline(never)
    private func executeOther(
        _ statement: PreparedStatement, _ values: [TermValue], _ requested: RequestContext, in keyspace: String?,
        _ warnings: [String]
    ) async throws -> QueryResult {
        var context: RequestContext = requested
        switch statement.plan {
        case .select, .modification: preconditionFailure("execute runs these statements itself")
        case .access(let statement): return try await DefinitionRun(self, context).changeAccess(statement, in: keyspace)
        case .changes(let plan):
            return try await ChangesRun(plan: plan, executor: self, context: context).run(bindings(values, context))
        case .explain(let explained):
            explained.plan.applyMode(to: &context)
            return try await SelectExplainer(reader: reader, makeTrace: makeTrace).explain(explained, values, context)
                .prepending(warnings)
        case .batch(let batch): return try await modify(batch, values, context)
        case .transaction(let plan):
            return try await TransactionRun.run(plan, statement.text, values, context, on: self).prepending(warnings)
        case .truncate(let table): return try await writer.truncate(table, context)
        case .cancel(let plan):
            let id: UUID = try plan.statementID(bindings(values, context))
            try await RunningStatementsTable(group: group, context: context).cancel(id)
            return .void
        case .use(let keyspace):
            guard catalog.schema.keyspace(keyspace) != nil else {
                throw CQLError.invalid(message: "Keyspace '\(keyspace)' does not exist")
            }
            return QueryResult(.setKeyspace(keyspace))
        case .schema(let change): return try await DefinitionRun(self, context).changeSchema(change, in: keyspace)
        case .backup(let plan):
            try plan.check(BackupAuthorizer(context.login?.principal))
            return try await node.runBackup.value(plan, context)
        case .nothing: return .void
        case .unavailable(_, let error): throw error
        case .describe(let describe):
            context.keyspace = keyspace
            return try node.schemaChanges.describe(
                describe, catalog.schema, context, coordination.view.topology, clusterName: node.local.clusterName)
        }
    }

    private func modify(_ batch: BatchPlan, _ values: [TermValue], _ context: RequestContext) async throws
        -> QueryResult
    {
        var context: RequestContext = context
        if let bytes = try batch.timestamp?.evaluate(bindings(values, context)).bytes {
            for plan in batch.plans { try plan.table.checkAcceptsTimestamps() }
            context.timestamp = try WriteTimes.timestamp(bytes.span.bytes)
        }
        return try await modify(batch.plans.map { ($0, values) }, kind: batch.kind, context)
    }

    /// Executes one modification, or a batch if `kind` is given.
    package func modify(
        _ statements: [(plan: ModificationPlan, values: [TermValue])], kind: BatchStatement.Kind?,
        _ context: RequestContext
    ) async throws -> QueryResult {
        try rejectWriteIfStale(context, to: statements.map(\.plan.table.definition.id))
        if let kind { try BatchRules.check(kind, statements.map(\.plan), hasTimestamp: false) }
        let isConditional: Bool = statements.contains { $0.plan.condition.isPresent }
        var workItems: [PartitionWork] = []
        defer { if let kind { requests.recordBatch(kind.statisticsIndex, partitions: workItems.count) } }
        var warnings: [String] = []
        if hasGuardrails {
            warnings = try admitWrites(statements, kind, isConditional: isConditional, context, into: &workItems)
        } else {
            try writer.partition(statements, kind, isConditional: isConditional, context, into: &workItems)
        }
        return try await writer.modify(workItems, kind, isConditional: isConditional, context).prepending(warnings)
    }
}
