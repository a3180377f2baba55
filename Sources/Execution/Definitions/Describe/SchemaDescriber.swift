package import CQL
package import DataModel
import Query

/// The cluster properties that DESCRIBE CLUSTER reports.
package struct ClusterDescription: Sendable, Equatable {
    package var clusterName: String
    /// The class name, with or without its Java package.
    package var partitioner: String
    /// The class name, with or without its Java package.
    package var snitch: String
    /// The replicas of each token range, by end token, for the session's keyspace.
    package var rangeOwnership: [String: [String]]

    package init(
        clusterName: String, partitioner: String, snitch: String, rangeOwnership: [String: [String]] = [:]
    ) {
        self.clusterName = clusterName
        self.partitioner = partitioner
        self.snitch = snitch
        self.rangeOwnership = rangeOwnership
    }
}

/// All rows of a DESCRIBE result. The caller splits them into pages.
package struct DescribeResult: Equatable, Sendable {
    /// The keyspace and table reported in the result metadata.
    package static let keyspace = "system"
    package static let table = "describe"

    package struct Column: Equatable, Sendable {
        package let name: String
        package let type: CQLType
    }

    package let columns: [Column]
    /// Values in native protocol encoding.
    package let rows: [[[UInt8]]]
}

/// Executes DESCRIBE against a schema that includes the system keyspaces.
package struct SchemaDescriber {
    private let schema: Schema
    private let sessionKeyspace: String?
    private let cluster: ClusterDescription

    package init(schema: Schema, sessionKeyspace: String?, cluster: ClusterDescription) {
        self.schema = schema
        self.sessionKeyspace = sessionKeyspace
        self.cluster = cluster
    }

    /// One schema object.
    private struct Element {
        let keyspace: String
        let kind: String
        let name: String
        /// The CREATE statement. Nil in listings, which show only names.
        let statement: String?
        /// Follows the name of a function or aggregate.
        var argumentList: String = ""

        var row: [[UInt8]] {
            let texts: [String] =
                [CQLIdentifier.quotedIfNeeded(keyspace), kind, CQLIdentifier.quotedIfNeeded(name) + argumentList]
                + (statement.map { [$0] } ?? [])
            return texts.map { Array($0.utf8) }
        }
    }

    /// - Throws: an invalid-request error that names the missing object.
    package func describe(_ statement: DescribeStatement) throws(CQLError) -> DescribeResult {
        let internals: Bool = statement.withInternals
        switch statement.target {
        case .cluster: return describeCluster()
        case .schema(let isFull):
            let keyspaces: [KeyspaceDefinition] = allKeyspaces.filter {
                isFull || !SystemKeyspaceNames.isSystem($0.name)
            }
            return elements(keyspaces.flatMap { contents(of: $0, withInternals: internals) })
        case .keyspaces:
            return list(
                allKeyspaces.map { Element(keyspace: $0.name, kind: "keyspace", name: $0.name, statement: nil) })
        case .keyspace(let name, let isOnly):
            let keyspace = try keyspace(name)
            return elements(
                isOnly ? [element(keyspace)] : contents(of: keyspace, withInternals: internals))
        case .tables: return list(try listed(kind: "table") { $0.visibleTables.filter { !$0.isView }.map(\.name) })
        case .types: return list(try listed(kind: "type") { $0.types.values.map(\.name) })
        case .functions, .aggregates:
            let isAggregate: Bool = statement.target == .aggregates
            return list(try listedKeyspaces().flatMap { functions(of: $0, isAggregate: isAggregate, isList: true) })
        case .table(let name):
            return elements(try tableElements(name.name, in: try keyspace(name.keyspace), withInternals: internals))
        case .type(let name):
            let keyspace = try keyspace(name.keyspace)
            guard let type = keyspace.types[name.name] else {
                throw notFoundError("User defined type", name.name, keyspace)
            }
            return elements([element(type)])
        case .index(let name):
            let keyspace = try keyspace(name.keyspace)
            guard let table = keyspace.visibleTables.first(where: { $0.index(named: name.name) != nil }) else {
                throw notFoundError("Table for existing index", name.name, keyspace)
            }
            return elements(indexElements(of: table).filter { $0.name == name.name })
        case .view(let name):
            let keyspace: KeyspaceDefinition = try keyspace(name.keyspace)
            guard let view = viewElement(name.name, in: keyspace, withInternals: internals) else {
                throw notFoundError("Materialized view", name.name, keyspace)
            }
            return elements([view])
        case .function(let name): return try overloads(of: name, isAggregate: false)
        case .aggregate(let name): return try overloads(of: name, isAggregate: true)
        case .anything(let name): return try describeAnything(name, withInternals: internals)
        }
    }

    private var allKeyspaces: [KeyspaceDefinition] {
        sorted(Array(schema.keyspaces.values)) { $0.name }
    }

    private func keyspace(_ name: String?) throws(CQLError) -> KeyspaceDefinition {
        guard let name = name ?? sessionKeyspace else {
            throw .invalid(message: "No keyspace specified and no current keyspace")
        }
        guard let keyspace = schema.keyspaces[name] else {
            throw .invalid(message: "'\(name)' not found in keyspaces")
        }
        return keyspace
    }

    private func notFoundError(_ noun: String, _ name: String, _ keyspace: KeyspaceDefinition) -> CQLError {
        .invalid(message: "\(noun) '\(name)' not found in '\(keyspace.name)'")
    }

    /// Describes the keyspace with this name or, if there is none, the table or view.
    private func describeAnything(_ name: QualifiedName, withInternals: Bool) throws(CQLError) -> DescribeResult {
        if name.keyspace == nil, let keyspace = schema.keyspaces[name.name] {
            return elements(contents(of: keyspace, withInternals: withInternals))
        }
        let keyspace = try keyspace(name.keyspace ?? sessionKeyspace ?? name.name)
        if let view = viewElement(name.name, in: keyspace, withInternals: withInternals) { return elements([view]) }
        guard keyspace.tables[name.name] != nil else {
            throw .invalid(message: "'\(name.name)' not found in keyspace '\(keyspace.name)'")
        }
        return elements(try tableElements(name.name, in: keyspace, withInternals: withInternals))
    }

    private func contents(of keyspace: KeyspaceDefinition, withInternals: Bool) -> [Element] {
        var contents: [Element] = [element(keyspace)]
        contents += keyspace.typesInDependencyOrder.map { element($0) }
        contents += functions(of: keyspace, isAggregate: false) + functions(of: keyspace, isAggregate: true)
        let views: [String: TableViews] = TableViews.all(in: keyspace)
        for table in sorted(keyspace.visibleTables.filter { !$0.isView }, by: \.name) {
            contents += [element(table, in: keyspace, withInternals: withInternals)] + indexElements(of: table)
            contents += sorted(views[table.name]?.dependents ?? [], by: \.name)
                .compactMap { viewElement($0.name, in: keyspace, withInternals: withInternals) }
        }
        return contents
    }

    private func element(_ keyspace: KeyspaceDefinition) -> Element {
        Element(
            keyspace: keyspace.name, kind: "keyspace", name: keyspace.name,
            statement: CreateStatementText.keyspace(keyspace))
    }

    private func element(_ type: UserDefinedType) -> Element {
        Element(keyspace: type.keyspace, kind: "type", name: type.name, statement: CreateStatementText.type(type))
    }

    private func element(_ table: TableDefinition, in keyspace: KeyspaceDefinition, withInternals: Bool) -> Element {
        Element(
            keyspace: keyspace.name, kind: "table", name: table.name,
            statement: CreateStatementText.table(
                table, isVirtual: keyspace.isVirtual, withInternals: withInternals))
    }

    private func indexElements(of table: TableDefinition) -> [Element] {
        table.indexes.map { columnIndex in
            Element(
                keyspace: table.keyspace, kind: "index", name: columnIndex.index.name,
                statement: CreateStatementText.index(columnIndex, of: table))
        }
    }

    private func viewElement(_ name: String, in keyspace: KeyspaceDefinition, withInternals: Bool) -> Element? {
        keyspace.tables[name].flatMap { ViewStatementText.create($0, in: keyspace, withInternals: withInternals) }
            .map { Element(keyspace: keyspace.name, kind: "materialized_view", name: name, statement: $0) }
    }

    /// A table and its indexes.
    private func tableElements(
        _ name: String, in keyspace: KeyspaceDefinition, withInternals: Bool
    ) throws(CQLError) -> [Element] {
        guard let table = keyspace.tables[name], !table.isView, !table.isChangeLog else {
            throw .invalid(message: "Table '\(name)' not found in keyspace '\(keyspace.name)'")
        }
        return [element(table, in: keyspace, withInternals: withInternals)] + indexElements(of: table)
    }

    /// Lists the objects of one kind in the session's keyspace, or in all keyspaces if the session has none.
    private func listed(
        kind: String, _ names: (KeyspaceDefinition) -> [String]
    ) throws(CQLError) -> [Element] {
        try listedKeyspaces().flatMap { keyspace in
            sorted(names(keyspace)) { $0 }
                .map { Element(keyspace: keyspace.name, kind: kind, name: $0, statement: nil) }
        }
    }

    private func listedKeyspaces() throws(CQLError) -> [KeyspaceDefinition] {
        sessionKeyspace == nil ? allKeyspaces : [try keyspace(nil)]
    }

    private func functions(of keyspace: KeyspaceDefinition, isAggregate: Bool, isList: Bool = false) -> [Element] {
        let found: [Element] = keyspace.sortedFunctions.filter { $0.isAggregate == isAggregate }.map { function in
            Element(
                keyspace: keyspace.name, kind: isAggregate ? "aggregate" : "function", name: function.signature.name,
                statement: isList ? nil : function.createStatement(in: keyspace.name),
                argumentList: function.argumentList)
        }
        return sorted(found) { $0.name + $0.argumentList }
    }

    private func overloads(of name: QualifiedName, isAggregate: Bool) throws(CQLError) -> DescribeResult {
        let keyspace: KeyspaceDefinition = try keyspace(name.keyspace)
        let found: [Element] = functions(of: keyspace, isAggregate: isAggregate).filter { $0.name == name.name }
        if found.isEmpty {
            throw notFoundError("User defined \(isAggregate ? "aggregate" : "function")", name.name, keyspace)
        }
        return elements(found)
    }

    /// Sorts by name, ignoring case. Names that differ only in case are ordered by their bytes.
    private func sorted<Item>(_ items: [Item], by name: (Item) -> String) -> [Item] {
        items.sorted { left, right in
            let leftName: String = name(left)
            let rightName: String = name(right)
            let leftFolded: String = leftName.lowercased()
            let rightFolded: String = rightName.lowercased()
            if leftFolded == rightFolded { return leftName.utf8.lexicographicallyPrecedes(rightName.utf8) }
            return leftFolded.utf8.lexicographicallyPrecedes(rightFolded.utf8)
        }
    }

    private static let listColumns: [DescribeResult.Column] = ["keyspace_name", "type", "name"]
        .map { DescribeResult.Column(name: $0, type: .text) }

    private func list(_ elements: [Element]) -> DescribeResult {
        DescribeResult(columns: SchemaDescriber.listColumns, rows: elements.map(\.row))
    }

    private func elements(_ elements: [Element]) -> DescribeResult {
        DescribeResult(
            columns: SchemaDescriber.listColumns + [DescribeResult.Column(name: "create_statement", type: .text)],
            rows: elements.map(\.row))
    }

    private func describeCluster() -> DescribeResult {
        func trimmed(_ name: String, _ package: String) -> String {
            name.hasPrefix(package) ? String(name.dropFirst(package.count)) : name
        }
        var columns: [DescribeResult.Column] = ["cluster", "partitioner", "snitch"]
            .map { DescribeResult.Column(name: $0, type: .text) }
        let texts: [String] = [
            cluster.clusterName, trimmed(cluster.partitioner, "org.apache.cassandra.dht."),
            trimmed(cluster.snitch, "org.apache.cassandra.locator."),
        ]
        var row: [[UInt8]] = texts.map { Array($0.utf8) }
        if let sessionKeyspace, !SystemKeyspaceNames.isSystem(sessionKeyspace) {
            let nodes: CQLType = .list(.text, isMultiCell: false)
            columns.append(
                DescribeResult.Column(name: "range_ownership", type: .map(.text, nodes, isMultiCell: false)))
            let entries: [(key: [UInt8], value: [UInt8])] = cluster.rangeOwnership.map { token, nodes in
                (key: Array(token.utf8), value: CollectionValue.list(nodes.map { Array($0.utf8) }))
            }
            row.append(CollectionValue.map(entries, keyType: .text))
        }
        return DescribeResult(columns: columns, rows: [row])
    }
}
