import Primitives

/// Limits the size of a shard's unanswered replicated writes while replicas acknowledge them slowly, so that further writes wait
/// on the coordinator instead of timing out on the replicas (docs/decisions/admission.md). A pure value.
package struct WriteWindow {
    private(set) var byteCount: Int = 0
    /// The size of the writes that have ended in the current tick, and a moving average of the earlier ticks.
    private var ended: (current: Int, average: Int) = (0, 0)
    private var limitedTickCount: Int = 0

    package init() {}

    /// The limit is what has recently ended in two ticks.
    package var isFull: Bool { limitedTickCount > 0 && byteCount > max(512 << 10, 2 &* ended.average) }

    package mutating func begin(byteCount: Int) { self.byteCount &+= byteCount }

    package mutating func end(byteCount: Int) {
        self.byteCount &-= byteCount
        invariant(self.byteCount >= 0, "a write leaves its window once")
        ended.current &+= byteCount
    }

    /// Records that a write has succeeded late. Failures do not count, because a smaller window cannot revive a replica.
    package mutating func noteSlowSuccess() { limitedTickCount = 40 }

    package mutating func tick() {
        ended = (0, (3 * ended.average + ended.current) / 4)
        limitedTickCount = max(0, limitedTickCount - 1)
    }

    var isLimited: Bool { limitedTickCount > 0 }
}
