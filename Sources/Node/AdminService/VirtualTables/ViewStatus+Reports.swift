import DataModel
import Query
import Views

/// Formats the status of a materialized view for system tables and the admin port.
extension ViewStatus {
    var json: JSONValue {
        .record([
            "keyspace": .string(view.keyspace), "view": .string(view.name), "base_table": .string(baseName),
            "built": .boolean(build.isBuilt), "build_progress": .decimal(build.share),
            "backlog_bytes": .integer(backlogByteCount), "lag_ms": .big(lagNanoseconds / 1_000_000),
            "check_state": .string(checkState), "check_reason": .optional(checkReason),
            "checked_at_ms": .optional(checkedAtMicroseconds.map { Int($0 / 1_000) }),
            "fixed_rows": .integer(fixedRowCount), "failure": .optional(failure),
        ])
    }

    /// Its row in `built_views`, `view_builds_in_progress` or `materialized_views`; nil if it has none there.
    func row(in table: String) -> NodeStateTables.Row? {
        var row: NodeStateTables.Row
        switch table {
        case "built_views":
            guard build.isBuilt else { return nil }
            row = ["status_replicated": .boolean(isPublished)]
        case "view_builds_in_progress":
            if build.isBuilt { return nil }
            row = [
                "start_token": .text("\(Token.minimum)"), "end_token": .text("\(Token.maximum)"),
                "last_token": .text("\(build.lastToken)"), "keys_built": .bigint(build.rowCount),
            ]
        default:
            row = [
                "base_table_name": .text(baseName), "built": .boolean(build.isBuilt),
                "build_progress": .double(build.share), "backlog_bytes": .bigint(backlogByteCount),
                "lag_ms": .bigint(Int(lagNanoseconds / 1_000_000)), "check_state": .text(checkState),
                "fixed_rows": .bigint(fixedRowCount),
            ]
            row["check_reason"] = checkReason.map { .text($0) }
            row["checked_at"] = checkedAtMicroseconds.map { .timestamp($0 / 1_000) }
            row["failure"] = failure.map { .text($0) }
        }
        row["keyspace_name"] = .text(view.keyspace)
        row["view_name"] = .text(view.name)
        return row
    }
}
