package import CQL
internal import Cluster
package import DataModel
internal import Query

/// The effect of a statement on a schema: the new schema and its differences from the old one.
///
/// A pure value: the caller stores the schema, creates and drops tables, and notifies clients.
///
///     statement, schema, context ──▶ SchemaTransition ──▶ metadata log, storage, events
package struct SchemaTransition: Equatable, Sendable {
    package struct AlteredTable: Equatable, Sendable {
        package let before: TableDefinition
        package let after: TableDefinition
    }

    /// The new schema, still with the old version, which takes a digest of all keyspaces to replace.
    let unversioned: Schema
    /// The event for clients. Nil if nothing changes, in which case the result is void.
    package let event: SchemaChange?
    /// Warnings for the client that issued the statement.
    package let warnings: [String]
    package let createdTables: [TableDefinition]
    package let alteredTables: [AlteredTable]
    package let droppedTables: [TableDefinition]

    package var isNoChange: Bool { event == nil }

    /// Whether a table or column that clients write to is dropped.
    var dropsWritableData: Bool {
        droppedTables.contains { !$0.isView && !$0.isChangeLog }
            || alteredTables.contains { altered in
                let kept: Set<UInt16> = Set((altered.after.statics + altered.after.regulars).map(\.id))
                return (altered.before.statics + altered.before.regulars).contains { !kept.contains($0.id) }
            }
    }

    /// Applies a statement that changes keyspaces, tables, types or functions. Returns nil for any other statement.
    ///
    /// - Throws: the error for the client, with Cassandra's code and message.
    package static func applying(
        _ written: Statement, to schema: Schema, context: SchemaContext
    ) throws(CQLError) -> SchemaTransition? {
        let translation: StatementTranslation = try StatementTranslation(written)
        let statement: Statement = translation.statement
        let applier = SchemaChangeApplier(schema: schema, context: context)
        let functions: FunctionChangeApplier = FunctionChangeApplier(applier: applier)
        try BaseTableRules(applier: applier).checkViews(against: statement)
        var change: SchemaChangeApplier.Outcome
        switch statement {
        case .createKeyspace(let statement): change = try applier.createKeyspace(statement)
        case .alterKeyspace(let statement): change = try applier.alterKeyspace(statement)
        case .dropKeyspace(let statement): change = try applier.dropKeyspace(statement)
        case .createTable(let statement): change = try applier.createTable(statement)
        case .copyTable(let statement): change = try applier.copyTable(statement)
        case .alterTable(let statement):
            change = try BaseTableRules(applier: applier).updatingViews(after: applier.alterTable(statement))
        case .dropTable(let statement): change = try applier.dropTable(statement)
        case .createView(let statement): change = try ViewChanges(applier: applier).createView(statement)
        case .alterView(let statement): change = try ViewChanges(applier: applier).alterView(statement)
        case .dropView(let statement): change = try ViewChanges(applier: applier).dropView(statement)
        case .createType(let statement): change = try applier.createType(statement)
        case .alterType(let statement): change = try applier.alterType(statement)
        case .dropType(let statement): change = try applier.dropType(statement)
        case .createIndex(let statement): change = try applier.createIndex(statement)
        case .dropIndex(let statement): change = try applier.dropIndex(statement)
        case .createFunction(let statement): change = try functions.createFunction(statement)
        case .createAggregate(let statement): change = try functions.createAggregate(statement)
        case .dropFunction(let statement): change = try functions.dropFunction(statement, isAggregate: false)
        case .dropAggregate(let statement): change = try functions.dropFunction(statement, isAggregate: true)
        default: return nil
        }
        change.warnings += translation.warnings
        let transition: SchemaTransition = SchemaTransition(
            from: schema, try ChangeLogRules(applier: applier).updatingLogs(after: change, of: statement))
        try transition.checkTables(context)
        return transition
    }

    private func checkTables(_ context: SchemaContext) throws(CQLError) {
        let all: [TableRules] =
            createdTables.map { TableRules(table: $0, isSnapshot: context.isSnapshot) }
            + alteredTables.map { TableRules(table: $0.after, former: $0.before, isSnapshot: context.isSnapshot) }
        for rules in all {
            do { try rules.check() } catch {
                // ALTER TYPE does not name the table.
                guard case .type? = event?.target else { throw error }
                throw .invalid(message: "\(error.message): \(rules.table.keyspace).\(rules.table.name) uses the type")
            }
            if rules.table.options.transactionalMode != .off, context.formats < .transactionalModes {
                throw .invalid(
                    message:
                        "transactional_mode needs format version \(FormatVersion.transactionalModes), to which the "
                        + "cluster switches after all nodes are upgraded; see nodetool upgrade")
            }
        }
    }

    /// The new schema. It equals the old one if nothing changes.
    package var schema: Schema {
        var versioned: Schema = unversioned
        if event != nil { versioned.version = SchemaCodec.contentVersion(of: versioned) }
        return versioned
    }

    private init(from schema: Schema, _ change: SchemaChangeApplier.Outcome) {
        let name: String = change.event.keyspace
        let before: KeyspaceDefinition? = schema.keyspaces[name]
        guard before != change.keyspace else {
            self.unversioned = schema
            self.event = nil
            self.warnings = change.warnings
            self.createdTables = []
            self.alteredTables = []
            self.droppedTables = []
            return
        }
        var next: Schema = schema
        next.keyspaces[name] = change.keyspace
        next.epoch = schema.epoch &+ 1
        self.unversioned = next
        self.event = change.event
        self.warnings = change.warnings
        let tables = TableDifference(from: before, to: change.keyspace)
        self.createdTables = tables.created
        self.droppedTables = tables.dropped
        self.alteredTables = tables.altered.map { AlteredTable(before: $0.before, after: $0.after) }
    }
}

/// Applies a schema statement to the one keyspace that it affects.
struct SchemaChangeApplier {
    struct Outcome {
        /// The keyspace after the statement, or nil if it was dropped or does not exist.
        var keyspace: KeyspaceDefinition?
        var event: SchemaChange
        var warnings: [String] = []
    }

    let schema: Schema
    let context: SchemaContext

    /// Returns the name's keyspace, which defaults to the session's.
    func keyspaceName(of name: QualifiedName) throws(CQLError) -> String {
        if let keyspace = name.keyspace ?? context.keyspace { return keyspace }
        throw .invalid(
            message: "No keyspace has been specified. USE a keyspace, or explicitly specify keyspace.tablename")
    }

    func existingKeyspace(_ name: String) throws(CQLError) -> KeyspaceDefinition {
        guard let keyspace = schema.keyspaces[name] else { throw .invalid(message: "Keyspace '\(name)' doesn't exist") }
        return keyspace
    }

    func noChange(_ keyspace: String) -> Outcome {
        Outcome(keyspace: schema.keyspaces[keyspace], event: SchemaChange(.updated, keyspace: keyspace))
    }

    /// Rejects a change to a system keyspace. `resource` and `permission` appear in the error message.
    func checkIsChangeable(_ keyspace: String, permission: String, resource: String) throws(CQLError) {
        if context.canChangeSystemKeyspaces { return }
        if SystemKeyspaceNames.isLocal(keyspace) {
            throw .unauthorized(message: "\(keyspace) keyspace is not user-modifiable.")
        }
        if SystemKeyspaceNames.isReplicated(keyspace) {
            throw .unauthorized(message: "Cannot \(permission) \(resource)")
        }
    }

    func checkKeyspaceName(_ name: String) throws(CQLError) {
        guard SchemaNames.isValidName(name) else {
            throw .invalid(
                message: "Keyspace name must not be empty, more than \(SchemaNames.maximumNameLength) "
                    + "characters long, or contain non-alphanumeric-underscore characters (got '\(name)')")
        }
    }
}
