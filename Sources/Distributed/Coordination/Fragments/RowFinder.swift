import Cluster
import DataModel
import Environment
import Primitives
import Storage

/// Looks up single rows of one shard without a cursor, as the hot path does.
///
/// Valid until the next suspension.
struct RowFinder {
    private let table: TableStore
    private let replica: ReplicaShard
    private let columns: [UInt16]?
    private let needsDeletions: Bool

    /// Returns nil if the consumer needs cursors. Only they trace and pace a read, and select within large rows.
    init?(_ table: TableStore, on replica: ReplicaShard, for consumer: any RowConsumer) {
        #if PLANTS
        if TestSwitches.skipsHotPath { return nil }
        #endif
        switch consumer.rowAccess {
        case .cursor: return nil
        case .values(let selected): (columns, needsDeletions) = (selected, false)
        case .wholeRow:
            guard table.definition.statics.isEmpty, table.droppedCells == nil else { return nil }
            (columns, needsDeletions) = (nil, true)
        }
        guard !table.hasLargeRows, consumer.trace == nil, consumer.permit?.hasLowPriority != true else { return nil }
        (self.table, self.replica) = (table, replica)
    }

    /// Returns the row, which is valid until the next lookup. The commit log must then be awaited up to
    /// `ShardStore.lastReadPosition`.
    func find(_ row: RowAddress) throws(StorageError) -> SingleRowResult {
        let store: ShardStore = replica.store
        guard store.slices.shard(of: row.token) == store.index else { return .needsCursor }
        let (key, clustering): ([UInt8], [UInt8]) = (row.key, row.clustering)
        let result: SingleRowResult = try table.readRow(
            token: row.token, key: key.span.bytes, clustering: clustering.span.bytes, columns: columns,
            scratch: &replica.mergedRow)
        // Only a cursor returns the tombstones of partitions, and counts those of ranges.
        return store.lastShadow.isNone || clustering.isEmpty && !needsDeletions ? result : .needsCursor
    }

    /// Releases the memory that a large row has needed.
    func releaseMemory() { replica.mergedRow.removeAll(keepingAtMost: 16 << 10) }
}
