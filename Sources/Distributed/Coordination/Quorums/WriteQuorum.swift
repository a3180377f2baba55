/// Decides, from replica responses alone, when a write may be acknowledged and which replicas need a hint.
///
/// A pure value: it sends nothing, waits for nothing and reads no clock. A position is a replica's index in its set.
///
///     responses, failures, the deadline ──▶ WriteQuorum ──▶ the outcome, once; the silent replicas, at the end
///
/// Hot: one for each write to more than one replica.
public struct WriteQuorum {
    public enum Outcome: Sendable, Equatable {
        /// There is nothing new to report to the caller.
        case undecided
        case succeeded
        /// So many replicas have failed that the consistency level can no longer be met.
        case failed
    }

    public let rule: ConsistencyRequirement
    /// The replicas that were sent the write and have not responded.
    @usableFromInline var silentReplicas: UInt64
    @usableFromInline var confirmedReplicas: UInt64 = 0
    @usableFromInline var failedReplicas: UInt64 = 0
    @usableFromInline var hasOutcome = false
    /// Whether a stored hint counts as a response, as at ANY. Replica failures then never fail the write.
    @usableFromInline let countsHints: Bool

    /// Starts a write that is sent to `replicas`.
    @inlinable
    public init(_ rule: ConsistencyRequirement, sentTo replicas: UInt64, countsHints: Bool = false) {
        self.rule = rule
        self.silentReplicas = replicas
        self.countsHints = countsHints
    }

    @inlinable public var silent: UInt64 { silentReplicas }
    @inlinable public var confirmed: UInt64 { confirmedReplicas }
    @inlinable public var failed: UInt64 { failedReplicas }
    @inlinable public var isDecided: Bool { hasOutcome }
    /// Whether all replicas have responded or failed.
    @inlinable public var isOver: Bool { silentReplicas == 0 }

    /// Records a replica's acknowledgment. Duplicate and unexpected responses are ignored.
    @inlinable
    public mutating func replicaConfirmed(_ position: Int) -> Outcome {
        let bit: UInt64 = 1 << UInt64(position & 63)
        guard silentReplicas & bit != 0 else { return .undecided }
        silentReplicas &= ~bit
        confirmedReplicas |= bit
        guard !hasOutcome, rule.isMet(by: confirmedReplicas) else { return .undecided }
        hasOutcome = true
        return .succeeded
    }

    /// Records that a replica failed to write or is unreachable.
    public mutating func replicaFailed(_ position: Int) -> Outcome {
        let bit: UInt64 = 1 << UInt64(position & 63)
        guard silentReplicas & bit != 0 else { return .undecided }
        silentReplicas &= ~bit
        failedReplicas |= bit
        guard !hasOutcome, !countsHints, !rule.isMet(by: confirmedReplicas | silentReplicas) else { return .undecided }
        hasOutcome = true
        return .failed
    }

    /// Records that a hint was stored. Call only at consistency level ANY, which this satisfies.
    public mutating func hintStored() -> Outcome {
        guard !hasOutcome else { return .undecided }
        hasOutcome = true
        return .succeeded
    }

    /// Records that the deadline has passed. Silent replicas need a hint.
    ///
    /// - Returns: Whether this fails the write, because it had no outcome yet.
    public mutating func deadlinePassed() -> Bool {
        let isLate: Bool = !hasOutcome
        hasOutcome = true
        return isLate
    }
}
