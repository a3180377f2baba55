import AntiEntropy
import Cluster
import DataModel
import Environment
import Primitives

extension RingOperations {
    private enum Waiting: Error {
        /// The change has advanced, or another node now drives it.
        case isOver
    }

    /// Drives a change to completion, retrying after failures, for as long as this node is its driver.
    func driveToTheEnd(_ id: UUID, as job: Job) async {
        var driver: ChangeDriver = ChangeDriver(settings)
        while !isStopped {
            guard let metadata = services.log.current, let change = metadata.change(id), change.driver == local else {
                return
            }
            do {
                try await step(change, in: metadata, &driver)
            } catch is CancellationError {
                return
            } catch Waiting.isOver {
                continue
            } catch RingChangeRefused.superseded where services.log.current?.change(id) != change {
                continue
            } catch {
                note(change, "\(error)")
                job.note(error: "\(error)")
                guard await host.time.tick(settings.retryDelay) else { return }
            }
        }
    }

    private func step(_ change: RingChange, in metadata: ClusterMetadata, _ driver: inout ChangeDriver) async throws {
        if let reason = confidence.wait(in: metadata) {
            // A joining node that was rolled back while it was cut off gets no metadata any more.
            if change.memberState == .joining { await services.log.refresh() }
            return try await pause(change, reason)
        }
        if !change.isAborting, let other = metadata.companions(of: change).first(where: \.isAborting) {
            return try await pause(change, "Waiting for the abort of \(other.nounPhrase)")
        }
        if case let leader = metadata.leader(of: change), leader.id != change.id {
            return try await accompany(leader, with: change)
        }
        let remaining: TokenRanges = metadata.remaining(of: change)
        switch driver.next(change, remaining: remaining) {
        case .fence:
            try await barrier.pass(change.stepEpoch, for: change, in: metadata) {
                try await self.wait(for: $0, change, in: metadata)
            }
            driver.fenced(change)
        case .poll:
            let arrival: ChangeDriver.Arrival = await pollReceivers(change, remaining, driver.held, in: metadata)
            // A later ALTER KEYSPACE does not wait behind a change that is stuck, for example without disk space.
            if let target = change.target, metadata.schema.keyspace(target.keyspace)?.replication != target.options,
                progress[change.id]?.waitReason.isEmpty == false
            {
                return try await abort(change.id, isRequested: false)
            }
            guard driver.polled(arrival, remaining: remaining, now: now, isPlanned: change.isPlanned) else {
                return try await host.time.sleep(for: settings.interval)
            }
            try await handOver(arrival, in: change)
        case .handOver(let arrival): try await handOver(arrival, in: change)
        case .drain:
            let alive: [NodeID] = metadata.members.filter { $0.state != .left && $0.id != change.dead }.map(\.id)
                .filter(isAlive)
            let missing: [NodeID] = await arrivals.missing(of: change, in: metadata, among: alive)
            driver.drained(change, isComplete: missing.isEmpty, now: now)
            if missing.isEmpty { return }
            try await pause(
                change, "Waiting for pending writes from: " + missing.map(\.description).joined(separator: ", "))
        case .end:
            if let reason = await obstacleToEnd(of: change, in: metadata) {
                return try await pause(change, reason)
            }
            try await advance(change) { try $0.metadata.ending(change.id, after: change.stepEpoch) }
        case .revert:
            try await advance(change) { plan in
                var after: ClusterMetadata = try plan.metadata.revertingHandover(change.id, after: change.stepEpoch)
                plan.recordAbort(in: &after)
                return after
            }
        case .drop:
            try await advance(change) { plan in
                var after: ClusterMetadata = try plan.metadata.dropping(change.id, after: change.stepEpoch)
                plan.recordAbort(in: &after)
                return change.dead.flatMap { after.revokingLoss(of: $0, isAlive: plan.isAlive) } ?? after
            }
        }
    }

    func pause(_ change: RingChange, _ reason: String) async throws {
        note(change, reason)
        try await host.time.sleep(for: settings.interval)
    }

    private func wait(for missing: [NodeID], _ change: RingChange, in metadata: ClusterMetadata) throws {
        let lagging: String =
            "Waiting for \(missing.map(\.description).joined(separator: ", ")) to apply the change. "
            + "If that lasts, see their logs, or stop them"
        note(change, missing.allSatisfy(isAlive) ? lagging : plan(change, in: metadata).advice(waitingFor: missing))
        guard !isStopped, let present = services.log.current, present.change(change.id) == change,
            present.lostNodes == metadata.lostNodes, present.members == metadata.members
        else { throw Waiting.isOver }
    }

    /// Polls the receivers for their progress, and returns the ranges that all of them have fetched.
    private func pollReceivers(
        _ change: RingChange, _ remaining: TokenRanges, _ held: [NodeID: TokenRanges], in metadata: ClusterMetadata
    ) async
        -> ChangeDriver.Arrival
    {
        // Liveness is read once: a node that is asked for only some of its ranges would count as having streamed all.
        let down: Set<NodeID> = Set(metadata.members.map(\.id).filter { !isAlive($0) })
        let plan: ChangePlan = ChangePlan(of: change, in: metadata) { !down.contains($0) }
        let gains: [(node: NodeID, ranges: TokenRanges)] = plan.gains
        var arrival: ChangeDriver.Arrival = .init(ranges: remaining, streamed: Set(gains.map(\.node)))
        // In a plan, every range has a receiver that reports what it has bypassed.
        if !change.isPlanned { arrival.bypassed = down }
        var reasons: [String] = []
        var fetching: [NodeID] = []
        var (volume, haveAllAnswered): (StreamVolume, Bool) = (StreamVolume(), true)
        for (node, needed) in gains {
            let reception: RangeFetchStatus? = await reception(
                of: change, at: node, plan.awaitedImports(of: node, held: held))
            volume.add(reception?.volume ?? StreamVolume())
            arrival.add(reception, of: node, needing: needed)
            if reception?.state != .done { fetching.append(node) }
            if reception == nil {
                haveAllAnswered = false
                reasons.append(isAlive(node) ? "\(node) does not answer" : plan.advice(waitingFor: [node]))
            }
            if let reception, !reception.waitReason.isEmpty { reasons.append("\(node): \(reception.waitReason)") }
        }
        let affected: TokenRanges = remaining.union(change.handedOver)
        let share: Double = affected.share > 0 ? 1 - remaining.subtracting(arrival.ranges).share / affected.share : 1
        // Receivers do not answer for an outdated plan.
        if services.log.current?.change(change.id)?.planEpoch != change.planEpoch { return .init(ranges: .none) }
        // The bytes of the other receivers alone could look complete.
        if !haveAllAnswered { volume = progress[change.id]?.volume ?? StreamVolume() }
        let secondsLeft: Int? = estimates[change.id, default: TimeEstimate()].secondsLeft(volume, now: now)
        report(
            change,
            Progress(
                share: volume.share ?? share, waitReason: reasons.joined(separator: "; "), fetching: fetching,
                volume: volume, secondsLeft: reasons.isEmpty ? secondsLeft : nil))
        return arrival
    }

    private func reception(of change: RingChange, at node: NodeID, _ awaited: TokenRanges) async -> RangeFetchStatus? {
        if node == local { return await proceed(with: change.id, planEpoch: change.planEpoch, awaited: awaited) }
        guard services.liveness.isAlive(node) else { return nil }
        do {
            let answer: [UInt8] = try await services.messenger.request(
                .ringPull, RingMessages.encode(change, awaited: awaited), to: node, timeout: .seconds(5))
            return try RingMessages.decodeReception(answer)
        } catch {
            // The node is polled again, and keeps what it has fetched.
            return nil
        }
    }

    /// Starts or continues this node's fetch for a change that it has applied.
    ///
    /// - Parameter planEpoch: the version of the plan for which the driver has passed the barrier.
    func proceed(with id: UUID, planEpoch: UInt64, awaited: TokenRanges) async -> RangeFetchStatus? {
        guard let metadata = services.log.current, followedChanges[id] == planEpoch,
            metadata.change(id)?.planEpoch == planEpoch
        else { return nil }
        if let reason = confidence.wait(in: metadata) {
            return RangeFetchStatus(state: .waiting, held: .none, waitReason: reason)
        }
        let status: RangeFetchStatus? = await receptions.proceed(with: id, in: metadata, awaited: awaited)
        if let reason = status?.waitReason, fetchWaits.updateValue(reason, forKey: id) != reason, !reason.isEmpty,
            let change = metadata.change(id), change.driver != local
        {
            services.waits(change, reason)
        }
        return status
    }

    private func handOver(_ arrival: ChangeDriver.Arrival, in change: RingChange) async throws {
        try await advance(change) { [time = host.time.wallMicroseconds] plan in
            guard var after = try plan.metadata.handingOver(change.id, arrival.ranges) else { return nil }
            plan.record(arrival, at: time, in: &after)
            return after
        }
    }

    /// Commits a step to the metadata, unless another node has become the driver or the plan has changed.
    private func advance(_ change: RingChange, _ step: @escaping @Sendable (ChangePlan) throws -> ClusterMetadata?)
        async throws
    {
        _ = try await services.log.change(timeout: settings.changeTimeout) { [isAlive] before in
            guard let present = before.change(change.id), present.driver == change.driver,
                present.planEpoch == change.planEpoch
            else {
                throw RingChangeRefused.superseded
            }
            var after: ClusterMetadata? = try step(ChangePlan(of: present, in: before, isAlive: isAlive))
            after?.keepLiveVoters(of: before, isAlive: isAlive)
            return after
        }
    }

    func note(_ change: RingChange, _ reason: String) {
        var known: Progress = progress[change.id] ?? Progress(share: 0, waitReason: "", fetching: [])
        (known.waitReason, known.secondsLeft) = (reason, nil)
        report(change, known)
    }

    func report(_ change: RingChange, _ present: Progress) {
        let former: String = progress[change.id]?.waitReason ?? ""
        progress[change.id] = present
        let job: Job? = tasks.job("\(change.id)")
        job?.note(done: Int(present.share * 1_000), of: 1_000, unit: "thousandths")
        job?.note(wait: present.waitReason)
        if !present.waitReason.isEmpty, present.waitReason != former { services.waits(change, present.waitReason) }
    }
}
