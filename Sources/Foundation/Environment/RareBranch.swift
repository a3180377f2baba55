import Synchronization

/// Code that runs only when faults coincide. The simulator counts it, so that a branch that no seed reaches is noticed
/// (docs/simulation.md). The idea is FoundationDB's `CODE_PROBE`.
@usableFromInline
package enum RareBranch: String, CaseIterable, Sendable {
    case readLosesReplica = "read-loses-replica"
    case spareForLaggard = "spare-for-laggard"
    case spareOverBudget = "spare-over-budget"
    case readAvoidsOwnReplica = "read-avoids-own-replica"
    case relayBypassed = "relay-bypassed"
    case backlogBecomesHint = "backlog-becomes-hint"
    case batchReplayed = "batch-replayed"
    case paxosFinishesProposal = "paxos-finishes-proposal"
    case paxosFindsOwnDecision = "paxos-finds-own-decision"
    case paxosSharesWrite = "paxos-shares-write"
    case paxosOutcomeUnknown = "paxos-outcome-unknown"
    case paxosFollowsPlacement = "paxos-follows-placement"
    case paxosWithholdsDecision = "paxos-withholds-decision"
    case paxosCopiesOldDecision = "paxos-copies-old-decision"
    case transactionCompletedByResolver = "transaction-completed-by-resolver"
    case transactionDiscardedByResolver = "transaction-discarded-by-resolver"
    case handoverReverted = "handover-reverted"
    case streamRetried = "stream-retried"
    case streamFromImporter = "stream-from-importer"
    case viewRowFixed = "view-row-fixed"
    case viewUpdateReplayed = "view-update-replayed"
    case changeRecovered = "change-recovered"

    #if PLANTS
    fileprivate static let counts = Mutex<[RareBranch: Int]>([:])

    /// Returns how often each branch has run in this process since the last call.
    package static func takeCounts() -> [RareBranch: Int] { counts.withLock { exchange(&$0, with: [:]) } }
    #endif
}

#if PLANTS
package func reached(_ branch: RareBranch) { RareBranch.counts.withLock { $0[branch, default: 0] += 1 } }
#else
@inlinable @inline(__always)
package func reached(_ branch: RareBranch) {}
#endif
