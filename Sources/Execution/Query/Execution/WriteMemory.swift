import CQL
import Synchronization

/// A node's account of the writes with many statements or partitions, which hold far more than their size on the wire.
///
/// Above the limit, requests wait in their queues. Those that have started by then are refused at twice the limit: they
/// already hold most of their memory, so waiting would not help.
final class WriteMemory: Sendable {
    private let used: Atomic<Int> = Atomic(0)

    /// Returns what it has counted, which the caller must `release`.
    func take(for workItems: [PartitionWork], limit: Int) throws(CQLError) -> Int {
        // A counter update has a task of its own.
        let byteCount: Int = workItems.reduce(0) {
            $0 + $1.steps.count << 10 + ($1.table.isCounter ? 8 << 10 : 1 << 10)
        }
        return try take(byteCount, limit: limit)
    }

    func take(_ byteCount: Int, limit: Int) throws(CQLError) -> Int {
        // The limit on tasks bounds the small ones.
        guard byteCount > 10 << 10 else { return 0 }
        if used.add(byteCount, ordering: .relaxed).oldValue < 2 * limit { return byteCount }
        release(byteCount)
        throw .overloaded(
            message: "The node is overloaded: too many large batches are in progress. This write was not executed")
    }

    func release(_ byteCount: Int) {
        if byteCount > 0 { used.subtract(byteCount, ordering: .relaxed) }
    }

    func isBelow(_ limit: Int) -> Bool { used.load(ordering: .relaxed) < limit }
}
