import CQL
import DataModel
import Query
import Storage

/// Guardrails on schema changes.
extension GuardrailCheck {
    /// Applies a statement as `SchemaTransition.applying` does, and checks it before and after.
    mutating func applying(
        _ original: Statement, to schema: Schema, context: SchemaContext
    ) throws(CQLError) -> SchemaTransition? {
        let ignored: [String] = try provide(original.tableProperties.map(\.name), to: .tableProperties)
        var statement: Statement = original
        statement.properties.removeAll { ignored.contains($0.name) }
        try checkStatement(statement, schema, context)
        let transition: SchemaTransition? = try SchemaTransition.applying(statement, to: schema, context: context)
        if let transition, let event = transition.event, !SystemKeyspaceNames.isSystem(event.keyspace),
            let keyspace = transition.unversioned.keyspace(event.keyspace)
        {
            try checkResult(of: statement, keyspace)
        }
        return transition
    }

    private mutating func checkStatement(_ statement: Statement, _ schema: Schema, _ context: SchemaContext)
        throws(CQLError)
    {
        let keyspaces: [KeyspaceDefinition] = schema.keyspaces.values.filter { !SystemKeyspaceNames.isSystem($0.name) }
        let tableCount: Int = keyspaces.reduce(0) { $0 + $1.visibleTables.count }
        switch statement {
        case .createKeyspace(let create):
            try limit(.keyspaces, keyspaces.count + 1, of: create.keyspace)
            try checkStrategy(create.properties)
        case .alterKeyspace(let alter) where schema.keyspace(alter.keyspace) != nil: try checkStrategy(alter.properties)
        case .dropKeyspace: try use(.dropKeyspace)
        case .createTable(let create):
            try limit(.columnsPerTable, create.columns.count, of: create.table.name)
            try limit(.tables, tableCount + 1, of: create.table.name)
            if create.isCompactStorage { try use(.compactTables) }
            for column in create.columns { try checkVectors(column.type.vectorDimensions, of: "Column \(column.name)") }
        case .copyTable(let copy): try limit(.tables, tableCount + 1, of: copy.table.name)
        case .alterTable(let alter)
        where schema.table(alter.table.keyspace ?? context.keyspace ?? "", alter.table.name) != nil:
            try checkChange(alter.change)
        case .dropTable: try use(.dropOrTruncateTable)
        case .createType(let create):
            try limit(.fieldsPerType, create.fields.count, of: create.type.name)
            for field in create.fields { try checkVectors(field.type.vectorDimensions, of: "Field \(field.name)") }
        case .alterType(let alter):
            guard case .addField(let field, _) = alter.change else { break }
            try checkVectors(field.type.vectorDimensions, of: "Field \(field.name)")
        case .createIndex: try use(.secondaryIndexes)
        default: break
        }
    }

    private mutating func checkStrategy(_ properties: [Property]) throws(CQLError) {
        let entries: [(key: String, value: String)] = properties.first { $0.name == "replication" }?.entries ?? []
        if entries.contains(where: { $0.key == "class" && $0.value.hasSuffix("SimpleStrategy") }) {
            try use(.simpleStrategy)
        }
    }

    private mutating func checkChange(_ change: AlterTableStatement.Change) throws(CQLError) {
        switch change {
        case .addColumns(let columns, _):
            for column in columns { try checkVectors(column.type.vectorDimensions, of: "Column \(column.name)") }
            try use(.alterTable)
        case .dropColumns, .renameColumns: try use(.alterTable)
        case .dropCompactStorage where !settings.allowsDropCompactStorage:
            throw .invalid(message: "DROP COMPACT STORAGE is disabled. Enable in cassandra.yaml to use.")
        default: break
        }
    }

    private mutating func checkVectors(_ dimensions: [Int], of subject: String) throws(CQLError) {
        for dimension in dimensions {
            try use(.vectorType, as: subject)
            try limit(.vectorDimensions, dimension, of: subject)
        }
    }

    /// - Parameter keyspace: the keyspace after the statement.
    private mutating func checkResult(of statement: Statement, _ keyspace: KeyspaceDefinition) throws(CQLError) {
        switch statement {
        case .createKeyspace, .alterKeyspace:
            for factor in keyspace.replication.sorted(by: { $0.key < $1.key }).compactMap({
                Int($0.value.prefix { $0 != "/" })
            }) {
                try limit(.minimumReplicationFactor, factor, of: keyspace.name)
                try limit(.maximumReplicationFactor, factor, of: keyspace.name)
            }
        case .createTable(let create):
            if let table = keyspace.tables[create.table.name] { try checkOptions(table.options) }
        case .copyTable(let copy):
            if let table = keyspace.tables[copy.table.name] { try checkCopy(table) }
        case .alterTable(let alter):
            guard let table = keyspace.tables[alter.table.name] else { break }
            if case .addColumns = alter.change { try limit(.columnsPerTable, table.columns.count, of: table.name) }
            guard case .setProperties(let properties) = alter.change else { break }
            try checkOptions(
                table.options,
                setsExpiry: properties.contains { ["compaction", "default_time_to_live"].contains($0.name) })
        case .alterType(let alter):
            guard case .addField = alter.change, let type = keyspace.types[alter.type.name] else { break }
            try limit(.fieldsPerType, type.fieldNames.count, of: alter.type.name)
        case .createIndex(let create):
            guard let table = keyspace.tables[create.table.name] else { break }
            let name: String = create.name.map { $0 + " " } ?? ""
            try limit(.indexesPerTable, table.indexes.count, of: "\(name)on table \(table.name)")
        case .createView(let create):
            guard let base = keyspace.tables[create.table.name] else { break }
            try limit(.viewsPerTable, keyspace.views(of: base).count, of: "\(create.view.name) on table \(base.name)")
        default: break
        }
    }

    /// CREATE TABLE LIKE must not create what CREATE TABLE and CREATE INDEX could not.
    private mutating func checkCopy(_ table: TableDefinition) throws(CQLError) {
        try limit(.columnsPerTable, table.visibleColumns.count, of: table.name)
        if table.isCompact { try use(.compactTables) }
        for column in table.columns { try checkVectors(column.type.vectorDimensions, of: "Column \(column.name)") }
        try checkOptions(table.options)
        if table.indexes.isEmpty { return }
        try use(.secondaryIndexes)
        try limit(.indexesPerTable, table.indexes.count, of: "on table \(table.name)")
    }

    private mutating func checkOptions(_ options: TableOptions, setsExpiry: Bool = true) throws(CQLError) {
        if setsExpiry, options.defaultTimeToLive == 0,
            options.compaction["class"] == CompactionClass.timeWindow.className
        {
            try use(.timeWindowsWithoutTTL)
        }
        if options.compression["enabled"] == "false" { try use(.uncompressedTables) }
    }
}

extension TypeName {
    /// The dimensions of all vectors in a type. User-defined types were checked when they were created.
    fileprivate var vectorDimensions: [Int] {
        switch self {
        case .vector(let element, let dimension): [dimension] + element.vectorDimensions
        case .list(let inner), .set(let inner), .frozen(let inner): inner.vectorDimensions
        case .map(let key, let value): key.vectorDimensions + value.vectorDimensions
        case .tuple(let fields): fields.flatMap(\.vectorDimensions)
        case .custom:
            // A class name can denote a vector too. An unknown class is rejected when the statement is applied.
            (try? TypeResolver(keyspace: KeyspaceDefinition(name: "", replication: [:])).resolve(self))?
                .vectorDimensions ?? []
        case .native, .userDefined: []
        }
    }
}

extension CQLType {
    fileprivate var vectorDimensions: [Int] {
        switch self {
        case .vector(let element, let dimension): [dimension] + element.vectorDimensions
        case .userDefined: []
        default: parts.flatMap(\.vectorDimensions)
        }
    }
}

extension RetriedGuardrails {
    func applying(_ statement: Statement, to schema: Schema, context: SchemaContext) throws(CQLError)
        -> SchemaTransition?
    {
        try attempt { (check: inout GuardrailCheck) throws(CQLError) -> SchemaTransition? in
            try check.applying(statement, to: schema, context: context)
        }
    }
}
