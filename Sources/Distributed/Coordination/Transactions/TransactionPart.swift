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

    /// A shared partition is being written, or has changed since it was read.
    struct Disturbed: Error {}

    /// What must remain unchanged for the partition's decision history to show the outcome of an intent.
    private struct PartitionVersion: Equatable {
        let replicas: UInt64?
        let incarnation: UInt64
        let truncation: Int64
    }

    let token: Token
    let localDatacenter: String
    /// Whether it is read without a ballot, a lock or an intent.
    let isShared: Bool
    private(set) var isDisturbed: Bool = false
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

    /// Half the time for which a replica gives a promised ballot priority.
    private static let renewalInterval: Duration = .milliseconds(100)
    /// What the Paxos state adds to a proposal in the commit log, besides its key.
    private static let overheadByteCount: Int = 1_024

    /// - Throws: `.unavailable` if too few replicas are up.
    init(
        _ partition: TransactionRequest.Partition, of request: TransactionRequest, since: Int64, deadline: UInt64,
        mayShare: Bool, _ paxos: PaxosCoordinator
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
            mayShare && partition.isReadOnly && plan.set.isSettled && paxos.view.messages.formats >= .wholeTransactions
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
    func prepare() async throws -> PartitionSnapshot {
        change.take()?.end()
        round = nil
        let initialContentionCount: Int = run.contentionCount
        var ballotCount: Int = 0
        while true {
            ballotCount += 1
            let shard: ReplicaShard = paxos.replica.shard
            let truncation: Int64 = shard.admission.truncations?.finished(partition.table) ?? 0
            let incarnation: UInt64 = paxos.replica.incarnation(of: partition.table)
            let promised: PrepareRound =
                isShared ? try await readQuietly(run.request.read) : try await paxos.prepareUntilPromised(run)
            round = promised
            guard try await isClear(promised), let pages = try await read(partition.reads, first: promised, promised)
            else { continue }
            versionAtRead = PartitionVersion(
                replicas: run.plan.set.fingerprint, incarnation: incarnation, truncation: truncation)
            let participant: TransactionRecord.Participant = TransactionRecord.Participant(
                table: partition.table, incarnation: incarnation, key: partition.key, origin: promised.ballot)
            if !isShared { renewPriority(promised) }
            return PartitionSnapshot(
                pages: pages, outcome: promised.latestCommit?.outcome, participant: participant,
                wasContended: ballotCount > 1 || run.contentionCount > initialContentionCount)
        }
    }

    /// Repeats the ballot while other parts are being read, or the replicas would let younger requests overtake it.
    private func renewPriority(_ promised: PrepareRound) {
        renewal = paxos.loop.schedule(after: TransactionPart.renewalInterval) { [self] in
            renewPriority(promised)
            paxos.host.background.run("keep a transaction's turn", on: paxos.loop) { [self] in
                guard round?.ballot == promised.ballot else { return }
                _ = await paxos.prepareRound(promised.ballot, emptyRead, promised.asked, run)
            }
        }
    }

    private var emptyRead: PageRequest {
        var read: PageRequest = run.request.read
        read.command.slices = []
        return read
    }

    private func readQuietly(_ read: PageRequest) async throws -> PrepareRound {
        guard run.remainingTime(paxos.host.time) > .zero else { throw run.failure }
        let responses: PrepareRound = await paxos.prepareRound(
            .none, run.request.limited(read), try paxos.participants(run), run)
        run.highest = max(run.highest, responses.highest)
        run.received = run.rule.received(responses.promised)
        isDisturbed = !responses.isUnanimous
        if isDisturbed { throw Disturbed() }
        return responses
    }

    /// Checks that nothing has been decided in a shared partition since its read, or is being decided.
    func confirmUnchanged() async throws {
        paxos.view.messages.renewClock()
        let current: PrepareRound = try await readQuietly(emptyRead)
        guard let read = round.take(), read.latestCommit?.origin == current.latestCommit?.origin else {
            throw Disturbed()
        }
    }

    /// Waits briefly for the writer of a shared partition. If the partition stays unquiet, an empty value ends its last ballot.
    func makeQuiet() async throws {
        defer { run.leave() }
        for attempt in 0..<4 {
            if attempt == 3 { try await lock() } else if attempt > 0 { try await paxos.backOff(run) }
            do {
                _ = try await readQuietly(emptyRead)
                return
            } catch is Disturbed { continue }
        }
        repeat { round = try await paxos.prepareUntilPromised(run) } while try await !isClear(round)
        _ = try await validate()
    }

    private func isClear(_ promised: PrepareRound?) async throws -> Bool {
        guard let promised, !promised.ballot.isNone else { return true }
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
                if isShared { throw Disturbed() }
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
        run.leave()
    }
}
