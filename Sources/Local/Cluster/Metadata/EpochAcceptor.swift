/// A voter's Paxos acceptor state for the next epoch: what it has promised and accepted.
///
/// A pure value. `MetadataLog` persists each new state before it sends the response. Each epoch has its own Paxos
/// instance, and a voter takes part only in the one after its latest known epoch:
///
///     equal or higher ballot ──▶ promised ──▶ accepted ──▶ (the epoch is decided elsewhere) ──▶ next instance
package struct EpochAcceptor: Hashable, Sendable {
    /// The epoch that is being decided.
    package private(set) var epoch: UInt64
    /// The highest promised ballot. Lower ones are rejected.
    package private(set) var promised: MetadataBallot
    package private(set) var accepted: AcceptedEdit?

    package enum VoteResponse: Hashable, Sendable {
        /// The voter promises to reject lower ballots, and reports the edit that it has accepted, if any.
        case promised(AcceptedEdit?)
        case accepted
        /// A higher ballot has been promised.
        case refused(MetadataBallot)
        /// The epoch is already decided. The value is the voter's latest epoch.
        case decided(epoch: UInt64)
        /// The voter lacks earlier epochs, so it cannot know whether it is a voter for this one.
        case behind(epoch: UInt64)
        /// The node is not a voter for this epoch.
        case notVoter
    }

    package init(epoch: UInt64, promised: MetadataBallot = .none, accepted: AcceptedEdit? = nil) {
        self.epoch = epoch
        self.promised = promised
        self.accepted = accepted
    }

    /// Advances to the instance after a decided epoch. If the acceptor state is ahead of the log, it is kept: the voter
    /// has lost decisions that it once knew, and must not vote on them again.
    package mutating func decided(_ decided: UInt64) {
        if epoch <= decided { self = EpochAcceptor(epoch: decided &+ 1) }
    }

    package mutating func prepare(_ ballot: MetadataBallot, of instance: UInt64, known: UInt64) -> VoteResponse {
        if let answer = refusal(of: instance, known: known) { return answer }
        guard ballot >= promised else { return .refused(promised) }
        promised = ballot
        return .promised(accepted)
    }

    package mutating func accept(_ proposal: AcceptedEdit, known: UInt64) -> VoteResponse {
        if let answer = refusal(of: proposal.edit.epoch, known: known) { return answer }
        guard proposal.ballot >= promised else { return .refused(promised) }
        promised = proposal.ballot
        accepted = proposal
        return .accepted
    }

    /// - Parameter known: the epoch that this node's log has reached.
    private func refusal(of instance: UInt64, known: UInt64) -> VoteResponse? {
        if instance <= known { return .decided(epoch: known) }
        if instance != epoch || instance != known &+ 1 { return .behind(epoch: known) }
        return nil
    }
}
