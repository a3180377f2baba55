package import DataModel
import Query

/// The CQL text of a materialized view for snapshots and for DESCRIBE, where it matches Cassandra 5.0.
package enum ViewStatementText {
    private static let commentStart: [UInt8] = Array("-- ".utf8)
    private static let layoutHeading: String = "-- The SSTables of this materialized view have this layout:"

    /// Nil unless it is a view of a table in the keyspace.
    static func create(
        _ view: TableDefinition, in keyspace: KeyspaceDefinition, withInternals: Bool, ifNotExists: Bool = false
    ) -> String? {
        guard let definition = view.view, let base = keyspace.base(of: view) else { return nil }
        func names(_ names: [String], _ separator: String = ", ") -> String {
            names.map { CQLIdentifier.quotedIfNeeded($0) }.joined(separator: separator)
        }
        let regulars: [ColumnDefinition] =
            view.regulars.filter { !$0.type.isMultiCell } + view.regulars.filter(\.type.isMultiCell)
        let selected: [ColumnDefinition] = view.partitionKey + view.clustering + regulars
        // Unlike Cassandra's text, this can be run after the base table has gained a static column.
        let isWildcard: Bool = definition.includesAllColumns && !base.visibleColumns.contains { $0.kind == .static }
        let partition: String = names(view.partitionKey.map(\.name))
        var key: String = view.partitionKey.count > 1 ? "(\(partition))" : partition
        var options: [String] = withInternals ? ["ID = \(view.id)"] : []
        if !view.clustering.isEmpty {
            key += ", " + names(view.clustering.map(\.name))
            let order: [String] = view.clustering.map { "\(names([$0.name])) \($0.isDescending ? "DESC" : "ASC")" }
            options.append("CLUSTERING ORDER BY (\(order.joined(separator: ", ")))")
        }
        options += view.options.statementTexts.filter { !$0.hasPrefix("default_time_to_live ") }
        return """
            CREATE MATERIALIZED VIEW \(ifNotExists ? "IF NOT EXISTS " : "")\(names([view.keyspace, view.name], ".")) AS
                SELECT \(isWildcard ? "*" : names(selected.map(\.name)))
                FROM \(names([base.keyspace, base.name], "."))
                WHERE \(ViewWhereText.current(definition, on: base, in: keyspace))
                PRIMARY KEY (\(key))
             WITH \(options.joined(separator: "\n    AND "));
            """
    }

    /// Returns the `schema.cql` of a table or view. For a view it starts with a comment that describes the view as a
    /// table, so that tools can read its SSTables without the base table, which may already have been dropped.
    package static func snapshot(of table: TableDefinition, in schema: Schema?) -> String {
        let layout: String = CreateStatementText.snapshotSchema(table)
        guard table.isView else { return layout }
        let comment: [UInt8] = "\(layoutHeading)\n\(layout)".utf8.flatMap { endsLine($0) ? [$0] + commentStart : [$0] }
        let statement: String? = schema?.keyspace(table.keyspace).flatMap {
            create(table, in: $0, withInternals: false, ifNotExists: true)
        }
        return String(decoding: comment, as: UTF8.self) + "\n\n" + (statement ?? "")
    }

    /// Returns the statements in a view snapshot's leading comment, or nil for any other text.
    package static func layout(inSnapshot text: String) -> String? {
        guard text.hasPrefix(layoutHeading) else { return nil }
        var (rest, layout): (ArraySlice<UInt8>, [UInt8]) = (ArraySlice(text.utf8), [])
        while let byte = rest.popFirst() {
            layout.append(byte)
            guard endsLine(byte) else { continue }
            guard rest.starts(with: commentStart) else { break }
            rest.removeFirst(commentStart.count)
        }
        return String(decoding: layout, as: UTF8.self)
    }

    private static func endsLine(_ byte: UInt8) -> Bool { byte == UInt8(ascii: "\n") || byte == UInt8(ascii: "\r") }
}
