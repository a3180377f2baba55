internal import CQL
internal import Cluster
internal import Coordination
internal import DataModel
internal import Primitives
internal import Query

/// CREATE INDEX and DROP INDEX.
extension SchemaChangeApplier {
    func createIndex(_ statement: CreateIndexStatement) throws(CQLError) -> Outcome {
        let keyspaceName = try keyspaceName(of: statement.table)
        let tableName: String = statement.table.name
        try checkIsChangeable(keyspaceName, permission: "ALTER", resource: "<table \(keyspaceName).\(tableName)>")
        let (className, options) = try classAndOptions(of: statement)
        var keyspace: KeyspaceDefinition = try existingKeyspace(keyspaceName)
        guard let table = keyspace.tables[tableName] else {
            throw .invalid(message: "Table '\(tableName)' doesn't exist")
        }
        let usedNames: Set<String> = Set(keyspace.tables.values.flatMap { $0.indexes.map(\.index.name) })
        if let name = statement.name, usedNames.contains(name) {
            if statement.ifNotExists { return noChange(keyspaceName) }
            throw .invalid(message: "Index '\(name)' already exists")
        }
        guard statement.localKey.isEmpty || statement.localKey == table.partitionKey.map(\.name) else {
            throw .invalid(message: "A local index must begin with the whole partition key")
        }
        let (column, part) = try target(of: statement, className, in: table)
        let name: String = statement.name ?? SchemaNames.freeName("\(tableName)_\(column.name)_idx", usedNames)
        let index = IndexDefinition(
            name: name, id: newIndexID, part: part, className: className,
            options: options)
        if let duplicate = column.indexes.first(where: { $0.isSame(as: index) }) {
            if statement.ifNotExists { return noChange(keyspaceName) }
            // ScyllaDB allows a local and a global index on one column.
            if !statement.localKey.isEmpty || table.localIndexNames.contains(duplicate.name) {
                var outcome: Outcome = noChange(keyspaceName)
                outcome.warnings = [
                    "The index \(name) is not created, because \(duplicate.name) serves the same queries"
                ]
                return outcome
            }
            throw .invalid(message: "Index \(name) is a duplicate of existing index \(duplicate.name)")
        }
        try IndexCheck(index: index, column: column, table: table).run()
        try checkFormats(for: index)
        let columns: [ColumnDefinition] = table.columns.map { other in
            var other: ColumnDefinition = other
            if other.name == column.name { other.indexes.append(index) }
            return other
        }
        keyspace.tables[tableName] = table.replacingColumns(columns)
        if !statement.localKey.isEmpty, context.formats >= .localIndexes {
            keyspace.tables[tableName]?.localIndexNames.append(name)
        }
        return Outcome(
            keyspace: keyspace, event: SchemaChange(.updated, keyspace: keyspaceName, target: .table(tableName)))
    }

    func dropIndex(_ statement: DropStatement) throws(CQLError) -> Outcome {
        let keyspaceName = try keyspaceName(of: statement.name)
        let name: String = statement.name.name
        try checkIsChangeable(keyspaceName, permission: "ALTER", resource: "<all tables in \(keyspaceName)>")
        guard var keyspace = schema.keyspaces[keyspaceName],
            let table = keyspace.visibleTables.first(where: { $0.index(named: name) != nil })
        else {
            if statement.ifExists { return noChange(keyspaceName) }
            // The stray trailing quote is in Cassandra's message too.
            throw .invalid(message: "Index '\(keyspaceName).\(name)' doesn't exist'")
        }
        let columns: [ColumnDefinition] = table.columns.map { column in
            var column: ColumnDefinition = column
            column.indexes.removeAll { $0.name == name }
            return column
        }
        keyspace.tables[table.name] = table.replacingColumns(columns)
        keyspace.tables[table.name]?.localIndexNames.removeAll { $0 == name }
        return Outcome(
            keyspace: keyspace, event: SchemaChange(.updated, keyspace: keyspaceName, target: .table(table.name)))
    }

    /// A new, unique ID for an index's files.
    var newIndexID: UInt64 { context.newTableID.high ^ context.newTableID.low }

    private func checkFormats(for index: IndexDefinition) throws(CQLError) {
        let (kind, needed): (String, FormatVersion) =
            index.isFullText ? ("Full-text indexes", .textIndexes) : ("Indexes", .indexes)
        guard context.formats < needed else { return }
        throw .invalid(
            message:
                "\(kind) cannot be created until all nodes run a release that supports them. The cluster writes "
                + "formats \(context.formats), and \(kind.lowercased()) need \(needed)")
    }

    /// Returns the class and options of the index. A legacy secondary index has no class.
    private func classAndOptions(
        of statement: CreateIndexStatement
    ) throws(CQLError) -> (className: String?, options: [String: String]) {
        let properties = try PropertyMap(statement.properties)
        try properties.checkNames(["options"])
        let options: [String: String] = try properties.map("options") ?? [:]
        guard statement.isCustom || statement.indexClass != nil else {
            if properties.has("options") {
                throw .invalid(message: "Cannot specify options for a non-CUSTOM index")
            }
            return (nil, [:])
        }
        for name in ["class_name", "target"] where options[name] != nil {
            throw .invalid(message: "Cannot specify \(name) as a CUSTOM option")
        }
        let className: String = statement.indexClass ?? "legacy_local_table"
        return !statement.isCustom && className == "legacy_local_table" ? (nil, [:]) : (className, options)
    }

    private func target(
        of statement: CreateIndexStatement, _ className: String?, in table: TableDefinition
    ) throws(CQLError) -> (ColumnDefinition, IndexDefinition.Part) {
        var targets: [(ColumnDefinition, IndexDefinition.Part)] = []
        for requested in statement.targets {
            guard let column = table.visibleColumns.first(where: { $0.name.isExactly(requested.column) }) else {
                let columnName: String = CQLIdentifier.quotedIfNeeded(requested.column)
                throw .invalid(message: "Undefined column name \(columnName) in table \(displayName(table))")
            }
            var part: IndexDefinition.Part = IndexDefinition.Part(rawValue: requested.part.rawValue) ?? .whole
            if part == .whole, column.type.isCollection { part = .values }
            targets.append((column, part))
        }
        guard let first = targets.first else {
            if let className, ![.attached, .sasi].contains(IndexDefinition.family(ofClass: className)) {
                throw IndexCheck.unknownClass(className)
            }
            throw .invalid(message: "Only CUSTOM indexes can be created without specifying a target column")
        }
        if targets.count > 1, className == nil {
            throw .invalid(message: "Only CUSTOM indexes support multiple columns")
        }
        for (column, part) in targets { try SchemaChangeApplier.check(column, part, of: table) }
        if targets.count > 1 {
            let names: String = targets.map(\.0.name).joined(separator: ", ")
            throw .invalid(message: "A storage-attached index cannot be created over multiple columns: \(names)")
        }
        return first
    }

    /// Rejects an index target whose type has no order, or lacks the requested part.
    private static func check(
        _ column: ColumnDefinition, _ part: IndexDefinition.Part, of table: TableDefinition
    ) throws(CQLError) {
        let name: String = CQLIdentifier.quotedIfNeeded(column.name)
        let type: CQLType = column.type
        if let violation = TableRules.violation(byIndexOn: column, of: table) { throw violation }
        try CompactLayout.checkIndex(on: column, of: table)
        if column.kind == .partitionKey, table.partitionKey.count == 1 {
            throw .invalid(message: "Cannot create secondary index on the only partition key column \(name)")
        }
        if type.isCollection, !type.isMultiCell, part != .full {
            throw .invalid(
                message: "Cannot create \(part.rawValue)() index on frozen column \(name). Frozen collections are "
                    + "immutable and must be fully indexed by using the 'full(\(name))' modifier")
        }
        if part == .full, !type.isCollection || type.isMultiCell {
            throw .invalid(message: "full() indexes can only be created on frozen collections")
        }
        if !type.isCollection, part != .whole {
            throw .invalid(
                message:
                    "Cannot create \(part.rawValue)() index on \(name). Non-collection columns only support simple "
                    + "indexes")
        }
        if part == .keys || part == .entries, type.kind != .map {
            throw .invalid(message: "Cannot create index on \(part.rawValue) of column \(name) with non-map type")
        }
        if case .userDefined(_, true) = type {
            throw .invalid(message: "Cannot create index on non-frozen UDT column \(name)")
        }
    }

    /// Rejects a change to a column that has indexes.
    func checkIndexes(of column: ColumnDefinition, _ change: String) throws(CQLError) {
        if column.indexes.isEmpty { return }
        let names: String = column.indexes.map(\.name).sorted().joined(separator: ", ")
        throw .invalid(
            message: "\(change) column \(column.name) because it has dependent secondary indexes (\(names))")
    }
}

extension TableDefinition {
    /// The indexes that were declared as local. They work like any other.
    fileprivate var localIndexNames: [String] {
        get {
            String(decoding: options.extensions[TableOptions.localIndexesName] ?? [], as: UTF8.self)
                .split(separator: ",").map(String.init)
        }
        set {
            options.extensions[TableOptions.localIndexesName] =
                newValue.isEmpty ? nil : Array(newValue.joined(separator: ",").utf8)
        }
    }
}

extension IndexDefinition {
    /// Returns whether another index differs from this one only in name.
    fileprivate func isSame(as other: IndexDefinition) -> Bool {
        part == other.part && className == other.className && options == other.options
    }
}
