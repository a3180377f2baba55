import DataModel
import Environment
package import Primitives
import Synchronization

/// The reads of the last hour that this node coordinated and that scanned far more than they returned.
///
/// It keeps the worst read for each table and cause, and no statement text, which can contain values.
package final class CostlyReads: Sendable {
    package enum Cause: Sendable {
        case tombstones, filtering
    }

    package struct Read: Sendable {
        package let cause: Cause
        package let table: UUID
        /// The tombstones or the rejected rows.
        package let wastedCount: Int
        package let rowCount: Int
        package let client: String?
        /// Empty if it is unknown.
        package var partitionKey: [UInt8] = []
        package var filteredColumns: [String] = []
        package var isFailure: Bool = false

        fileprivate var rank: (Int, Int) { (isFailure ? 1 : 0, wastedCount) }
    }

    private static let limit: Int = 128
    private static let retentionNanoseconds: UInt64 = 3_600_000_000_000
    /// A filter is costly if it rejects this many rows for one page, and this many for each row that it returns.
    private static let rejectedRowLimit: (perPage: Int, perRow: Int) = (1_000, 10)

    private let entries: Mutex<[(read: Read, endNanoseconds: UInt64)]> = Mutex([])
    private let time: any TimeSource

    init(_ time: any TimeSource) {
        self.time = time
    }

    package var recent: [Read] {
        let now: UInt64 = time.monotonicNanoseconds
        return entries.withLock { $0.filter { $0.endNanoseconds > now }.map(\.read) }
    }

    /// - Parameter failureCount: the limit, which a failed read has reached even if its replica reported no count.
    func note(_ report: TombstoneReport, failureCount: Int) {
        add(
            Read(
                cause: .tombstones, table: report.table.id,
                wastedCount: max(report.tombstoneCount, report.isFailure ? failureCount : 0), rowCount: report.rowCount,
                client: report.client?.hostText, partitionKey: report.isSinglePartition ? report.partitionKey : [],
                isFailure: report.isFailure))
    }

    /// - Parameter partitionCount: estimates how many partitions the table has.
    func noteFiltering(_ read: SelectRead, _ plan: SelectPlan, _ context: RequestContext, partitionCount: () -> Int) {
        var count: Int = read.rejectedRowCount
        var columns: [String] = plan.restrictions.filters.map(\.column.name)
        if plan.isScan, plan.restrictions.restrictsClustering, !plan.isAggregate {
            // Replicas apply clustering restrictions themselves, and do not report the partitions without a match.
            count = max(count, Int(read.scannedShareOfRing * Double(partitionCount())) - read.run.rowCount)
            columns += plan.table.clustering.prefix(max(1, plan.restrictions.exactClusteringCount)).map(\.name)
        }
        guard Self.isCostly(rejecting: count, returning: read.run.rowCount) else { return }
        add(
            Read(
                cause: .filtering, table: plan.table.definition.id, wastedCount: count, rowCount: read.run.rowCount,
                client: context.client?.hostText,
                filteredColumns: Set(columns).sorted()))
    }

    /// Whether a read of the hot path, which does not know its client, must be repeated to be recorded.
    func lacksFiltering(of run: SelectRun, _ progress: SelectRun.Progress) -> Bool {
        progress != .yielding && Self.isCostly(rejecting: run.rejectedRowCount, returning: run.rowCount)
            && run.plan.restrictions.allowsFiltering
            && !recent.contains { $0.table == run.plan.table.definition.id && $0.cause == .filtering }
    }

    private static func isCostly(rejecting count: Int, returning rowCount: Int) -> Bool {
        count >= max(rejectedRowLimit.perPage, rejectedRowLimit.perRow * rowCount)
    }

    private func add(_ read: Read) {
        let now: UInt64 = time.monotonicNanoseconds
        entries.withLock { entries in
            if let index = entries.firstIndex(where: { $0.read.table == read.table && $0.read.cause == read.cause }) {
                if entries[index].endNanoseconds > now, entries[index].read.rank > read.rank { return }
                entries.remove(at: index)
            }
            if entries.count == Self.limit { entries.removeFirst() }
            entries.append((read, now + Self.retentionNanoseconds))
        }
    }
}
