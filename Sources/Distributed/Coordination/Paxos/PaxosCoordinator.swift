import Cluster
import DataModel
package import Environment
import Primitives
import Storage

/// The Paxos proposer for the partitions of one shard. It decides one value at a time per partition, which makes a read
/// and the write that depends on it atomic with respect to other lightweight transactions.
///
///     prepare ─▶ promises, with the last decision, any unfinished proposal, and the rows read
///                 ├─▶ unfinished proposal ─▶ propose it again ─▶ decided ─▶ a new ballot
///                 └─▶ the caller's choice ─▶ propose, with the last decision attached ─▶ decided ─▶ commit
///
/// A replica accepts a value only after it has recorded the previous decision, whose rows have reached a quorum by then
/// (`catchUp`). The last decision is therefore always visible. A request that is unsure whether its value was accepted
/// continues until it finds out, or reports an unknown outcome. It never reports a value as not written while it still
/// can be.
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
    private static let laterPageRowLimit: Int = 5_000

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

    /// Atomically reads a partition and writes the mutation that `body` derives from it.
    ///
    /// `body` receives all pages of the read, and the ballot. The ballot orders decisions but is not a write timestamp:
    /// the mutation must be newer than the data read (`StoredTimes`). `body` may be called several times; only its last
    /// choice counts.
    ///
    /// - Throws: what `body` throws, or `CoordinationFailure`: `.unavailable`, `.contended` or
    ///   `.writeTimedOut(.compareAndSet, …)` if nothing was written; `.outcomeUnknown`; `.writeTimedOut(.simple, …)` if
    ///   the value was decided and will reach all replicas, but has not yet.
    package func decide<Result>(
        _ request: PaxosRequest, _ body: @escaping ([MergedPage], Ballot) throws -> PaxosChoice<Result>
    ) async throws -> Result {
        try checkCommitLevel(of: request)
        return try await execute(request, isRead: false, body)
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
        try await execute(request, isRead: true) { pages, _ in
            PaxosChoice(mutation: nil, result: pages.first ?? MergedPage(pages: [], covered: nil))
        }
    }

    private func execute<Result>(
        _ request: PaxosRequest, isRead: Bool, _ body: @escaping ([MergedPage], Ballot) throws -> PaxosChoice<Result>
    ) async throws -> Result {
        loop.mustBeCurrent()
        let deadline: UInt64 = request.timeouts.contentionDeadline(host.time)
        let inherited: Int64? =
            seniority.isEmpty ? nil : seniority.removeOldest(for: [request.token], now: host.time.monotonicNanoseconds)
        let run = PaxosRun(request, isRead: isRead, since: inherited ?? view.clock.next(), deadline: deadline, self)
        do {
            return try await execute(run, body)
        } catch {
            releaseLastBallot(run)
            if error is CoordinationFailure, run.hasYielded {
                seniority.keep(run.since, for: [request.token], now: host.time.monotonicNanoseconds)
            }
            throw error
        }
    }

    private func execute<Result>(
        _ run: PaxosRun, _ body: @escaping ([MergedPage], Ballot) throws -> PaxosChoice<Result>
    )
        async throws -> Result
    {
        _ = try participants(run)
        if mayReadQuietly(run), let page = try await readQuietly(run) { return try body([page], .none).result }
        let hasToWait: Bool = locks.isHeld(run.request.token)
        if hasToWait, run.trace == nil, mayShare(run), let result = try await waitAsGuest(run, body) { return result }
        if !run.holdsLock { try await run.enter(host.time, on: loop) }
        defer { run.leave() }
        // Try again without a ballot. Otherwise each read's ballot would force the next reads to use one too.
        if hasToWait, mayReadQuietly(run), let page = try await readQuietly(run) {
            return try body([page], .none).result
        }
        if run.plan.isLocalOnly, let result = try await decideAsSoleReplica(run, body) { return result }
        while true {
            do {
                let result: Result = try await runRounds(run, body)
                run.shared?.succeed()
                return result
            } catch {
                guard run.shared.take()?.fail(run) == true, error is CoordinationFailure else {
                    throw error
                }
                run.attempts = []
                if !run.holdsLock { try await run.enter(host.time, on: loop) }
            }
        }
    }

    private func runRounds<Result>(_ run: PaxosRun, _ body: ([MergedPage], Ballot) throws -> PaxosChoice<Result>)
        async throws -> Result
    {
        var results: [Ballot: Result] = [:]
        while true {
            takeGuests(run)
            let round: PrepareRound = try await prepareUntilPromised(run)
            switch round.step(attempts: run.attempts.map(\.origin)) {
            case .applied(let origin):
                reached(.paxosFindsOwnDecision)
                run.shared?.recordDecision(origin)
                if let result = try await completeDecided(results[origin], origin, round, run) { return result }
            case .outcomeUnknown:
                reached(.paxosOutcomeUnknown)
                throw run.failure
            case .finish(let value):
                if let record = value.transaction {
                    try await resolve(record, of: value, run)
                    continue
                }
                if let result = try await finish(value, results[value.origin], round, run) { return result }
            case .propose:
                if !run.isRead, try await settleLastDecision(round, run) { continue }
                guard let choice = try await choose(round, run, body) else { continue }
                results[round.ballot] = choice.result
                if try await propose(choice.mutation ?? [], round, run) { return choice.result }
            }
        }
    }

    /// Completes a request that finds one of its earlier proposals already decided.
    private func completeDecided<Result>(
        _ result: Result?, _ origin: Ballot, _ round: PrepareRound, _ run: PaxosRun
    ) async throws -> Result? {
        // The commit has an earlier ballot, so it does not end the priority of this one.
        release(round.ballot, run)
        if let decision = round.latestCommit, decision.origin == origin, !decision.isEmpty {
            try await commitOwn(decision, run)
        } else if let own = run.attempts.first(where: { $0.origin == origin }) {
            // Only a serial quorum is known to have its rows, which may not meet the request's level.
            try await commitOwn(own, run)
        }
        return result
    }

    /// Proposes an unfinished value again. It may be one of this request's own values.
    private func finish<Result>(
        _ value: PaxosProposal, _ result: Result?, _ round: PrepareRound, _ run: PaxosRun
    ) async throws -> Result? {
        run.trace?.add("Finishing incomplete Paxos round with ballot \(value.ballot.uuid)")
        reached(.paxosFinishesProposal)
        invariant(value.ballot <= round.ballot, "a promiser has accepted no higher ballot")
        let reproposal: PaxosProposal = value.proposed(with: round.ballot)
        guard try await propose(reproposal, round, run).isChosen else { return nil }
        if let result {
            run.shared?.recordDecision(value.origin)
            try await commitOwn(reproposal, run)
            return result
        }
        await commitInBackground(reproposal, run)
        return nil
    }

    /// Reads the partition and calls `body` to choose the write. Returns nil if a new ballot is needed.
    private func choose<Result>(
        _ round: PrepareRound, _ run: PaxosRun, _ body: ([MergedPage], Ballot) throws -> PaxosChoice<Result>
    ) async throws -> PaxosChoice<Result>? {
        run.trace?.add(run.isRead ? "Reading the committed rows" : "Reading existing values for CAS precondition")
        let isOnePage: Bool = run.isRead || run.request.isOnePage
        let read: PartitionRead = PartitionRead(run.request.read) { _ in isOnePage }
        guard let pages = try await pages(of: read, first: round, round, run) else { return nil }
        do {
            let choice: PaxosChoice<Result> = try body(pages, round.ballot)
            guard let shared = run.shared else { return choice }
            let value: [UInt8] = shared.value(
                after: choice.mutation ?? [], pages, round.ballot, byteLimit: replica.shard.admission.byteLimit)
            return PaxosChoice(mutation: value, result: choice.result)
        } catch {
            release(round.ballot, run)
            throw run.attempts.isEmpty ? error : run.failure
        }
    }

    /// Proposes a new value. Returns false if a new ballot is needed.
    private func propose(_ mutation: [UInt8], _ round: PrepareRound, _ run: PaxosRun) async throws -> Bool {
        var proposal = PaxosProposal(ballot: round.ballot, ancestors: round.lineage, mutation: mutation)
        proposal.repeatable = run.request.repeatable?.record
        if mutation.isEmpty, try await endWithoutWaiting(proposal, round, run) {
            run.shared?.recordDecision(round.ballot)
            return true
        }
        let responses: ProposeRound = try await propose(proposal, round, run)
        guard responses.isChosen else {
            if !responses.mayBeAccepted { run.shared?.recordRefusal(round.ballot) }
            if !mutation.isEmpty, responses.mayBeAccepted { run.attempts.append(proposal) }
            if run.shared?.hasOpenWrites == true { run.extendForGuests(host.time) }
            return false
        }
        // Earlier proposals with lower ballots can no longer be decided.
        run.attempts = []
        run.shared?.recordDecision(round.ballot)
        if !mutation.isEmpty { try await commitOwn(proposal, run) }
        return true
    }

    /// Ends a ballot that writes nothing, if the promises show that no earlier value can be decided any more.
    private func endWithoutWaiting(_ empty: PaxosProposal, _ round: PrepareRound, _ run: PaxosRun) async throws -> Bool
    {
        // A read waits for its empty value, after which the reads behind it need no ballot.
        if mayReadQuietly(run) || !run.isRead && mayShowCommitTime(round, run) { return false }
        let reportsQuiet: Bool = view.messages.formats >= .distantRounds && run.plan.set.isSettled
        guard round.isClean || reportsQuiet && round.wasQuiet && run.attempts.isEmpty else { return false }
        // The empty value makes the partition quiet again for the next request.
        if reportsQuiet, !run.isRead, (try? await send(empty, round, run)) != nil { return true }
        release(round.ballot, run)
        return true
    }

    /// Whether a result may depend on a time that the replicas have not seen. They must then accept the empty value first:
    ///
    /// 1. A lease expires by this node's clock after the prepare, so a condition on it fails.
    /// 2. The client asks a node whose clock is behind, and whose quorum has only seen the time of that prepare.
    /// 3. The lease would be alive again.
    private func mayShowCommitTime(_ round: PrepareRound, _ run: PaxosRun) -> Bool {
        if run.request.usesCommitTime { return true }
        guard view.clock.data.current / 1_000_000 != run.request.read.nowSeconds else { return false }
        let page: MergedPage = MergedPage(pages: round.pages(of: .max), covered: nil)
        return page.pages.contains { $0.covered != nil } || (try? StoredTimes([page]))?.hasExpiringCells ?? true
    }

    /// Reads under a ballot that a quorum has promised. Returns nil if a new ballot is needed.
    ///
    /// - Parameter first: the responses that contain the first page, if it came with the promises.
    func pages(of read: PartitionRead, first: PrepareRound?, _ round: PrepareRound, _ run: PaxosRun) async throws
        -> [MergedPage]?
    {
        var (request, next): (PageRequest, PrepareRound?) = (read.firstPage, first)
        var (merged, byteCount): ([MergedPage], Int) = ([], 0)
        while true {
            if next == nil, let memory = run.request.memory {
                next = try await memory.fetch(request, of: read, after: byteCount, until: run.deadlineNanoseconds) {
                    try await readNextPage($0, round, run)
                }
            } else if next == nil {
                next = try await readNextPage(request, round, run)
            }
            guard let responses = next.take() else { return nil }
            let page: MergedPage = PaxosCoordinator.merge(responses.pages, isReversed: request.command.isReversed)
            merged.append(page)
            byteCount += page.byteCount
            guard byteCount <= PaxosCoordinator.readByteLimit || !read.keepsPages else {
                throw CoordinationFailure.overloaded
            }
            let isEnough: Bool = try read.isEnough(merged)
            if !read.keepsPages { merged = [] }
            guard !isEnough, let mark = page.covered, mark.clustering != nil else { return merged }
            request.command = request.command.after(mark)
            request.rowLimit = max(request.rowLimit, PaxosCoordinator.laterPageRowLimit)
        }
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
        try await backOff(run)
        return nil
    }

    private static func merge(_ pages: [Int: ReadPage], isReversed: Bool) -> MergedPage {
        let all: [ReadPage] = pages.sorted { $0.key < $1.key }.map(\.value)
        // Digests omit tombstones that are past their grace period, but a decision has to be later than those too.
        if let first = all.first, all.allSatisfy({ $0.fragments == first.fragments && $0.covered == first.covered }) {
            return MergedPage(pages: [first], covered: first.covered)
        }
        return MergedPage(pages: all, covered: .earliest(all.map(\.covered), isReversed: isReversed))
    }
}

extension MergedPage {
    var byteCount: Int { pages.reduce(0) { $0 + $1.fragments.count } }
}
