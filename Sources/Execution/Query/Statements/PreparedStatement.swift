package import CQL
package import DataModel

/// The plan of a statement, validated against the schema.
package enum StatementPlan: Sendable {
    case select(SelectPlan)
    case changes(ChangesPlan)
    case modification(ModificationPlan)
    case batch(BatchPlan)
    case transaction(TransactionPlan)
    case truncate(CompiledTable)
    case cancel(CancelPlan)
    case use(String)
    /// A schema change. It is validated when it runs.
    case schema(Statement)
    case describe(DescribeStatement)
    case explain(ExplainedSelect)
    /// A role or permission statement.
    case access(Statement)
    indirect case backup(BackupPlan)
    /// A no-op: DROP … IF EXISTS of an object that cannot exist.
    case nothing
    /// An unsupported statement, with the error to return once the client's permissions have been checked.
    case unavailable(Statement, CQLError)
}

/// A BATCH written as one statement.
package final class BatchPlan: Sendable {
    package let kind: BatchStatement.Kind
    package let plans: [ModificationPlan]
    package let timestamp: Expression?
    package let timeToLive: Expression?

    package init(
        kind: BatchStatement.Kind, plans: [ModificationPlan], timestamp: Expression?, timeToLive: Expression?
    ) {
        self.kind = kind
        self.plans = plans
        self.timestamp = timestamp
        self.timeToLive = timeToLive
    }
}

/// A statement that is ready to run: immutable, shared by all shards.
public final class PreparedStatement: Sendable {
    package let id: StatementID
    package let text: String
    /// The keyspace of the session or request for which it was prepared.
    package let keyspace: String?
    package let plan: StatementPlan
    package let markers: PreparedMetadata
    /// The marker names, for binding values by name.
    package let markerNames: [String]
    package let result: ResultMetadata
    /// The result metadata ID, or nil for statements that return no columns.
    package let resultID: StatementID?
    /// The epoch of the schema that it was planned against.
    package let epoch: UInt64
    /// The values of USING TIMEOUT.
    package let timeouts: [Expression]
    /// The hot path declines statements that call a user-defined function.
    let functions: FunctionUses
    /// Whether the hot path may be able to run it.
    package let mayRunInline: Bool
    public let table: CompiledTable?
    /// The table permissions that the hot path requires. Empty for statements that it does not execute.
    package let fastPermissions: PermissionSet
    /// For the hot path, the same SELECT with column masks applied. Nil if it returns no masked column.
    let masked: PreparedStatement?

    package init(
        id: StatementID, text: String, keyspace: String?, plan: StatementPlan, markers: PreparedMetadata, epoch: UInt64,
        timeouts: [Expression] = [], functions: FunctionUses = FunctionUses()
    ) {
        self.id = id
        self.text = text
        self.keyspace = keyspace
        self.plan = plan
        self.markers = markers
        self.markerNames = markers.columns.map(\.name)
        self.epoch = epoch
        self.timeouts = timeouts
        self.functions = functions
        let isPlain: Bool =
            timeouts.count <= 1 && timeouts.allSatisfy { RequestedTimeout($0) != nil } && functions.called.isEmpty
        var maskedPlan: SelectPlan?
        var permissions: PermissionSet = []
        let result: ResultMetadata
        switch plan {
        case .select(let select):
            result = select.metadata
            self.table = select.table
            if isPlain, FastRead.supports(select) { (permissions, maskedPlan) = (.select, select.masked) }
        case .modification(let modification):
            result = .empty
            self.table = modification.table
            if isPlain, FastWrite.supports(modification, markerCount: markers.columns.count) {
                permissions =
                    modification.table.views.isBase || modification.condition.isPresent ? [.modify, .select] : .modify
            }
        case .changes(let changes):
            result = changes.metadata
            self.table = changes.table
        case .explain(let explained):
            result = Explanation.metadata
            self.table = explained.plan.table
        case .transaction(let transaction):
            result = transaction.metadata
            self.table = nil
        default:
            result = .empty
            self.table = nil
        }
        self.result = result
        let resultID: [UInt8] = result.id
        self.resultID = result.columns.isEmpty ? nil : StatementID(resultID.span.bytes)
        self.fastPermissions = permissions
        self.mayRunInline = !permissions.isEmpty
        self.masked = maskedPlan.map {
            PreparedStatement(
                id: id, text: text, keyspace: keyspace, plan: .select($0), markers: markers, epoch: epoch,
                timeouts: timeouts, functions: functions)
        }
    }

    /// Whether the statement is a write, which returns rows only if it has conditions.
    package var isModification: Bool {
        switch plan {
        case .modification, .batch: true
        default: false
        }
    }

    /// Whether the statement only reads data, and so can be stopped at any point.
    package var isCancellable: Bool {
        switch plan {
        case .select, .changes, .explain: true
        default: false
        }
    }

    /// Whether the statement holds stored rows in memory, so that it needs a read permit.
    package var readsRows: Bool {
        switch plan {
        case .modification(let plan): plan.isSerial
        case .batch(let batch): batch.plans.contains(where: \.isSerial)
        case .transaction: true
        default: isCancellable
        }
    }

    /// Whether the statement is a batch, or a write with IN.
    package var mayWriteSeveralRows: Bool {
        switch plan {
        case .batch: true
        case .modification(let plan): !plan.restrictions.namesOnePartition || plan.restrictions.listsRows
        default: false
        }
    }

    /// Whether the statement starts a backup job, whose outcome becomes that of the statement.
    package var startsJob: Bool {
        if case .backup(let backup) = plan { backup.statement.startsJob } else { false }
    }

    /// Returns whether the plan is still valid: the tables and functions that it uses are unchanged in the catalog.
    package func isValid(in catalog: Catalog) -> Bool {
        if epoch == catalog.epoch { return true }
        guard functions.isValid(in: catalog.functions) else { return false }
        func isCurrent(_ table: CompiledTable) -> Bool { catalog.table(table.keyspace, table.name) === table }
        switch plan {
        case .select(let select): return isCurrent(select.table)
        case .explain(let explained): return isCurrent(explained.plan.table)
        case .changes(let plan): return isCurrent(plan.table)
        case .modification(let plan): return isCurrent(plan.table)
        case .batch(let batch): return batch.plans.allSatisfy { isCurrent($0.table) }
        case .transaction(let plan): return plan.tables.allSatisfy(isCurrent)
        case .truncate(let table): return isCurrent(table)
        case .cancel, .use, .schema, .describe, .access, .backup, .nothing, .unavailable: return true
        }
    }
}
