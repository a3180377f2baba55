/// A table in which exporters keep their state, beside the exported table. It holds primary keys of that table.
///
/// Exporters create it with plain CQL, so only its name and its key identify it. The raw value is the name's suffix.
package enum ExportState: String, CaseIterable, Sendable {
    case keys = "_export_keys"
    case ranges = "_export_ranges"
    case positions = "_export_positions"

    /// Nil for any other table. The names of key columns do not count, because the exporter's role can rename them.
    package init?(_ table: TableDefinition) {
        guard let state = ExportState(tableName: table.name), !table.isView,
            (table.partitionKey + table.clustering).map(\.type) == state.keyTypes,
            state == .keys || table.column(named: "position")?.type == .text
        else { return nil }
        self = state
    }

    /// The state that a table of this name may hold.
    package init?(tableName: String) {
        guard let state = ExportState.allCases.first(where: { tableName.hasSuffix($0.rawValue) }) else { return nil }
        self = state
    }

    package func exportedName(of tableName: String) -> String { String(tableName.dropLast(rawValue.count)) }

    /// What follows the name in CREATE TABLE.
    package var definitionText: String {
        switch self {
        case .keys:
            "(partition blob, consumer text, clustering blob, key text, PRIMARY KEY (partition, consumer, clustering)) "
                + "WITH gc_grace_seconds = 10800"
        case .ranges:
            "(consumer text, number int, owner text, heartbeat bigint, successor text, position text, range_count int, "
                + "key_names frozen<list<text>>, key_format text, column_names frozen<list<text>>, "
                + "PRIMARY KEY ((consumer, number)))"
        case .positions: "(consumer text PRIMARY KEY, position text)"
        }
    }

    private var keyTypes: [CQLType] {
        switch self {
        case .keys: [.blob, .text, .blob]
        case .ranges: [.text, .int]
        case .positions: [.text]
        }
    }
}
