import AdminProtocol
import AntiEntropy
import Cluster
import DataModel
import NodeRuntime
import Query
import Storage

extension SystemViewRows {
    /// The rows of `system_views.range_states`: one for each run of tokens that have the same state.
    func rangeStateRows() throws(AdminFailure) -> [NodeStateTables.Row] {
        let (services, metadata): (any SystemViewServices, ClusterMetadata) = try source.current()
        return metadata.schema.sortedTables.flatMap { table in
            services.engine.health.states(of: table.id).runs.map { run in
                var row: NodeStateTables.Row = [
                    "keyspace_name": .text(table.keyspace), "table_name": .text(table.name),
                    "state": .text(run.value.name),
                    "first_token": .bigint(Int(run.tokens.lowerBound.value)),
                    "last_token": .bigint(Int(run.tokens.upperBound.value)),
                ]
                row["detail"] = run.value.detail.map { .text($0) }
                if case .incomplete(_, let since) = run.value, since > 0 { row["since"] = .timestamp(since &* 1_000) }
                let watermark: Int64 = services.repair.watermarks.watermark(table: table.id, tokens: run.tokens)
                if run.value == .complete, watermark > 0 { row["watermark"] = .timestamp(watermark &* 1_000) }
                return row
            }
        }
    }
}
