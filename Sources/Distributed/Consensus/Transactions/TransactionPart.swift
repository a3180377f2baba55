import Cluster
import Coordination
import DataModel
import Environment
import Storage

/// The coordinator's Paxos state for one partition of a transaction. Its steps take a completion, which may be called before
/// they return. Only a read of several pages needs a task.
///
/// Confined to the partition's loop; `Sendable` is unchecked for that reason.
final class TransactionPart: @unchecked Sendable {
    typealias Completion<Value> = @Sendable (Result<Value, any Error>) -> Void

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

    /// The state of `prepare` at one of its ballots.
    private struct Preparation: Sendable {
        let initialContentionCount: Int
        let completion: Completion<PartitionSnapshot>
        var ballotCount: Int = 0
        var truncation: Int64 = 0
        var incarnation: UInt64 = 0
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
    func lock(_ completion: @escaping Completion<Void>) {
        if run.enterIfFree() { return completion(.success(())) }
        run.queue { completion($0.map { .failure($0) } ?? .success(())) }
    }

    func lockTimedOut() -> CoordinationFailure { run.lockTimedOut() }

    var hasYielded: Bool { run.hasYielded }

    /// Gets promises, finishes any unfinished proposal in the partition, and reads it.
    ///
    /// - Parameter isRetry: makes younger writers of a shared partition wait.
    func prepare(isRetry: Bool, _ completion: @escaping Completion<PartitionSnapshot>) {
        run.isHolding = isRetry
        change.take()?.end()
        round = nil
        prepare(after: Preparation(initialContentionCount: run.contentionCount, completion: completion))
    }

    private func prepare(after earlier: Preparation) {
        var state: Preparation = earlier
        state.ballotCount += 1
        state.truncation = paxos.replica.shard.admission.truncations?.finished(partition.table) ?? 0
        state.incarnation = paxos.replica.incarnation(of: partition.table)
        let resume: Completion<PrepareRound?> = { [self, state] result in
            do { try read(under: try result.get(), state) } catch {
                // `end` releases the ballot.
                if !isShared { round = run.proposer.promises }
                state.completion(.failure(error))
            }
        }
        if isShared { readShared(run.request.read, resume) } else { promises(for: .clear, resume) }
    }

    /// Reports the promises with which a goal was reached, or nil if it needs another ballot.
    private func promises(for goal: Proposer.Goal, _ completion: @escaping Completion<PrepareRound?>) {
        run.pursue(goal) { [self] result in completion(result.map { $0 == .done ? run.proposer.promises : nil }) }
    }

    private func read(under promised: PrepareRound?, _ state: Preparation) throws {
        guard let promised else {
            isShared = false
            return prepare(after: state)
        }
        round = promised
        var first: PartitionPages = PartitionPages(partition.reads[0])
        try first.add(promised)
        if first.next == nil, partition.reads.count == 1 { return finishPreparing([first.pages], promised, state) }
        paxos.host.background.run("read for a transaction", on: paxos.loop) { [self, first] in
            do {
                let reads: [PartitionPages] = [first] + partition.reads.dropFirst().map(PartitionPages.init)
                if let pages = try await read(reads, promised) { return finishPreparing(pages, promised, state) }
                run.isHolding = isShared
                prepare(after: state)
            } catch { state.completion(.failure(error)) }
        }
    }

    private func finishPreparing(_ pages: [[MergedPage]], _ promised: PrepareRound, _ state: Preparation) {
        versionAtRead = PartitionVersion(
            replicas: run.plan.set.fingerprint, incarnation: state.incarnation, truncation: state.truncation)
        let participant: TransactionRecord.Participant = TransactionRecord.Participant(
            table: partition.table, incarnation: state.incarnation, key: partition.key, origin: promised.ballot)
        isReadOnce =
            isShared && promised.ballot.isNone && !run.isHolding && pages.joined().count == 1
            && promised.unanimousPage != nil
        if !isShared || run.isHolding { renewPriority() }
        let wasContended: Bool =
            !isShared && (state.ballotCount > 1 || run.contentionCount > state.initialContentionCount)
        state.completion(
            .success(
                PartitionSnapshot(
                    pages: pages, outcome: promised.latestCommit?.outcome, participant: participant,
                    wasContended: wasContended)))
    }

    /// Repeats the ballot while other parts are being read, or the replicas would let younger requests overtake it.
    private func renewPriority() {
        renewal = paxos.loop.schedule(after: run.roundTime.renewalInterval) { [self] in
            guard let promised = round else { return }
            renewPriority()
            paxos.prepareRound(isShared ? .none : promised.ballot, run.request.emptyRead, promised.asked, run) { _ in }
        }
    }

    /// Reads at a moment when nothing is being decided. Reports nil if the partition has begun to move.
    ///
    /// - Parameter isLast: whether the read ends the part's priority, instead of taking it when it meets a writer.
    private func readShared(
        _ read: PageRequest, isLast: Bool = false, stallCount: Int = 0,
        _ completion: @escaping Completion<PrepareRound?>
    ) {
        let targets: UInt64
        do {
            guard run.remainingTime > .zero else { throw run.failure }
            try paxos.followPlacement(run)
            guard run.plan.set.isSettled else { return completion(.success(nil)) }
            targets = try paxos.participants(run)
        } catch { return completion(.failure(error)) }
        paxos.prepareRound(.none, run.request.limited(read), targets, run) { [self] responses in
            if responses.isUnanimous { return completion(.success(responses)) }
            let stalls: Int = responses.highest > run.highest ? 0 : stallCount + 1
            (run.highest, run.received, run.isHolding) = (
                max(run.highest, responses.highest), run.rule.received(responses.promised), !isLast
            )
            let retry: @Sendable () -> Void = { [self] in
                run.backOff { [self] in readShared(read, isLast: isLast, stallCount: stalls, completion) }
            }
            guard stalls >= TransactionPart.stallLimit else { return retry() }
            endStalledBallot { if case .success(nil) = $0 { retry() } else { completion($0) } }
        }
    }

    /// Reads with a ballot and an empty value, after which the partition is quiet. Younger readers leave that to an older one.
    private func endStalledBallot(_ completion: @escaping Completion<PrepareRound?>) {
        guard run.since < paxos.quieting[token] ?? .max else { return completion(.success(nil)) }
        paxos.quieting[token] = run.since
        promises(for: .quiet) { [self] result in
            if let ballot = run.proposer.promises?.ballot { paxos.release(ballot, run) }
            if paxos.quieting[token] == run.since { paxos.quieting[token] = nil }
            completion(result)
        }
    }

    /// Reports whether nothing has been decided in a shared partition since its read.
    func checkUnchanged(_ completion: @escaping Completion<Bool>) {
        guard let read = round.take() else { return completion(.success(false)) }
        if !read.ballot.isNone { paxos.release(read.ballot, run) }
        run.isHolding = false
        paxos.view.messages.renewClock()
        readShared(run.request.emptyRead, isLast: true) { [self, origin = read.latestCommit?.origin] result in
            completion(
                result.map { (current: PrepareRound?) in
                    current != nil && current?.latestCommit?.origin == origin
                        && versionAtRead?.replicas == run.plan.set.fingerprint
                })
        }
    }

    func readMore(_ reads: [PartitionRead]) async throws -> [[MergedPage]] {
        isReadOnce = false
        guard let promised = round, let pages = try await read(reads.map(PartitionPages.init), promised) else {
            throw TransactionAttempt.Overtaken()
        }
        return pages
    }

    private func read(_ reads: [PartitionPages], _ promised: PrepareRound) async throws -> [[MergedPage]]? {
        var all: [[MergedPage]] = []
        for read in reads {
            guard let pages = try await paxos.pages(continuing: read, promised, run) else { return nil }
            all.append(pages)
        }
        return all
    }

    /// Reports whether the ballot is still the greatest, so that nothing has been decided since the read.
    func validate(_ completion: @escaping Completion<Bool>) {
        guard let promised = round.take() else { return completion(.success(false)) }
        let empty: PaxosProposal = PaxosProposal(ballot: promised.ballot, ancestors: promised.lineage, mutation: [])
        run.pursue(.propose(empty)) { completion($0.map { $0 == .done }) }
    }

    func propose(_ effect: PartitionEffect, _ record: TransactionRecord, _ completion: @escaping Completion<Vote>) {
        guard let promised = round.take() else { return completion(.success(.refused(nil))) }
        let proposal: PaxosProposal
        do {
            proposal = PaxosProposal(
                ballot: promised.ballot, ancestors: promised.lineage, mutation: try stamped(effect.mutation),
                transaction: record, outcome: effect.outcome, repeatable: partition.repeatable?.record)
            try checkSize(of: proposal)
        } catch { return completion(.success(.refused(error))) }
        intent = proposal
        run.pursue(.propose(proposal)) { result in
            let vote: Vote =
                switch result {
                case .success(.overtaken(let mayBeAccepted)): mayBeAccepted ? .unknown : .refused(nil)
                case .success: .chosen
                // A `CoordinationFailure` is thrown before anything is sent.
                case .failure(let error): error is CoordinationFailure ? .refused(error) : .unknown
                }
            completion(.success(vote))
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
        let byteCount: Int = proposal.encodedByteCount + partition.key.count + TransactionPart.overheadByteCount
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
    func commit(_ completion: @escaping Completion<Void>) {
        guard let intent else { return completion(.success(())) }
        run.pursue(.commit(intent)) { completion($0.map { _ in }) }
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
