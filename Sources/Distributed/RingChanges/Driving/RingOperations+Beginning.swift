package import Cluster
import DataModel
import Environment
import Primitives

/// How a ring change is started.
///
///     lost joiners are rolled back ─▶ replication changes first ─▶ barrier ─▶ decided
extension RingOperations {
    typealias Proposal = @Sendable (ClusterMetadata) throws -> (change: RingChange, begun: ClusterMetadata)

    /// How long a queued replication change keeps its priority without starting. Its driver may be waiting for a source
    /// that this node considers dead.
    private static let yieldNanoseconds: UInt64 = 120_000_000_000

    /// Begins the change of a node.
    ///
    /// - Parameter request: represents the change until it begins, and has its ID.
    func begin(
        _ request: RingChange, within timeout: Duration, waitsForTurn: Bool = false,
        _ make: @escaping @Sendable (ClusterMetadata) throws -> (change: RingChange, member: Member)
    ) async throws {
        requested[request.id] = request
        defer {
            requested[request.id] = nil
            withdrawn.remove(request.id)
            if services.log.current?.change(request.id) == nil { progress[request.id] = nil }
        }
        do {
            try await begin(request.id, within: timeout, waitsForTurn: waitsForTurn, yieldsToReplication: true) {
                before in
                let proposed: (change: RingChange, member: Member) = try make(before)
                let begun: ClusterMetadata = try before.beginning(proposed.change, proposed.member)
                return (begun.change(proposed.change.id) ?? proposed.change, begun)
            } dead: { before in
                (try? make(before))?.change.dead
            }
        } catch RingFailure.withdrawn {
            aborted.insert(request.id)
            // A request that is still waiting on another node declares the loss again.
            if let node = request.dead { try await revokeLoss(of: node) }
            throw RingFailure.withdrawn
        }
    }

    /// Begins a change once all nodes have applied the last placement, so that only adjacent steps are in use.
    ///
    /// - Parameters:
    ///   - request: the ID of its entry in `requested`, if it has one.
    ///   - dead: the node that the change declares dead, if any.
    func begin(
        _ request: UUID? = nil, within timeout: Duration, waitsForTurn: Bool, yieldsToReplication: Bool,
        _ propose: @escaping Proposal,
        dead: (ClusterMetadata) -> NodeID? = { _ in nil }
    ) async throws {
        let time: any TimeSource = host.time
        let limit = UInt64(max(0, timeout / .nanoseconds(1)))
        var deadline: UInt64 = time.monotonicNanoseconds &+ limit
        var backoff = Backoff(from: .milliseconds(150), to: .milliseconds(700), jitter: host.entropy)
        var hasAsked = false
        var idleSince: UInt64 = time.monotonicNanoseconds
        await services.log.refresh()
        while true {
            guard let present = services.log.current, !isStopped else { throw MetadataFailure.notStarted }
            // An attempt with an unknown outcome may have succeeded.
            if let request, waitsForTurn, present.change(request) != nil { return }
            if let request { try checkStillWanted(request) }
            if present.member(local) == nil { await findReachable(present.members) }
            if !present.changes.isEmpty { idleSince = time.monotonicNanoseconds }
            let yields: Bool =
                yieldsToReplication && time.monotonicNanoseconds - idleSince < RingOperations.yieldNanoseconds
            do {
                if yields, let keyspace = steward.replicationsInProgress(in: present).first {
                    noteWait(of: request, "Waiting for the end of the change of replication of \(keyspace)")
                    // One of their sources may be incomplete, and be waiting for this node to heal it.
                    if let node = dead(present) { try await declareLost(node) }
                    deadline = time.monotonicNanoseconds &+ limit
                } else {
                    let node: NodeID? = dead(present)
                    let hasRolledBack: Bool = try await rollBackLostJoiners(
                        for: propose, replacing: node, in: present, isRequested: request != nil)
                    if hasRolledBack { continue }
                    if let node, try await clearWay(forLossOf: node) { continue }
                    // A lost joiner may still have this node's name or address.
                    guard lostJoiners(in: present).contains(where: \.isAborting), time.monotonicNanoseconds < deadline
                    else { return try await attempt(propose, from: present, until: deadline) }
                }
            } catch RingChangeRefused.superseded {
                guard request != nil || time.monotonicNanoseconds < deadline else { throw RingFailure.timedOut }
            } catch let failure as MetadataFailure where waitsForTurn && failure.isContention {
                guard time.monotonicNanoseconds < deadline else { throw failure }
            } catch let refusal as RingChangeRefused where refusal.isConflict {
                let mayWait: Bool = waitsForTurn || request != nil && present.isAboutToMakeWay(forLossOf: dead(present))
                if mayWait, request != nil { deadline = time.monotonicNanoseconds &+ limit }
                guard mayWait || !hasAsked, time.monotonicNanoseconds < deadline else { throw refusal }
                if !mayWait {
                    // The conflicting change may have just ended.
                    try await confirmMetadata()
                    hasAsked = true
                    continue
                }
                noteWait(of: request, refusal.description)
            }
            try await backoff.sleep(time)
            // Metadata changes are not sent to a node that is not a member yet.
            await services.log.refresh()
        }
    }

    private func confirmMetadata() async throws {
        _ = try await services.log.change(timeout: settings.changeTimeout, confirmsNoChange: true) { _ in nil }
    }

    private func noteWait(of request: UUID?, _ reason: String) {
        if let change = request.flatMap({ requested[$0] }) { note(change, reason) }
    }

    /// A change can wait for hours. Meanwhile it may be aborted, and a node that was to be removed may return.
    private func checkStillWanted(_ id: UUID) throws(RingFailure) {
        guard let request = requested[id] else { return }
        if withdrawn.contains(id) { throw .withdrawn }
        if request.kind == .remove, services.liveness.isAlive(request.node) { throw .isAlive(request.node) }
    }

    /// Withdraws a requested change and its repetitions. Returns false if there is none, or one has begun anyway.
    func withdraw(_ id: UUID) async throws -> Bool {
        guard let request = requested[id] else { return false }
        let ids: [UUID] = requested.values.filter { $0.kind == request.kind && $0.node == request.node }.map(\.id)
        withdrawn.formUnion(ids)
        while ids.contains(where: { requested[$0] != nil }) { try await host.time.sleep(for: settings.interval) }
        return aborted.isSuperset(of: ids)
    }

    /// The node changes that were requested on this node and have not begun. A repeated command counts once.
    package var requestedChanges: [RingChange] {
        var found: [RingChange] = []
        for request in requested.values.sorted(by: { ($0.id.high, $0.id.low) < ($1.id.high, $1.id.low) }) {
            let known: [RingChange] = found + (services.log.current?.changes ?? [])
            if !known.contains(where: { $0.kind == request.kind && $0.node == request.node }) { found.append(request) }
        }
        return found
    }

    private func attempt(_ propose: @escaping Proposal, from present: ClusterMetadata, until deadline: UInt64)
        async throws
    {
        let time: any TimeSource = host.time
        let (change, begun): (RingChange, ClusterMetadata) = try propose(present)
        (waitingToBegin[change.id], progress[change.id]) = (change, nil)
        defer {
            waitingToBegin[change.id] = nil
            if services.log.current?.change(change.id) == nil { progress[change.id] = nil }
        }
        try await barrier.pass(present.placementEpoch, for: change, in: begun) { missing in
            if time.monotonicNanoseconds > deadline { throw RingFailure.noBarrier(missing) }
            let names: String = missing.map(\.description).joined(separator: ", ")
            await self.note(change, "Waiting for \(names) to answer before the change begins")
            try await self.lookAround(for: change, since: present)
        }
        if let replaced = change.replaced { try await witness.confirmSeenDown(replaced) }
        if change.kind == .remove, await witness.isSeenAlive(change.node) {
            try await witness.waitUntilSeenDown(change.node)
        }
        if change.kind == .replication, change.mode == .strict {
            try await witness.confirmDeadDatacenters(of: plan(change, in: begun))
        }
        try checkStillWanted(change.id)
        let live: Set<NodeID> =
            change.mode == .forced ? [] : change.target.map { witness.liveSources(of: $0.keyspace) } ?? []
        let isRequested: Bool = change.kind != .replication || change.mode == .forced
        _ = try await services.log.change(timeout: settings.changeTimeout, isRequested: isRequested) { before in
            guard before.placementEpoch == present.placementEpoch, before.formats == present.formats else {
                throw RingChangeRefused.superseded
            }
            var (change, begun): (RingChange, ClusterMetadata) = try propose(before)
            if (FormatVersion.replicationChanges ..< .rangeStates).contains(before.formats) {
                let gainers: [NodeID] = self.plan(change, in: begun).groups.flatMap(\.moves).flatMap(\.gainers)
                change.uncleared = Set(gainers).filter { before.member($0) != nil }.sorted()
            }
            change.absent = before.absentNodes { self.isAlive($0) || live.contains($0) }
            begun.set(change)
            begun.keepLiveVoters(of: before, isAlive: self.isAlive)
            if change.kind == .leave || change.kind == .move || change.kind == .remove && change.mode == .strict {
                // The voters may change. Without a majority, the change could neither end nor be aborted.
                let down: [NodeID] = begun.voters.filter { !self.isAlive($0) }
                if begun.voters != before.voters, begun.hasLostMajority(without: Set(down)) {
                    throw RingFailure.noBarrier(down)
                }
            }
            return begun
        }
    }

    /// Rechecks the cluster while waiting for the first barrier. A non-member gets neither gossip nor metadata updates.
    private func lookAround(for change: RingChange, since known: ClusterMetadata) async throws {
        try checkStillWanted(change.id)
        if known.member(local) == nil {
            await services.log.refresh()
            await findReachable(known.members)
        }
        guard !isStopped, services.log.current?.placementEpoch == known.placementEpoch else {
            throw RingChangeRefused.superseded
        }
        // Altering or dropping the keyspace of a queued change leaves the placement as it is.
        if let target = change.target, services.log.current?.queuedReplications.contains(target) != true {
            throw RingChangeRefused.superseded
        }
    }

}

extension RingChangeRefused {
    /// Whether the only obstacle is another change.
    var isConflict: Bool {
        switch self {
        case .busy, .changingReplication: true
        default: false
        }
    }
}

extension ClusterMetadata {
    /// Whether a conflict will end by itself. The changes of dead nodes unblock each other, and a plan that has stopped
    /// streaming ends or opens again soon.
    fileprivate func isAboutToMakeWay(forLossOf dead: NodeID?) -> Bool {
        dead.map(lostNodes.contains) == true || changes.contains { $0.isPlanned && $0.phase != .streaming }
    }
}
