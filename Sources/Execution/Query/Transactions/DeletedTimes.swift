import CQL
import Consensus
import Coordination
import Storage
import Synchronization

/// The timestamps of the data that a range or partition deletion covers. The deletion's timestamp must exceed them,
/// regardless of the clocks.
///
/// The rows are not retained, so they may have any size. Rows from an earlier attempt count too, which is harmless.
final class DeletedTimes: Sendable {
    private let rangeTimes: Mutex<StoredTimes> = Mutex(StoredTimes())

    /// The reads of the steps that delete ranges.
    func reads(of work: PartitionWork, nowSeconds: Int64) throws -> [PartitionRead] {
        let deletions: [ModificationExecution] = work.steps.filter(\.plan.deletesRanges)
        return try deletions.map { (step: ModificationExecution) in
            let command: ReadCommand = ReadCommand(
                partitions: .one(token: work.token, key: work.key),
                slices: try step.plan.restrictions.slices(work.table, step.bindings))
            var read: PartitionRead = PartitionRead(
                work.table.pageRequest(command, nowSeconds: nowSeconds, rowLimit: StoredPartition.rowLimit)
            ) { [self] (pages: [MergedPage]) in
                try rangeTimes.withLock { times in for page in pages { try times.add(page) } }
                return false
            }
            read.keepsPages = false
            return read
        }
    }

    /// Returns the first timestamp after these rows, and after the rows in `pages` that the work overwrites. Unrelated
    /// rows must not pass a future timestamp on to it.
    func time(after pages: [MergedPage], of work: PartitionWork) throws -> Int64 {
        let rowTimes: StoredTimes =
            work.table.clustering.isEmpty && !work.deletesRanges
            ? try StoredTimes(pages) : try StoredTimes(pages, rows: Set(try work.clusteringKeys()))
        let next: Int64 = max(
            rowTimes.next(static: work.changesStatics, rows: work.changesRows),
            rangeTimes.withLock { $0.next(static: work.changesStatics, rows: work.changesRows) })
        guard next < .max - Int64(UInt32.max) else {
            throw CQLError.invalid(
                message: "A transaction cannot write over a row of \(work.table.name) that has the greatest possible "
                    + "timestamp")
        }
        return next
    }
}
