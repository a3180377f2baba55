import Consensus
import Coordination
import DataModel

/// `system_views.open_transactions`. It shows tokens and no keys, since its readers may have no permission on the tables.
enum OpenTransactionsTable {
    static let definition: TableDefinition = NodeStateTables.view(
        "open_transactions", "partitions of this node whose transactions have not ended",
        partition: [("attempt", .timeuuid)], clustering: [("table_name", .text), ("partition_token", .bigint)],
        [("age_ms", .bigint), ("participants", .text), ("waiting_for", .text)])

    static func row(_ intent: OpenIntent) -> NodeStateTables.Row {
        var row: NodeStateTables.Row = [
            "attempt": .uuid(intent.attempt), "table_name": .text(intent.table),
            "partition_token": .bigint(Int(intent.token.value)),
            "age_ms": .bigint(intent.ageMilliseconds), "participants": .text(intent.tables),
        ]
        row["waiting_for"] = intent.obstacle.map { .text($0) }
        return row
    }
}
