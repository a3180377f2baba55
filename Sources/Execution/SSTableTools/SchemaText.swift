import CQL
package import CassandraFiles
package import DataModel
import Definitions
import Primitives

/// The tables defined by CQL statements, such as a snapshot's `schema.cql` or the output of DESCRIBE.
///
/// It has no side effects, because the statements are applied to an empty schema.
package struct SchemaText {
    /// The tables with their columns as declared, and without compact storage. See `stored`.
    package private(set) var tables: [TableDefinition] = []
    /// Like `tables`, for compact tables whose statements Cassandra has put in a comment.
    private var commentedTables: [TableDefinition] = []
    /// The tables that are declared `WITH COMPACT STORAGE`, as `keyspace.table`.
    private var compactNames: Set<String> = []
    /// Whether the text creates a materialized view.
    package private(set) var hasView = false
    /// Whether its table only describes the SSTables of a materialized view.
    let isViewLayout: Bool
    /// Whether the text uses a user-defined type that it does not create.
    private(set) var omitsTypes: Bool = false
    /// The options and indexes that were omitted because Martlet rejects them, by `keyspace.table`.
    private var omitted: [String: [String]] = [:]
    /// The warnings about the options of other servers, or why a table must not be created with them, by `keyspace.table`.
    private var translations: [String: Result<[String], CQLError>] = [:]
    private var schema = Schema()
    private let path: String
    /// The user-defined types known from other sources, by name. Each is the version with the most fields.
    private var knownTypes: [String: UserDefinedType] = [:]
    /// Cassandra 3 may create a type after another one that has a collection of it.
    private var declaredTypes: [QualifiedName: CreateTypeStatement] = [:]
    /// The nesting depth of the types being created.
    private var typeDepth: Int = 0

    /// The keyspace for tables whose keyspace is unknown.
    private static let unnamed = "unnamed"

    /// - Parameters:
    ///   - path: the source of the text, for error messages.
    ///   - keyspace: the keyspace for unqualified names.
    ///   - columnTypes: supplies user-defined types. Cassandra 3 snapshots omit those inside collections and tuples.
    package init(_ text: String, path: String, keyspace: String? = nil, columnTypes: [CQLType] = [])
        throws(SSTableToolError)
    {
        self.path = path
        let layout: String? = ViewStatementText.layout(inSnapshot: text)
        self.isViewLayout = layout != nil
        for type in columnTypes { registerUserTypes(type) }
        // The last statement may have no semicolon.
        let (pieces, remainder) = StatementSplitter.split(
            SnapshotStatement.spellingEmptyType(in: layout ?? text) + "\n;")
        guard remainder == .nothing else {
            throw SSTableToolError("\(path) ends in the middle of a statement.")
        }
        let isCassandra3: Bool = SnapshotStatement.isFromCassandra3(text)
        var statements: [Statement] = []
        for piece in pieces.map(\.text) {
            statements.append(try parse(isCassandra3 ? SnapshotStatement.corrected(piece) : piece))
        }
        for case .createType(let create) in statements where isCassandra3 { declaredTypes[create.type] = create }
        for statement in statements { try apply(statement, keyspace ?? SchemaText.unnamed) }
        tables = schema.sortedKeyspaces.flatMap(\.visibleTables)
        for comment in SnapshotStatement.commentedTables(in: text) {
            // Cassandra calls these statements approximate. If they are invalid, the SSTables define the table.
            try? addCommentedTable(comment, indexesFrom: statements)
        }
    }

    /// Changes nothing if it throws.
    private mutating func addCommentedTable(_ comment: String, indexesFrom others: [Statement]) throws {
        var statements: [Statement] = try StatementSplitter.split(comment).pieces.map { try parse($0.text) }
        guard case .createTable(let create)? = statements.first, let keyspace = create.table.keyspace,
            schema.table(keyspace, create.table.name) == nil
        else { return }
        for case .createIndex(let index) in others where index.table == create.table {
            statements.append(.createIndex(index))
        }
        var extended: SchemaText = self
        extended.omitted["\(keyspace).\(create.table.name)"] = nil
        for statement in statements { try extended.apply(statement, keyspace) }
        if let table = extended.schema.table(keyspace, create.table.name) { extended.commentedTables.append(table) }
        self = extended
    }

    /// Ignores the comments about tables other than the one that a directory is named after.
    mutating func keepComments(about folder: CassandraFolderName) {
        commentedTables.removeAll { $0.keyspace != folder.keyspace || $0.name != folder.table }
    }

    private func parse(_ text: String) throws(SSTableToolError) -> Statement {
        do throws(CQLSyntaxError) { return try CQLParser.parse(text).statement } catch {
            throw SSTableToolError("\(path) has a statement that cannot be read: \(error).")
        }
    }

    private mutating func registerUserTypes(_ type: CQLType) {
        for part in type.parts { registerUserTypes(part) }
        guard case .userDefined(let userType, _) = type else { return }
        if userType.fieldNames.count > knownTypes[userType.name]?.fieldNames.count ?? 0 {
            knownTypes[userType.name] = userType
        }
    }

    private mutating func apply(_ statement: Statement, _ keyspace: String) throws(SSTableToolError) {
        switch statement {
        case .createType(let create): return try createType(create, in: create.type.keyspace ?? keyspace)
        case .createTable(let create): return try createTable(create, in: create.table.keyspace ?? keyspace)
        case .alterTable(let alter):
            if case .dropCompactStorage = alter.change {
                compactNames.remove("\(alter.table.keyspace ?? keyspace).\(alter.table.name)")
                return
            }
        case .alterType: break
        // Omit an index of an unsupported class. Reading the SSTables does not need it.
        case .createIndex(let create):
            if (try? change(statement, keyspace)) != nil { return }
            omitted["\(create.table.keyspace ?? keyspace).\(create.table.name)", default: []].append(
                create.name.map { "the index \($0)" } ?? "an unnamed index")
            return
        case .createView:
            hasView = true
            return
        // Views and functions do not affect the contents of a table's SSTables.
        default: return
        }
        try change(statement, keyspace)
    }

    private mutating func createType(_ create: CreateTypeStatement, in keyspace: String) throws(SSTableToolError) {
        ensureKeyspace(keyspace)
        // Cassandra 3 repeats a type that is used both frozen and unfrozen.
        guard schema.keyspaces[keyspace]?.types[create.type.name]?.fieldNames != create.fields.map(\.name) else {
            return
        }
        typeDepth += 1
        defer { typeDepth -= 1 }
        guard typeDepth <= MarshalClassName.maximumDepth else {
            throw SSTableToolError("\(path) nests its types too deeply.")
        }
        for field in create.fields { try createMissingTypes(of: field.type, in: keyspace) }
        try change(.createType(create), keyspace)
    }

    private mutating func createTable(_ create: CreateTableStatement, in keyspace: String) throws(SSTableToolError) {
        // Medusa's schema.cql has the system tables too.
        if FolderSearch.isSystem(keyspace) { return }
        ensureKeyspace(keyspace)
        if create.isCompactStorage { compactNames.insert("\(keyspace).\(create.table.name)") }
        for column in create.columns { try createMissingTypes(of: column.type, in: keyspace) }
        for case .function(let name, _)? in create.columns.map(\.mask) {
            if name.keyspace ?? "system" == "system", MaskDefinition.Function(rawValue: name.name) != nil { continue }
            omitted["\(keyspace).\(create.table.name)", default: []].append(
                "the masking function \(name.name) (replaced by mask_null)")
        }
        translations["\(keyspace).\(create.table.name)"] = Result { () throws(CQLError) in
            try StatementTranslation(.createTable(create)).warnings
        }
        if (try? change(.createTable(create.reduced { _ in true }), keyspace)) != nil { return }
        // The SSTables can be read without the options that are refused. The others, such as the default TTL, must be kept.
        var kept: Set<String> = ["id"]
        for name in create.properties.map(\.name) {
            var trial: SchemaText = self
            let reduced: CreateTableStatement = create.reduced { $0.name == name || kept.contains($0.name) }
            if (try? trial.change(.createTable(reduced), keyspace)) != nil { kept.insert(name) }
        }
        try change(.createTable(create.reduced { kept.contains($0.name) }), keyspace)
        omitted["\(keyspace).\(create.table.name)", default: []] +=
            create.properties.map(\.name).filter { !kept.contains($0) }.map { "the option \($0)" }
    }

    /// Creates the user-defined types that a declaration uses and the text has not created.
    private mutating func createMissingTypes(of type: TypeName, in keyspace: String) throws(SSTableToolError) {
        switch type {
        case .native, .custom: return
        case .list(let part), .set(let part), .frozen(let part), .vector(let part, _):
            try createMissingTypes(of: part, in: keyspace)
        case .map(let key, let value): try createMissingTypes(of: .tuple([key, value]), in: keyspace)
        case .tuple(let parts): for part in parts { try createMissingTypes(of: part, in: keyspace) }
        case .userDefined(let name):
            guard schema.keyspaces[keyspace]?.types[name.name] == nil else { return }
            if let later = declaredTypes.removeValue(forKey: QualifiedName(keyspace: keyspace, name: name.name)) {
                return try createType(later, in: keyspace)
            }
            guard let known = knownTypes.removeValue(forKey: name.name) else {
                throw SSTableToolError(
                    "\(path) uses the type \(name.name) without creating it. Add the output of Cassandra's "
                        + "DESCRIBE TYPE \(keyspace).\(name.name) at the top of that file.")
            }
            omitsTypes = true
            let fields: [String] = zip(known.fieldNames, known.fieldTypes).map {
                "\(CQLIdentifier.quotedIfNeeded($0)) \($1.cqlName)"
            }
            let text: String =
                "CREATE TYPE \(CQLIdentifier.quotedIfNeeded(known.name)) (\(fields.joined(separator: ", ")))"
            try apply(try parse(text), keyspace)
        }
    }

    private mutating func ensureKeyspace(_ name: String) {
        guard schema.keyspaces[name] == nil else { return }
        schema.keyspaces[name] = KeyspaceDefinition(name: name, replication: [:])
    }

    private mutating func change(_ statement: Statement, _ keyspace: String) throws(SSTableToolError) {
        // This placeholder ID is never used, because the table gets a real one when it is created.
        let id = UUID(high: 0, low: UInt64(schema.epoch) + 1)
        var context: SchemaContext = SchemaContext(
            keyspace: keyspace, nowMicroseconds: 0, newTableID: id, dataCenters: [:])
        context.isSnapshot = true
        do {
            guard let next = try SchemaTransition.applying(statement, to: schema, context: context) else { return }
            schema = next.schema
        } catch { throw SSTableToolError("\(path) cannot be used: \(error.message).") }
    }

    /// Returns the parts of a table's statements that its definition lacks, such as "the option compaction".
    func omissions(of table: TableDefinition) -> [String] { omitted["\(table.keyspace).\(table.name)"] ?? [] }

    func translation(of table: TableDefinition) -> Result<[String], CQLError>? {
        translations["\(table.keyspace).\(table.name)"]
    }

    func declaresCompactStorage(for table: TableDefinition) -> Bool {
        compactNames.contains("\(table.keyspace).\(table.name)")
    }

    /// One of `tables` as Martlet's own SSTables store it: with compact storage, if it is declared so.
    func stored(_ table: TableDefinition) throws(SSTableToolError) -> TableDefinition {
        guard declaresCompactStorage(for: table) else { return table }
        do { return try CompactLayout.applied(to: table) } catch {
            throw SSTableToolError("\(path) cannot be used: \(error.message).")
        }
    }

    /// Returns the table that a directory's SSTables belong to.
    ///
    /// - Parameter headers: those of the directory's Cassandra SSTables. A table from a comment must match them all.
    package func table(of folder: CassandraFolderName?, headers: [SerializationHeader] = []) -> TableDefinition? {
        let candidates: [TableDefinition] = commentedTables.filter { table in
            let isNamed: Bool = folder.map { $0.hasID(of: table) || $0.table == table.name } ?? self.tables.isEmpty
            return isNamed
                && headers.allSatisfy { header in
                    // Cells of the hidden value column are Thrift's dynamic columns, which the statements omit.
                    (!table.clustering.isEmpty || header.regulars.isEmpty)
                        && (try? TableTranslation(table, from: header)) != nil
                }
        }
        let tables: [TableDefinition] = self.tables + candidates
        if let folder {
            if let same = tables.first(where: folder.hasID) { return same }
            // Several keyspaces may have a table of this name.
            let named: [TableDefinition] = tables.filter { $0.name == folder.table }
            if !named.isEmpty { return named.count == 1 ? named[0] : named.first { $0.keyspace == folder.keyspace } }
        }
        return tables.count == 1 ? tables[0] : nil
    }
}

extension CassandraFolderName {
    func hasID(of table: TableDefinition) -> Bool {
        table.id.description.filter { $0 != "-" }.lowercased() == id.lowercased()
    }
}
