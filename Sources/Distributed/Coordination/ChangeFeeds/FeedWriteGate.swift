import Environment
package import Primitives

/// Holds back the writes that a shard coordinates while their table, which has a change feed, is being truncated.
///
/// Replicas truncate at different moments. A write in between could survive and precede the truncation in the feed, or be
/// removed and follow it.
///
/// Confined to its loop.
package final class FeedWriteGate {
    private let time: any TimeSource
    /// Keyed by the lease ID that each truncation chooses.
    private var leases: [UInt64: (table: UUID, endNanoseconds: UInt64)] = [:]
    private var activeCounts: [UUID: Int] = [:]

    /// How long writes wait for a truncation whose coordinator has died.
    private static let leaseNanoseconds: UInt64 = 5_000_000_000
    private static let pollInterval: Duration = .milliseconds(10)

    init(time: any TimeSource) {
        self.time = time
    }

    /// Acquires or renews a lease.
    package func close(_ table: UUID, lease: UInt64) {
        let now: UInt64 = time.monotonicNanoseconds
        leases = leases.filter { $0.value.endNanoseconds > now }
        leases[lease] = (table, now + FeedWriteGate.leaseNanoseconds)
    }

    package func open(lease: UInt64) { leases[lease] = nil }

    /// Hot: once per write to a table with a feed.
    package func isClosed(_ table: UUID) -> Bool {
        !leases.isEmpty && leases.values.contains { $0.table == table && $0.endNanoseconds > time.monotonicNanoseconds }
    }

    /// Whether no statement is writing to the table.
    package func isIdle(_ table: UUID) -> Bool { activeCounts[table] == nil }

    /// Waits until a statement may write to `tables`. Returns false at the deadline; otherwise the caller must `leave`.
    package func enter(_ tables: Set<UUID>, byNanoseconds deadline: UInt64) async throws -> Bool {
        while tables.contains(where: isClosed) {
            guard time.monotonicNanoseconds < deadline else { return false }
            try await time.sleep(for: FeedWriteGate.pollInterval)
        }
        for table in tables { activeCounts[table, default: 0] += 1 }
        return true
    }

    package func leave(_ tables: Set<UUID>) {
        for table in tables {
            if let count = activeCounts.removeValue(forKey: table), count > 1 { activeCounts[table] = count - 1 }
        }
    }
}
