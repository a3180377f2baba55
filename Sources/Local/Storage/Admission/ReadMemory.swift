import Environment
import Synchronization

/// A node's account of the memory that reads hold, from their start until their responses have been sent.
///
/// Small reads are only counted. Large reads start while less than half of the limit is reserved, which leaves the other half
/// for them to grow. At the limit, one read at a time may overdraw the account, so that it finishes and frees its share.
package final class ReadMemory: Sendable {
    package let limit: Int
    /// The largest result that one read may build, by overdrawing the account if necessary.
    package let resultLimit: Int
    let reserved: Atomic<Int> = Atomic(0)
    let smallReadCount: Atomic<Int> = Atomic(0)
    private let buffered: Atomic<Int> = Atomic(0)
    private let isOverdrawn: Atomic<Bool> = Atomic(false)
    private let shortageEnd: Atomic<UInt64> = Atomic(0)
    /// The small reads that wait to become large ones, oldest first. Each closure promotes and resumes one.
    private let promotions: Mutex<ArraySlice<(@Sendable () -> Void)?>> = Mutex([])
    private let hasPromotions: Atomic<Bool> = Atomic(false)

    /// Smaller responses are not counted. The limits on requests and connections bound them.
    @inlinable package static var smallByteCount: Int { 2_048 }

    /// What a read may hold without a reservation.
    package static var smallReadByteCount: Int { 64 << 10 }

    package init(limit: Int, resultLimit: Int) {
        self.limit = limit
        self.resultLimit = resultLimit
    }

    /// The size of the responses that are complete and have not been sent.
    package var bufferedByteCount: Int { buffered.load(ordering: .relaxed) }

    package var byteCount: Int { reserved.load(ordering: .relaxed) + bufferedByteCount }

    package var isExhausted: Bool {
        #if PLANTS
        if InjectedBug.isEnabled(.ignoreReadMemory) { return false }
        #endif
        return byteCount >= limit
    }

    /// Whether another large read may start.
    package var hasCapacity: Bool { reserved.load(ordering: .relaxed) < limit / 2 && !isExhausted }

    /// Whether a small read may become a large one. It takes precedence over those that have not started.
    var mayPromote: Bool { hasPromotionMemory && !hasPromotions.load(ordering: .relaxed) }

    private var hasPromotionMemory: Bool { reserved.load(ordering: .relaxed) < limit / 8 * 5 && !isExhausted }

    /// Calls `promote`, on any thread, when there is memory and the earlier reads have had their turns.
    func queuePromotion(_ promote: @escaping @Sendable () -> Void) {
        promotions.withLock { queue in
            queue.append(promote)
            hasPromotions.store(true, ordering: .relaxed)
        }
        runPromotions()
    }

    /// Call after freeing memory, without holding a permit's lock.
    func runPromotions() {
        // Either this thread sees the new waiter, or the waiter's thread sees the freed memory.
        atomicMemoryFence(ordering: .sequentiallyConsistent)
        guard hasPromotions.load(ordering: .relaxed) else { return }
        promotions.withLock { queue in
            while !queue.isEmpty, hasPromotionMemory {
                // A slice retains the elements that were removed from it.
                queue[queue.startIndex].take()?()
                queue.removeFirst()
            }
            hasPromotions.store(!queue.isEmpty, ordering: .relaxed)
        }
    }

    /// What a large read of unknown size reserves.
    var defaultByteCount: Int { min(limit / 32, 4 << 20) }

    /// Whether another small read may start. The last quarter of the slots is for clients that have few.
    package func hasSmallSlot(forBusyClient isBusy: Bool = false) -> Bool {
        let slotCount: Int = limit / 2 / ReadMemory.smallReadByteCount
        return smallReadCount.load(ordering: .relaxed) < (isBusy ? slotCount / 4 * 3 : slotCount)
            && bufferedByteCount < limit / 2 + resultLimit
    }

    /// Records that a read is waiting for memory.
    package func noteShortage(at now: UInt64) { shortageEnd.store(now + 200_000_000, ordering: .relaxed) }

    package func hasShortage(at now: UInt64) -> Bool {
        hasPromotions.load(ordering: .relaxed) || now < shortageEnd.load(ordering: .relaxed)
    }

    /// Counts a complete response, or subtracts it if `byteCount` is negative.
    package func addBuffered(_ byteCount: Int) {
        buffered.add(byteCount, ordering: .relaxed)
        if byteCount < 0 { runPromotions() }
    }

    /// Returns whether the caller may exceed the limit until it calls `endOverdraft`. Finishing a read does not help while
    /// responses are not being received.
    func beginOverdraft() -> Bool { bufferedByteCount < limit / 2 && !isOverdrawn.exchange(true, ordering: .relaxed) }

    func endOverdraft() { isOverdrawn.store(false, ordering: .relaxed) }
}
