import Coordination
import DataModel
import Environment
import Storage

/// Counts the stored rows that a write reads for its views as a read of the replica (docs/decisions/admission.md).
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
final class OldRowMemory: @unchecked Sendable {
    /// No memory became free in time. The write must be refused.
    struct Shortage: Error {}

    private let replica: ReplicaShard
    /// A row is held before and after the write, and for each view as an update, in the outbox and in a message.
    private let copyCount: Int
    private var byteCount: Int = 0
    private var permit: ReadPermit?
    private lazy var deadline: UInt64 =
        replica.host.time.monotonicNanoseconds + ReplicaShard.admissionTimeoutNanoseconds

    private static let uncountedByteCount: Int = 64 << 10

    init(_ replica: ReplicaShard, viewCount: Int) { (self.replica, copyCount) = (replica, 2 + 4 * viewCount) }

    func add(byteCount added: Int) async throws {
        byteCount += copyCount * added
        guard byteCount > OldRowMemory.uncountedByteCount else { return }
        let reads: ReadScheduler = replica.store.reads
        let held: ReadPermit = permit ?? ReadPermit(reads, reads.replicas, shares: ServiceLevel.fullShares)
        permit = held
        guard byteCount <= 4 * reads.replicas.limit else {
            throw ViewFailure("the rows of one write are too large for memory_budget")
        }
        if held.use(copyCount * added), await !held.waitForMemory(until: deadline) { throw Shortage() }
    }

    func release() {
        permit.take()?.release()
        byteCount = 0
    }
}
