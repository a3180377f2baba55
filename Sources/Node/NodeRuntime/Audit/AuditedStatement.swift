import CQL
import Query

/// The type, keyspace and scope that an audit entry records for a statement.
struct AuditedStatement: Equatable {
    let kind: AuditKind
    /// Nil if the statement concerns no keyspace, or several.
    var keyspace: String?
    /// The name of the affected object within its keyspace.
    var scope: String?

    init(_ kind: AuditKind, _ keyspace: String? = nil, _ scope: String? = nil) {
        self.kind = kind
        self.keyspace = keyspace
        self.scope = scope
    }

    init(_ prepared: PreparedStatement) {
        switch prepared.plan {
        case .select(let plan): self.init(.select, plan.table.keyspace, plan.table.name)
        case .changes(let plan): self.init(.select, plan.table.keyspace, plan.table.name)
        case .explain(let explained):
            self.init(.select, explained.plan.table.keyspace, explained.plan.table.name)
        case .modification(let plan): self.init(plan)
        case .batch(let batch):
            let keyspaces = Set(batch.plans.map(\.table.keyspace))
            self.init(.batch, keyspaces.count == 1 ? keyspaces.first : nil)
        case .transaction(let plan):
            let keyspaces: Set<String> = Set(plan.tables.map(\.keyspace))
            self.init(plan.isReadOnly ? .select : .transaction, keyspaces.count == 1 ? keyspaces.first : nil)
        case .truncate(let table): self.init(.truncate, table.keyspace, table.name)
        default: self.init(text: prepared.text, keyspace: prepared.keyspace)
        }
    }

    init(_ plan: ModificationPlan) {
        self.init(plan.kind == .delete ? .delete : .update, plan.table.keyspace, plan.table.name)
    }

    /// - Parameter keyspace: the session's current keyspace.
    init(text: String, keyspace: String?) {
        guard let parsed = try? CQLParser.parse(text) else {
            self.init(.requestFailure, keyspace)
            return
        }
        self.init(parsed.statement, keyspace: keyspace)
    }

    init(_ statement: Statement, keyspace session: String?) {
        let (kind, name): (AuditKind, QualifiedName?) =
            AuditedStatement.ofData(statement) ?? AuditedStatement.ofSchema(statement)
            ?? AuditedStatement.ofPermissions(statement)
        switch statement {
        case .backup(let backup): self.init(backup.action, keyspace: session)
        case .use(let keyspace): self.init(kind, keyspace)
        case .createKeyspace(let create): self.init(kind, create.keyspace)
        case .alterKeyspace(let alter): self.init(kind, alter.keyspace)
        case .dropKeyspace(let drop): self.init(kind, drop.keyspace)
        default: self.init(kind, name.flatMap { $0.keyspace ?? session }, name?.name)
        }
    }

    private init(_ action: BackupStatement.Action, keyspace session: String?) {
        switch action {
        case .backup(let scope, _): self.init(.backup, of: scope, session)
        case .restore(let source, _, let target, _):
            let origin: String? = source.keyspace ?? session
            self.init(.restore, of: target ?? source, origin)
            // A filter on one of two keyspaces must not hide the other.
            if keyspace != origin { (keyspace, scope) = (nil, nil) }
        case .createSchedule(_, let scope, _, _): self.init(.createBackupSchedule, of: scope, session)
        case .alterSchedule: self.init(.alterBackupSchedule)
        case .dropSchedule: self.init(.dropBackupSchedule)
        case .verify: self.init(.verifyBackup)
        case .drop: self.init(.dropBackup)
        case .cancelJob: self.init(.cancelBackupJob)
        case .list, .listJobs, .listSchedules: self.init(.listBackups)
        }
    }

    private init(_ kind: AuditKind, of subject: BackupStatement.Scope, _ session: String?) {
        self.init(kind, subject.keyspace)
        if case .table(let table) = subject { (keyspace, scope) = (table.keyspace ?? session, table.name) }
    }

    private static func ofData(_ statement: Statement) -> (AuditKind, QualifiedName?)? {
        switch statement {
        case .select(let select): (.select, select.table)
        case .explain(let explained): (.select, explained.select.table)
        case .insert(let insert): (.update, insert.table)
        case .insertJSON(let insert): (.update, insert.table)
        case .update(let update): (.update, update.table)
        case .delete(let delete): (.delete, delete.table)
        case .batch: (.batch, nil)
        case .transaction(let transaction): (transaction.writes.isEmpty ? .select : .transaction, nil)
        case .truncate(let table, _): (.truncate, table)
        case .use: (.useKeyspace, nil)
        case .describe: (.describe, nil)
        default: nil
        }
    }

    private static func ofSchema(_ statement: Statement) -> (AuditKind, QualifiedName?)? {
        switch statement {
        case .createKeyspace: (.createKeyspace, nil)
        case .alterKeyspace: (.alterKeyspace, nil)
        case .dropKeyspace: (.dropKeyspace, nil)
        case .createTable(let create): (.createTable, create.table)
        case .copyTable(let copy): (.createTableLike, copy.table)
        case .alterTable(let alter): (.alterTable, alter.table)
        case .dropTable(let drop): (.dropTable, drop.name)
        case .createType(let create): (.createType, create.type)
        case .alterType(let alter): (.alterType, alter.type)
        case .dropType(let drop): (.dropType, drop.name)
        case .createIndex(let index):
            (.createIndex, QualifiedName(keyspace: index.table.keyspace, name: index.name ?? index.table.name))
        case .dropIndex(let drop): (.dropIndex, drop.name)
        case .createView(let create): (.createView, create.view)
        case .alterView(let alter): (.alterView, alter.view)
        case .dropView(let drop): (.dropView, drop.name)
        case .createFunction(let create): (.createFunction, create.function)
        case .dropFunction(let drop): (.dropFunction, drop.function)
        case .createAggregate(let create): (.createAggregate, create.aggregate)
        case .dropAggregate(let drop): (.dropAggregate, drop.function)
        case .createTrigger(let create): (.createTrigger, create.table)
        case .dropTrigger(let drop): (.dropTrigger, drop.table)
        default: nil
        }
    }

    private static func ofPermissions(_ statement: Statement) -> (AuditKind, QualifiedName?) {
        switch statement {
        case .createRole, .createUser: (.createRole, nil)
        case .alterRole, .alterUser: (.alterRole, nil)
        case .dropRole, .dropUser: (.dropRole, nil)
        case .listRoles: (.listRoles, nil)
        case .listUsers: (.listUsers, nil)
        case .listSuperusers: (.listSuperusers, nil)
        case .serviceLevel(let level): (level.isList ? .listServiceLevels : .changeServiceLevel, nil)
        case .addIdentity: (.createIdentity, nil)
        case .dropIdentity: (.dropIdentity, nil)
        case .grantRole: (.grant, nil)
        case .revokeRole: (.revoke, nil)
        case .grantPermissions(let grant): (.grant, table(of: grant.resource))
        case .revokePermissions(let revoke): (.revoke, table(of: revoke.resource))
        default: (.listPermissions, nil)
        }
    }

    private static func table(of resource: Resource) -> QualifiedName? {
        if case .table(let table) = resource { return table }
        return nil
    }
}
