package import Cluster
package import Coordination
import Environment
import Primitives

/// The rules that a Paxos proposer follows for one request in one partition (docs/decisions/transactions.md).
///
///     prepare ─▶ promises, with the last decision, any unfinished proposal, and the rows read
///                 ├─▶ unfinished proposal ─▶ propose it again ─▶ decided ─▶ a new ballot
///                 └─▶ the caller's choice ─▶ propose, with the last decision attached ─▶ decided ─▶ commit
///
/// A request that is unsure whether its value was accepted continues until it finds out, or reports an unknown outcome.
/// It never reports a value as not written while it still can be.
///
/// A pure value: each event returns one action. `PaxosRun` performs that action, and reports its end as the next event.
package struct Proposer: Sendable {
    package enum Goal: Sendable {
        /// Evaluates the request under a promised ballot, and has that evaluation decided and committed.
        case decide(isRead: Bool)
        /// Gets a quorum's promises.
        case promise
        /// Gets promises once. If they show something unfinished, it finishes that and ends `.overtaken`.
        case clear
        /// Tries one ballot with an empty value, after which the partition is quiet.
        case quiet
        /// Proposes a value under promises from `clear`.
        case propose(PaxosProposal)
        /// Commits an intent of a transaction that has committed.
        case commit(PaxosProposal)
        /// Finds an intent and makes sure that it is chosen, or else that it never will be. It is discarded if another
        /// participant has been found without its intent.
        case inspect(Ballot, isAborted: Bool)
    }

    package enum Event: Sendable {
        case prepared(PrepareRound)
        /// The value to propose, which is empty if nothing is written.
        case evaluated(PaxosProposal, EarlyEnd)
        case proposed(ProposeRound)
        /// The transaction of the intent with this origin is settled.
        case settled(Ballot)
        /// Any other action is done, or the evaluation or the resolution needs a new ballot.
        case resumed
    }

    /// When a request that writes nothing need not wait until its empty value is chosen.
    package enum EarlyEnd: Sendable {
        case never
        /// All participants have promised, and none has an unfinished proposal.
        case ifClean
        /// The same, or the quorum was quiet, which needs replicas that report that.
        case ifQuiet
    }

    package enum Action: Sendable, Equatable {
        /// Sends a new ballot with the request's read.
        case prepare
        /// Backs off for a random time.
        case pause(isContended: Bool)
        /// Has the transaction of an intent committed or aborted.
        case resolve(PaxosProposal)
        /// Reads the rest of the rows under `promises`, and asks the caller for its write.
        case evaluate
        /// Sends a value under `promises`, with the last decision for the replicas that may lack it.
        case propose(PaxosProposal)
        /// Ends the ballot without waiting for responses: with an empty value, or else with a release.
        case conclude(PaxosProposal?)
        case commit(PaxosProposal, Ownership)
        /// Throws the request's error for these failures of replicas, or its timeout if there are none.
        case fail([NodeID: ReplicaFailure])
        case end(Outcome)
    }

    package enum Ownership: Sendable {
        case own
        /// An own value that an earlier ballot has decided. Its commit does not end the priority of the present one.
        case ownEarlier
        /// The value of another request. Its commit is not awaited.
        case foreign
    }

    package enum Outcome: Sendable, Equatable {
        /// The evaluation under this ballot has taken effect.
        case decided(Ballot)
        /// The goal is reached. For a proposal, the value is chosen.
        case done
        /// The goal needs another ballot.
        case overtaken(mayBeAccepted: Bool)
        case found(IntentFinding)
    }

    /// The promises of the present ballot; nil until a quorum has given them.
    package private(set) var promises: PrepareRound?
    /// The proposals of this request whose outcome is not known.
    package private(set) var attempts: [PaxosProposal] = []
    /// The value that is in flight, if it comes from the request's own evaluation.
    package private(set) var ownProposal: PaxosProposal?
    private var goal: Goal = .promise
    /// The actions that follow a chosen proposal, and a `.resumed` event.
    private var (whenChosen, whenResumed): (Action, Action) = (.prepare, .prepare)
    /// The origin of the last decision whose transaction this request has settled.
    private var settledOrigin: Ballot = .none
    private let localDatacenter: String?

    /// - Parameter localDatacenter: the datacenter of a LOCAL_SERIAL request; nil at SERIAL.
    package init(localDatacenter: String? = nil) { self.localDatacenter = localDatacenter }

    package mutating func begin(_ goal: Goal) -> Action {
        self.goal = goal
        switch goal {
        case .propose(let value): return propose(value, then: .end(.done))
        case .commit(let value): return perform(.commit(value, .own), then: .end(.done))
        default:
            promises = nil
            return .prepare
        }
    }

    /// Whether it must learn what became of a value before further decisions have pushed that out of the lineage.
    var awaitsOutcome: Bool {
        switch goal {
        case .inspect: true
        case .propose(let value): value.isIntent
        default: !attempts.isEmpty
        }
    }

    /// Lets a request start again whose open values contain only the writes of other requests.
    package mutating func forgetAttempts() { attempts = [] }

    package mutating func handle(_ event: consuming Event) -> Action {
        switch consume event {
        case .prepared(let round): return round.isPromised ? promised(round) : refused(round)
        case .evaluated(let value, let earlyEnd): return evaluated(value, earlyEnd)
        case .proposed(let round): return round.isChosen ? chosen() : notChosen(round)
        case .settled(let origin):
            settledOrigin = origin
            return whenResumed
        case .resumed: return whenResumed
        }
    }

    private mutating func perform(_ action: Action, then next: Action) -> Action {
        whenResumed = next
        return action
    }

    /// What follows a promised ballot that has not reached the goal.
    private var nextBallot: Action {
        switch goal {
        case .clear, .quiet: .end(.overtaken(mayBeAccepted: false))
        default: .prepare
        }
    }

    // MARK: Promises

    private mutating func refused(_ round: PrepareRound) -> Action {
        promises = nil
        let retry: Action = if case .quiet = goal { nextBallot } else { .prepare }
        // Either this node has just learned that its metadata is stale, or the replicas soon will.
        if round.hasOtherPlacement { return perform(.pause(isContended: false), then: retry) }
        if round.hasRefusal { return perform(.pause(isContended: true), then: retry) }
        if round.failures.values.contains(where: { $0 != .nodeDown }) {
            return .fail(round.failures.areAllUnresponsive ? [:] : round.failures)
        }
        // Connections are full or have just broken, but the nodes may be back immediately.
        return round.isLost ? perform(.pause(isContended: false), then: retry) : retry
    }

    private mutating func promised(_ round: PrepareRound) -> Action {
        promises = round
        switch goal {
        case .promise, .propose, .commit: return .end(.done)
        case .inspect(let origin, let isAborted): return inspect(origin, isAborted: isAborted, round)
        case .clear, .quiet, .decide: break
        }
        switch round.step(attempts: attempts.isEmpty ? [] : attempts.map(\.origin)) {
        case .applied(let origin):
            reached(.paxosFindsOwnDecision)
            // Only a serial quorum is known to have its rows, which may not meet the request's level.
            let found: PaxosProposal? = round.latestCommit.flatMap { $0.origin == origin && !$0.isEmpty ? $0 : nil }
            guard let value = found ?? attempts.first(where: { $0.origin == origin }) else { return .fail([:]) }
            return perform(.commit(value, .ownEarlier), then: .end(.decided(origin)))
        case .outcomeUnknown:
            reached(.paxosOutcomeUnknown)
            return .fail([:])
        case .finish(let value): return finish(value, round)
        case .propose: break
        }
        switch goal {
        case .quiet:
            return propose(
                PaxosProposal(ballot: round.ballot, ancestors: round.lineage, mutation: []), then: .end(.done))
        case .decide(isRead: true): return perform(.evaluate, then: .prepare)
        default:
            if let last = unsettledDecision(round) { return perform(.resolve(last), then: nextBallot) }
            guard case .decide = goal else { return .end(.done) }
            return perform(.evaluate, then: .prepare)
        }
    }

    /// Proposes an unfinished value again. It may be one of this request's own values.
    private mutating func finish(_ value: PaxosProposal, _ round: PrepareRound) -> Action {
        if value.isIntent { return perform(.resolve(value), then: nextBallot) }
        reached(.paxosFinishesProposal)
        invariant(value.ballot <= round.ballot, "a promiser has accepted no higher ballot")
        let again: PaxosProposal = value.proposed(with: round.ballot)
        return propose(again, then: .commit(again, attempts.contains { $0.origin == value.origin } ? .own : .foreign))
    }

    /// Returns the last decision if the other participants of its transaction must record it first, because the next
    /// decision replaces it here.
    private func unsettledDecision(_ round: PrepareRound) -> PaxosProposal? {
        #if PLANTS
        if InjectedBug.isEnabled(.forgetOutcomeEarly) { return nil }
        #endif
        guard let record = round.latestCommit?.transaction, round.latestCommit?.origin != settledOrigin else {
            return nil
        }
        // LOCAL_SERIAL must not depend on another datacenter: its clients may be here because it is down.
        if let localDatacenter, let datacenter = record.datacenter, datacenter != localDatacenter { return nil }
        return round.latestCommit
    }

    private mutating func inspect(_ origin: Ballot, isAborted: Bool, _ round: PrepareRound) -> Action {
        let outcome: ProposalOutcome = round.latestCommit.proposalOutcome(of: origin)
        #if PLANTS
        // Without the lineage, which hides this bug for a few decisions.
        if InjectedBug.isEnabled(.forgetOutcomeEarly), outcome == .decided, round.latestCommit?.origin != origin {
            return .end(.found(.absent(isCertain: true)))
        }
        #endif
        if outcome == .decided, let last = round.latestCommit,
            last.origin != origin || round.rule.isMet(by: round.holders(of: last))
        {
            return .end(.found(.recorded))
        }
        let isOwn: Bool = round.unfinished?.origin == origin
        // Any value that is chosen with this ballot rules out the intent, but one that may have been chosen comes first.
        let value: PaxosProposal =
            (isOwn && isAborted ? nil : round.unfinished?.proposed(with: round.ballot))
            ?? PaxosProposal(ballot: round.ballot, ancestors: round.lineage, mutation: [])
        // The last decision is attached to the proposal, so a quorum records it.
        let finding: IntentFinding =
            outcome == .decided
            ? .recorded : !isOwn ? .absent(isCertain: outcome == .undecided) : isAborted ? .discarded : .chosen(value)
        return propose(value, then: .end(.found(finding)))
    }

    // MARK: Proposals

    private mutating func evaluated(_ value: PaxosProposal, _ earlyEnd: EarlyEnd) -> Action {
        let end: Action = .end(.decided(value.origin))
        if !value.hasMutation, earlyEnd != .never, let round = promises,
            round.isClean || earlyEnd == .ifQuiet && round.wasQuiet && attempts.isEmpty
        {
            // The empty value makes the partition quiet again for the next request.
            guard earlyEnd == .ifQuiet, case .decide(isRead: false) = goal else {
                return perform(.conclude(nil), then: end)
            }
            return perform(.conclude(value), then: end)
        }
        let action: Action = propose(value, then: !value.hasMutation ? end : .commit(value, .own))
        ownProposal = value
        return action
    }

    private mutating func propose(_ value: PaxosProposal, then next: Action) -> Action {
        invariant(promises?.ballot == value.ballot, "a proposal has the ballot that a quorum promised")
        invariant(value.origin <= value.ballot, "a value is proposed again only with a higher ballot")
        (whenChosen, ownProposal) = (next, nil)
        return .propose(value)
    }

    private mutating func chosen() -> Action {
        // Earlier proposals with lower ballots can no longer be decided.
        if ownProposal.take() != nil, !attempts.isEmpty { attempts = [] }
        if case .commit(let value, let ownership) = whenChosen {
            whenResumed = ownership == .foreign ? nextBallot : .end(.decided(value.origin))
        }
        return exchange(&whenChosen, with: .prepare)
    }

    private mutating func notChosen(_ round: ProposeRound) -> Action {
        if let value = ownProposal.take(), value.hasMutation, round.mayBeAccepted { attempts.append(value) }
        guard case .propose = goal else { return perform(.pause(isContended: true), then: nextBallot) }
        return perform(.pause(isContended: true), then: .end(.overtaken(mayBeAccepted: round.mayBeAccepted)))
    }
}
