import Coordination
import DataModel
import Environment
import Query

/// Formats the named consumers of change feeds for `system_views` and the admin port.
extension ConsumerStatus {
    /// Metrics and the dashboard must respond even if peers do not.
    private static let timeout: Duration = .seconds(1)
    private static let limitPerTable: Int = 1_000

    /// Reads the consumers of all feeds from one replica each; nil if that fails.
    static func all(in group: ShardGroup) async -> [ConsumerStatus]? {
        try? await group.run(on: 0) { executor -> [ConsumerStatus]? in
            let tables: [TableDefinition] = executor.catalog.schema.changeFeeds.map(\.base)
            if tables.isEmpty { return [] }
            return try await executor.host.within(timeout, on: executor.loop, "read consumers") {
                try await read(tables, on: executor)
            }
        }
    }

    var json: JSONValue {
        .record([
            "keyspace": .string(keyspace), "table": .string(table), "consumer": .string(name),
            "state": .string(state.rawValue), "lag_ms": .optional(lagMilliseconds),
        ])
    }

    var row: NodeStateTables.Row {
        var row: NodeStateTables.Row = [
            "keyspace_name": .text(keyspace), "table_name": .text(table), "consumer": .text(name),
            "state": .text(state.rawValue),
        ]
        row["lag_ms"] = lagMilliseconds.map { .bigint($0) }
        return row
    }

    private static func read(_ tables: [TableDefinition], on executor: ShardExecutor) async throws -> [ConsumerStatus] {
        let text: String =
            "SELECT consumer, position FROM system_distributed.change_consumers "
            + "WHERE keyspace_name = ? AND table_name = ? LIMIT \(limitPerTable)"
        let select: PreparedStatement = try executor.parse(text, keyspace: nil)
        var statuses: [ConsumerStatus] = []
        for table in tables {
            let key: [TermValue] = [.bytes([UInt8](table.keyspace.utf8)), .bytes([UInt8](table.name.utf8))]
            let result: QueryResult = try await executor.execute(select, key, RequestContext(consistency: .one))
            guard case .rows(let rows) = result.kind else { continue }
            for row in rows.values {
                let name: String = String(decoding: row[0] ?? [], as: UTF8.self)
                statuses.append(ConsumerStatus(name: name, position: row[1] ?? [], of: table, on: executor))
            }
        }
        return statuses
    }
}
