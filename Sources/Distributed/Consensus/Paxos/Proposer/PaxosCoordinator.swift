import Cluster
package import Coordination
import DataModel
package import Environment
import Primitives
import Storage

/// The Paxos proposer for the partitions of one shard. It decides one value at a time per partition, which makes a read
/// and the write that depends on it atomic with respect to other lightweight transactions.
///
///     request ─▶ PaxosOperation ─▶ PaxosRun ◀─▶ Proposer
///                                     └─▶ messages ─▶ AcceptorStep on each replica
///
/// A replica accepts a value only after it has recorded the previous decision, whose rows have reached a quorum by then
/// (`catchUp`). The last decision is therefore always visible.
///
/// Local requests for one partition run oldest first, and those that wait share a round (`SharedRound`). Contention between
/// nodes is resolved by random backoff and by priority for the request that has waited longest (`ProposerPriority`).
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
package final class PaxosCoordinator: @unchecked Sendable {
    let view: ClusterView
    let replica: PaxosReplica
    let hints: any HintSink
    let host: Host
    let loop: any Loop
    let locks = PartitionLocks()
    /// For each shared partition in which readers are taking a ballot, the start of the oldest.
    var quieting: [Token: Int64] = [:]
    private var seniority: RetrySeniority = RetrySeniority()
    /// Bound by the resolver, which owns the coordinators of all shards. Returns nil once that has been released.
    var resolver: LateBinding<() -> TransactionResolver?> = LateBinding()

    /// The maximum number of bytes read from a partition for one decision.
    static let readByteLimit = 256 << 20

    package init(view: ClusterView, replica: PaxosReplica, hints: any HintSink, host: Host, loop: any Loop) {
        self.view = view
        self.replica = replica
        self.hints = hints
        self.host = host
        self.loop = loop
    }

    /// Sets how long this shard keeps the IDs of transactions; zero for the grace period of each table.
    package func keepOutcomes(for duration: Duration) {
        replica.outcomeRetentionSeconds = duration > .zero ? Int(clamping: duration.components.seconds) : nil
    }

    /// Atomically reads a partition and writes the mutation that `caller` derives from it. The caller may get its answer
    /// before this returns.
    package func decide(_ request: PaxosRequest, for caller: any PaxosCaller) {
        PaxosOperation(makeRun(request, isRead: false), caller).start()
    }

    /// The same for a task. `body` is `PaxosCaller.choose`, and the errors are those of `PaxosCaller.failed`.
    package func decide<Result>(
        _ request: PaxosRequest, _ body: @escaping ([MergedPage], Ballot) throws -> PaxosChoice<Result>
    ) async throws -> Result {
        let caller: AwaitedCaller<Result> = AwaitedCaller(body)
        decide(request, for: caller)
        return try await caller.value()
    }

    /// - Throws: `.unavailable` if too few replicas are up to write a decision.
    func checkCommitLevel(of request: PaxosRequest) throws(CoordinationFailure) {
        let rule: ConsistencyRequirement = request.plan.writeRule(request.commit)
        let alive: UInt64 = request.plan.writable(view.liveness)
        if request.commit != .any, let shortage = rule.shortage(alive: alive) {
            throw CoordinationFailure.unavailable(
                request.commit, required: shortage.required, alive: shortage.alive)
        }
    }

    /// Performs a serial read of one page. The page reflects all earlier decisions, and no earlier proposal can be
    /// decided afterward.
    ///
    /// - Throws: `CoordinationFailure`.
    package func read(_ request: PaxosRequest) async throws -> MergedPage {
        let caller: AwaitedCaller<MergedPage> = AwaitedCaller { pages, _ in
            PaxosChoice(mutation: nil, result: pages.first ?? MergedPage(pages: [], covered: nil))
        }
        PaxosOperation(makeRun(request, isRead: true), caller).start()
        return try await caller.value()
    }

    private func makeRun(_ request: PaxosRequest, isRead: Bool) -> PaxosRun {
        loop.mustBeCurrent()
        let deadline: UInt64 = request.timeouts.contentionDeadline(host.time)
        let inherited: Int64? =
            seniority.isEmpty ? nil : seniority.removeOldest(for: [request.token], now: host.time.monotonicNanoseconds)
        return PaxosRun(request, isRead: isRead, since: inherited ?? view.clock.next(), deadline: deadline, self)
    }

    /// Lets the replicas forget a request that has failed, and its retry inherit its age.
    func recordFailure(_ error: any Error, of run: PaxosRun) {
        releaseLastBallot(run)
        guard error is CoordinationFailure, run.hasYielded else { return }
        seniority.keep(run.since, for: [run.request.token], now: host.time.monotonicNanoseconds)
    }

    /// Reads the remaining pages under a ballot that a quorum has promised. Returns nil if a new ballot is needed.
    func pages(continuing begun: PartitionPages, _ round: PrepareRound, _ run: PaxosRun) async throws -> [MergedPage]? {
        var progress: PartitionPages = begun
        while let request = progress.next {
            let responses: PrepareRound?
            if let memory = run.request.memory {
                responses = try await memory.fetch(
                    request, of: progress.read, after: progress.byteCount, until: run.deadlineNanoseconds
                ) { try await readNextPage($0, round, run) }
            } else {
                responses = try await readNextPage(request, round, run)
            }
            guard let responses else { return nil }
            try progress.add(responses)
        }
        return progress.pages
    }

    /// Reads a further page. The last commit may not have reached any replica of a different quorum. In that case the
    /// quorum that promised is queried.
    private func readNextPage(_ request: PageRequest, _ round: PrepareRound, _ run: PaxosRun) async throws
        -> PrepareRound?
    {
        for targets in [UInt64.max, round.promised] {
            let next: PrepareRound = await prepareRound(round.ballot, request, try participants(run) & targets, run)
            run.highest = max(run.highest, next.highest)
            guard next.isPromised else { break }
            if next.latestCommit?.origin == round.latestCommit?.origin { return next }
        }
        try await run.backOff()
        return nil
    }
}

extension MergedPage {
    var byteCount: Int { pages.reduce(0) { $0 + $1.fragments.count } }
}
