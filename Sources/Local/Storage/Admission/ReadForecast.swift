import Synchronization

/// What the recent reads of a statement have needed. It rises while a read runs, and falls slowly as smaller ones finish.
package final class ReadForecast: Sendable {
    /// Negative until a read has finished.
    private let peak: Atomic<Int>
    let needsManySlices: Atomic<Bool> = Atomic(false)

    let running: Atomic<Int> = Atomic(0)

    package init(isSingleRow: Bool = false) {
        self.peak = Atomic(isSingleRow ? 0 : -1)
    }

    package var runningCount: Int { running.load(ordering: .relaxed) }

    package var isLong: Bool { needsManySlices.load(ordering: .relaxed) }

    /// Nil if the size is unknown. The first reads count as small, so that a new statement does not wait behind large reads.
    var byteCount: Int? {
        let known: Int = peak.load(ordering: .relaxed)
        return known >= 0 ? known : runningCount >= 4 ? nil : 0
    }

    /// Whether the next read needs a reservation.
    package var isLarge: Bool { isLong || byteCount ?? .max > ReadMemory.smallReadByteCount }

    var mayReachMegabytes: Bool { !(0...1 << 20).contains(peak.load(ordering: .relaxed)) }

    func raise(to byteCount: Int) { peak.max(byteCount, ordering: .relaxed) }

    func record(byteCount: Int, isLong: Bool) {
        running.subtract(1, ordering: .relaxed)
        peak.store(max(byteCount, peak.load(ordering: .relaxed) / 8 * 7), ordering: .relaxed)
        needsManySlices.store(isLong, ordering: .relaxed)
    }
}
