import CQL
import Coordination
package import DataModel
package import Environment

/// Describes, for the operator, a read that exceeded a tombstone threshold.
package struct TombstoneReport: Sendable {
    package let table: TableDefinition
    /// The last partition read, or empty if unknown.
    package let partitionKey: [UInt8]
    /// Whether the read covered only that partition.
    let isSinglePartition: Bool
    package let rowCount: Int
    /// The tombstones that the statement counted. If a replica aborted the read, only those before that point.
    package let tombstoneCount: Int
    /// Whether the read failed. Otherwise the client received a warning.
    package let isFailure: Bool
    package let client: SocketAddress?

    init(_ read: SelectRead, _ plan: SelectPlan, _ context: RequestContext, isFailure: Bool) {
        table = plan.table.definition
        isSinglePartition = plan.restrictions.namesPartitions && read.commands.count == 1
        // The last partition of an IN says nothing about where the tombstones are.
        partitionKey = isSinglePartition || !plan.restrictions.namesPartitions ? read.lastPartitionKey : []
        rowCount = read.run.rowCount
        tombstoneCount = read.run.tombstoneCount
        client = context.client
        self.isFailure = isFailure
    }

    /// Whether a read failed because of tombstones.
    static func isCause(of error: any Error) -> Bool {
        switch error {
        case CQLError.readFailure(_, _, _, _, let failures, _):
            failures.contains { $0.reason == .readTooManyTombstones }
        case CoordinationFailure.readFailed(_, _, _, _, let failures):
            failures.values.contains(.tooManyTombstones)
        default: false
        }
    }
}
