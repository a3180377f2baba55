import Cluster
import Coordination
import DataModel
import Environment
import Primitives

/// The result of inspecting one intent with a ballot.
package enum IntentFinding: Sendable, Equatable {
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

/// What a request does about the intents of transactions (docs/decisions/transactions.md).
extension PaxosCoordinator {
    /// Resolves the transaction of an intent that a request has encountered. Returns whether it has succeeded.
    func resolve(_ intent: PaxosProposal, _ run: PaxosRun) async throws -> Bool {
        guard let record = intent.transaction, let resolver = resolver.value() else { throw run.failure }
        run.trace?.add("Resolving the transaction of ballot \(intent.origin.uuid)")
        run.contentionCount += 1
        // An abort takes four rounds. If they are long, each request in turn would give up halfway, and none would commit.
        let deadline: UInt64 = max(
            run.deadlineNanoseconds, run.roundTime.isDistant ? run.request.timeouts.contentionDeadline(host.time) : 0)
        let (since, timeouts, trace): (Int64, PaxosTimeouts, RequestTrace?) = (
            run.since, run.request.timeouts, run.trace
        )
        do {
            guard deadline > run.deadlineNanoseconds else {
                _ = try await resolver.resolve(record, since: since, deadline: deadline, timeouts, trace)
                return true
            }
            // The resolution goes on after the request has timed out.
            return try await host.within(run.remainingTime, on: loop, "wait for a resolution") {
                try await resolver.resolve(record, since: since, deadline: deadline, timeouts, trace)
            } != nil
        } catch CoordinationFailure.unavailable(let level, let required, let alive) where run.attempts.isEmpty {
            throw CoordinationFailure.unavailable(level, required: required, alive: alive)
        } catch CoordinationFailure.blocked(let level, let required, let alive, let reason) where run.attempts.isEmpty {
            throw CoordinationFailure.blocked(level, required: required, alive: alive, reason: reason)
        } catch {
            // The error concerns another request's writes. This request continues until its own deadline.
            return false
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

    /// Pursues `Proposer.Goal.inspect`.
    func inspect(_ origin: Ballot, isAborted: Bool, _ run: PaxosRun) async throws -> IntentFinding {
        run.highest = max(run.highest, origin)
        guard case .found(let finding) = try await run.pursue(.inspect(origin, isAborted: isAborted)) else {
            preconditionFailure("an inspection ends with a finding")
        }
        return finding
    }
}
