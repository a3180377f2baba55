package import Cluster
package import DataModel
import Environment
package import Primitives

/// The outcome of a ring change.
package enum RingChangeOutcome: Sendable, Hashable {
    case done
    case aborted
}

/// Why a ring operation failed, apart from the rules of the ring itself (`RingChangeRefused`).
package enum RingFailure: Error, Equatable, Sendable, CustomStringConvertible {
    /// Required nodes did not respond in time.
    case noBarrier([NodeID])
    /// The node is up, so it can be decommissioned instead.
    case isAlive(NodeID)
    case isSelf
    case notMember
    case timedOut
    /// A node that was declared lost still responds to a peer.
    case isSeenAlive(NodeID)
    /// A cleanup has kept ranges of these keyspaces, because their new owners may not have them.
    case retainsRanges(keyspaces: [String])
    /// A rebuild could not send the rows that it recovered to the other replicas.
    case unrepaired(table: String, reason: String)
    /// The ring changed during a cleanup.
    case interrupted
    case cannotForceDecommission
    /// Its node is down.
    case cannotForce(RingChange.Kind)
    case noNodes
    /// The change was aborted while it was waiting to begin.
    case withdrawn
    /// The node died during its decommission.
    case isDecommissioning(NodeID)
    case needsUpgrade
    case outdatedRebalance

    package var description: String {
        switch self {
        case .noBarrier(let nodes):
            "These required nodes do not respond: " + nodes.map(\.description).joined(separator: ", ")
                + ". Start them; if they are permanently lost, replace or remove them first"
        case .isSeenAlive(let node): "Node \(node) is not lost: it still answers another node"
        case .retainsRanges(let keyspaces):
            "This node holds ranges of \(keyspaces.joined(separator: ", ")) that were never streamed to their new owners. "
                + "They fetch them once all replicas are up, or at once with 'nodetool rebuild'. "
                + "Run 'nodetool cleanup --force' here to delete the ranges anyway"
        case .unrepaired(let table, let reason):
            "This node has recovered the rows of \(table), but could not repair the other replicas: \(reason). "
                + "The former owners keep the ranges until a later attempt succeeds"
        case .cannotForceDecommission:
            "Forcing a decommission would lose data. Start the nodes that it waits for, or run 'nodetool abortdecommission'"
        case .cannotForce(let kind):
            "The node is down, and would own ranges without their data. Start it, or run "
                + "'nodetool \(kind == .move ? "abortmove" : "abortbootstrap --ip ADDRESS")'"
        case .isDecommissioning(let node):
            "The node \(node) is leaving. Start it to finish its decommission, or run 'nodetool abortdecommission \(node)' "
                + "and then remove it"
        case .interrupted: "The ring changed during the cleanup; run it again when 'nodetool ringchanges' shows none"
        case .isAlive(let node):
            "Node \(node) is alive and owns this ID. Use decommission command to remove it from the ring"
        case .withdrawn: "The topology change was aborted before it began"
        case .noNodes: "The datacenters of the new replication have no nodes. Add one, or alter the keyspace again"
        case .isSelf: "Cannot remove self"
        case .needsUpgrade: "A rebalance needs formats 15. Finish the upgrade of all nodes first"
        case .outdatedRebalance: "The ring has changed since the rebalance was planned. Run it again"
        case .notMember: "This node is not a member of the ring"
        case .timedOut: "The topology change did not start in time, because others were in progress"
        }
    }
}

/// The commands that operators and starting nodes issue.
extension RingOperations {
    // MARK: Beginning

    /// Starts the bootstrap of this node. `end(of:)` returns the outcome.
    ///
    /// - Parameters:
    ///   - entry: this node's future member entry.
    ///   - tokens: called for every attempt, because another change may come first.
    ///   - isWithoutData: whether to skip streaming.
    ///   - timeout: how long to wait for nodes that do not respond.
    package func join(
        _ entry: Member, replacing replaced: NodeID? = nil, isWithoutData: Bool = false, within timeout: Duration,
        tokens: @escaping @Sendable (ClusterMetadata) throws -> [Token]
    ) async throws -> UUID {
        guard let known = services.log.current else { throw MetadataFailure.notStarted }
        // An attempt that was rolled back may have had other tokens, and the disk may have no room for both.
        try await deleteFormerRanges(of: nil)
        await findReachable(known.members)
        let local: NodeID = self.local
        let id: UUID = .version4(high: host.entropy.next(), low: host.entropy.next())
        let request: RingChange = RingChange(
            id: id, kind: replaced == nil ? .join : .replace, node: local, tokens: [], replaced: replaced, driver: local
        )
        try await begin(request, within: timeout, waitsForTurn: true) { before in
            var change = RingChange(
                id: id, kind: request.kind, node: local, tokens: try tokens(before), replaced: replaced, driver: local)
            // A replacement takes over a dead node's share of every quorum, so it always streams.
            if isWithoutData, replaced == nil { change.mode = .withoutData }
            if !isWithoutData, replaced == nil { change = before.planned(change) }
            var member: Member = entry
            // Two members must not have the same token.
            member.tokens = replaced == nil ? change.tokens : []
            if let replaced, before.member(replaced)?.state != .normal {
                throw RingChangeRefused.wrongState(replaced, before.member(replaced)?.state ?? .left)
            }
            return (change, member)
        }
        return id
    }

    /// Starts the decommission of this node.
    package func decommission(isForced: Bool, id: UUID? = nil) async throws -> UUID {
        let local: NodeID = self.local
        if let running = services.log.current?.change(of: local), running.kind == .leave { return running.id }
        let id: UUID = id ?? .version4(high: host.entropy.next(), low: host.entropy.next())
        let request: RingChange = RingChange(id: id, kind: .leave, node: local, tokens: [], driver: local)
        try await begin(request, within: settings.beginTimeout) { before in
            guard let member = before.member(local) else { throw RingFailure.notMember }
            guard member.state == .normal else { throw RingChangeRefused.wrongState(local, member.state) }
            // The node may hold the rows that a waiting change of replication has yet to stream.
            if let keyspace = before.formerReplications.keys.min() {
                throw RingChangeRefused.changingReplication(keyspace: keyspace)
            }
            try before.checkDeparture(of: local, isForced: isForced)
            let kept: [String] = before.keyspaces(unstreamedAt: local)
            guard isForced || kept.isEmpty else { throw RingChangeRefused.retainsUnstreamed(keyspaces: kept) }
            // A node that may leave ranges without a successor goes by itself.
            let hasSuccessors: Bool = (try? before.checkDeparture(of: local, isForced: false)) != nil
            return (hasSuccessors ? before.planned(request) : request, member)
        }
        return id
    }

    /// Starts the removal of a dead node. The new replicas stream its ranges from the remaining ones.
    ///
    /// - Parameter isForced: whether to proceed with the available data if too few replicas are up.
    package func remove(_ node: NodeID, isForced: Bool = false, id: UUID? = nil) async throws -> UUID {
        guard node != local else { throw RingFailure.isSelf }
        guard services.log.current?.member(local)?.state.isOwner == true else { throw RingFailure.notMember }
        guard !services.liveness.isAlive(node) || services.log.current?.member(node) == nil else {
            throw RingFailure.isAlive(node)
        }
        let local: NodeID = self.local
        if isForced { try await recoverVotersIfNeeded(without: node) }
        if let running = services.log.current?.change(of: node), running.kind == .remove {
            if isForced { try await takeOver(running.id, mode: .forced) }
            return running.id
        }
        let id: UUID = id ?? .version4(high: host.entropy.next(), low: host.entropy.next())
        let request: RingChange = RingChange(id: id, kind: .remove, node: node, tokens: [], driver: local)
        try await begin(request, within: settings.beginTimeout) { before in
            guard let member = before.member(node) else { throw RingChangeRefused.unknownNode(node) }
            if before.change(of: node)?.kind == .leave { throw RingFailure.isDecommissioning(node) }
            guard member.state == .normal else { throw RingChangeRefused.wrongState(node, member.state) }
            try before.checkDeparture(of: node, isForced: true)
            let endangered: [String] = before.keyspaces(heldOnlyBy: node)
            guard isForced || endangered.isEmpty else { throw RingChangeRefused.onlyReplica(keyspaces: endangered) }
            var change: RingChange = request
            if isForced { change.mode = .forced }
            return (change, member)
        }
        return id
    }

    /// Starts moving this node to other tokens.
    package func move(to tokens: [Token], id: UUID? = nil) async throws -> UUID {
        let local: NodeID = self.local
        let sorted: [Token] = Set(tokens).sorted()
        let id: UUID = id ?? .version4(high: host.entropy.next(), low: host.entropy.next())
        let request: RingChange = RingChange(id: id, kind: .move, node: local, tokens: sorted, driver: local)
        try await begin(request, within: settings.beginTimeout) { before in
            guard let member = before.member(local) else { throw RingFailure.notMember }
            guard member.state == .normal else { throw RingChangeRefused.wrongState(local, member.state) }
            guard !sorted.isEmpty, sorted[0] != .minimum else { throw RingChangeRefused.noTokens }
            for other in before.members where other.state != .left && other.id != local {
                let tokens: [Token] = other.tokens + (before.change(of: other.id)?.tokens ?? [])
                if let taken = sorted.first(where: tokens.contains) { throw RingChangeRefused.tokenTaken(taken) }
            }
            return (before.planned(request), member)
        }
        return id
    }

    // MARK: Changes in progress

    /// Waits until a change has ended.
    ///
    /// - Parameter tell: called periodically with the progress, if this node drives the change.
    package func end(
        of id: UUID, _ tell: @Sendable (Progress) -> Void = { _ in }
    ) async throws -> RingChangeOutcome {
        var last: RingChange?
        while !isStopped, let metadata = services.log.current {
            guard let change = metadata.change(id) else {
                // A node that was paused or cut off may not have seen the abort.
                return aborted.contains(id) || last.map(metadata.lacksEffect) == true ? .aborted : .done
            }
            last = change
            if change.isAborting { aborted.insert(id) }
            if let progress = progress[id] { tell(progress) }
            try await host.time.sleep(for: .milliseconds(50))
        }
        throw MetadataFailure.stopped
    }

    /// Returns the progress of a change that this node drives.
    package func progress(of id: UUID) -> Progress? { progress[id] }

    /// Resumes a change by taking over as its driver if the current driver is down.
    package func resume(_ id: UUID, isRequested: Bool = true) async throws {
        guard let change = services.log.current?.change(id) else { throw RingChangeRefused.noSuchChange }
        guard change.driver != local, !services.liveness.isAlive(change.driver) else { return }
        try await takeOver(id, isRequested: isRequested)
    }

    /// Completes a change without streaming the data that is still missing.
    package func force(_ id: UUID) async throws {
        try await takeOver(id, mode: .withoutData)
    }

    func takeOver(_ id: UUID, mode: RingChange.Mode = .strict, isRequested: Bool = true) async throws {
        let local: NodeID = self.local
        let isDriven: Bool = services.log.current?.change(id).map { services.liveness.isAlive($0.driver) } ?? false
        _ = try await services.log.change(timeout: settings.changeTimeout, isRequested: isRequested) { before in
            guard let change = before.change(id) else { throw RingChangeRefused.noSuchChange }
            for change in change.isAborting ? [] : before.companions(of: change)
            where mode != .strict && !change.isAborting {
                // A node that has left keeps nothing, so ranges that it could not hand over would be lost.
                if change.kind == .leave { throw RingFailure.cannotForceDecommission }
                if change.memberState == .joining || change.kind == .move, !self.isAlive(change.node) {
                    throw RingFailure.cannotForce(change.kind)
                }
            }
            return try before.driving(
                id, by: isDriven ? change.driver : local, mode: mode,
                absent: before.absentNodes(self.isAlive))
        }
    }

    /// Aborts a change, including one that is still waiting to begin on this node.
    package func abort(_ id: UUID, isRequested: Bool = true) async throws {
        if try await withdraw(id) { return }
        let local: NodeID = self.local
        let isDriven: Bool = services.log.current?.change(id).map { services.liveness.isAlive($0.driver) } ?? false
        _ = try await services.log.change(timeout: settings.changeTimeout, isRequested: isRequested) {
            [isAlive, confidence] before in
            if let change = before.change(id), !change.isAborting {
                let isSure: Bool = confidence.update(before)
                let plan: ChangePlan = ChangePlan(of: change, in: before) { !isSure || isAlive($0) }
                let held: [String] = before.keyspacesWithData(
                    among: plan.keyspacesHeldBySuccessors
                        + (plan.isAlive(change.node) ? plan.keyspacesHeldByJoiner(isGone: plan.lost.contains) : []))
                guard held.isEmpty else { throw RingChangeRefused.successorsAreOnlyReplicas(keyspaces: held) }
            }
            return try before.aborting(id, by: isDriven ? nil : local)
        }
        aborted.insert(id)
    }

    /// Removes a node immediately, without streaming its data.
    package func assassinate(_ node: NodeID) async throws {
        if await witness.isSeenAlive(node) { try await witness.waitUntilSeenDown(node) }
        try await recoverVotersIfNeeded(without: node)
        try await removeLostJoiners(besides: node)
        // The first call may only declare the loss.
        if try await clearWay(forLossOf: node) { try await clearWay(forLossOf: node) }
        let now: Int64 = host.time.wallMicroseconds
        _ = try await services.log.change(timeout: settings.changeTimeout, isRequested: true) { [isAlive] before in
            var after: ClusterMetadata = try before.assassinating(node) { removal, removing, result in
                ChangePlan(of: removal, in: removing, isAlive: isAlive).record(
                    .init(ranges: .wholeRing), at: now, in: &result)
            }
            after.keepLiveVoters(of: before, isAlive: isAlive)
            return after
        }
    }
}

extension ClusterMetadata {
    /// Whether the node of a finished change does not have the tokens that the change was to give it.
    fileprivate func lacksEffect(of change: RingChange) -> Bool {
        change.kind != .replication && Set(member(change.node)?.tokens ?? []) != Set(change.tokens)
    }

    /// Returns the keyspaces in which a node retains ranges that were never streamed to their owners.
    func keyspaces(unstreamedAt node: NodeID) -> [String] {
        schema.keyspaces.keys.filter { !handovers.unstreamed(of: $0, at: node).isEmpty }.sorted()
    }

    /// Returns the user keyspaces in which a node has data that no other node has, apart from lost ones.
    package func keyspaces(heldOnlyBy node: NodeID) -> [String] {
        let topology = Topology(self, local: node)
        let owned: [String] = keyspacesByStrategy.filter { strategy, _ in
            topology.placement(for: strategy).distinctSets.contains { set in
                set.natural.contains(node) && set.natural.allSatisfy { $0 == node || lostNodes.contains($0) }
            }
        }.flatMap(\.keyspaces).filter { !ClusterMetadata.builtInKeyspaces.contains($0) }
        return Set(owned + keyspaces(unstreamedAt: node)).sorted()
    }
    /// Throws if no node would remain or, unless `isForced`, fewer nodes than a replication factor.
    fileprivate func checkDeparture(of node: NodeID, isForced: Bool) throws {
        let rest: [Member] = members.filter { $0.id != node && $0.state.isStaying }
        guard !rest.isEmpty else { throw RingChangeRefused.lastNode }
        guard !isForced else { return }
        let own: String = member(node)?.datacenter ?? ""
        for (strategy, keyspaces) in keyspacesByStrategy {
            guard let keyspace = keyspaces.first(where: { !ClusterMetadata.expendableKeyspaces.contains($0) }) else {
                continue
            }
            let factor: Int
            let count: Int
            switch strategy {
            case .simple(let replicationFactor): (factor, count) = (replicationFactor, rest.count)
            case .networkTopology:
                (factor, count) = (strategy.factor(in: own) ?? 0, rest.count { $0.datacenter == own })
            case .everywhere, .local: continue
            }
            guard factor > 0, count < factor else { continue }
            throw RingChangeRefused.tooFewNodes(keyspace: keyspace, factor: factor, nodeCount: count + 1)
        }
    }
}
