import Environment
import Synchronization

/// Lets an aggregate outlast the timeout of a scan, as long as none of its steps does.
///
/// A driver that stops waiting tells nobody, and may send the statement again and again. Each run holds memory and a place in
/// admission, so only a few on a node get overtime. The others time out.
final class Overtime: Sendable {
    /// Counts the aggregates of a node that have overtime.
    final class Slots: Sendable {
        fileprivate let usedCount: Mutex<Int> = Mutex(0)
    }

    private static var slotCount: Int { 4 }

    private let slots: Slots
    private let stepTimeout: Duration
    private let hasSlot: Atomic<Bool> = Atomic(false)

    init(stepTimeout: Duration, _ slots: Slots) {
        (self.stepTimeout, self.slots) = (stepTimeout, slots)
    }

    deinit {
        if hasSlot.load(ordering: .relaxed) { slots.usedCount.withLock { $0 -= 1 } }
    }

    /// Returns the deadline of the next step. A read asks for a slot once it has used half of its time.
    func deadline(extending whole: Deadline, _ time: any TimeSource) -> Deadline {
        guard hasSlot.load(ordering: .relaxed) || whole.remaining(time) < stepTimeout / 2 && takeSlot() else {
            return whole
        }
        return Deadline(stepTimeout, time)
    }

    private func takeSlot() -> Bool {
        slots.usedCount.withLock { count in
            guard count < Overtime.slotCount else { return false }
            // Several shards may ask for the same read.
            if !hasSlot.exchange(true, ordering: .relaxed) { count += 1 }
            return true
        }
    }
}
