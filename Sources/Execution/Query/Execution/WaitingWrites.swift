import Environment
import Synchronization

/// The writes of a node that have started, and wait because `WriteMemory` has refused them.
///
/// They already hold their keys and values, so only as many wait as fit into the limit. That keeps them few enough to poll.
final class WaitingWrites: Sendable {
    private let heldByteCount = Atomic<Int>(0)

    /// Repeats `take` until it succeeds. Returns nil if too many writes are waiting, or at the deadline.
    func wait(
        holding byteCount: Int, limit: Int, until deadline: Deadline, _ time: any TimeSource, take: () -> Int?
    ) async throws -> Int? {
        defer { heldByteCount.subtract(byteCount, ordering: .relaxed) }
        guard heldByteCount.add(byteCount, ordering: .relaxed).oldValue < limit else { return nil }
        while true {
            try await time.sleep(for: .milliseconds(2))
            if deadline.hasPassed(time) { return nil }
            if let counted = take() { return counted }
        }
    }
}
