import DataModel
package import Primitives

/// The reason that SSTables are rewritten.
package enum CompactionKind: String, Sendable, CaseIterable {
    /// A compaction requested by the table's strategy or by an operator.
    case compaction
    /// SSTables are validated and rewritten.
    case scrub
    /// SSTables in an older format are rewritten in the current one.
    case upgrade
    /// Overwritten and deleted data is removed.
    case garbageCollection
    /// Data that the node no longer owns is removed.
    case cleanup

    /// The name that Cassandra's tools display.
    package var displayName: String {
        switch self {
        case .compaction: "Compaction"
        case .scrub: "Scrub"
        case .upgrade: "Upgrade sstables"
        case .garbageCollection: "Remove deleted data"
        case .cleanup: "Cleanup"
        }
    }
}

/// A successfully completed compaction.
package struct CompactionRecord: Sendable, Hashable {
    package var id: UUID
    package var kind: CompactionKind
    package var keyspace: String
    package var table: String
    package var endedMicroseconds: Int64
    package var inputByteCount: Int
    package var outputByteCount: Int
    /// A histogram: element `n` counts the partitions that were in `n + 1` inputs.
    package var partitionsByInputCount: [Int]

    init(_ running: ActiveCompaction, _ result: CompactionResult, of table: TableDefinition, at microseconds: Int64) {
        self.id = running.id
        self.kind = running.kind
        self.keyspace = table.keyspace
        self.table = table.name
        self.endedMicroseconds = microseconds
        self.inputByteCount = result.inputByteCount
        self.outputByteCount = result.outputByteCount
        self.partitionsByInputCount = result.partitionsByInputCount
    }
}

/// The progress of a running compaction.
package struct CompactionProgress: Sendable, Hashable {
    package var id: UUID
    package var kind: CompactionKind
    package var keyspace: String
    package var table: String
    package var shard: Int
    package var inputCount: Int
    /// The size of the inputs, and the approximate number of bytes processed.
    package var totalByteCount: Int
    package var doneByteCount: Int
}
