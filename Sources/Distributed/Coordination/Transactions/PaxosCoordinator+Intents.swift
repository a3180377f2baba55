import Cluster
import DataModel
import Environment
import Primitives

/// The result of inspecting one intent with a ballot.
enum IntentFinding: Sendable, Equatable {
    /// A quorum has accepted it, but has not committed it.
    case chosen(PaxosProposal)
    /// Its transaction has committed, and a quorum has recorded it here.
    case recorded
    /// The intent is absent and can no longer be chosen. Unless `isCertain`, that need not mean an abort: the partition
    /// may have had too many decisions since, or its table may have been dropped.
    case absent(isCertain: Bool)
    /// It was chosen, and has been overwritten because its transaction has aborted.
    case discarded

    var isChosen: Bool {
        if case .chosen = self { true } else { false }
    }
}

/// The Paxos rounds that resolve transaction intents in one partition (docs/decisions/transactions.md).
extension PaxosCoordinator {
    /// Resolves the transaction of an intent that a request has encountered. The request then needs a new ballot.
    func resolve(_ record: TransactionRecord, of intent: PaxosProposal, _ run: PaxosRun) async throws {
        guard let resolver = resolver.value() else { throw run.failure }
        run.trace?.add("Resolving the transaction of ballot \(intent.origin.uuid)")
        run.contentionCount += 1
        do {
            _ = try await resolver.resolve(
                record, since: run.since, deadline: run.deadlineNanoseconds, run.request.timeouts, run.trace)
            run.settledOrigin = intent.origin
        } catch CoordinationFailure.unavailable(let level, let required, let alive) where run.attempts.isEmpty {
            throw CoordinationFailure.unavailable(level, required: required, alive: alive)
        } catch CoordinationFailure.blocked(let level, let required, let alive, let reason) where run.attempts.isEmpty {
            throw CoordinationFailure.blocked(level, required: required, alive: alive, reason: reason)
        } catch {
            // The error concerns another request's writes. This request continues until its own deadline.
            try await backOff(run)
        }
    }

    /// - Throws: `.blocked`, which names the participant's table and its replicas that are down.
    func requireQuorum(toResolve run: PaxosRun) throws(CoordinationFailure) {
        let alive: UInt64 = run.plan.writable(view.liveness)
        guard let shortage = run.rule.shortage(alive: alive) else { return }
        let down: [String] = (0..<run.plan.set.count).filter { (run.rule.members & ~alive) >> UInt64($0) & 1 != 0 }.map
        { (position: Int) in
            let node: NodeID = run.plan.set.node(at: position)
            return view.topology.member(node)?.internode.description ?? node.description
        }
        throw .blocked(
            run.request.serial, required: shortage.required, alive: shortage.alive,
            reason:
                "a quorum of \(replica.name(of: run.request.table)), whose replicas \(down.joined(separator: ", ")) are down"
        )
    }

    /// Makes all participants of the last decision's transaction record it, because the next decision replaces it here.
    ///
    /// - Returns: Whether a new ballot is needed.
    func settleLastDecision(_ round: PrepareRound, _ run: PaxosRun) async throws -> Bool {
        #if PLANTS
        if InjectedBug.isEnabled(.forgetOutcomeEarly) { return false }
        #endif
        guard let last = round.latestCommit, let record = last.transaction, last.origin != run.settledOrigin else {
            return false
        }
        // LOCAL_SERIAL must not depend on another datacenter: its clients may be here because it is down.
        if run.request.serial == .localSerial, let datacenter = record.datacenter,
            datacenter != run.plan.set.local.datacenter
        {
            return false
        }
        try await resolve(record, of: last, run)
        return true
    }

    /// Finds an intent and makes sure that it is chosen, or else that it never will be.
    ///
    /// - Parameter isAborted: whether another participant has been found without its intent. This one is then discarded.
    func inspect(_ origin: Ballot, isAborted: Bool, _ run: PaxosRun) async throws -> IntentFinding {
        run.highest = max(run.highest, origin)
        while true {
            let round: PrepareRound = try await prepareUntilPromised(run)
            let proposalOutcome: ProposalOutcome = round.latestCommit.proposalOutcome(of: origin)
            #if PLANTS
            // Without the lineage, which hides this bug for a few decisions.
            if InjectedBug.isEnabled(.forgetOutcomeEarly), proposalOutcome == .decided,
                round.latestCommit?.origin != origin
            {
                return .absent(isCertain: true)
            }
            #endif
            if proposalOutcome == .decided, let last = round.latestCommit,
                last.origin != origin || run.rule.isMet(by: round.holders(of: last))
            {
                return .recorded
            }
            let isOwn: Bool = round.unfinished?.origin == origin
            // Any value that is chosen with this ballot rules out the intent, but one that may have been chosen comes first.
            let value: PaxosProposal =
                (isOwn && isAborted ? nil : round.unfinished?.proposed(with: round.ballot))
                ?? PaxosProposal(ballot: round.ballot, ancestors: round.lineage, mutation: [])
            guard try await propose(value, round, run).isChosen else { continue }
            // The last decision was attached to the proposal, so a quorum has recorded it.
            if proposalOutcome == .decided { return .recorded }
            if isOwn { return isAborted ? .discarded : .chosen(value) }
            return .absent(isCertain: proposalOutcome == .undecided)
        }
    }
}
