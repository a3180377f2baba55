import CQL
import Synchronization

/// Bounds the memory that the user-defined aggregates of all requests on a node hold between rows.
///
/// A scalar call needs no share: it does not yield, so a shard runs one at a time.
final class AggregateMemory: Sendable {
    /// One group's reservation. It is returned when the group is released, however its request ends.
    final class Share {
        private let memory: AggregateMemory
        private var byteCount: Int = 0

        init(of memory: AggregateMemory) { self.memory = memory }

        deinit { memory.usedByteCount.subtract(byteCount, ordering: .relaxed) }

        /// - Throws: OVERLOADED if it grows while the node is above the limit.
        func resize(to newByteCount: Int) throws(CQLError) {
            let growth: Int = newByteCount - byteCount
            let total: Int = memory.usedByteCount.add(growth, ordering: .relaxed).newValue
            byteCount = newByteCount
            guard growth > 0, total > AggregateMemory.byteLimit else { return }
            // Release immediately, so that other requests do not fail while this one unwinds.
            try resize(to: 0)
            throw .overloaded(
                message: "The user-defined aggregates running on this node need more than \(AggregateMemory.byteLimit) "
                    + "bytes of memory; retry later, or run fewer at a time")
        }
    }

    static let byteLimit: Int = 2 * ResultMemory.maximumByteCount
    /// The memory that a group may hold outside the shared limit, so that large aggregates cannot make small ones fail.
    static let exemptByteCount: Int = 1 << 20

    private let usedByteCount: Atomic<Int> = Atomic(0)
}
