import Coordination
import Environment

/// One replica's Paxos state for one partition.
package struct PaxosState: Hashable, Sendable {
    /// The highest ballot that the replica has promised. It rejects lower ones.
    package var promised: Ballot
    /// The last accepted proposal, unless it is known to be committed.
    package var accepted: PaxosProposal?
    package var committed: PaxosProposal?

    package init(promised: Ballot = .none, accepted: PaxosProposal? = nil, committed: PaxosProposal? = nil) {
        self.promised = promised
        self.accepted = accepted
        self.committed = committed
    }

    /// Lower ballots are rejected. The parts of the state expire separately, so no single one gives this bound.
    package var floor: Ballot {
        max(promised, max(accepted?.ballot ?? .none, committed?.ballot ?? .none))
    }

    /// Returns the state after a truncation at the given time. Earlier values are dropped and earlier ballots are
    /// rejected, so that truncated data cannot come back.
    package func truncated(at microseconds: Int64) -> PaxosState {
        var state: PaxosState = self
        if let value = accepted, value.origin.microseconds <= microseconds { state.accepted = nil }
        if let value = committed, value.origin.microseconds <= microseconds {
            // The other participants of a transaction depend on its record.
            state.committed = value.withoutMutation.isEmpty ? nil : value.withoutMutation
        }
        state.promised = max(promised, Ballot(microseconds: microseconds, tie: .max))
        return state
    }
}

/// A replica's response to a prepare.
package enum PaxosPromise: Hashable, Sendable {
    /// The replica will reject lower ballots, and reports its last accepted and committed proposals.
    case promised(accepted: PaxosProposal?, committed: PaxosProposal?)
    /// The replica has promised a higher ballot, or gives priority to a proposer that has waited longer.
    case refused(by: Ballot, isByPriority: Bool)
}

/// The Paxos acceptor rules for prepare, propose and commit. The safety of the protocol depends on them alone.
///
/// Pure: each method maps a state to a new state and a response. `PaxosReplica` makes the new state durable before it
/// sends the response.
package struct PaxosAcceptor: Sendable {
    /// Whether a ballot is high enough for the state's floor. Tests inject a wrong rule to see it detected.
    private let isAcceptable: @Sendable (_ ballot: Ballot, _ floor: Ballot) -> Bool

    /// Whether a test has injected a wrong rule, which the checkers must find without the help of an assertion.
    var isFaulty: Bool {
        #if PLANTS
        if InjectedBug.isEnabled(.acceptOlderBallot) { return true }
        #endif
        return isAcceptable(Ballot(microseconds: 1, tie: 0), Ballot(microseconds: 2, tie: 0))
    }

    package init(isAcceptable: @escaping @Sendable (Ballot, Ballot) -> Bool = { $0 >= $1 }) {
        self.isAcceptable = isAcceptable
    }

    /// Handles a prepare. The same ballot may be prepared again, to read further pages or as a duplicate message.
    package func prepare(_ ballot: Ballot, _ state: PaxosState) -> (PaxosState, PaxosPromise) {
        guard isAcceptable(ballot, state.floor) else {
            return (state, .refused(by: state.floor, isByPriority: false))
        }
        var next: PaxosState = state
        next.promised = ballot
        return (next, .promised(accepted: state.accepted, committed: state.committed))
    }

    /// - Returns: The new state, and the higher ballot if the proposal is rejected.
    package func propose(_ proposal: PaxosProposal, _ state: PaxosState) -> (PaxosState, refusedBy: Ballot?) {
        // A duplicate proposal, or one that arrives after its own commit, is accepted again.
        if state.committed?.ballot == proposal.ballot || state.accepted?.ballot == proposal.ballot {
            return (state, nil)
        }
        #if PLANTS
        let isAccepted: Bool = isAcceptable(proposal.ballot, state.floor) || InjectedBug.isEnabled(.acceptOlderBallot)
        #else
        let isAccepted: Bool = isAcceptable(proposal.ballot, state.floor)
        #endif
        guard isAccepted else { return (state, state.floor) }
        var next: PaxosState = state
        next.promised = proposal.ballot
        next.accepted = proposal
        return (next, nil)
    }

    /// Handles a commit. It is never rejected: a decision is final, regardless of later promises.
    ///
    /// - Returns: The new state, and whether the mutation must be applied.
    package func commit(_ proposal: PaxosProposal, _ state: PaxosState) -> (PaxosState, mustApply: Bool) {
        if let known = state.committed, known.ballot >= proposal.ballot {
            // This replica may have missed an earlier decision.
            return (state, known.ballot != proposal.ballot)
        }
        var next: PaxosState = state
        next.committed = proposal
        next.promised = max(state.promised, proposal.ballot)
        if let accepted = state.accepted, accepted.ballot <= proposal.ballot { next.accepted = nil }
        return (next, true)
    }
}
