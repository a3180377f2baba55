import Synchronization

/// Shows another thread which of a sequence of disk operations is in progress, so that it can tell when one hangs.
///
/// Hot: once per operation. It reads no clock.
package final class DiskActivity: Sendable {
    /// Odd while an operation is in progress.
    private let count = Atomic<UInt64>(0)

    package init() {}

    package func begin() { count.wrappingAdd(1, ordering: .relaxed) }
    package func end() { count.wrappingAdd(1, ordering: .relaxed) }

    /// Changes whenever an operation begins or ends.
    package var version: UInt64 { count.load(ordering: .relaxed) }

    /// The number of the operation in progress, or nil if there is none.
    package var current: UInt64? {
        let count: UInt64 = count.load(ordering: .relaxed)
        return count.isMultiple(of: 2) ? nil : count
    }
}
