import Cluster
import DataModel
import Environment
import Primitives

/// The prepare, propose and commit phases.
extension PaxosCoordinator {
    /// Returns the live participants as a bit mask of plan positions.
    ///
    /// - Throws: `.unavailable` if there are too few, unless a value has already been proposed.
    func participants(_ run: PaxosRun) throws -> UInt64 {
        let alive: UInt64 = run.plan.writable(view.liveness)
        if let shortage = run.rule.shortage(alive: alive) {
            guard run.attempts.isEmpty else { throw run.failure }
            throw CoordinationFailure.unavailable(
                run.request.serial, required: shortage.required, alive: shortage.alive)
        }
        return alive & run.rule.members
    }

    /// Switches the run to the partition's current replicas if they have changed.
    func followPlacement(_ run: PaxosRun) throws {
        guard let placement = replica.placement, let plan = placement.plan(of: run.request.table, run.request.token),
            plan.set.fingerprint != run.plan.set.fingerprint
        else { return }
        reached(.paxosFollowsPlacement)
        try run.switchPlan(plan, local: view.local)
    }

    private func stamp(_ run: PaxosRun) -> PlacementStamp {
        replica.placement?.stamp(of: run.plan, incarnation: replica.incarnation(of: run.request.table)) ?? .none
    }

    /// Returns a ballot higher than any that this node or the run has seen.
    private func nextBallot(_ run: PaxosRun) -> Ballot {
        view.clock.observe(run.highest.microseconds)
        return Ballot(
            microseconds: max(view.clock.nextCorrected(), run.highest.microseconds &+ 1), tie: host.entropy.next())
    }

    func backOff(_ run: PaxosRun) async throws {
        run.contentionCount += 1
        try await host.time.sleep(for: run.backoff.next(host.entropy, run.roundTime, isShort: !run.attempts.isEmpty))
    }

    // MARK: Prepare

    /// Prepares new ballots until a quorum promises one.
    ///
    /// - Throws: `CoordinationFailure`.
    func prepareUntilPromised(_ run: PaxosRun) async throws -> PrepareRound {
        while true {
            if let round = try await prepareOnce(run) { return round }
        }
    }

    /// Returns nil, after a backoff, if another ballot may succeed.
    func prepareOnce(_ run: PaxosRun) async throws -> PrepareRound? {
        guard run.remainingTime(host.time) > .zero else { throw run.failure }
        try followPlacement(run)
        let round: PrepareRound = await prepareRound(
            nextBallot(run), run.request.limited(run.request.read), try participants(run), run)
        run.highest = max(run.highest, round.highest)
        run.lastingBallot = run.roundTime.isShort ? nil : round.ballot
        if round.isPromised {
            run.beginTurn(host.time)
            run.request.repeatable?.noteFirstTimestamp(round.firstTimestamp)
            run.truncation = view.messages.checksWrites ? round.pages.values.map(\.truncation).min() : nil
            return round
        }
        run.received = run.rule.received(round.promised)
        if round.hasMetOlderRequest { run.hasYielded = true }
        if round.hasOtherPlacement {
            // Either this node has just learned that its metadata is stale, or the replicas soon will.
            try await host.time.sleep(for: run.backoff.next(host.entropy, run.roundTime))
        } else if round.hasRefusal {
            try await backOff(run)
        } else if round.failures.values.contains(where: { $0 != .nodeDown }) {
            throw round.failures.areAllUnresponsive ? run.failure : run.failure(round.failures)
        } else if round.isLost {
            // Connections have just broken, but the nodes may be back immediately.
            try await host.time.sleep(for: run.backoff.next(host.entropy, run.roundTime))
        }
        return nil
    }

    /// Prepares one ballot on `targets`, together with a read.
    func prepareRound(_ ballot: Ballot, _ read: PageRequest, _ targets: UInt64, _ run: PaxosRun) async -> PrepareRound {
        let plan: ReplicaPlan = run.plan
        // A keyspace that had no replicas has no owners to read from.
        let gaining: UInt64 = plan.set.isHandedOver || plan.readers == 0 ? 0 : ~plan.readers
        if view.messages.formats >= .distantRounds {
            run.roundTime = RoundTime(of: targets, for: run, view)
        }
        let collector = PaxosResponseCollector(
            PrepareRound(ballot, run.rule, asked: targets, gaining: gaining), on: loop, roundTime: run.roundTime
        ) { [view] in view.ranking(targets, of: plan).replaceable(of: targets, under: run.rule) }
        let limit: Duration = run.remainingTime(host.time)
        run.trace?.add(ballot.isNone ? "Reading without a ballot" : "Preparing ballot \(ballot.uuid)")
        for position in 0..<min(plan.set.count, ConsistencyRequirement.maximumReplicaCount)
        where targets & 1 << UInt64(position) != 0 {
            var message = PaxosPrepare(
                ballot: ballot, since: run.since, placement: stamp(run), table: run.request.table,
                key: run.request.key, read: read)
            (message.repeatable, message.isHolding) = (run.request.repeatable?.id, ballot.isNone && run.isHolding)
            message.roundTime = run.roundTime
            if position == plan.localPosition {
                prepareLocally(message, position, run, collector)
            } else {
                send(message, to: plan.set.node(at: position), position, limit, run, collector)
            }
        }
        return await collector.wait(atMost: limit)
    }

    private func send(
        _ message: PaxosPrepare, to node: NodeID, _ position: Int, _ limit: Duration, _ run: PaxosRun,
        _ collector: PaxosResponseCollector<PrepareRound>
    ) {
        let link: PeerLink = view.messages.link(to: node, lane: .data)
        let outcome: SendOutcome = link.begin(
            message.verb, for: collector, tag: UInt64(position),
            timeoutMilliseconds: limit.paxosMilliseconds,
            trace: run.trace)
        guard outcome == .ready else { return collector.update { $0.failed(position, node, .nodeDown) } }
        message.writePrefix(to: &link.output)
        message.write(to: &link.output)
        link.end()
    }

    private func prepareLocally(
        _ message: PaxosPrepare, _ position: Int, _ run: PaxosRun, _ collector: PaxosResponseCollector<PrepareRound>
    ) {
        let trace: RequestTrace? = run.trace
        let local: NodeID = view.local
        let replica: PaxosReplica = self.replica
        host.background.run("promise to itself", on: loop) {
            do {
                let response: PrepareResponse = try await replica.prepare(message, until: run.deadlineNanoseconds) {
                    !collector.isEnded
                }
                trace?.add(response, to: message)
                collector.update { $0.record(response, of: position) }
            } catch {
                collector.update { $0.failed(position, local, ReplicaError.reason(error)) }
            }
        }
    }

    // MARK: Propose

    /// Proposes a value with a promised ballot, and backs off if it is not accepted. The last decision is attached for
    /// replicas that may have missed it.
    func propose(_ proposal: PaxosProposal, _ promises: PrepareRound, _ run: PaxosRun) async throws -> ProposeRound {
        guard let collector = try await send(proposal, promises, run) else {
            try await backOff(run)
            return ProposeRound(run.rule, asked: 0)
        }
        let responses: ProposeRound = await collector.wait(atMost: run.request.timeouts.write)
        run.received = run.rule.received(responses.accepted)
        run.highest = max(run.highest, responses.highest)
        if responses.isBackedUp { run.isBackedUp = true }
        if !responses.isChosen { try await backOff(run) }
        return responses
    }

    /// Sends a proposal without waiting for the responses. Returns nil if a new ballot is needed.
    func send(_ proposal: PaxosProposal, _ promises: PrepareRound, _ run: PaxosRun) async throws
        -> PaxosResponseCollector<ProposeRound>?
    {
        invariant(
            promises.isPromised && promises.ballot == proposal.ballot,
            "a proposal has the ballot that a quorum promised")
        invariant(proposal.origin <= proposal.ballot, "a value is proposed again only with a higher ballot")
        var decision: PaxosProposal?
        if let latest = promises.latestCommit {
            decision = try await catchUp(with: latest, promises, run)
            guard decision != nil else { return nil }
        }
        let plan: ReplicaPlan = run.plan
        let targets: UInt64 = try participants(run)
        let limit: Duration = run.request.timeouts.write
        let collector = PaxosResponseCollector(
            ProposeRound(run.rule, asked: targets), on: loop, roundTime: run.roundTime
        ) { [view] in
            view.ranking(targets, of: plan).replaceable(of: targets, under: run.rule)
        }
        run.proposedNanoseconds = host.time.monotonicNanoseconds
        view.messages.renewClock()
        run.trace?.add("Proposing with ballot \(proposal.ballot.uuid)")
        for position in 0..<min(plan.set.count, ConsistencyRequirement.maximumReplicaCount)
        where targets & 1 << UInt64(position) != 0 {
            var message = PaxosPropose(
                placement: stamp(run), table: run.request.table, key: run.request.key, proposal: proposal,
                decision: promises.lacksLatestCommit(position) ? decision : nil)
            message.truncation = run.truncation
            if position == plan.localPosition {
                proposeLocally(message, position, run, collector)
            } else {
                send(message, to: plan.set.node(at: position), position, limit, run, collector)
            }
        }
        return collector
    }

    private func send(
        _ message: PaxosPropose, to node: NodeID, _ position: Int, _ limit: Duration, _ run: PaxosRun,
        _ collector: PaxosResponseCollector<ProposeRound>
    ) {
        let link: PeerLink = view.messages.link(to: node, lane: .data)
        let outcome: SendOutcome = link.begin(
            .paxosPropose, for: collector, tag: UInt64(position), timeoutMilliseconds: limit.paxosMilliseconds,
            trace: run.trace)
        guard outcome == .ready else { return collector.update { $0.notSent(position) } }
        message.write(to: &link.output)
        link.end()
    }

    private func proposeLocally(
        _ message: PaxosPropose, _ position: Int, _ run: PaxosRun, _ collector: PaxosResponseCollector<ProposeRound>
    ) {
        let trace: RequestTrace? = run.trace
        let local: NodeID = view.local
        let replica: PaxosReplica = self.replica
        host.background.run("propose to itself", on: loop) {
            do {
                let refusedBy: Ballot? = try await replica.propose(message)
                trace?.add(refusedBy: refusedBy, message)
                collector.update { round in
                    if replica.isBackedUp(message) { round.isBackedUp = true }
                    round.recordResponse(position, refusedBy: refusedBy)
                }
            } catch {
                collector.update { $0.failed(position, local, ReplicaError.reason(error)) }
            }
        }
    }

    // MARK: Commit

    /// Commits a decision, and returns once the request's commit level is met.
    ///
    /// - Throws: `CoordinationFailure`. The decision remains valid.
    func commit(_ decision: PaxosProposal, _ run: PaxosRun) async throws {
        if try await isSuperseded(decision, run) { return try checkStored(superseded: decision, run) }
        var commit: PaxosCommit = startCommit(decision, run, mayBeRetried: true)
        // Release the partition early: the next proposer finds the decision on the replicas, or commits it itself. A
        // transaction keeps it, because committing one would cost that proposer a round on all its participants.
        if decision.transaction == nil { run.leave() }
        var pause: Duration = .milliseconds(25)
        while let failure = await commit.wait() {
            // The partition has moved, and the rejections told this node that its metadata is stale.
            guard commit.needsRetry else { throw failure }
            try await host.time.sleep(for: pause)
            pause = pause * 4
            if try await isSuperseded(decision, run) { return try checkStored(superseded: decision, run) }
            commit = startCommit(decision, run, mayBeRetried: pause < .milliseconds(500))
        }
    }

    /// - Parameter level: nil for the request's commit level.
    @discardableResult
    func startCommit(_ decision: PaxosProposal, _ run: PaxosRun, level: Consistency? = nil, mayBeRetried: Bool = false)
        -> PaxosCommit
    {
        // Commit to the partition's current replicas, even if different ones made the decision.
        let plan: ReplicaPlan = replica.placement?.plan(of: run.request.table, run.request.token) ?? run.plan
        run.trace?.add("Committing proposal with ballot \(decision.ballot.uuid)")
        var message = PaxosCommitMessage(table: run.request.table, key: run.request.key, decision: decision)
        message.truncation = run.truncation
        let (level, rule): (Consistency, ConsistencyRequirement) = run.request.commitRule(
            of: decision, at: level ?? run.request.commit, plan, local: view.local)
        let commit = PaxosCommit(message, plan, level, rule, hints: hints, local: view.local, run.trace)
        commit.mayBeRetried = mayBeRetried
        if view.messages.formats >= .distantRounds, run.trace == nil { commit.participants = run.rule.members }
        commit.start(
            alive: plan.writable(view.liveness), view, replica, host, loop,
            timeoutMilliseconds: run.request.timeouts.write.paxosMilliseconds)
        return commit
    }

    /// Tells the participants that a ballot is abandoned, so that they stop giving it priority.
    func release(_ ballot: Ballot, _ run: PaxosRun) {
        if run.lastingBallot == ballot { run.lastingBallot = nil }
        let message = PaxosCommitMessage(
            table: run.request.table, key: run.request.key, decision: PaxosProposal(ballot: ballot, mutation: []))
        announce(message, to: run.rule.members, of: run.plan)
    }

    /// Gives up the place or the priority that a request would keep for several long rounds.
    func releaseLastBallot(_ run: PaxosRun) {
        if let ballot = run.lastingBallot { release(ballot, run) }
    }

    /// Releases a ballot, and tells all replicas that no participant still needs an intent.
    func announceSettlement(of origin: Ballot, releasing ballot: Ballot, _ run: PaxosRun) {
        run.lastingBallot = nil
        var message: PaxosCommitMessage = PaxosCommitMessage(
            table: run.request.table, key: run.request.key,
            decision: PaxosProposal(ballot: max(ballot, origin), origin: origin, mutation: []))
        message.isSettlement = true
        announce(message, to: run.plan.allPositions, of: run.plan)
    }

    /// Sends a best-effort message. Losing it only causes a delay.
    private func announce(_ message: PaxosCommitMessage, to positions: UInt64, of plan: ReplicaPlan) {
        let targets: UInt64 = plan.alive(view.liveness) & positions
        for position in 0..<min(plan.set.count, ConsistencyRequirement.maximumReplicaCount)
        where targets & 1 << UInt64(position) != 0 {
            if position == plan.localPosition {
                replica.release(message)
            } else {
                let link: PeerLink = view.messages.link(to: plan.set.node(at: position), lane: .data)
                guard link.begin(.paxosCommit, timeoutMilliseconds: 1_000) == .ready else { continue }
                message.write(to: &link.output)
                link.end()
            }
        }
    }
}

extension Duration {
    /// The duration as a message timeout: whole milliseconds, at least 1.
    var paxosMilliseconds: UInt32 {
        UInt32(max(1, min(3.6e6, self / .milliseconds(1))))
    }
}
