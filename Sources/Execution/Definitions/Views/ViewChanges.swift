import CQL
import Cluster
import DataModel
import Primitives
import Query

/// CREATE, ALTER and DROP MATERIALIZED VIEW.
struct ViewChanges {
    typealias Outcome = SchemaChangeApplier.Outcome

    let applier: SchemaChangeApplier

    static let graceReason: String =
        "since this value is used to TTL undelivered updates. Setting gc_grace_seconds too low might cause "
        + "undelivered updates to expire before being replayed."
    private static let expiryReason: String =
        "Data in a materialized view always expire at the same time than the corresponding data in the parent table."

    func createView(_ statement: CreateViewStatement) throws(CQLError) -> Outcome {
        let (keyspaceName, name): (String, String) = (try applier.keyspaceName(of: statement.view), statement.view.name)
        guard statement.table.keyspace ?? keyspaceName == keyspaceName else {
            throw .invalid(message: "Cannot create a materialized view on a table in a different keyspace")
        }
        try applier.checkIsChangeable(
            keyspaceName, permission: "ALTER", resource: "<table \(keyspaceName).\(statement.table.name)>")
        try checkViewsAreAvailable()
        var keyspace: KeyspaceDefinition = try applier.existingKeyspace(keyspaceName)
        guard let base = keyspace.tables[statement.table.name], !base.isView, !base.isChangeLog else {
            throw .invalid(message: "Base table '\(statement.table.name)' doesn't exist")
        }
        if let existing = keyspace.tables[name] {
            guard existing.isView else {
                throw .invalid(
                    message: "Cannot create materialized view '\(name)' - a table with the same name already exists")
            }
            if statement.ifNotExists { return applier.noChange(keyspaceName) }
            throw .alreadyExists(keyspace: keyspaceName, table: name)
        }
        if base.isCounterTable {
            throw .invalid(message: "Materialized views are not supported on counter tables")
        }
        guard base.options.gcGraceSeconds > 0 else {
            throw .invalid(
                message: "Cannot create materialized view '\(name)' for base table '\(base.name)' with "
                    + "gc_grace_seconds of 0, \(ViewChanges.graceReason)")
        }
        var statement: CreateViewStatement = statement
        // ScyllaDB and Cassandra 3 do not require this restriction.
        if base.partitionKey.count == 1, case let key = Relation.Subject.column(base.partitionKey[0].name),
            !statement.whereClause.relations.contains(where: { $0.subject == key })
        {
            statement.whereClause.relations.append(Relation(key, .isNotNull))
        }
        let view: TableDefinition = try view(statement, of: base, in: keyspace)
        keyspace.tables[name] = view
        return Outcome(
            keyspace: keyspace, event: SchemaChange(.created, keyspace: keyspaceName, target: .table(name)))
    }

    func alterView(_ statement: AlterViewStatement) throws(CQLError) -> Outcome {
        try changeView(statement.view, ifExists: statement.ifExists) { view throws(CQLError) in
            let altered: TableDefinition = try applier.setting(statement.properties, of: view)
            guard altered.options.gcGraceSeconds > 0 else {
                throw .invalid(
                    message: "Cannot alter gc_grace_seconds of a materialized view to 0, "
                        + ViewChanges.graceReason)
            }
            guard altered.options.defaultTimeToLive == 0 else {
                throw .invalid(
                    message: "Forbidden default_time_to_live detected for a materialized view. "
                        + "\(ViewChanges.expiryReason) default_time_to_live must be set to zero, see "
                        + "CASSANDRA-12868 for more information")
            }
            return altered
        }
    }

    func dropView(_ statement: DropStatement) throws(CQLError) -> Outcome {
        try changeView(statement.name, ifExists: statement.ifExists) { _ throws(CQLError) in nil }
    }

    /// - Parameter change: returns nil to drop the view.
    private func changeView(
        _ name: QualifiedName, ifExists: Bool, _ change: (TableDefinition) throws(CQLError) -> TableDefinition?
    ) throws(CQLError) -> Outcome {
        let keyspaceName: String = try applier.keyspaceName(of: name)
        guard var keyspace = applier.schema.keyspaces[keyspaceName], let view = keyspace.tables[name.name], view.isView
        else {
            if ifExists { return applier.noChange(keyspaceName) }
            throw .invalid(message: "Materialized view '\(keyspaceName).\(name.name)' doesn't exist")
        }
        let changed: TableDefinition? = try change(view)
        keyspace.tables[view.name] = changed
        return Outcome(
            keyspace: keyspace,
            event: SchemaChange(changed == nil ? .dropped : .updated, keyspace: keyspaceName, target: .table(view.name))
        )
    }

    private func checkViewsAreAvailable() throws(CQLError) {
        guard applier.context.areViewsEnabled else {
            throw .invalid(message: "Materialized views are disabled. Set materialized_views_enabled to use them.")
        }
        guard applier.context.formats >= .views else {
            throw .invalid(
                message: "Materialized views cannot be created until all nodes run a release that supports them. The "
                    + "cluster writes formats \(applier.context.formats), and views need \(FormatVersion.views)")
        }
    }

    private func view(
        _ statement: CreateViewStatement, of base: TableDefinition, in keyspace: KeyspaceDefinition
    ) throws(CQLError) -> TableDefinition {
        let functions: FunctionCatalog = FunctionCatalog(isEnabled: applier.context.areFunctionsEnabled)
        var filter: ViewFilter = ViewFilter(on: base, in: keyspace, functions: functions.following(applier.schema))
        let columns: ViewColumns = try ViewColumns(statement, base: filter.base)
        let restrictions: [ViewDefinition.Restriction] = try filter.restrictions(of: statement)
        let (options, id): (TableOptions, UUID) = try applier.newOptionsAndID(try PropertyMap(statement.properties))
        guard options.defaultTimeToLive == 0 else {
            throw .invalid(
                message: "Cannot set default_time_to_live for a materialized view. "
                    + ViewChanges.expiryReason)
        }
        try applier.checkTableName(statement.view.name, keyspace: keyspace.name)
        try applier.checkIsUnused(id)
        var view: TableDefinition = TableDefinition(
            keyspace: keyspace.name, name: statement.view.name, id: id, columns: columns.columns, options: options,
            nextColumnID: base.nextColumnID)
        let definition: ViewDefinition = ViewDefinition(
            baseID: base.id, keyColumnID: columns.keyColumnID, includesAllColumns: statement.selection == .all,
            whereClause: ViewWhereText.text(of: statement.whereClause), restrictions: restrictions)
        let needed: FormatVersion = .needed(for: definition, of: base)
        guard applier.context.formats >= needed else {
            throw .invalid(
                message:
                    "The WHERE clause of this view needs formats \(needed), and the "
                    + "cluster writes \(applier.context.formats). Finish the upgrade first")
        }
        view.view = definition
        return view
    }
}
