import AdminProtocol
import AntiEntropy
import Cluster
import DataModel
import NodeRuntime
import Primitives

extension RepairReport {
    /// Sample keys are truncated to this many Unicode scalars.
    private static let keyLengthLimit: Int = 200

    /// The summary used in lists of repairs.
    var json: JSONValue {
        .record([
            "id": .string(id.description), "keyspace": .string(options.keyspace),
            "tables": .texts(options.tables), "kind": .string(options.kind.rawValue),
            "coordinator": .string(coordinator.description), "state": .string(state.rawValue),
            "started_ms": .integer(Int(clamping: startedAtMicroseconds / 1_000)),
            "ranges": .integer(rangeCount), "ranges_done": .integer(doneRangeCount),
            "ranges_failed": .integer(failedRangeCount),
            "ranges_unverified": .integer(unverifiedRangeCount),
            "rows_compared": .integer(counts.rowsCompared),
            "rows_streamed": .integer(counts.rowsStreamed),
            "bytes_streamed": .integer(counts.bytesStreamed),
            "bytes_read": .integer(counts.bytesRead), "differences": .integer(counts.differences),
            "wrong_hashes": .integer(counts.wrongLeaves),
            "duration_ms": .integer(Int(clamping: durationMilliseconds)),
            "cluster": .boolean(options.isClusterWide), "ranges_resumed": .integer(resumedRangeCount),
            "failures": .texts(failures),
            "obstacles": .array(
                failureGroups.map { group in
                    var nodes: [NodeID] = []
                    switch group.failure {
                    case .participant(let node, _): nodes = [node]
                    case .down(let down): nodes = down
                    case .cancelled: break
                    }
                    return .record([
                        "nodes": .texts(nodes.map(\.description)), "reason": .string(group.message),
                        "ranges": .integer(group.rangeCount),
                    ])
                }),
        ])
    }

    /// Returns the summary, plus what was skipped and where a preview found differences.
    func detailedJSON(_ metadata: ClusterMetadata?) -> JSONValue {
        let skipped: [JSONValue] = omissions.map { omission in
            .record([
                "keyspace": .string(omission.keyspace), "cause": .string(omission.cause.rawValue),
                "reason": .string(omission.reason), "ranges": .integer(omission.rangeCount),
            ])
        }
        let details: JSONValue = .record([
            "skipped": .array(skipped),
            "differing_tables": .array(findings.tables.map { RepairReport.json(of: $0, metadata) }),
        ])
        return .object(json.members + details.members)
    }

    private static func json(of differing: RepairFindings.DifferingTable, _ metadata: ClusterMetadata?) -> JSONValue {
        let definition: TableDefinition? = metadata?.schema.table(differing.table.keyspace, differing.table.name)
        let columns: [ColumnDefinition] =
            definition.flatMap { $0.id == differing.table.id ? $0.partitionKey : nil } ?? []
        let keys: [String] = differing.sampleKeys.map { key in
            let text: String = PartitionKeyText.text(of: key, columns)
            guard text.unicodeScalars.count > keyLengthLimit else { return text }
            return String(text.unicodeScalars.prefix(keyLengthLimit)) + "…"
        }
        let ranges: [JSONValue] = differing.ranges.map { range in
            .record([
                "start_token": .string(range.range.start.description),
                "end_token": .string(range.range.end.description), "differences": .integer(range.rowCount),
                "replicas": .texts(range.replicas.map { NodeRepair.name(of: $0, in: metadata) }),
                "nodes": json(of: range.nodes, metadata),
            ])
        }
        return .record([
            "keyspace": .string(differing.table.keyspace), "table": .string(differing.table.name),
            "differences": .integer(differing.rowCount), "ranges_differing": .integer(differing.rangeCount),
            "nodes": json(of: differing.nodes, metadata), "sample_keys": .texts(keys), "ranges": .array(ranges),
        ])
    }

    private static func json(of nodes: [NodeID: RepairFindings.Disagreement], _ metadata: ClusterMetadata?) -> JSONValue
    {
        let records: [JSONValue] = nodes.map { node, rows in
            .record([
                "node": .string(NodeRepair.name(of: node, in: metadata)), "absent": .integer(rows.absentCount),
                "different": .integer(rows.otherVersionCount),
            ])
        }
        return .array(records.sorted { $0["node"].plainText < $1["node"].plainText })
    }
}
