import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Decides a request for a partition whose only replica is this node.
///
/// The local state is the quorum, so no messages are needed. Prepare, propose and commit happen under a single lock:
///
///     lock the partition ─▶ read state and rows ─▶ choose ─▶ write rows ─▶ write state ─▶ one commit log wait
///
/// The resulting state is the same as after the full protocol: a decision with its ballot. Coordinators that are not
/// replicas run the full protocol, and their ballots are rejected if a decision intervened. Replicas added later find a
/// decision and nothing unfinished. It waits for the commit log once instead of three times.
final class SoleReplicaStep: AcceptorStep, @unchecked Sendable {
    private let run: PaxosRun
    private let caller: any PaxosCaller
    private var ticket: WriteTicket = WriteTicket(.paxos)
    private var pages: [MergedPage] = []
    private var ballot: Ballot = .none
    private var decision: PaxosProposal?
    private var isDecided: Bool = false

    init(_ run: PaxosRun, _ caller: any PaxosCaller, on replica: PaxosReplica) {
        (self.run, self.caller) = (run, caller)
        super.init(run.request.table, run.request.key, run.request.token, on: replica)
    }

    /// Returns the ballot whose evaluation counts, once the step has ended. Nil if the full protocol is needed: a proposal
    /// is unfinished, another request has priority, or this node is no longer the only replica.
    ///
    /// - Throws: the error for the client.
    func outcome() throws -> Ballot? {
        guard let failure else { return isDecided ? ballot : nil }
        let unknown: CoordinationFailure = .outcomeUnknown(run.request.serial, received: 0, required: 1)
        switch (phase, failure as? ReplicaError) {
        case (.applyRows, .otherPlacement?): return nil
        case (.record, _): throw unknown
        case (.sync, .storage(.overloaded)?): throw decision == nil ? run.failure : unknown
        case (_, .storage(let error)?): throw error
        case (_, let error?): throw run.failure([replica.shard.view.local: ReplicaError.reason(error)])
        case (_, nil): throw failure
        }
    }

    override func perform(_ phase: Phase) throws -> Phase {
        switch phase {
        case .place:
            lock()
            return .load
        case .load:
            try load()
            return .read
        case .read:
            guard mayDecide() else { return .end }
            try readPages()
            return .findCopy
        case .findCopy:
            if let write = run.request.repeatable { try findCopy(of: write.id) { write.noteFirstTimestamp($0) } }
            return .evaluate
        case .evaluate:
            try evaluate()
            return decision == nil ? .sync : .applyRows
        case .applyRows:
            if let decision { try applyRows(of: decision, ticket) }
            return .record
        case .record:
            // After a truncation the condition has to be evaluated again.
            guard let decision, !areRowsObsolete else { return .end }
            noteViewUpdates()
            try write(replica.acceptor.commit(decision, stored.state).0)
            return .sync
        case .respond:
            awaitViews()
            return .end
        default:
            // This covers the rows and the state that were read, which may not be durable yet.
            if decision == nil { position = replica.shard.store.log.lastPosition }
            isDecided = true
            unlock()
            run.leave()
            try sync(timeoutMilliseconds: run.request.timeouts.write.messageMilliseconds)
            return .respond
        }
    }

    private func mayDecide() -> Bool {
        let shard: ReplicaShard = replica.shard
        if let placement = replica.placement, !placement.isCurrent(run.plan.set.fingerprint, table, token) {
            return false
        }
        ticket = WriteTicket(
            .paxos, placementEpoch: shard.admission.view.placementEpoch,
            truncation: shard.admission.truncations?.finished(table))
        ticket.isSoleReplica = true
        return stored.state.isFinished && !stored.withholdsIntent
            && !replica.proposerPriority.mustWait(token, since: run.since, now: shard.host.time.monotonicNanoseconds)
    }

    private func readPages() throws {
        if let page = try replica.readSmallPage(run.request.read, until: run.deadlineNanoseconds, raising: &position),
            page.covered == nil || run.needsOnePage
        {
            pages = [MergedPage(pages: [page], covered: page.covered)]
            return
        }
        wait("read for a Paxos round") { [self] in
            var (request, byteCount): (PageRequest, Int) = (run.request.read, 0)
            let admission: ReplicaAdmission = try await replica.admitRead(until: run.deadlineNanoseconds) { true }
            defer { admission.permit.release() }
            while true {
                let page: ReadPage = try await replica.readPage(request, admission)
                pages.append(MergedPage(pages: [page], covered: page.covered))
                guard !run.needsOnePage, let mark = page.covered, mark.clustering != nil else { return }
                byteCount += page.fragments.count
                guard byteCount <= PaxosCoordinator.readByteLimit else { throw CoordinationFailure.overloaded }
                request.command = request.command.after(mark)
            }
        }
    }

    private func evaluate() throws {
        let shard: ReplicaShard = replica.shard
        ballot = Ballot(
            microseconds: max(shard.view.clock.nextCorrected(), stored.state.floor.microseconds &+ 1),
            tie: shard.host.entropy.next())
        let mutation: [UInt8] = try caller.choose(exchange(&pages, with: []), under: ballot, tie: ballot.tie)
        if mutation.isEmpty {
            // A transaction with an open promise may already be ordered before this read, which does not see it.
            guard stored.state.hasOpenPromise, stored.state.accepted?.ballot != stored.state.promised else { return }
            return try write(replica.acceptor.propose(PaxosProposal(ballot: ballot, mutation: []), stored.state).0)
        }
        decision = PaxosProposal(
            ballot: ballot, ancestors: stored.state.committed?.lineage ?? .start, mutation: mutation,
            repeatable: run.request.repeatable?.record)
        // The rows may be stored without the state. A promise to another coordinator, which has read the old rows, must
        // not outlast them.
        if stored.state.hasOpenPromise { try write(replica.acceptor.prepare(ballot, stored.state).0) }
    }
}

extension PaxosState {
    /// Whether there is no unfinished proposal and no unsettled transaction.
    fileprivate var isFinished: Bool { (accepted?.isEmpty ?? true) && committed?.isIntent != true }
    /// Whether a ballot after the last decision may still be proposed.
    fileprivate var hasOpenPromise: Bool { promised > committed?.ballot ?? .none }
}
