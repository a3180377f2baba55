import Cluster
import DataModel
import Environment
import Storage

/// Serial reads without a ballot (docs/decisions/transactions.md). They take one round trip, write nothing, and disturb
/// no other request.
extension PaxosCoordinator {
    /// Whether to try a read without a ballot. A pending replica lacks the state, and a sole replica needs no messages.
    func mayReadQuietly(_ run: PaxosRun) -> Bool {
        run.isRead && view.messages.formats >= .quietReads && run.plan.set.isSettled && !run.plan.isLocalOnly
    }

    /// Returns nil if the read needs a ballot.
    func readQuietly(_ run: PaxosRun) async throws -> MergedPage? {
        let round: PrepareRound = await prepareRound(.none, run.request.read, try participants(run), run)
        run.highest = max(run.highest, round.highest)
        run.received = run.rule.received(round.promised)
        return round.unanimousPage.map { MergedPage(pages: [$0], covered: $0.covered) }
    }
}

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
