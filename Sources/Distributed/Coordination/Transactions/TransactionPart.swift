import Cluster
import DataModel
import Environment
import Storage

/// The coordinator's Paxos state for one partition of a transaction.
///
/// Confined to the partition's loop; `Sendable` is unchecked for that reason.
final class TransactionPart: @unchecked Sendable {
    /// The outcome of proposing an intent.
    enum Vote: Sendable {
        case chosen
        /// No replica has accepted it, and none will. The error, if any, ends the transaction.
        case refused((any Error)?)
        case unknown
    }

    /// What must remain unchanged for the partition's decision history to show the outcome of an intent.
    private struct PartitionVersion: Equatable {
        let replicas: UInt64?
        let incarnation: UInt64
        let truncation: Int64
    }

    let token: Token
    let localDatacenter: String
    /// Whether it needs no lock and no intent. It changes only while the part is prepared.
    private(set) var isShared: Bool
    /// Whether all that the present attempt has read came from one round, which has left nothing on the replicas.
    private(set) var isReadOnce: Bool = false
    private let partition: TransactionRequest.Partition
    private let schemaEpoch: UInt64
    private let paxos: PaxosCoordinator
    let run: PaxosRun
    /// The promises of the present attempt, until something is proposed with them.
    private var round: PrepareRound? {
        didSet { renewal.take()?.cancel() }
    }
    private var renewal: (any LoopTimer)?
    private var versionAtRead: PartitionVersion?
    private var intent: PaxosProposal?
    private var change: PendingChange?

    /// After so many reads have met the same ballot, its proposer is taken to be gone or waiting.
    private static let stallLimit: Int = 2

    /// What the Paxos state adds to a proposal in the commit log, besides its key.
    private static let overheadByteCount: Int = 1_024

    /// - Throws: `.unavailable` if too few replicas are up.
    init(
        _ partition: TransactionRequest.Partition, of request: TransactionRequest, since: Int64, deadline: UInt64,
        _ paxos: PaxosCoordinator
    ) throws {
        guard let plan = paxos.replica.placement?.plan(of: partition.table, partition.token),
            let first = partition.reads.first
        else { throw ReplicaError.unknownTable(partition.table) }
        var paxosRequest: PaxosRequest = PaxosRequest(
            key: partition.key, plan: plan, serial: request.serial, commit: request.commit, read: first.firstPage,
            timeouts: request.timeouts, trace: request.trace)
        paxosRequest.memory = request.permit.map {
            TransactionMemory(permit: $0, partitionCount: request.partitions.count)
        }
        (token, self.partition, schemaEpoch, self.paxos) = (partition.token, partition, request.schemaEpoch, paxos)
        localDatacenter = plan.set.local.datacenter
        isShared =
            partition.isReadOnly && plan.set.isSettled && paxos.view.messages.formats >= .wholeTransactions
        paxosRequest.repeatable = partition.repeatable
        run = PaxosRun(paxosRequest, isRead: false, since: since, deadline: deadline, paxos)
        try paxos.checkCommitLevel(of: paxosRequest)
        _ = try paxos.participants(run)
    }

    /// Waits for the earlier requests of this node.
    func lock() async throws(CoordinationFailure) { try await run.enter(paxos.host.time, on: paxos.loop) }

    func lockTimedOut() -> CoordinationFailure { run.lockTimedOut() }

    var hasYielded: Bool { run.hasYielded }

    /// Gets promises, finishes any unfinished proposal in the partition, and reads it.
    ///
    /// - Parameter isRetry: makes younger writers of a shared partition wait.
    func prepare(isRetry: Bool) async throws -> PartitionSnapshot {
        run.isHolding = isRetry
        change.take()?.end()
        round = nil
        let initialContentionCount: Int = run.contentionCount
        var ballotCount: Int = 0
        while true {
            ballotCount += 1
            let shard: ReplicaShard = paxos.replica.shard
            let truncation: Int64 = shard.admission.truncations?.finished(partition.table) ?? 0
            let incarnation: UInt64 = paxos.replica.incarnation(of: partition.table)
            let attempt: PrepareRound? =
                isShared ? try await readShared(run.request.read) : try await paxos.prepareUntilPromised(run)
            guard let promised = attempt else {
                isShared = false
                continue
            }
            round = promised
            if !isShared, try await !isClear(promised) { continue }
            guard let pages = try await read(partition.reads, first: promised, promised) else {
                run.isHolding = isShared
                continue
            }
            versionAtRead = PartitionVersion(
                replicas: run.plan.set.fingerprint, incarnation: incarnation, truncation: truncation)
            let participant: TransactionRecord.Participant = TransactionRecord.Participant(
                table: partition.table, incarnation: incarnation, key: partition.key, origin: promised.ballot)
            isReadOnce =
                isShared && promised.ballot.isNone && !run.isHolding && pages.joined().count == 1
                && promised.unanimousPage != nil
            if !isShared || run.isHolding { renewPriority(promised) }
            return PartitionSnapshot(
                pages: pages, outcome: promised.latestCommit?.outcome, participant: participant,
                wasContended: !isShared && (ballotCount > 1 || run.contentionCount > initialContentionCount))
        }
    }

    /// Repeats the ballot while other parts are being read, or the replicas would let younger requests overtake it.
    private func renewPriority(_ promised: PrepareRound) {
        renewal = paxos.loop.schedule(after: run.roundTime.renewalInterval) { [self] in
            renewPriority(promised)
            paxos.host.background.run("keep a transaction's turn", on: paxos.loop) { [self] in
                guard round?.ballot == promised.ballot else { return }
                _ = await paxos.prepareRound(isShared ? .none : promised.ballot, emptyRead, promised.asked, run)
            }
        }
    }

    private var emptyRead: PageRequest {
        var read: PageRequest = run.request.read
        read.command.slices = []
        return read
    }

    /// Reads at a moment when nothing is being decided. Returns nil if the partition has begun to move.
    ///
    /// - Parameter isLast: whether the read ends the part's priority, instead of taking it when it meets a writer.
    private func readShared(_ read: PageRequest, isLast: Bool = false) async throws -> PrepareRound? {
        var stallCount: Int = 0
        while true {
            guard run.remainingTime(paxos.host.time) > .zero else { throw run.failure }
            try paxos.followPlacement(run)
            guard run.plan.set.isSettled else { return nil }
            let responses: PrepareRound = await paxos.prepareRound(
                .none, run.request.limited(read), try paxos.participants(run), run)
            if responses.isUnanimous { return responses }
            stallCount = responses.highest > run.highest ? 0 : stallCount + 1
            (run.highest, run.received, run.isHolding) = (
                max(run.highest, responses.highest), run.rule.received(responses.promised), !isLast
            )
            if stallCount >= TransactionPart.stallLimit, let promised = try await endStalledBallot() { return promised }
            try await paxos.backOff(run)
        }
    }

    /// Reads with a ballot and an empty value, after which the partition is quiet. Younger readers leave that to an older one.
    private func endStalledBallot() async throws -> PrepareRound? {
        guard run.since < paxos.quieting[token] ?? .max else { return nil }
        paxos.quieting[token] = run.since
        defer { if paxos.quieting[token] == run.since { paxos.quieting[token] = nil } }
        guard let promised = try await paxos.prepareOnce(run) else { return nil }
        defer { paxos.release(promised.ballot, run) }
        if promised.unfinished != nil, try await !isClear(promised) { return nil }
        round = promised
        return try await validate() ? promised : nil
    }

    /// Returns whether nothing has been decided in a shared partition since its read.
    func isUnchanged() async throws -> Bool {
        guard let read = round.take() else { return false }
        if !read.ballot.isNone { paxos.release(read.ballot, run) }
        run.isHolding = false
        paxos.view.messages.renewClock()
        guard let current = try await readShared(emptyRead, isLast: true) else { return false }
        return current.latestCommit?.origin == read.latestCommit?.origin
            && versionAtRead?.replicas == run.plan.set.fingerprint
    }

    private func isClear(_ promised: PrepareRound) async throws -> Bool {
        guard let value = promised.unfinished else { return try await !paxos.settleLastDecision(promised, run) }
        if let record = value.transaction {
            try await paxos.resolve(record, of: value, run)
        } else if case let reproposal = value.proposed(with: promised.ballot),
            try await paxos.propose(reproposal, promised, run).isChosen
        {
            await paxos.commitInBackground(reproposal, run)
        }
        return false
    }

    func readMore(_ reads: [PartitionRead]) async throws -> [[MergedPage]] {
        isReadOnce = false
        guard let promised = round, let pages = try await read(reads, first: nil, promised) else {
            throw TransactionAttempt.Overtaken()
        }
        return pages
    }

    private func read(_ reads: [PartitionRead], first: PrepareRound?, _ promised: PrepareRound) async throws
        -> [[MergedPage]]?
    {
        var all: [[MergedPage]] = []
        for read in reads {
            guard let pages = try await paxos.pages(of: read, first: all.isEmpty ? first : nil, promised, run) else {
                return nil
            }
            all.append(pages)
        }
        return all
    }

    /// Returns whether the ballot is still the greatest, so that nothing has been decided since the read.
    func validate() async throws -> Bool {
        guard let promised = round.take() else { return false }
        let emptyProposal: PaxosProposal = PaxosProposal(
            ballot: promised.ballot, ancestors: promised.lineage, mutation: [])
        return try await paxos.propose(emptyProposal, promised, run).isChosen
    }

    func propose(_ effect: PartitionEffect, _ record: TransactionRecord) async -> Vote {
        guard let promised = round.take() else { return .refused(nil) }
        var proposal: PaxosProposal
        do {
            proposal = PaxosProposal(
                ballot: promised.ballot, ancestors: promised.lineage, mutation: try stamped(effect.mutation),
                transaction: record, outcome: effect.outcome)
            proposal.repeatable = partition.repeatable?.record
            try checkSize(of: proposal)
        } catch { return .refused(error) }
        intent = proposal
        do {
            let responses: ProposeRound = try await paxos.propose(proposal, promised, run)
            return responses.isChosen ? .chosen : responses.mayBeAccepted ? .unknown : .refused(nil)
        } catch let failure as CoordinationFailure {
            // These are thrown before anything is sent.
            return .refused(failure)
        } catch {
            return .unknown
        }
    }

    private func stamped(_ mutation: [UInt8]) throws -> [UInt8] {
        if mutation.isEmpty { return mutation }
        let shard: ReplicaShard = paxos.replica.shard
        guard shard.isCurrent(mutation, schemaEpoch: schemaEpoch) else {
            throw CoordinationFailure.writeFailed(
                .compareAndSet, run.request.serial, received: 0, required: run.rule.needed,
                failures: [paxos.view.local: .incompatibleSchema])
        }
        guard let changes = shard.changes, changes.log(of: partition.table) != nil else { return mutation }
        let pending: PendingChange = try changes.stamper.begin(mutation.span.bytes)
        change = pending
        return pending.bytes
    }

    private func checkSize(of proposal: PaxosProposal) throws(StorageError) {
        let byteCount: Int = proposal.encoded.count + partition.key.count + TransactionPart.overheadByteCount
        let limit: Int = paxos.replica.shard.admission.byteLimit
        guard byteCount <= limit else { throw .tooLarge(byteCount: byteCount, limit: limit) }
    }

    /// Whether the partition has not been truncated, dropped or moved since it was read.
    var isUndisturbed: Bool {
        let current: PartitionVersion = PartitionVersion(
            replicas: paxos.replica.placement?.plan(of: partition.table, token)?.set.fingerprint,
            incarnation: paxos.replica.incarnation(of: partition.table),
            truncation: paxos.replica.shard.admission.truncations?.announced(partition.table) ?? 0)
        return versionAtRead == current
    }

    /// Call only after the transaction has committed.
    func commit() async throws {
        if let intent { try await paxos.commit(intent, run) }
    }

    /// Call only after all parts have been committed.
    func announceSettlement() {
        if let intent { paxos.announceSettlement(of: intent.origin, releasing: intent.ballot, run) }
    }

    func end() {
        change.take()?.end()
        if let promised = round.take(), !promised.ballot.isNone { paxos.release(promised.ballot, run) }
        paxos.releaseLastBallot(run)
        run.leave()
    }
}
