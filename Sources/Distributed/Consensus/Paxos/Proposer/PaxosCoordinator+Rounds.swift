import Cluster
import Coordination
import DataModel
import Environment
import Primitives

/// Sends the messages of the prepare, propose and commit phases.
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
    func nextBallot(_ run: PaxosRun) -> Ballot {
        view.clock.observe(run.highest.microseconds)
        return Ballot(
            microseconds: max(view.clock.nextCorrected(), run.highest.microseconds &+ 1), tie: host.entropy.next())
    }

    // MARK: Prepare

    /// Prepares one ballot on `targets`, together with a read.
    ///
    /// - Parameter isGuest: whether the read is that of another request, which uses the run's ballot.
    func sendPrepare(
        _ ballot: Ballot, _ read: PageRequest, isGuest: Bool = false, to targets: UInt64, within limit: Duration,
        _ run: PaxosRun
    ) -> PrepareCollector {
        let (plan, trace): (ReplicaPlan, RequestTrace?) = (run.plan, isGuest ? nil : run.trace)
        // A keyspace that had no replicas has no owners to read from.
        let gaining: UInt64 = plan.set.isHandedOver || plan.readers == 0 ? 0 : ~plan.readers
        if view.messages.formats >= .distantRounds { run.roundTime = RoundTime.next(of: targets, for: run, view) }
        let collector: PrepareCollector = PrepareCollector(
            PrepareRound(ballot, run.rule, asked: targets, gaining: gaining),
            RoundTargets(positions: targets, plan: plan, view: view), for: run)
        trace?.add(ballot.isNone ? "Reading without a ballot" : "Preparing ballot \(ballot.uuid)")
        var message: PaxosPrepare = PaxosPrepare(
            ballot: ballot, since: run.since, placement: stamp(run), table: run.request.table, key: run.request.key,
            read: read)
        (message.repeatable, message.isHolding) = (run.request.repeatable?.id, ballot.isNone && run.isHolding)
        (message.roundTime, message.isGuest) = (run.roundTime, isGuest)
        if targets & plan.localBit != 0 {
            let step: PrepareStep = PrepareStep(message, run.request.token, until: run.deadlineNanoseconds, on: replica)
            step.collector = collector
            step.start { collector.record($0) }
            // Such a read ends at its first refusal, so the rows of the other replicas would be sent for nothing.
            if run.isRead, ballot.isNone, collector.hasRefusal { return collector }
        }
        for position in Positions(targets & plan.allPositions & ~plan.localBit) {
            let link: PeerLink = plan.link(at: position, of: view.messages)
            let outcome: SendOutcome = link.begin(
                message.verb, for: collector, tag: UInt64(position), timeoutMilliseconds: limit.messageMilliseconds,
                trace: trace)
            guard outcome == .ready else {
                collector.failed(position, plan.set.node(at: position), .nodeDown)
                continue
            }
            message.writePrefix(to: &link.output)
            message.write(to: &link.output)
            link.end()
        }
        return collector
    }

    /// Sends a prepare outside the proposer's rules, as a read does, and calls `completion` with the responses.
    func prepareRound(
        _ ballot: Ballot, _ read: PageRequest, _ targets: UInt64, _ run: PaxosRun,
        _ completion: @escaping (PrepareRound) -> Void
    ) {
        let limit: Duration = run.remainingTime
        let collector: PrepareCollector = sendPrepare(ballot, read, to: targets, within: limit, run)
        if !collector.notify(within: limit, { completion(collector.round) }) { completion(collector.round) }
    }

    /// The same for a task.
    func prepareRound(_ ballot: Ballot, _ read: PageRequest, _ targets: UInt64, _ run: PaxosRun) async -> PrepareRound {
        await withUnsafeContinuation { waiter in
            prepareRound(ballot, read, targets, run) { waiter.resume(returning: $0) }
        }
    }

    // MARK: Propose

    /// Proposes a value with a promised ballot.
    ///
    /// - Parameter decision: the last decision, for the replicas that may have missed it.
    func sendProposal(
        _ value: PaxosProposal, _ promises: PrepareRound, attaching decision: PaxosProposal?, _ run: PaxosRun
    )
        throws -> ProposeCollector
    {
        invariant(
            promises.isPromised && promises.ballot == value.ballot, "a proposal has the ballot that a quorum promised")
        let (plan, targets): (ReplicaPlan, UInt64) = (run.plan, try participants(run))
        let collector: ProposeCollector = ProposeCollector(
            RoundTargets(positions: targets, plan: plan, view: view), for: run)
        run.proposedNanoseconds = host.time.monotonicNanoseconds
        view.messages.renewClock()
        run.trace?.add("Proposing with ballot \(value.ballot.uuid)")
        var message: PaxosPropose = PaxosPropose(
            placement: stamp(run), table: run.request.table, key: run.request.key, proposal: value, decision: nil)
        message.truncation = run.truncation
        for position in Positions(targets & plan.allPositions & ~plan.localBit) {
            let link: PeerLink = plan.link(at: position, of: view.messages)
            let outcome: SendOutcome = link.begin(
                .paxosPropose, for: collector, tag: UInt64(position),
                timeoutMilliseconds: run.request.timeouts.write.messageMilliseconds, trace: run.trace)
            guard outcome == .ready else {
                collector.notSent(position)
                continue
            }
            message.decision = promises.lacksLatestCommit(position) ? decision : nil
            message.write(to: &link.output)
            link.end()
        }
        if targets & plan.localBit != 0 {
            message.decision = promises.lacksLatestCommit(plan.localPosition) ? decision : nil
            ProposeStep(message, run.request.token, on: replica).start { collector.record($0) }
        }
        return collector
    }

    // MARK: Commit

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
            alive: plan.writable(view.liveness), view, replica, run.request.token,
            timeoutMilliseconds: run.request.timeouts.write.messageMilliseconds)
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
