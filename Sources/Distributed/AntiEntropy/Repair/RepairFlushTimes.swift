import Cluster
import Environment
import Primitives
import Synchronization

/// When each replica last flushed a whole table for repair. Such a flush is a *cut*. Ranges that are compared in quick
/// succession share a cut, so that a table under write load does not get one small SSTable per range.
package final class RepairFlushTimes: Sendable {
    private struct Key: Hashable {
        let table: UUID
        let node: NodeID
    }

    private struct Cut {
        let seconds: Int64
        let atNanoseconds: UInt64
    }

    /// A cut expires quickly, because later writes are not compared.
    static let lifetime: Duration = .seconds(10)
    private static let lifetimeNanoseconds: UInt64 = lifetime.clampedNanoseconds

    private let cuts = Mutex<[Key: Cut]>([:])
    private let prunedAtNanoseconds = Atomic<UInt64>(0)

    package init() {}

    /// Returns the time, in seconds since 1970, up to which all `replicas` have flushed a table. Nil if a cut has
    /// expired.
    func recent(_ table: UUID, _ replicas: [NodeID], nowNanoseconds now: UInt64) -> Int64? {
        cuts.withLock { cuts in
            var oldest = Int64.max
            for node in replicas {
                guard let cut = cuts[Key(table: table, node: node)],
                    now &- cut.atNanoseconds < RepairFlushTimes.lifetimeNanoseconds
                else { return nil }
                oldest = min(oldest, cut.seconds)
            }
            return replicas.isEmpty ? nil : oldest
        }
    }

    /// Records that replicas have flushed a table.
    ///
    /// - Parameters:
    ///   - seconds: the wall-clock time, since 1970, before the flush was requested.
    ///   - now: the monotonic time at the same moment.
    func note(_ table: UUID, _ replicas: [NodeID], asOfSeconds seconds: Int64, atNanoseconds now: UInt64) {
        cuts.withLock { cuts in
            if now > prunedAtNanoseconds.load(ordering: .relaxed) &+ RepairFlushTimes.lifetimeNanoseconds {
                prunedAtNanoseconds.store(now, ordering: .relaxed)
                cuts = cuts.filter { now < $0.value.atNanoseconds &+ RepairFlushTimes.lifetimeNanoseconds }
            }
            for node in replicas { cuts[Key(table: table, node: node)] = Cut(seconds: seconds, atNanoseconds: now) }
        }
    }
}
