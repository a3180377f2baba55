package import DataModel
import Primitives

/// The table in which named consumers store their positions.
///
/// It enters the cluster's schema with the first change feed, which needs all nodes to be upgraded. If each node installed
/// it like other system tables, its replicas would disagree on its existence during a rolling upgrade.
package enum ChangeConsumers {
    package static let definition: TableDefinition = {
        let (keyspace, name): (String, String) = ("system_distributed", "change_consumers")
        let columns: [ColumnDefinition] = [
            ColumnDefinition(name: "keyspace_name", kind: .partitionKey, position: 0, type: .text),
            ColumnDefinition(name: "table_name", kind: .partitionKey, position: 1, type: .text),
            ColumnDefinition(name: "consumer", kind: .clustering, position: 0, type: .text),
            ColumnDefinition(name: "position", id: 1, kind: .regular, type: .text),
        ]
        var options: TableOptions = TableOptions()
        options.comment = "Positions of named change feed consumers"
        let id: UUID = .named(digest: MD5.digest([UInt8]((keyspace + name).utf8)))
        return TableDefinition(
            keyspace: keyspace, name: name, id: id, columns: columns, options: options, nextColumnID: 2)
    }()

    /// Returns `schema` with this table added if the schema has a change feed.
    package static func installed(in schema: Schema) -> Schema {
        guard schema.table(definition.keyspace, definition.name) == nil, !schema.changeFeeds.isEmpty else {
            return schema
        }
        var installed: Schema = schema
        installed.keyspaces[definition.keyspace]?.tables[definition.name] = definition
        return installed
    }
}
