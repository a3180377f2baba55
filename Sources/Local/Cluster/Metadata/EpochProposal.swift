/// One Paxos attempt to decide an edit, or to prove that none has been decided. It counts the voters' responses and
/// returns the next actions.
///
/// A pure value, so any order of responses can be tested by calling `received`. The chosen edit may be another node's,
/// because an edit that a voter has already accepted must be completed first.
///
///     start ──▶ prepare to all voters ──majority promised──▶ accept to all voters ──majority accepted──▶ chosen
///                      ├── nothing to propose, nothing accepted ──▶ undecided            │
///                      └── a majority cannot be reached any more ──▶ preempted, behind or noMajority ◀──┘
package struct EpochProposal: Sendable {
    package enum Phase: UInt8, Sendable {
        case preparing
        case accepting
        case ended
    }

    package enum Action: Hashable, Sendable {
        case prepare(MetadataBallot, to: [NodeID])
        case accept(AcceptedEdit, by: [NodeID])
        case end(Outcome)
    }

    package enum Outcome: Hashable, Sendable {
        /// A majority accepted this edit, so it is decided permanently.
        case chosen(MetadataEdit)
        /// There was nothing to propose, and the epoch was undecided when the attempt started.
        case undecided
        /// Another proposer has a higher ballot.
        case preempted(by: MetadataBallot)
        /// A voter knows later epochs than this node.
        case behind(NodeID)
        /// Too few voters responded.
        case noMajority(reachable: Int, needed: Int)
    }

    package enum Reply: Hashable, Sendable {
        case answer(EpochAcceptor.VoteResponse)
        case noResponse
    }

    package let epoch: UInt64
    package let ballot: MetadataBallot
    package let voters: [NodeID]
    package private(set) var phase: Phase = .preparing
    /// Whether a voter may have accepted the edit, so that others may complete it after this attempt has failed.
    package private(set) var hasAskedToAccept = false
    /// Nil when there is nothing to propose.
    private var edit: MetadataEdit?
    /// An edit without effect, which is proposed unless every voter reports that it has accepted nothing.
    private var fence: MetadataEdit?
    /// The ballot of the accepted edit that must be completed instead of this node's.
    private var highestAcceptedBallot: MetadataBallot = .none
    private var agreed: Set<NodeID> = []
    private var failed: Set<NodeID> = []
    private var reached: Set<NodeID> = []
    private var highestCompetingBallot: MetadataBallot = .none

    package init(_ edit: MetadataEdit, ballot: MetadataBallot, voters: [NodeID]) {
        self.init(edit, epoch: edit.epoch, ballot: ballot, voters: voters)
    }

    /// - Parameters:
    ///   - edit: nil to find out whether the epoch is decided. An edit that may be decided is completed.
    ///   - fence: also rules out that an edit which only a minority has accepted is completed later.
    package init(
        _ edit: MetadataEdit?, fence: MetadataEdit? = nil, epoch: UInt64, ballot: MetadataBallot, voters: [NodeID]
    ) {
        self.fence = fence
        self.epoch = epoch
        self.edit = edit
        self.ballot = ballot
        self.voters = voters
    }

    private var majority: Int { voters.count / 2 + 1 }

    package func start() -> [Action] { [.prepare(ballot, to: voters)] }

    /// Gives up this node's edit, unless voters have been asked to accept it. An accepted edit is still completed.
    package mutating func withdraw() {
        if phase == .preparing, highestAcceptedBallot == .none { edit = nil }
    }

    /// Processes a voter's reply to the request of phase `asked`. Replies to an earlier phase do not count as votes.
    package mutating func received(_ reply: Reply, from voter: NodeID, asked: Phase) -> [Action] {
        guard phase != .ended, voters.contains(voter) else { return [] }
        if case .answer(let answer) = reply {
            reached.insert(voter)
            if case .decided = answer { return end(.behind(voter)) }
        }
        guard asked == phase, !agreed.contains(voter), !failed.contains(voter) else { return [] }
        switch (reply, phase) {
        case (.answer(.promised(let accepted)), .preparing):
            agreed.insert(voter)
            if let accepted, accepted.ballot > highestAcceptedBallot, accepted.edit.epoch == epoch {
                highestAcceptedBallot = accepted.ballot
                edit = accepted.edit
            }
            return agreed.count >= majority ? askToAccept() : []
        case (.answer(.accepted), .accepting):
            agreed.insert(voter)
            guard agreed.count >= majority, let edit else { return [] }
            return end(.chosen(edit))
        case (.answer(.refused(let larger)), _):
            highestCompetingBallot = max(highestCompetingBallot, larger)
            return recordFailure(voter)
        default:
            return recordFailure(voter)
        }
    }

    private mutating func askToAccept() -> [Action] {
        if edit == nil, let fence, agreed.count < voters.count {
            if failed.isEmpty { return [] }
            edit = fence
        }
        guard let edit else { return end(.undecided) }
        phase = .accepting
        hasAskedToAccept = true
        agreed = []
        failed = []
        return [.accept(AcceptedEdit(ballot: ballot, edit: edit), by: voters)]
    }

    private mutating func recordFailure(_ voter: NodeID) -> [Action] {
        failed.insert(voter)
        if phase == .preparing, agreed.count >= majority { return askToAccept() }
        guard voters.count - failed.count < majority else { return [] }
        if highestCompetingBallot != .none { return end(.preempted(by: highestCompetingBallot)) }
        return end(.noMajority(reachable: reached.count, needed: majority))
    }

    private mutating func end(_ outcome: Outcome) -> [Action] {
        phase = .ended
        return [.end(outcome)]
    }
}
