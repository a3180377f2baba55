package import DataModel
import Logging
import NodeRuntime
import Primitives
package import Query
import Storage

/// Logs each large partition once, and again whenever its size has doubled.
struct LargePartitionLog {
    private var loggedByteCounts: [UUID: [PartitionLabel: Int]] = [:]

    mutating func note(_ largest: [UUID: [LargePartition]], _ schema: Schema, to log: Logger) {
        let earlier: [UUID: [PartitionLabel: Int]] = exchange(&loggedByteCounts, with: [:])
        if largest.isEmpty { return }
        for table in schema.userTables {
            for partition in largest[table.id] ?? []
            where partition.byteCount > GuardrailSettings.advisedPartitionByteCount {
                let logged: Int = earlier[table.id]?[partition.label] ?? 0
                let isNew: Bool = partition.byteCount / 2 >= logged
                loggedByteCounts[table.id, default: [:]][partition.label] = isNew ? partition.byteCount : logged
                guard isNew else { continue }
                log.warning(
                    "A partition is large",
                    metadata: [
                        "table.name": "\(table.keyspace).\(table.name)", "bytes": "\(partition.byteCount)",
                        "partition.key": "\(PartitionKeyText.logText(of: partition.label, table))",
                    ])
            }
        }
    }
}

extension GuardrailSettings {
    /// The size above which a partition is reported even without a guardrail.
    package static let advisedPartitionByteCount: Int = 100 << 20
}

extension Schema {
    /// The tables and views that users have created, sorted by name.
    package var userTables: [TableDefinition] {
        sortedKeyspaces.filter { !SystemKeyspaceNames.isSystem($0.name) }.flatMap(\.sortedTables).filter {
            !$0.isChangeLog
        }
    }
}
