import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Performs the actions of a request's `Proposer`. They run inline or on responses. Only recovery needs a task: the
/// resolution of a transaction, a copy of missed rows, the check of a late commit, and the further pages of a long read.
extension PaxosRun {
    /// Pursues a goal. The run must not have another one.
    ///
    /// - Parameter completion: may be called before this returns.
    func pursue(_ goal: Proposer.Goal, _ completion: @escaping (Result<Proposer.Outcome, any Error>) -> Void) {
        paxos.loop.mustBeCurrent()
        invariant(self.completion == nil, "a run has one goal at a time")
        self.completion = completion
        advance { try perform(proposer.begin(goal)) }
    }

    /// The same for a task.
    @discardableResult
    func pursue(_ goal: Proposer.Goal) async throws -> Proposer.Outcome {
        let ended: Awaited<Result<Proposer.Outcome, any Error>> = Awaited()
        pursue(goal) { ended.finish($0) }
        return try await ended.wait().get()
    }

    /// Gives events to the proposer until an action has to wait, which its function shows by returning nil.
    private func advance(_ first: () throws -> Proposer.Event?) {
        do {
            var next: Proposer.Event? = try first()
            while let event = next.take() { next = try perform(proposer.handle(event)) }
        } catch { completion.take()?(.failure(error)) }
    }

    /// Continues an action in a task.
    private func wait(_ name: StaticString, for work: @escaping @Sendable () async throws -> Proposer.Event?)
        -> Proposer.Event?
    {
        paxos.host.background.run(name, on: paxos.loop) { [self] in
            let result: Result<Proposer.Event?, any Error>
            do { result = .success(try await work()) } catch { result = .failure(error) }
            advance { try result.get() }
        }
        return nil
    }

    private func perform(_ action: consuming Proposer.Action) throws -> Proposer.Event? {
        switch consume action {
        case .prepare: return try prepare()
        case .pause(let isContended): return pause(isContended: isContended)
        case .resolve(let intent): return resolve(intent)
        case .evaluate: return try read()
        case .propose(let value): return try propose(value)
        case .conclude(let empty): return conclude(with: empty)
        case .commit(let value, let ownership): return try commit(value, ownership)
        case .fail(let failures): throw failures.isEmpty ? failure : failure(failures)
        case .end(let outcome):
            completion.take()?(.success(outcome))
            return nil
        }
    }

    private func pause(isContended: Bool) -> Proposer.Event? {
        _ = paxos.loop.schedule(after: nextPause(isContended: isContended)) { [self] in advance { .resumed } }
        return nil
    }

    private func resolve(_ intent: PaxosProposal) -> Proposer.Event? {
        wait("resolve a transaction") { [self] in
            try await paxos.resolve(intent, self) ? .settled(intent.origin) : pause(isContended: true)
        }
    }

    // MARK: Prepare

    private func prepare() throws -> Proposer.Event? {
        if caller != nil { takeGuests() }
        let limit: Duration = remainingTime
        guard limit > .zero else { throw failure }
        try paxos.followPlacement(self)
        let (ballot, targets): (Ballot, UInt64) = (paxos.nextBallot(self), try paxos.participants(self))
        let collector: PrepareCollector = paxos.sendPrepare(
            ballot, request.limited(request.read), to: targets, within: limit, self)
        preparing = collector
        return collector.notify(within: limit) { [self] in advance { prepared(within: limit) } }
            ? nil : prepared(within: limit)
    }

    private func prepared(within limit: Duration) -> Proposer.Event? {
        guard let round = preparing.take()?.round else { return nil }
        highest = max(highest, round.highest)
        lastingBallot = roundTime.isShort ? nil : round.ballot
        if round.isPromised {
            beginTurn()
            request.repeatable?.noteFirstTimestamp(round.firstTimestamp)
            truncation = paxos.view.messages.checksWrites ? round.truncation : nil
        } else {
            received = rule.received(round.promised)
            if round.hasMetOlderRequest { hasYielded = true }
            let milliseconds: UInt16 = UInt16(clamping: (limit - remainingTime).clampedNanoseconds / 1_000_000)
            if milliseconds > 0 { lostRound = RoundTime(milliseconds: milliseconds) }
        }
        return .prepared(round)
    }

    private var promises: PrepareRound {
        guard let round = proposer.promises else { preconditionFailure("this action follows a quorum's promises") }
        return round
    }

    // MARK: Evaluate

    private func read() throws -> Proposer.Event? {
        trace?.add(isRead ? "Reading the committed rows" : "Reading existing values for CAS precondition")
        let round: PrepareRound = promises
        let page: MergedPage = round.mergedPage(isReversed: request.read.command.isReversed)
        readers?.prepare(round.ballot, to: round.asked, self)
        // If the replicas differ in these rows, they probably differ in those of the guests too.
        if page.pages.count > 1,
            readers?.notify(for: self, { [self] in advance { try evaluate([page], round) } }) == true
        {
            return nil
        }
        if needsOnePage || page.covered?.clustering == nil { return try evaluate([page], round) }
        return wait("read for a Paxos round") { [self] in
            var begun: PartitionPages = PartitionPages(PartitionRead(request.read) { _ in false })
            try begun.add(round)
            guard let pages = try await paxos.pages(continuing: begun, round, self) else { return .resumed }
            return try evaluate(pages, round)
        }
    }

    private func evaluate(_ pages: [MergedPage], _ round: PrepareRound) throws -> Proposer.Event {
        var mutation: [UInt8]
        do { mutation = try caller?.choose(pages, under: round.ballot, tie: round.ballot.tie) ?? [] } catch {
            paxos.release(round.ballot, self)
            throw attempts.isEmpty ? error : failure
        }
        readers?.noteProposal()
        if let shared {
            mutation = shared.value(
                after: mutation, pages, round.ballot, byteLimit: paxos.replica.shard.admission.byteLimit)
        }
        let value: PaxosProposal = PaxosProposal(
            ballot: round.ballot, ancestors: round.lineage, mutation: mutation, repeatable: request.repeatable?.record)
        return .evaluated(value, mutation.isEmpty ? earlyEnd(round) : .never)
    }

    private func earlyEnd(_ round: PrepareRound) -> Proposer.EarlyEnd {
        // A read waits for its empty value, after which the reads behind it need no ballot.
        if mayReadQuietly || !isRead && mayShowCommitTime(round) { return .never }
        return paxos.view.messages.formats >= .distantRounds && plan.set.isSettled ? .ifQuiet : .ifClean
    }

    /// Whether a result may depend on a time that the replicas have not seen. They must then accept the empty value first:
    ///
    /// 1. A lease expires by this node's clock after the prepare, so a condition on it fails.
    /// 2. The client asks a node whose clock is behind, and whose quorum has only seen the time of that prepare.
    /// 3. The lease would be alive again.
    private func mayShowCommitTime(_ round: PrepareRound) -> Bool {
        if request.usesCommitTime { return true }
        guard paxos.view.clock.data.current / 1_000_000 != request.read.nowSeconds else { return false }
        let page: MergedPage = MergedPage(pages: round.pages(), covered: nil)
        return page.pages.contains { $0.covered != nil } || (try? StoredTimes([page]))?.hasExpiringCells ?? true
    }

    // MARK: Propose

    /// Calls `send` once a quorum has the rows of the last decision, or will get them with the proposal.
    private func afterCatchUp(
        _ value: PaxosProposal?,
        _ send: @escaping @Sendable (PaxosRun, PaxosProposal?, CatchUp) throws -> Proposer.Event?
    ) throws -> Proposer.Event? {
        if let known = paxos.catchUpWithoutWaiting(promises, self) { return try send(self, value, known) }
        return wait("catch up with a decision") { [self] in
            try send(self, value, try await paxos.catchUp(promises, self))
        }
    }

    private func propose(_ value: PaxosProposal) throws -> Proposer.Event? {
        if let trace, caller != nil, let found = promises.unfinished, found.origin == value.origin {
            trace.add("Finishing incomplete Paxos round with ballot \(found.ballot.uuid)")
        }
        return try afterCatchUp(value) { run, value, catchUp in
            guard let value, case .attach(let last) = catchUp else {
                return run.proposed(ProposeRound(run.rule, asked: 0))
            }
            let collector: ProposeCollector = try run.paxos.sendProposal(value, run.promises, attaching: last, run)
            run.proposing = collector
            let isWaiting: Bool = collector.notify(within: run.request.timeouts.write) {
                run.advance { run.proposed() }
            }
            return isWaiting ? nil : run.proposed()
        }
    }

    private func proposed() -> Proposer.Event? {
        guard let round = proposing.take()?.round else { return nil }
        received = rule.received(round.accepted)
        highest = max(highest, round.highest)
        if round.isBackedUp { isBackedUp = true }
        return proposed(round)
    }

    private func proposed(_ round: ProposeRound) -> Proposer.Event {
        if let shared, !round.isChosen, let ballot = proposer.ownProposal?.ballot {
            if !round.mayBeAccepted { shared.recordRefusal(ballot) }
            if shared.hasOpenWrites { extendForGuests() }
        }
        return .proposed(round)
    }

    /// An empty value is not worth a catch-up, since its only use is to save the next request a round.
    private func conclude(with empty: PaxosProposal?) -> Proposer.Event {
        let round: PrepareRound = promises
        if let empty, case .attach(let last)? = paxos.catchUpWithoutWaiting(round, self),
            (try? paxos.sendProposal(empty, round, attaching: last, self)) != nil
        {
            return .resumed
        }
        paxos.release(round.ballot, self)
        return .resumed
    }

    // MARK: Commit

    private func commit(_ value: PaxosProposal, _ ownership: Proposer.Ownership) throws -> Proposer.Event? {
        if ownership == .foreign { return commitInBackground(value) }
        if ownership == .ownEarlier { paxos.release(promises.ballot, self) }
        shared?.recordDecision(value.origin)
        commitPause = .milliseconds(25)
        return try commitUnlessSuperseded(value)
    }

    private func commitInBackground(_ value: PaxosProposal) -> Proposer.Event? {
        guard paxos.mayBeSuperseded(value, self) else { return resume(after: paxos.startCommit(value, self)) }
        return wait("check a late commit") { [self] in
            // After an error, the next ballot finds the value again.
            guard (try? await paxos.isSuperseded(value, self)) == false else { return .resumed }
            return resume(after: paxos.startCommit(value, self))
        }
    }

    /// The next ballot must not follow inline, or a request could keep its loop for itself:
    ///
    /// 1. The local replica is the whole quorum, and answers without waiting for the commit log.
    /// 2. It accepts the unfinished value again, but refuses its rows because the disk is full.
    /// 3. The next ballot finds the same value.
    private func resume(after commit: PaxosCommit) -> Proposer.Event? {
        if commit.failure != nil { return pause(isContended: false) }
        paxos.loop.execute { [self] in advance { .resumed } }
        return nil
    }

    private func commitUnlessSuperseded(_ value: PaxosProposal) throws -> Proposer.Event? {
        guard paxos.mayBeSuperseded(value, self) else { return try startCommit(value) }
        return wait("check a late commit") { [self] in
            do throws(CoordinationFailure) {
                if try await paxos.isSuperseded(value, self) {
                    try paxos.checkStored(superseded: value, self)
                    return .resumed
                }
            } catch { return try commitFailed(error) }
            return try startCommit(value)
        }
    }

    private func startCommit(_ value: PaxosProposal) throws -> Proposer.Event? {
        let commit: PaxosCommit = paxos.startCommit(value, self, mayBeRetried: commitPause < .milliseconds(500))
        // Release the partition early: the next proposer finds the decision on the replicas, or commits it itself. A
        // transaction keeps it, because committing one would cost that proposer a round on all its participants.
        if !value.isIntent { leave() }
        committing = commit
        if commit.isEnded { return try committed() }
        commit.completion = { [self] in advance { try committed() } }
        return nil
    }

    private func committed() throws -> Proposer.Event? {
        guard let commit = committing.take(), let failure = commit.failure else { return .resumed }
        guard commit.needsRetry else { return try commitFailed(failure) }
        // The partition has moved, and the rejections told this node that its metadata is stale.
        _ = paxos.loop.schedule(after: exchange(&commitPause, with: commitPause * 4)) { [self] in
            advance { try commitUnlessSuperseded(commit.decision) }
        }
        return nil
    }

    /// The decision remains valid. A level that is not met fails only the requests of a round that write.
    private func commitFailed(_ failure: CoordinationFailure) throws -> Proposer.Event {
        guard shared?.recordCommitFailure(failure) == true else { throw failure }
        return .resumed
    }
}
