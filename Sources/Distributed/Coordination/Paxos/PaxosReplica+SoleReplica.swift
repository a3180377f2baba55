import Cluster
import DataModel
import Environment
import Storage

/// The outcome of a decision made by a sole replica.
struct SoleReplicaDecision<Result> {
    let result: Result
    let isWritten: Bool
    /// The commit log position that must be durable before the result is returned.
    let position: LogPosition
}

/// The fast path for partitions whose only replica is this node.
///
/// The local state is the quorum, so no messages are needed. Prepare, propose and commit happen under a single lock:
///
///     lock the partition ─▶ read state and rows ─▶ choose ─▶ write rows ─▶ write state ─▶ one commit log wait
///
/// The resulting state is the same as after the full protocol: a decision with its ballot. Coordinators that are not
/// replicas run the full protocol, and their ballots are rejected if a decision intervened. Replicas added later find a
/// decision and nothing unfinished. The fast path waits for the commit log once instead of three times.
extension PaxosReplica {
    /// - Returns: Nil if the full protocol is needed: a proposal is unfinished, another request has priority, or this
    ///   node is no longer the only replica.
    /// - Throws: `ReplicaError` or `CoordinationFailure.overloaded` if nothing was written; `.outcomeUnknown`; what
    ///   `body` throws.
    func decideAsSoleReplica<Result>(
        _ run: PaxosRun, _ clock: HybridClock, _ body: ([MergedPage], Ballot) throws -> PaxosChoice<Result>
    ) async throws -> SoleReplicaDecision<Result>? {
        let request: PaxosRequest = run.request
        let token: Token = request.token
        guard await locks.enter(token, within: PaxosReplica.lockTimeout, on: shard.store.loop) else {
            throw ReplicaError.storage(.overloaded)
        }
        defer { locks.leave(token) }
        let stored: PaxosTable.Stored = try await load(request.table, request.key, token)
        if let placement, !placement.isCurrent(run.plan.set.fingerprint, request.table, token) { return nil }
        var ticket = WriteTicket(
            .paxos, placementEpoch: shard.admission.view.placementEpoch,
            truncation: shard.admission.truncations?.finished(request.table))
        ticket.isSoleReplica = true
        let now: UInt64 = shard.host.time.monotonicNanoseconds
        guard stored.state.isFinished, !stored.withholdsIntent,
            !proposerPriority.mustWait(token, since: run.since, now: now)
        else { return nil }
        let pages: [MergedPage] = try await readLocalPages(run)
        if let write = request.repeatable {
            write.noteFirstTimestamp(try await firstTimestamp(of: write.id, request.key, token))
        }
        let ballot: Ballot = ballot(after: stored.state, clock)
        let choice: PaxosChoice<Result> = try body(pages, ballot)
        guard let mutation = choice.mutation, !mutation.isEmpty else {
            // A transaction with an open promise may already be ordered before this read, which does not see it.
            if stored.state.hasOpenPromise, stored.state.accepted?.ballot != stored.state.promised {
                let empty: PaxosProposal = PaxosProposal(ballot: ballot, mutation: [])
                _ = try await write(acceptor.propose(empty, stored.state).0, over: stored, request.table, request.key)
            }
            return SoleReplicaDecision(result: choice.result, isWritten: false, position: shard.store.log.lastPosition)
        }
        guard let target = shard.store.table(request.table) else { throw ReplicaError.unknownTable(request.table) }
        var decision = PaxosProposal(
            ballot: ballot, ancestors: stored.state.committed?.lineage ?? [.none], mutation: mutation)
        decision.repeatable = request.repeatable?.record
        let next: PaxosState = acceptor.commit(decision, stored.state).0
        // The rows may be stored without the state. A promise to another coordinator, which has read the old rows, must
        // not outlast them.
        if stored.state.hasOpenPromise {
            _ = try await write(acceptor.prepare(ballot, stored.state).0, over: stored, request.table, request.key)
        }
        do throws(ReplicaError) {
            // After a truncation the condition has to be evaluated again.
            guard try await applyRows(of: decision, to: target, ticket) else {
                return nil
            }
        } catch {
            guard error == .otherPlacement else { throw error }
            return nil
        }
        do throws(ReplicaError) {
            let position: LogPosition = try await write(next, over: stored, request.table, request.key)
            return SoleReplicaDecision(result: choice.result, isWritten: true, position: position)
        } catch {
            throw CoordinationFailure.outcomeUnknown(request.serial, received: 0, required: 1)
        }
    }

    private func readLocalPages(_ run: PaxosRun) async throws -> [MergedPage] {
        var pages: [MergedPage] = []
        var request: PageRequest = run.request.read
        var byteCount = 0
        let admission: ReplicaAdmission = try await admitRead(until: run.deadlineNanoseconds) { true }
        defer { admission.permit.release() }
        while true {
            let page: ReadPage = try await readPage(request, admission)
            pages.append(MergedPage(pages: [page], covered: page.covered))
            guard !run.isRead, !run.request.isOnePage, let mark = page.covered, mark.clustering != nil else {
                return pages
            }
            byteCount += page.fragments.count
            guard byteCount <= PaxosCoordinator.readByteLimit else { throw CoordinationFailure.overloaded }
            request.command = request.command.after(mark)
        }
    }

    /// Returns a ballot higher than any in `state`.
    private func ballot(after state: PaxosState, _ clock: HybridClock) -> Ballot {
        Ballot(microseconds: max(clock.nextCorrected(), state.floor.microseconds &+ 1), tie: shard.host.entropy.next())
    }
}

extension PaxosState {
    /// Whether there is no unfinished proposal and no unsettled transaction.
    fileprivate var isFinished: Bool { (accepted?.isEmpty ?? true) && committed?.transaction == nil }
    /// Whether a ballot after the last decision may still be proposed.
    fileprivate var hasOpenPromise: Bool { promised > committed?.ballot ?? .none }
}

extension PaxosCoordinator {
    /// Decides on the sole-replica fast path. Returns nil if the full protocol is needed.
    func decideAsSoleReplica<Result>(
        _ run: PaxosRun, _ body: ([MergedPage], Ballot) throws -> PaxosChoice<Result>
    ) async throws -> Result? {
        let decision: SoleReplicaDecision<Result>
        do {
            guard let decided = try await replica.decideAsSoleReplica(run, view.clock, body) else { return nil }
            decision = decided
        } catch ReplicaError.storage(let failure) {
            throw failure
        } catch let failure as ReplicaError {
            throw run.failure([view.local: ReplicaError.reason(failure)])
        }
        run.leave()
        let limit: UInt32 = run.request.timeouts.write.paxosMilliseconds
        switch await replica.shard.waitForOutcome(of: decision.position, timeoutMilliseconds: limit) {
        case .durable: return decision.result
        case .failed(let failure): throw failure
        case .timedOut:
            if decision.isWritten {
                throw CoordinationFailure.outcomeUnknown(run.request.serial, received: 0, required: 1)
            }
            throw run.failure
        }
    }
}
