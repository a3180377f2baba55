import Synchronization

/// Limits the links that snapshots create per second. A change also applies to running snapshots.
package final class SnapshotThrottle: Sendable {
    private let limit = Atomic<Int>(0)
    private let suspensionCount = Atomic<Int>(0)

    /// - Parameter linksPerSecond: 0 for no limit.
    func set(linksPerSecond: Int) { limit.store(max(0, linksPerSecond), ordering: .relaxed) }

    /// Lifts the limit until `resume`, because requests or a shutdown wait for a snapshot.
    package func suspend() { suspensionCount.add(1, ordering: .relaxed) }
    package func resume() { suspensionCount.subtract(1, ordering: .relaxed) }

    /// Returns the limit of each shard, or nil for none.
    func linksPerSecond(shardCount: Int) -> Int? {
        let total: Int = limit.load(ordering: .relaxed)
        return total == 0 || suspensionCount.load(ordering: .relaxed) > 0 ? nil : max(1, total / shardCount)
    }
}
