import CQL
import Consensus
import Coordination
import DataModel
import Environment
import Storage
import Synchronization

/// Limits the total size of one transaction's reads. It holds all their pages in memory, and evaluates them without
/// yielding to other requests.
///
/// Shared by the shards of its partitions.
final class TransactionBudget: Sendable {

    static let byteLimit: Int = 32 << 20

    /// The size of the latest attempt of each read.
    private let byteCounts: Mutex<(reads: [Int], total: Int)> = Mutex(([], 0))
    private let writtenByteCount: Atomic<Int> = Atomic(0)
    private let time: any TimeSource

    private let permit: ReadPermit?

    /// Rows are held as pages, in decoded form, and in the result.
    static var copyCount: Int { 3 }

    init(_ time: any TimeSource, permit: ReadPermit?) { (self.time, self.permit) = (time, permit) }

    /// Returns the deadline for an evaluation starting now. It blocks a shard, so USING TIMEOUT does not extend it.
    func evaluationDeadline() -> Deadline { Deadline(.seconds(2), time) }

    /// Returns a read whose pages count against the budget.
    func read(_ firstPage: PageRequest, isEnough: @escaping @Sendable ([MergedPage]) throws -> Bool) -> PartitionRead {
        let index: Int = byteCounts.withLock { counts in
            counts.reads.append(0)
            return counts.reads.count - 1
        }
        return PartitionRead(firstPage) { [self] (pages: [MergedPage]) in
            let count: Int = pages.reduce(0) { $0 + $1.pages.reduce(0) { max($0, $1.fragments.count) } }
            try checkMemory(byteCount: byteCounts.withLock { $0.total - $0.reads[index] + count })
            let total: Int = byteCounts.withLock { counts in
                permit?.use(TransactionBudget.copyCount * (count - counts.reads[index]))
                counts.total += count - counts.reads[index]
                counts.reads[index] = count
                return counts.total
            }
            try TransactionBudget.check(byteCount: total)
            return try isEnough(pages)
        }
    }

    /// Counts the mutations of the latest attempt.
    func countWrites(byteCount: Int) throws(TransactionMemory.Shortage) {
        try checkMemory(byteCount: byteCount)
        permit?.use(
            TransactionBudget.copyCount * (byteCount - writtenByteCount.exchange(byteCount, ordering: .relaxed)))
    }

    private func checkMemory(byteCount: Int) throws(TransactionMemory.Shortage) {
        try TransactionMemory.check(permit, byteCount: TransactionBudget.copyCount * byteCount)
    }

    /// Reads single rows, and the static row.
    func read(rows: [[UInt8]], of key: [UInt8], in table: CompiledTable, nowSeconds: Int64) -> PartitionRead {
        let command: ReadCommand = StoredPartition.command(key, clustering: rows)
        return read(table.pageRequest(command, nowSeconds: nowSeconds, rowLimit: StoredPartition.rowLimit)) { _ in
            false
        }
    }

    static func check(byteCount: Int) throws(CQLError) {
        guard byteCount > byteLimit else { return }
        throw .invalid(message: "A transaction can read or return at most \(byteLimit) bytes")
    }

    func check(_ deadline: Deadline) throws(CoordinationFailure) {
        if deadline.hasPassed(time) { throw .writeTimedOut(.compareAndSet, .serial, received: 0, required: 1) }
    }
}
