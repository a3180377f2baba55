package import Cluster

/// One shard's view of the nodes that exceed their disk usage guardrails.
package struct ReplicaDiskUsage: Sendable {
    /// The raw values are Cassandra's, for `DISK_USAGE` in gossip.
    package enum State: String, Sendable {
        case spacious = "SPACIOUS"
        case stuffed = "STUFFED"
        case full = "FULL"
    }

    /// The minimum time between two warnings on one shard: 30 minutes. Cassandra also rate-limits this warning.
    private static let warningIntervalNanoseconds: UInt64 = 1_800_000_000_000

    /// A node without an entry is `.spacious`.
    package var states: [NodeID: State] = [:]
    private var nextWarningNanoseconds: UInt64 = 0

    func mayViolate(now: @autoclosure () -> UInt64) -> Bool {
        !states.isEmpty && (states.values.contains(.full) || now() >= nextWarningNanoseconds)
    }

    mutating func violation(writingTo replicas: ReplicaSet, now: UInt64) -> GuardrailViolation? {
        let found: [State] = (replicas.natural + replicas.pending).compactMap { states[$0] }
        if found.contains(.full) { return .fullReplica }
        guard !found.isEmpty, now >= nextWarningNanoseconds else { return nil }
        nextWarningNanoseconds = now + ReplicaDiskUsage.warningIntervalNanoseconds
        return .nearlyFullReplica
    }
}
