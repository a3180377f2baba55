internal import CQL
internal import Cluster
internal import Coordination
internal import DataModel
internal import Primitives
internal import Query
internal import Storage

/// CREATE TABLE and DROP TABLE.
extension SchemaChangeApplier {
    /// The column and key declarations of a statement, checked for consistency but with unresolved types.
    private struct TableLayout {
        var declarations: [String: ColumnDeclaration] = [:]
        var key: PrimaryKeyDeclaration
        /// The columns of CLUSTERING ORDER BY, in the order written.
        var ordering: [ClusteringOrdering]
        var isCompact: Bool
    }

    func createTable(_ statement: CreateTableStatement) throws(CQLError) -> Outcome {
        let layout = try layout(of: statement)
        let keyspaceName = try keyspaceName(of: statement.table)
        let name: String = statement.table.name
        let properties = try PropertyMap(statement.properties)
        try checkIsChangeable(keyspaceName, permission: "CREATE", resource: "<all tables in \(keyspaceName)>")
        try checkKeyspaceName(keyspaceName)
        var keyspace: KeyspaceDefinition = try existingKeyspace(keyspaceName)
        if keyspace.tables[name] != nil {
            if statement.ifNotExists { return noChange(keyspaceName) }
            throw .alreadyExists(keyspace: keyspaceName, table: name)
        }
        var (options, id): (TableOptions, UUID) = try newOptionsAndID(properties)
        var columns = try columns(of: layout, table: name, keyspace: keyspace)
        try mask(&columns, as: statement.columns, in: keyspace)
        let indexes: [String: Int] = columns.indices.keyed { columns[$0].name }
        for declaration in statement.columns where !declaration.checks.isEmpty {
            guard let index = indexes[declaration.name] else { continue }
            columns[index].checks = try checks(declaration.checks, on: columns[index], in: keyspace)
        }
        let nextColumnID: UInt16 = try assignColumnIDs(&columns, &options)
        // The table of a snapshot may have dropped all its other columns.
        if layout.isCompact, layout.key.clustering.isEmpty, nextColumnID == 1 {
            throw .invalid(message: "No definition found that is not part of the PRIMARY KEY")
        }
        try checkTableName(name, keyspace: keyspaceName)
        try checkIsUnused(id)
        let table: TableDefinition = TableDefinition(
            keyspace: keyspaceName, name: name, id: id, columns: columns, options: options,
            nextColumnID: nextColumnID)
        if layout.isCompact { try CompactLayout.checkFormats(context.formats) }
        keyspace.tables[name] = layout.isCompact ? try CompactLayout.applied(to: table) : table
        return Outcome(
            keyspace: keyspace, event: SchemaChange(.created, keyspace: keyspaceName, target: .table(name)))
    }

    /// The options and the ID of a new table or view.
    ///
    /// - Parameter copied: the options to start from, or nil for the defaults.
    func newOptionsAndID(_ properties: PropertyMap, copying copied: TableOptions? = nil) throws(CQLError) -> (
        TableOptions, UUID
    ) {
        var options: TableOptions = copied ?? TableOptions()
        for name in TableOptions.historyExtensionNames { options.extensions[name] = nil }
        if copied == nil, let defaultCompaction = context.defaultCompaction {
            options.compaction = defaultCompaction.options
            options.bloomFilterFalsePositiveChance = defaultCompaction.bloomFilterFalsePositiveChance
        }
        options = try options.applying(properties, isNew: copied == nil)
        let id = try tableID(properties)
        if id != context.newTableID, context.formats >= .storageRecords {
            options.recordRecreation(epoch: schema.epoch &+ 1, atMicroseconds: context.nowMicroseconds)
        }
        return (options, id)
    }

    func checkIsUnused(_ id: UUID) throws(CQLError) {
        // Data files are stored by table ID, regardless of keyspace.
        if schema.keyspaces.values.contains(where: { $0.tables.values.contains { $0.id == id } }) {
            throw .configError(message: "The table id \(id) is already in use")
        }
    }

    /// Assigns the column IDs that the options specify, if any.
    ///
    /// - Returns: the next free column ID.
    private func assignColumnIDs(_ columns: inout [ColumnDefinition], _ options: inout TableOptions) throws(CQLError)
        -> UInt16
    {
        // In name order, which is how their initial IDs were assigned.
        let positions: [Int] = columns.indices.filter { columns[$0].id != 0 }.sorted { columns[$0].id < columns[$1].id }
        guard let encodedIDs = options.extensions.removeValue(forKey: ColumnIDExtension.extensionName) else {
            return UInt16(clamping: positions.count + 1)
        }
        guard let numbers = ColumnIDExtension.decode(encodedIDs, count: positions.count) else {
            throw .configError(
                message:
                    "The extension \(ColumnIDExtension.extensionName) does not match the columns of this table. It "
                    + "is only for restoring a snapshot: omit it for a new table")
        }
        for (position, id) in zip(positions, numbers.ids) { columns[position].id = id }
        return numbers.next
    }

    func dropTable(_ statement: DropStatement) throws(CQLError) -> Outcome {
        let keyspaceName = try keyspaceName(of: statement.name)
        let name: String = statement.name.name
        try checkIsChangeable(keyspaceName, permission: "DROP", resource: "<table \(keyspaceName).\(name)>")
        guard var keyspace = schema.keyspaces[keyspaceName], let dropped = keyspace.tables.removeValue(forKey: name)
        else {
            if statement.ifExists { return noChange(keyspaceName) }
            throw .invalid(message: "Table '\(keyspaceName).\(name)' doesn't exist")
        }
        maskExportedKeys(of: dropped, in: &keyspace)
        var outcome = Outcome(
            keyspace: keyspace, event: SchemaChange(.dropped, keyspace: keyspaceName, target: .table(name)))
        if let keys = keyspace.tables[name + ExportState.keys.rawValue], ExportState(keys) != nil {
            outcome.warnings = [
                "\(keyspaceName).\(keys.name) still holds primary keys of \(name). Drop the export tables too"
            ]
        }
        return outcome
    }

    /// The maximum number of non-key columns over a table's lifetime, because column IDs have 16 bits.
    static let maximumColumnID = Int(UInt16.max) - 1

    func checkTableName(_ name: String, keyspace: String) throws(CQLError) {
        guard SchemaNames.isValidName(name, upTo: SchemaNames.maximumTableNameLength) else {
            throw .configError(
                message: "\(keyspace).\(name): Table name must not be empty, more than "
                    + "\(SchemaNames.maximumTableNameLength) characters long, or contain "
                    + "non-alphanumeric-underscore characters (got \"\(name)\")")
        }
    }

    private func tableID(_ properties: PropertyMap) throws(CQLError) -> UUID {
        guard let text = try properties.text("id") else { return context.newTableID }
        guard let id = UUID(text: text) else { throw .configError(message: "Invalid table id") }
        return id
    }

    private func layout(of statement: CreateTableStatement) throws(CQLError) -> TableLayout {
        let qualifiedName: String = (statement.table.keyspace.map { $0 + "." } ?? "") + statement.table.name
        guard let key = statement.primaryKeys.first else {
            throw .invalid(message: "No PRIMARY KEY specifed for table '\(qualifiedName)' (exactly one required)")
        }
        guard statement.primaryKeys.count == 1 else {
            throw .invalid(
                message: "Multiple PRIMARY KEY specified for table '\(qualifiedName)' (exactly one required)")
        }
        var layout = TableLayout(key: key, ordering: statement.clusteringOrder, isCompact: statement.isCompactStorage)
        for column in statement.columns {
            guard layout.declarations.updateValue(column, forKey: column.name) == nil else {
                throw .invalid(message: "Duplicate column '\(column.name)' declaration for table '\(qualifiedName)'")
            }
        }
        guard statement.columns.count <= SchemaChangeApplier.maximumColumnID else {
            throw .invalid(message: "Table '\(qualifiedName)' has too many columns")
        }
        var ordered: Set<String> = []
        for ordering in statement.clusteringOrder {
            guard ordered.insert(ordering.column).inserted else {
                throw .invalid(
                    message:
                        "Duplicate column '\(ordering.column)' in CLUSTERING ORDER BY clause for table '\(qualifiedName)'"
                )
            }
        }
        return layout
    }

    private func columns(
        of layout: TableLayout, table: String, keyspace: KeyspaceDefinition
    ) throws(CQLError) -> [ColumnDefinition] {
        let resolver = TypeResolver(keyspace: keyspace)
        var types: [String: CQLType] = [:]
        let names: [String] = layout.declarations.keys.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }
        for name in names {
            guard let declaration = layout.declarations[name] else { continue }
            // DESCRIBE shows this column after DROP COMPACT STORAGE.
            let isEmptyValue: Bool =
                name.hasPrefix("value") && declaration.type == .userDefined(QualifiedName(name: "empty"))
                && keyspace.types["empty"] == nil
            types[name] = isEmptyValue ? CQLType.emptyType : try resolver.resolve(declaration.type)
        }
        try checkKey(layout, table: table)
        try checkOrdering(layout)
        let keyNames = Set(layout.key.partition + layout.key.clustering)
        let descending = Set(layout.ordering.filter(\.isDescending).map(\.column))
        let cellNames: [String] = names.filter { !keyNames.contains($0) }
        var columns: [ColumnDefinition] = []
        for (position, name) in layout.key.partition.enumerated() {
            guard let type = types[name] else { continue }
            columns.append(ColumnDefinition(name: name, kind: .partitionKey, position: position, type: type))
        }
        for (position, name) in layout.key.clustering.enumerated() {
            guard let type = types[name] else { continue }
            let isDescending: Bool = descending.contains(name)
            columns.append(
                ColumnDefinition(
                    name: name, kind: .clustering, position: position, type: type, isDescending: isDescending))
        }
        for (index, name) in cellNames.enumerated() {
            guard let type = types[name] else { continue }
            let kind: ColumnKind = layout.declarations[name]?.isStatic == true ? .static : .regular
            columns.append(ColumnDefinition(name: name, id: UInt16(index + 1), kind: kind, type: type))
        }
        if layout.isCompact { try CompactLayout.check(columns) }
        return columns
    }

    private func checkKey(_ layout: TableLayout, table: String) throws(CQLError) {
        var seen: Set<String> = []
        for name in layout.key.partition + layout.key.clustering {
            guard let declaration = layout.declarations[name] else {
                throw .invalid(message: "Unknown column '\(name)' referenced in PRIMARY KEY for table '\(table)'")
            }
            guard seen.insert(name).inserted else {
                throw .invalid(message: "Duplicate column '\(name)' in PRIMARY KEY clause for table '\(table)'")
            }
            if declaration.isStatic {
                throw .invalid(message: "Static column '\(name)' cannot be part of the PRIMARY KEY")
            }
        }
    }

    private func checkOrdering(_ layout: TableLayout) throws(CQLError) {
        let clustering: [String] = layout.key.clustering
        let ordered: [String] = layout.ordering.map(\.column)
        let nonClusteringNames: [String] = ordered.filter { !clustering.contains($0) }
        guard nonClusteringNames.isEmpty else {
            throw .invalid(
                message: "Only clustering key columns can be defined in CLUSTERING ORDER directive: "
                    + "\(JavaText.list(nonClusteringNames)) are not clustering columns")
        }
        for (index, name) in ordered.enumerated() where name != clustering[index] {
            let expected: String = clustering[index]
            if ordered.contains(expected) {
                throw .invalid(
                    message: "The order of columns in the CLUSTERING ORDER directive must match that of the "
                        + "clustering columns (\(expected) must appear before \(name))")
            }
            throw .invalid(message: "Missing CLUSTERING ORDER for column \(expected)")
        }
    }
}
