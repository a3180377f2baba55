import Cluster
import Coordination
import DataModel
import Environment
import Storage

/// Serial reads without a ballot (docs/decisions/transactions.md).
extension PaxosReplica {
    /// Answers a prepare without a ballot. The response has no page yet.
    func readQuietly(_ request: PaxosPrepare, _ state: PaxosState, _ token: Token, now: UInt64) -> (
        PrepareResponse, LogPosition
    ) {
        if request.isHolding {
            proposerPriority.hold(token, since: request.since, request.roundTime, now: now)
        } else if state.isQuiet {
            proposerPriority.endHold(token, since: request.since)
        }
        guard state.isQuiet else {
            return (PrepareResponse(promise: .refused(by: state.floor, isByPriority: false), page: nil), .start)
        }
        let promise: PaxosPromise = .promised(accepted: state.accepted, committed: state.committed?.withoutMutation)
        return (PrepareResponse(promise: promise, page: nil), shard.store.log.lastPosition)
    }
}

extension PaxosState {
    /// Whether the highest ballot ended in a decision or an empty value. If a quorum has the same such state, no
    /// earlier proposal can still be chosen, and no later ballot has been promised by a quorum.
    var isQuiet: Bool {
        #if PLANTS
        if InjectedBug.isEnabled(.readPastProposal) { return true }
        #endif
        guard let accepted else { return floor == committed?.ballot ?? .none }
        return accepted.isEmpty && floor == accepted.ballot
    }
}
