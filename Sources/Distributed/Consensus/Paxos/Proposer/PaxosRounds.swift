package import Cluster
package import Coordination
import Environment
import Primitives

/// Counts the promises for one ballot, and determines what must happen before a new value is proposed with it. A position
/// is a replica's index in its replica set.
///
/// A pure value: a `PrepareCollector` feeds it responses, and the `Proposer` acts on `step`.
package struct PrepareRound: Sendable {
    private struct Promise {
        let position: Int
        /// The ballot of its last decision.
        let committed: Ballot?
        /// Nil for a replica that is gaining the partition.
        let page: ReadPage?

        /// A comparison with nil would copy the page.
        var hasPage: Bool { if case .some = page { true } else { false } }
    }

    package let ballot: Ballot
    package let rule: ConsistencyRequirement
    /// The positions to which the prepare was sent.
    package let asked: UInt64
    /// Pending replicas that are gaining the partition. They may still have deleted rows from an earlier ownership, so
    /// only the owners' rows and decisions count. Every quorum includes a quorum of the owners.
    private let gaining: UInt64
    package private(set) var promised: UInt64 = 0
    /// The promises, ordered by position.
    private var promises: [Promise] = []
    package private(set) var failures: [NodeID: ReplicaFailure] = [:]
    /// The highest ballot seen in this round.
    package private(set) var highest: Ballot
    /// Whether a replica rejected the ballot because an older request has priority.
    private(set) var hasMetOlderRequest: Bool = false
    /// The latest decision reported by any promiser; without its mutation if any of them recorded it that way.
    package private(set) var latestCommit: PaxosProposal?
    private(set) var firstTimestamp: Int64?
    private var lastAccepted: PaxosProposal?
    /// The ballots of the first promiser's accepted value and decision, and whether another one's differ.
    private var firstBallots: (accepted: Ballot?, committed: Ballot?)?
    private var hasOtherBallots: Bool = false
    /// Whether a promiser has seen a ballot that did not end there.
    private var wasDisturbed: Bool = false
    private var acceptedWrites: [PaxosProposal] = []
    private var refused: UInt64 = 0
    private var failedPositions: UInt64 = 0

    package init(_ ballot: Ballot, _ rule: ConsistencyRequirement, asked: UInt64, gaining: UInt64 = 0) {
        self.ballot = ballot
        self.rule = rule
        self.asked = asked
        self.gaining = gaining
        self.highest = ballot
    }

    package var hasRefusal: Bool { refused != 0 }
    /// Whether any replica has a different placement for the partition.
    package var hasOtherPlacement: Bool { !failures.isEmpty && failures.values.contains(.placementMismatch) }
    package var isPromised: Bool { rule.isMet(by: promised) }
    /// Whether so many replicas have rejected or failed that a quorum is impossible.
    package var isLost: Bool { isLost(without: 0) }
    /// Whether the round can no longer succeed unless one of some participants responds.
    package func isLost(without positions: UInt64) -> Bool {
        !rule.isMet(by: promised | asked & ~refused & ~failedPositions & ~positions)
    }
    /// A read without a ballot stops at the first rejection, since the others may be slow and a ballot would succeed.
    package var isOver: Bool { isPromised || isLost || ballot.isNone && hasRefusal }

    package mutating func replied(_ position: Int, _ body: RawSpan, _ cache: ProposalCache? = nil) {
        do throws(DecodingError) {
            let response = try PrepareResponse(decoding: body, cache)
            record(response, of: position)
        } catch {
            failedPositions |= bit(position)
        }
    }

    package mutating func failed(_ position: Int, _ node: NodeID, _ reason: ReplicaFailure) {
        failures[node] = reason
        failedPositions |= bit(position)
    }

    mutating func record(_ response: PrepareResponse, of position: Int) {
        firstTimestamp = response.firstTimestamp ?? firstTimestamp
        if case .promised = response.promise, !response.wasQuiet { wasDisturbed = true }
        recordResponse(position, response.promise, response.page)
    }

    package mutating func recordResponse(_ position: Int, _ promise: PaxosPromise, _ page: ReadPage?) {
        let bit: UInt64 = bit(position)
        guard asked & bit != 0, (promised | refused | failedPositions) & bit == 0 else { return }
        switch promise {
        case .refused(let other, let isByPriority):
            refused |= bit
            if isByPriority { hasMetOlderRequest = true }
            highest = max(highest, other)
        case .promised(let accepted, let committed):
            promised |= bit
            if let accepted, !accepted.isEmpty { acceptedWrites.append(accepted) }
            promises.reserveCapacity(asked.nonzeroBitCount)
            promises.insert(
                Promise(position: position, committed: committed?.ballot, page: gaining & bit == 0 ? page : nil),
                at: (promised & (bit &- 1)).nonzeroBitCount)
            if let firstBallots, firstBallots != (accepted?.ballot, committed?.ballot) { hasOtherBallots = true }
            if firstBallots == nil { firstBallots = (accepted?.ballot, committed?.ballot) }
            guard gaining & bit == 0 else { return }
            if let accepted, accepted.ballot > lastAccepted?.ballot ?? .none { lastAccepted = accepted }
            if let committed {
                let earlier: PaxosProposal? = latestCommit
                let latest: Ballot = earlier?.ballot ?? .none
                if committed.ballot > latest || committed.ballot == latest && !committed.hasMutation {
                    latestCommit = committed
                }
                // A transaction is settled if any one replica knows that it is.
                if earlier?.origin == committed.origin, earlier?.isIntent == false || !committed.isIntent {
                    latestCommit?.settle()
                }
            }
        }
    }

    private func bit(_ position: Int) -> UInt64 { 1 << UInt64(position & 63) }

    /// An earlier proposal that may have been decided. It must be finished before anything else is proposed.
    package var unfinished: PaxosProposal? { ifUndecided(lastAccepted) }

    private func ifUndecided(_ accepted: PaxosProposal?) -> PaxosProposal? {
        guard let last = accepted, !last.isEmpty else { return nil }
        guard let commit = latestCommit else { return last }
        return last.ballot > commit.ballot && last.origin != commit.origin ? last : nil
    }

    /// Whether a participant may lack the last decision. A replica must record that decision before it accepts the next
    /// one, or the decision could be lost.
    package func lacksLatestCommit(_ position: Int) -> Bool {
        guard let latest = latestCommit?.ballot else { return false }
        return !promises.contains { $0.position == position && $0.committed ?? .none >= latest }
    }

    /// The promisers whose last decision is this one.
    func holders(of decision: PaxosProposal) -> UInt64 {
        promises.reduce(0) { $1.committed == decision.ballot ? $0 | bit($1.position) : $0 }
    }

    /// Returns the pages of the given promisers, ordered by position.
    package func pages(of positions: UInt64 = .max) -> [ReadPage] {
        promises.compactMap { positions & bit($0.position) == 0 ? nil : $0.page }
    }

    /// The oldest truncation that the pages report; nil without pages.
    var truncation: Int64? {
        promises.reduce(nil) { (oldest: Int64?, promise: Promise) in
            (promise.page?.truncation).map { min($0, oldest ?? .max) } ?? oldest
        }
    }

    /// The pages as one.
    func mergedPage(isReversed: Bool) -> MergedPage {
        // Digests omit tombstones that are past their grace period, but a decision has to be later than those too.
        if let first = promises.first(where: \.hasPage)?.page,
            promises.allSatisfy({
                $0.page.map { $0.fragments == first.fragments && $0.covered == first.covered } ?? true
            })
        {
            return MergedPage(pages: [first], covered: first.covered)
        }
        let all: [ReadPage] = pages()
        return MergedPage(pages: all, covered: .earliest(all.map(\.covered), isReversed: isReversed))
    }

    /// Whether all participants have promised and none has an unfinished proposal. Then no older proposal can still be
    /// decided, and no empty proposal is needed to ensure that. A later proposal that is empty or repeats the last
    /// decision does not settle a write, because it may have reached only a minority.
    package var isClean: Bool {
        promised & rule.members == rule.members && acceptedWrites.allSatisfy { ifUndecided($0) == nil }
    }

    /// Whether the quorum could have answered a read without a ballot just before it promised. Then no lower ballot after its
    /// last one has had a quorum or can get one, so nothing is unfinished on the other replicas either.
    var wasQuiet: Bool { !wasDisturbed && unanimousPage != nil }

    /// Whether a quorum has answered a read without a ballot with the same state.
    var isUnanimous: Bool { isPromised && !hasOtherBallots && promises.allSatisfy(\.hasPage) }

    /// The page of a quorum whose members all have the same state and rows.
    var unanimousPage: ReadPage? {
        guard isPromised, let page = promises.first(where: \.hasPage)?.page else { return nil }
        #if PLANTS
        if InjectedBug.isEnabled(.readPastProposal) { return page }
        #endif
        guard isUnanimous else { return nil }
        return promises.allSatisfy { $0.page == page } ? page : nil
    }

    /// The ancestors of a new value.
    package var lineage: Lineage { latestCommit?.lineage ?? .start }

    /// The proposer's next step with this ballot.
    package enum Step: Sendable, Equatable {
        /// A value of this request was decided.
        case applied(origin: Ballot)
        /// Whether a value of this request was decided can no longer be determined.
        case outcomeUnknown
        /// An unfinished value must be proposed again first.
        case finish(PaxosProposal)
        /// The proposer may read the partition and propose a new value.
        case propose
    }

    /// - Parameter attempts: the origins of this request's proposals whose outcome is unknown.
    package func step(attempts: [Ballot]) -> Step {
        var isLost = false
        for attempt in attempts {
            switch latestCommit.proposalOutcome(of: attempt) {
            case .decided: return .applied(origin: attempt)
            case .unknown: isLost = true
            case .undecided: break
            }
        }
        if isLost { return .outcomeUnknown }
        if let unfinished { return .finish(unfinished) }
        return .propose
    }
}

/// Counts the acceptances of a proposal.
package struct ProposeRound: Sendable {
    package let rule: ConsistencyRequirement
    package private(set) var asked: UInt64
    package private(set) var accepted: UInt64 = 0
    /// Whether an acceptor records the table for a backup.
    var isBackedUp: Bool = false
    /// The highest ballot reported in a rejection.
    package private(set) var highest: Ballot = .none
    package private(set) var failures: [NodeID: ReplicaFailure] = [:]
    private var refused: UInt64 = 0
    private var failedPositions: UInt64 = 0

    package init(_ rule: ConsistencyRequirement, asked: UInt64) {
        self.rule = rule
        self.asked = asked
    }

    package var hasRefusal: Bool { refused != 0 }
    /// Whether the value is decided.
    package var isChosen: Bool { rule.isMet(by: accepted) }
    package var isLost: Bool { isLost(without: 0) }
    package func isLost(without positions: UInt64) -> Bool {
        !rule.isMet(by: accepted | asked & ~refused & ~failedPositions & ~positions)
    }
    package var isOver: Bool { isChosen || isLost }
    /// Whether any replica may have accepted the value. If so, another proposer may still find and finish it.
    package var mayBeAccepted: Bool { asked & ~refused != 0 }

    package mutating func replied(_ position: Int, _ body: RawSpan) {
        do throws(DecodingError) {
            recordResponse(position, refusedBy: try ProposeResponse.decode(body))
            if body.byteCount == 2 { isBackedUp = true }
        } catch {
            failedPositions |= bit(position)
        }
    }

    package mutating func failed(_ position: Int, _ node: NodeID, _ reason: ReplicaFailure) {
        failures[node] = reason
        failedPositions |= bit(position)
        // The replica has not seen the value.
        if reason == .placementMismatch { notSent(position) }
    }

    /// Records that the proposal did not reach a replica.
    package mutating func notSent(_ position: Int) {
        asked &= ~bit(position)
    }

    package mutating func recordResponse(_ position: Int, refusedBy other: Ballot?) {
        let bit: UInt64 = bit(position)
        guard asked & bit != 0, (accepted | refused | failedPositions) & bit == 0 else { return }
        if let other {
            refused |= bit
            highest = max(highest, other)
        } else {
            accepted |= bit
        }
    }

    private func bit(_ position: Int) -> UInt64 { 1 << UInt64(position & 63) }
}
