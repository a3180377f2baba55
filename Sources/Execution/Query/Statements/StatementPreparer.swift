package import CQL
import DataModel
import Primitives

/// Parses and plans statements.
package struct StatementPreparer {
    private let catalog: Catalog
    private let keyspace: String?
    private let acceptsTransactions: Bool

    /// The maximum statement size in bytes, which is what fits in the largest frame. `CQLParser.maximumLexemeCount`
    /// bounds the memory of the syntax tree.
    package static let maximumByteCount = 16 << 20

    package init(_ catalog: Catalog, keyspace: String?, acceptsTransactions: Bool = false) {
        self.acceptsTransactions = acceptsTransactions
        self.catalog = catalog
        self.keyspace = keyspace
    }

    package func prepare(_ text: String) throws(CQLError) -> PreparedStatement {
        guard text.utf8.count <= StatementPreparer.maximumByteCount else {
            throw .invalid(
                message:
                    "The statement has \(text.utf8.count) bytes; at most \(StatementPreparer.maximumByteCount) are allowed"
            )
        }
        let parsed: ParsedStatement
        do throws(CQLSyntaxError) {
            parsed = try CQLParser.parse(text)
        } catch { throw .syntaxError(message: error.description) }
        var markers = MarkerSpecifications(parsed.bindMarkers, functions: catalog.functions)
        let plan: StatementPlan = try self.plan(parsed.statement, &markers)
        let timeouts: [Expression] = try self.timeouts(parsed.statement.timeouts, plan, &markers)
        let metadata = PreparedMetadata(
            columns: try markers.complete(),
            partitionKeyIndexes: markers.routingIndexes)
        return PreparedStatement(
            id: StatementID(text: text, keyspace: keyspace), text: text, keyspace: keyspace, plan: plan,
            markers: metadata, epoch: catalog.epoch, timeouts: timeouts, functions: markers.functions.uses)
    }

    private func timeouts(
        _ terms: [Term], _ plan: StatementPlan, _ markers: inout MarkerSpecifications
    ) throws(CQLError) -> [Expression] {
        if terms.isEmpty { return [] }
        let table: CompiledTable?
        switch plan {
        case .select(let select): table = select.table
        case .changes(let changes): table = changes.table
        case .explain(let explained): table = explained.plan.table
        case .modification(let modification): table = modification.table
        case .batch(let batch): table = batch.plans.first?.table
        case .transaction(let transaction): table = transaction.tables.first
        case .truncate(let truncated): table = truncated
        default: table = nil
        }
        // An empty batch waits for nothing.
        guard let table else { return [] }
        var binder = TermBinder(markers: markers, table: table, keyspace: try keyspace(table))
        var expressions: [Expression] = []
        for term in terms { expressions.append(try binder.bind(term, to: .duration, named: "[timeout]")) }
        markers = binder.markers
        return expressions
    }

    private func plan(_ statement: Statement, _ markers: inout MarkerSpecifications) throws(CQLError) -> StatementPlan {
        switch statement {
        case .select(let select) where select.readsChanges: return .changes(try changes(select, &markers))
        case .explain(let explain) where explain.select.readsChanges:
            throw .invalid(message: "EXPLAIN does not support change feeds")
        case .select(let select): return .select(try self.select(select, &markers))
        case .explain(let explain):
            return .explain(ExplainedSelect(statement: explain, plan: try self.select(explain.select, &markers)))
        case .insert(let insert): return .modification(try modification(.insert(insert), &markers))
        case .insertJSON(let insert): return .modification(try modification(.insertJSON(insert), &markers))
        case .update(let update): return .modification(try modification(.update(update), &markers))
        case .delete(let delete): return try self.delete(delete, &markers)
        case .batch(let batch): return .batch(try self.batch(batch, &markers))
        case .transaction where !acceptsTransactions: throw TransactionPlanner.disabled
        case .transaction(let transaction):
            return .transaction(try TransactionPlanner(self, markerCount: markers.count).plan(transaction, &markers))
        case .truncate(let name, _):
            let table = try self.table(name)
            if table.isComputed { throw .invalid(message: "Cannot truncate virtual tables") }
            try table.views.rejectTruncation()
            return .truncate(table)
        case .backup(let backup): return .backup(try BackupPlan(backup, keyspace: keyspace))
        case .createView where markers.count > 0: throw ViewFilter.bindMarkerError
        case .createView, .alterView, .dropView: return .schema(statement)
        case .use(let name): return .use(name)
        case .describe(let describe): return .describe(describe)
        case .createKeyspace, .alterKeyspace, .dropKeyspace, .createTable, .copyTable, .alterTable,
            .dropTable, .createType, .alterType, .dropType, .createIndex, .dropIndex, .createFunction, .dropFunction,
            .createAggregate, .dropAggregate:
            return .schema(statement)
        case .createRole, .alterRole, .dropRole, .createUser, .alterUser, .dropUser, .grantRole, .revokeRole,
            .listRoles,
            .listUsers, .listSuperusers, .serviceLevel, .addIdentity, .dropIdentity, .grantPermissions,
            .revokePermissions,
            .listPermissions:
            return .access(statement)
        default:
            if let error = UnsupportedStatements.error(of: statement, keyspace) {
                return .unavailable(statement, error)
            }
            return .nothing
        }
    }

    func select(
        _ statement: SelectStatement, _ markers: inout MarkerSpecifications
    ) throws(CQLError) -> SelectPlan {
        let table = try self.table(statement.table)
        let keyspace = try self.keyspace(table)
        var planner = SelectPlanner(
            table, TermBinder(markers: markers, table: table, keyspace: keyspace), keyspace: keyspace)
        let plan = try planner.plan(statement)
        markers = planner.binder.markers
        return plan
    }

    private func changes(_ statement: SelectStatement, _ markers: inout MarkerSpecifications) throws(CQLError)
        -> ChangesPlan
    {
        let table: CompiledTable = try self.table(statement.table)
        var binder: TermBinder = TermBinder(markers: markers, table: table, keyspace: try keyspace(table))
        let plan: ChangesPlan = try ChangesPlan(statement, table, &binder)
        markers = binder.markers
        return plan
    }

    private func delete(
        _ statement: DeleteStatement, _ markers: inout MarkerSpecifications
    ) throws(CQLError) -> StatementPlan {
        let table: CompiledTable = try self.table(statement.table)
        guard table.isComputed, table.name == RunningStatementsTable.definition.name else {
            return .modification(try modification(.delete(statement), &markers))
        }
        var binder: TermBinder = TermBinder(markers: markers, table: table, keyspace: try keyspace(table))
        let plan: CancelPlan = try CancelPlan(statement, table, &binder)
        markers = binder.markers
        return .cancel(plan)
    }

    func table(_ name: QualifiedName) throws(CQLError) -> CompiledTable {
        try catalog.table(keyspace: name.keyspace, name: name.name, session: keyspace)
    }

    func keyspace(_ table: CompiledTable) throws(CQLError) -> KeyspaceDefinition {
        guard let keyspace = catalog.schema.keyspaces[table.keyspace] else {
            throw .invalid(message: "keyspace \(table.keyspace) does not exist")
        }
        return keyspace
    }

    func modification(
        _ statement: Modification, _ markers: inout MarkerSpecifications
    ) throws(CQLError) -> ModificationPlan {
        let table = try self.table(statement.table)
        var planner = try ModificationPlanner(
            table, TermBinder(markers: markers, table: table, keyspace: try keyspace(table)))
        if table.transactionalMode != .off { planner.digest = MD5.digest(Array(Statement(statement).cqlText.utf8)) }
        let plan: ModificationPlan
        switch statement {
        case .insert(let insert): plan = try planner.plan(insert)
        case .insertJSON(let insert): plan = try planner.plan(insert)
        case .update(let update): plan = try planner.plan(update)
        case .delete(let delete): plan = try planner.plan(delete)
        }
        markers = planner.binder.markers
        return plan
    }

    private func batch(
        _ statement: BatchStatement, _ markers: inout MarkerSpecifications
    ) throws(CQLError) -> BatchPlan {
        var plans: [ModificationPlan] = []
        for inner in statement.statements {
            var nestedMarkers: MarkerSpecifications = markers.forNestedStatement
            plans.append(try modification(inner, &nestedMarkers))
            markers.merge(nestedMarkers)
        }
        guard let first = plans.first else {
            return BatchPlan(kind: statement.kind, plans: [], timestamp: nil, timeToLive: nil)
        }
        var binder = TermBinder(markers: markers, table: first.table, keyspace: try keyspace(first.table))
        let timestamp: Expression? = try statement.using.timestamp.map { term throws(CQLError) in
            try binder.bind(term, to: .bigint, named: "[timestamp]")
        }
        let timeToLive: Expression? = try statement.using.timeToLive.map { term throws(CQLError) in
            try binder.bind(term, to: .int, named: "[ttl]")
        }
        markers = binder.markers
        let plan = BatchPlan(kind: statement.kind, plans: plans, timestamp: timestamp, timeToLive: timeToLive)
        try BatchRules.check(plan)
        return plan
    }
}
