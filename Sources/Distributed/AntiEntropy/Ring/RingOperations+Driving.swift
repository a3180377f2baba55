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
    func driveToTheEnd(_ id: UUID) async {
        while !isStopped {
            guard let metadata = services.log.current, let change = metadata.change(id), change.driver == local else {
                return
            }
            do {
                try await step(change, in: metadata)
            } catch is CancellationError {
                return
            } catch Waiting.isOver {
                continue
            } catch {
                note(change, "\(error)")
                do { try await host.time.sleep(for: settings.retryDelay) } catch { return }
            }
        }
    }

    private func step(_ change: RingChange, in metadata: ClusterMetadata) async throws {
        if let reason = confidence.wait(in: metadata) {
            note(change, reason)
            return try await host.time.sleep(for: settings.interval)
        }
        if change.isAborting { return try await stepBack(change, in: metadata) }
        let remaining: TokenRanges = metadata.remaining(of: change)
        let passed: UInt64 = self.passed[change.id] ?? 0
        // Streaming needs only the barrier for the start of the change. Ending it needs the barrier for the last
        // handover.
        let requiredEpoch: UInt64 = remaining.isEmpty ? change.stepEpoch : change.beganEpoch
        if passed < requiredEpoch { return try await pass(change, in: metadata) }
        if remaining.isEmpty {
            if try await haveArrived(change, in: metadata) { try await end(change, in: metadata) }
            return
        }
        if change.isWithoutData { return try await handOver(change, remaining, streamed: nil) }
        try await pollReceivers(change, remaining, in: metadata)
    }

    /// Waits until all nodes have applied the last step.
    private func pass(_ change: RingChange, in metadata: ClusterMetadata) async throws {
        try await barrier.pass(change.stepEpoch, for: change, in: metadata) { missing in
            try await self.wait(for: missing, change, in: metadata)
        }
        passed[change.id] = change.stepEpoch
    }

    private func wait(for missing: [NodeID], _ change: RingChange, in metadata: ClusterMetadata) throws {
        note(change, change.advice(waitingFor: missing))
        guard !isStopped, let present = services.log.current, present.change(change.id) == change,
            present.lostNodes == metadata.lostNodes, present.members == metadata.members
        else { throw Waiting.isOver }
    }

    /// Polls the receivers for their progress, and hands over the ranges that all of them have fetched.
    private func pollReceivers(_ change: RingChange, _ remaining: TokenRanges, in metadata: ClusterMetadata)
        async throws
    {
        // Liveness is read once: a node that is asked for only some of its ranges would count as having streamed all.
        let down: Set<NodeID> = Set(metadata.members.map(\.id).filter { !isAlive($0) })
        let gains: [(node: NodeID, ranges: TokenRanges)] = ChangePlan(of: change, in: metadata) { !down.contains($0) }
            .gains
        bypassed[change.id, default: []].formUnion(down)
        var open = TokenRanges.none
        var reasons: [String] = []
        var fetching: [NodeID] = []
        for (node, needed) in gains {
            let reception: RangeFetchStatus? = await reception(of: change.id, at: node, in: metadata)
            let held: TokenRanges = reception?.held ?? TokenRanges.none
            open = open.union(needed.subtracting(held))
            if reception?.state != .done { fetching.append(node) }
            if reception == nil {
                reasons.append(isAlive(node) ? "\(node) does not answer" : change.advice(waitingFor: [node]))
            }
            if let reception, !reception.waitReason.isEmpty { reasons.append("\(node): \(reception.waitReason)") }
        }
        let ready: TokenRanges = remaining.subtracting(open)
        let affected: TokenRanges = remaining.union(change.handedOver)
        let share: Double = affected.share > 0 ? 1 - remaining.subtracting(ready).share / affected.share : 1
        report(change, Progress(share: share, waitReason: reasons.joined(separator: "; "), fetching: fetching))
        let now: UInt64 = host.time.monotonicNanoseconds
        let isDue: Bool = now &- (handedOverAt[change.id] ?? 0) >= UInt64(settings.handOverInterval / .nanoseconds(1))
        if !ready.isEmpty, ready == remaining || isDue {
            handedOverAt[change.id] = now
            return try await handOver(change, ready, streamed: Set(gains.map(\.node)))
        }
        try await host.time.sleep(for: settings.interval)
    }

    /// Keeps a node from automatically cleaning up the ranges that it loses in the changes that this node drives.
    func noteBypassed(_ node: NodeID) {
        for id in drivenThroughout { bypassed[id, default: []].insert(node) }
    }

    private func reception(of id: UUID, at node: NodeID, in metadata: ClusterMetadata) async -> RangeFetchStatus? {
        if node == local {
            // Polling the other receivers may have taken a long time.
            guard confidence.update(metadata) else { return nil }
            let reception: RangeFetchStatus? = await receptions.proceed(with: id, in: metadata)
            await receptions.reportBypassed(in: id) { await self.noteBypassed($0) }
            return reception
        }
        guard services.liveness.isAlive(node) else { return nil }
        do {
            let answer: [UInt8] = try await services.messenger.request(
                .ringPull, Array(id.bytes), to: node, timeout: .seconds(5))
            return try RingMessages.decodeReception(answer)
        } catch {
            // The node is polled again, and keeps what it has fetched.
            return nil
        }
    }

    /// Whether the live nodes confirm that the receivers have all writes made before every node routed its reads by the
    /// last step. Also true after a timeout, because an operator may have paused hints. A later write that misses the
    /// receivers is found by any read of it, because the former replicas are read too.
    private func haveArrived(_ change: RingChange, in metadata: ClusterMetadata) async throws -> Bool {
        if change.isWithoutData { return true }
        let members: [NodeID] = metadata.members.filter { $0.state != .left && $0.id != change.dead }.map(\.id)
        let alive: [NodeID] = members.filter { $0 == local || services.liveness.isAlive($0) }
        let missing: [NodeID] = await arrivals.missing(of: change, in: metadata, among: alive)
        if missing.isEmpty { return true }
        note(change, "Waiting for pending writes from: " + missing.map(\.description).joined(separator: ", "))
        let now: UInt64 = host.time.monotonicNanoseconds
        let since: UInt64 = arrivalsSince[change.id] ?? now
        arrivalsSince[change.id] = since
        if now &- since >= UInt64(settings.pendingWritesTimeout / .nanoseconds(1)) { return true }
        try await host.time.sleep(for: settings.interval)
        return false
    }

    /// - Parameter streamed: the nodes that have streamed their part of the ranges, or nil if the change streams
    ///   nothing.
    private func handOver(_ change: RingChange, _ ranges: TokenRanges, streamed: Set<NodeID>?) async throws {
        let now: Int64 = host.time.wallMicroseconds
        _ = try await services.log.change(timeout: settings.changeTimeout) { before in
            guard before.change(change.id)?.driver == change.driver else { throw RingChangeRefused.superseded }
            guard var after = try before.handingOver(change.id, ranges) else { return nil }
            if let streamed {
                ChangePlan(of: change, in: before) { _ in true }.noteMissed(ranges, streamed: streamed, in: &after)
            } else {
                after.noteUnstreamed(ranges, of: change, in: before)
            }
            ChangePlan(of: before.change(change.id) ?? change, in: before, isAlive: self.isAlive)
                .noteFeedLosses(handingOver: ranges, streamed: streamed ?? [], at: now, in: &after)
            return after
        }
    }

    private func end(_ change: RingChange, in metadata: ClusterMetadata) async throws {
        if regainsRepaired[change.id] == nil {
            regainsRepaired[change.id] = try await repairRegained(by: change, in: metadata)
        }
        let repaired: Set<RegainedRanges> = regainsRepaired[change.id] ?? []
        if change.kind == .leave, change.node == local, let reason = await services.drainBeforeLeaving() {
            note(change, reason)
            return try await host.time.sleep(for: settings.interval)
        }
        let members: [NodeID] = services.log.current?.members.map(\.id) ?? []
        // Any node may have been down before this process took the change over.
        let down: [NodeID] = drivenThroughout.contains(change.id) ? members.filter { !isAlive($0) } : members
        let bypassed: Set<NodeID> = bypassed[change.id, default: []].union(down)
        _ = try await services.log.change(timeout: settings.changeTimeout) { before in
            var after: ClusterMetadata = try before.ending(change.id, after: change.stepEpoch, bypassed: bypassed)
            after.retainRegained(since: before, except: repaired)
            after.expireFeeds(recoveredSince: before)
            after.keepLiveVoters(of: before, isAlive: self.isAlive)
            return after
        }
    }

    private func stepBack(_ change: RingChange, in metadata: ClusterMetadata) async throws {
        if passed[change.id] ?? 0 < change.stepEpoch { return try await pass(change, in: metadata) }
        _ = try await services.log.change(timeout: settings.changeTimeout) { before in
            guard let present = before.change(change.id) else { return nil }
            let plan: ChangePlan = ChangePlan(of: present, in: before, isAlive: self.isAlive)
            if present.handedOver.isEmpty {
                var after: ClusterMetadata = try before.dropping(change.id, after: change.stepEpoch)
                plan.retainPending(in: &after)
                after.keepLiveVoters(of: before, isAlive: self.isAlive)
                return present.dead.flatMap { after.revokingLoss(of: $0, isAlive: self.isAlive) } ?? after
            }
            var after: ClusterMetadata = try before.revertingHandover(change.id, after: change.stepEpoch)
            plan.retainGivenBack(in: &after)
            return after
        }
    }

    func note(_ change: RingChange, _ reason: String) {
        let known: Progress? = progress[change.id]
        report(change, Progress(share: known?.share ?? 0, waitReason: reason, fetching: known?.fetching ?? []))
    }

    private func report(_ change: RingChange, _ present: Progress) {
        let former: String = progress[change.id]?.waitReason ?? ""
        progress[change.id] = present
        if !present.waitReason.isEmpty, present.waitReason != former { services.waits(change, present.waitReason) }
    }
}
