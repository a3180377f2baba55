import Cluster
import Coordination
import DataModel
import Environment
import Storage

/// Late commits. While a coordinator is paused, others may finish its value, delete the rows and purge the tombstones.
/// Its commit would then resurrect the rows.
extension PaxosCoordinator {
    /// For at least this long, replicas prevent younger requests from finishing the value (`ProposerPriority`).
    private static let pauseNanoseconds: UInt64 = 200_000_000

    /// Whether a commit is so late that it needs `isSuperseded` first.
    func mayBeSuperseded(_ decision: PaxosProposal, _ run: PaxosRun) -> Bool {
        let now: UInt64 = host.time.monotonicNanoseconds
        guard let proposed = run.proposedNanoseconds, now &- proposed > PaxosCoordinator.pauseNanoseconds,
            decision.hasMutation, let table = replica.shard.store.table(run.request.table)
        else { return false }
        // After a pause, this node may not know of a shorter grace period yet.
        return replica.shard.mayBeStale(at: now)
            || replica.shard.admission.mayHavePurged(table, since: decision.origin.microseconds)
    }

    /// Whether a chosen value must no longer be committed. The proposer of the next value has sent it to all replicas.
    ///
    /// - Throws: if no quorum responds. The next ballot then commits the value.
    func isSuperseded(_ decision: PaxosProposal, _ run: PaxosRun) async throws(CoordinationFailure) -> Bool {
        run.trace?.add("The commit is late: looking for a later decision")
        let deadline: UInt64 = run.request.timeouts.contentionDeadline(host.time)
        let readRun: PaxosRun = PaxosRun(run.request, isRead: true, since: run.since, deadline: deadline, self)
        readRun.highest = max(run.highest, decision.ballot)
        do { try await readRun.pursue(.promise) } catch {
            run.trace?.add("The commit is left to the next ballot, because no quorum answered: \(error)")
            let needed: Int = run.rule.needed
            throw !decision.isIntent
                ? CoordinationFailure.outcomeUnknown(run.request.serial, received: 0, required: needed)
                : CoordinationFailure.writeTimedOut(.simple, run.request.commit, received: 0, required: needed)
        }
        guard let round = readRun.proposer.promises else { preconditionFailure("the goal was a quorum's promises") }
        release(round.ballot, readRun)
        return round.latestCommit?.origin ?? .none > decision.origin
    }

    /// - Throws: unless a superseded value is known to be stored at the request's commit level.
    func checkStored(superseded decision: PaxosProposal, _ run: PaxosRun) throws(CoordinationFailure) {
        let age: Int64 = replica.shard.trustedMicroseconds &- decision.origin.microseconds
        // Replicas may record an old conditional write without its rows (`AcceptorStep.mayUndoDeletion`).
        guard decision.isIntent || age <= PropagationDelay.commitMicroseconds else {
            throw .outcomeUnknown(run.request.serial, received: 0, required: run.rule.needed)
        }
        let (level, serial): (Consistency, ConsistencyRequirement) = (run.request.commit, run.rule)
        let requirement: ConsistencyRequirement = run.plan.writeRule(level)
        guard level == .any || serial.implies(requirement) else {
            throw .writeTimedOut(.simple, level, received: 0, required: requirement.needed)
        }
    }
}
