package import Cluster
package import DataModel
import Environment
import Primitives

/// The work of a ring change, given which nodes are up: which nodes receive which ranges, from which sources, and which
/// nodes block it. A pure value that every node can compute from the metadata.
package struct ChangePlan: Sendable {
    package let change: RingChange
    /// The changes that lead to the same ring, including `change`.
    let companions: [RingChange]
    let metadata: ClusterMetadata
    package let topology: Topology
    /// The keyspaces that the change moves, grouped by their strategy before it, with the ranges that move.
    package let groups: [Group]
    /// The nodes that this change treats as permanently dead. It does not wait for their data.
    package let lost: Set<NodeID>
    let isAlive: @Sendable (NodeID) -> Bool
    /// The nodes that are sources only if no others will do. It does not change who receives or blocks.
    package var slow: Set<NodeID> = []

    package struct Group: Sendable {
        package let strategy: ReplicationStrategy
        package let keyspaces: [String]
        package let moves: [RangeMove]

        /// Whether the group's data may be lost, so that no change waits for it.
        var isExpendable: Bool { ClusterMetadata.expendableKeyspaces.isSuperset(of: keyspaces) }
    }

    /// - Parameter metadata: the metadata in which the change is in progress.
    package init(
        of change: RingChange, in metadata: ClusterMetadata, isAlive: @escaping @Sendable (NodeID) -> Bool
    ) {
        let topology = Topology(metadata, local: .none)
        self.change = change
        self.companions = metadata.companions(of: change)
        self.metadata = metadata
        self.topology = topology
        self.isAlive = isAlive
        self.groups = metadata.keyspaces(movedBy: change).map { strategy, keyspaces in
            Group(strategy: strategy, keyspaces: keyspaces, moves: topology.moves(of: change.id, strategy))
        }
        var lost: Set<NodeID> = metadata.lostNodes.filter { !isAlive($0) }
        if let dead = change.dead { lost.insert(dead) }
        self.lost = lost
    }

    /// Returns the replicas that fetch a range.
    ///
    /// If a replication change removes replicas, the remaining ones fetch too, because a quorum of the old replicas
    /// need not include a quorum of the new ones. The same applies if a node leaves or is removed without a successor.
    func receivers(of move: RangeMove) -> [NodeID] {
        switch change.kind {
        case .replication: move.losers.isEmpty ? move.gainers : move.after
        case .leave, .remove, .join, .replace, .move: move.losers.count > move.gainers.count ? move.after : move.gainers
        }
    }

    /// Whether the change waits for a receiver. Only the change of a dead node skips a lost receiver, whose own removal
    /// has to wait for it. Any other change would move the range from a live replica to a lost one. A removal also
    /// skips a remaining replica that is down, as long as most of the remaining ones are up.
    func isAwaited(_ receiver: NodeID, in move: RangeMove) -> Bool {
        guard change.dead != nil else { return true }
        if lost.contains(receiver) { return false }
        if isAlive(receiver) || move.gainers.contains(receiver) { return true }
        let staying: [NodeID] = move.after.filter { !lost.contains($0) }
        return staying.count(where: isAlive) * 2 <= staying.count
    }

    private func isForced(past node: NodeID) -> Bool { change.mode == .forced && change.maySkip(node) }

    /// The nodes that still have to fetch data, sorted, with their ranges. Omits nodes that are down and are not waited
    /// for.
    package var gains: [(node: NodeID, ranges: TokenRanges)] {
        var gains: [NodeID: [RingRange]] = [:]
        for group in groups {
            for move in group.moves {
                for node in receivers(of: move) where isAwaited(node, in: move) {
                    guard isAlive(node) || !(group.isExpendable || isForced(past: node)) else { continue }
                    gains[node, default: []].append(move.range)
                }
            }
        }
        return gains.sorted { $0.key < $1.key }.map { ($0.key, TokenRanges($0.value).subtracting(change.handedOver)) }
            .filter { !$0.1.isEmpty }
    }

    func areMostDown(_ nodes: [NodeID]) -> Bool { nodes.count(where: isAlive) * 2 < nodes.count }

    /// The keyspaces in which a live successor has taken over from a dead node that was the only replica in its
    /// datacenter. That successor alone may have acknowledged writes.
    var keyspacesHeldBySuccessors: [String] {
        guard let dead = change.dead, let datacenter = topology.member(dead)?.datacenter else { return [] }
        return groups.filter { group in
            group.moves.contains { move in
                var localReplicas: [NodeID] = move.before
                if case .networkTopology = group.strategy {
                    localReplicas = localReplicas.filter { topology.member($0)?.datacenter == datacenter }
                }
                return localReplicas == [dead] && move.gainers.contains(where: isAlive)
                    && !change.handedOver.intersection(TokenRanges([move.range])).isEmpty
            }
        }.flatMap(\.keyspaces)
    }

    /// Returns the keyspaces in which the joining node has taken over a range whose old replicas are all gone.
    func keyspacesHeldByJoiner(isGone: (NodeID) -> Bool) -> [String] {
        guard change.kind == .join else { return [] }
        return groups.filter { group in
            let orphaned: [RangeMove] = group.moves.filter {
                !$0.before.isEmpty && $0.before.allSatisfy(isGone) && $0.after.contains(change.node)
            }
            // A plan hands nothing over before its end, but the node may have fetched any range.
            return !TokenRanges(orphaned.map(\.range)).intersection(change.isPlanned ? .all : change.handedOver).isEmpty
        }.flatMap(\.keyspaces)
    }

    /// Whether the joining node is one of several new replicas of a range that are down. A quorum of three tolerates only one.
    var isBlockingWrites: Bool {
        change.kind == .join
            && groups.contains { (group: Group) -> Bool in
                !metadata.keyspacesWithData(among: group.keyspaces).isEmpty
                    && group.moves.contains { (move: RangeMove) -> Bool in
                        move.gainers.contains(change.node)
                            && (move.after + (metadata.formats < .jointQuorums ? move.losers : []))
                                .count(where: { !isAlive($0) }) > 1
                    }
            }
    }

    /// Returns the old replicas of a range that are not waited for: the lost ones, and those of a dead datacenter that
    /// a replication change removes. Only an abort or the change of a dead node may excuse all of them.
    func exempt(of move: RangeMove) -> Set<NodeID> {
        if change.dead != nil || change.isAborting { return lost }
        if move.before.allSatisfy(lost.contains) { return [] }
        guard let target = topology.targetStrategy(of: change) else { return lost }
        let removed: [NodeID] = move.before.filter { node in
            guard let datacenter = topology.member(node)?.datacenter, target.factor(in: datacenter) == 0 else {
                return false
            }
            return !topology.members(in: datacenter).contains { isAlive($0.id) || !change.maySkip($0.id) }
        }
        let all: Set<NodeID> = lost.union(removed)
        return move.before.allSatisfy(all.contains) ? lost : all
    }

    /// Chooses the sources from which a node fetches a range.
    ///
    /// The replica that the receiver takes over from is sufficient: every new quorum then holds as much as the old
    /// quorum with that replica in the receiver's place. Otherwise the sources must intersect every quorum.
    ///
    /// - Parameter allowsRemoteSources: whether a dead node's successor stops waiting for its own datacenter.
    /// - Returns: the sources, or else the replicas that are needed but down.
    func sources(
        of move: RangeMove, in group: Group, for receiver: NodeID, allowsRemoteSources: Bool = false
    ) -> (sources: [NodeID], missing: [NodeID]) {
        var assigned: [NodeID] = []
        if change.kind == .replication {
            // A remaining replica streams from each departing one, which may be alone in having some writes.
            assigned = move.losers.indices.filter { move.after[$0 % move.after.count] == receiver }
                .map { move.losers[$0] }
            // For writes at LOCAL_QUORUM, a replica that is down is covered by the others in its datacenter.
            for node in assigned where !isAlive(node) && !group.isExpendable {
                guard let datacenter = topology.member(node)?.datacenter, !lost.contains(node),
                    topology.targetStrategy(of: change)?.factor(in: datacenter) == 0
                else { continue }
                let peers: [NodeID] = move.before.filter { topology.member($0)?.datacenter == datacenter }
                if areMostDown(peers), !change.maySkip(node) { return ([], [node]) }
                assigned += peers
            }
            assigned = assigned.filter(isAlive)
        } else if change.dead == nil, move.losers.count > move.gainers.count {
            // Some of the leaving nodes have no successor.
            let down: [NodeID] = move.losers.filter { !isAlive($0) }
            return down.isEmpty ? (move.losers, []) : ([], down)
        } else if let leaver = move.losers.first(where: isAwaitedLeaver) {
            return ([], [leaver])
        } else if let predecessor = predecessor(of: receiver, in: move, group.strategy) {
            return ([predecessor], [])
        }
        let cover = QuorumCover(
            replicas: move.before, for: receiver, lost: exempt(of: move), preferred: assigned, slow: slow,
            strategy: group.strategy, in: topology, isAlive: isAlive)
        let missing: [NodeID] = cover.missing.filter { !isForced(past: $0) }
        let isEnough: Bool =
            missing.isEmpty || group.isExpendable
            || allowsRemoteSources && change.dead != nil && cover.coversGlobalQuorums
        return isEnough
            ? (topology.nearestFirst(cover.sources + assigned, to: receiver, slow: slow), []) : ([], missing)
    }

    /// Whether a leaving node is down, and no operator has resumed its change elsewhere. It keeps nothing after the end.
    private func isAwaitedLeaver(_ node: NodeID) -> Bool {
        !isAlive(node) && node != change.driver
            && companions.contains { $0.kind == .leave && $0.node == node && $0.driver == node }
    }

    /// Returns the replica that hands a range over to `receiver`, if it is up.
    private func predecessor(of receiver: NodeID, in move: RangeMove, _ strategy: ReplicationStrategy) -> NodeID? {
        func isInLocalDatacenter(_ node: NodeID) -> Bool {
            guard case .networkTopology = strategy else { return true }
            return topology.member(node)?.datacenter == topology.member(receiver)?.datacenter
        }
        var (gainers, losers): ([NodeID], [NodeID]) = (
            move.gainers.filter(isInLocalDatacenter), move.losers.filter(isInLocalDatacenter)
        )
        if change.isPlanned { (gainers, losers) = paired(gainers, losers) }
        #if PLANTS
        if InjectedBug.isEnabled(.shareOnePredecessor), let first = losers.first { losers = losers.map { _ in first } }
        #endif
        guard let gainerIndex = gainers.firstIndex(of: receiver), gainerIndex < losers.count,
            !lost.contains(losers[gainerIndex]), isAlive(losers[gainerIndex])
        else { return nil }
        return losers[gainerIndex]
    }

    /// Orders the new and the old replicas of a range so that those with the same index succeed each other.
    ///
    /// Pairs are within a rack if possible, and mostly stay when a later change enters the plan: the first joiner displaces
    /// the last replica.
    private func paired(_ gainers: [NodeID], _ losers: [NodeID]) -> (gainers: [NodeID], losers: [NodeID]) {
        func oldestFirst(_ nodes: [NodeID]) -> [NodeID] {
            let changing: [NodeID] = companions.map(\.node).filter(nodes.contains)
            return changing + nodes.filter { !changing.contains($0) }
        }
        var open: [NodeID] = oldestFirst(losers.reversed())
        var (pairs, unpaired): ([(gainer: NodeID, loser: NodeID)], [NodeID]) = ([], [])
        for gainer in oldestFirst(gainers) {
            if let index = open.firstIndex(where: { topology.member($0)?.rack == topology.member(gainer)?.rack }) {
                pairs.append((gainer, open.remove(at: index)))
            } else {
                unpaired.append(gainer)
            }
        }
        return (pairs.map(\.gainer) + unpaired, pairs.map(\.loser) + open)
    }

    /// Tells an operator how to end the wait for nodes that are down, which may have their own changes in the plan.
    func advice(waitingFor nodes: [NodeID]) -> String {
        let blocked: RingChange =
            companions.first { nodes.contains($0.node) } ?? companions.first { $0.kind == .leave } ?? change
        return blocked.advice(waitingFor: nodes, among: companions)
    }

    /// The nodes that are down and block the change, sorted.
    package var blockingNodes: [NodeID] {
        if change.mode == .withoutData { return [] }
        let alive: Set<NodeID> = Set(topology.members.map(\.id).filter(isAlive))
        var blockingNodes: Set<NodeID> = change.mode == .forced ? [] : Set(unfenced(despite: alive))
        for group in groups where !group.isExpendable && !change.isAborting {
            for move in group.moves where !change.handedOver.contains(TokenRanges([move.range])) {
                for node in receivers(of: move)
                where isAwaited(node, in: move) && (isAlive(node) || !isForced(past: node)) {
                    blockingNodes.formUnion(isAlive(node) ? sources(of: move, in: group, for: node).missing : [node])
                }
            }
        }
        return blockingNodes.sorted()
    }
}

/// Decides whether enough nodes have applied a step of a ring change to take the next one.
extension ChangePlan {
    /// Returns the nodes whose confirmation is missing, sorted. Empty if no request routed by an older step can reach a
    /// quorum.
    ///
    /// - Parameter sealed: the nodes that have applied the step and reject requests routed by older ones.
    package func unfenced(despite sealed: Set<NodeID>) -> [NodeID] {
        // Every step of these changes writes to a quorum of the old replicas, so going back to them is safe.
        if change.isAborting, change.kind == .replication || change.kind == .join { return [] }
        var missing: Set<NodeID> = []
        for group in groups where !group.isExpendable {
            for move in group.moves {
                // Every quorum of a change that is aborting includes a quorum of the old replicas.
                for replicas in change.kind == .replication || change.isAborting
                    ? [move.before] : [move.before, move.after]
                {
                    missing.formUnion(unfenced(replicas, group.strategy, exempt(of: move), sealed))
                }
            }
        }
        return missing.sorted()
    }

    private func unfenced(
        _ replicas: [NodeID], _ strategy: ReplicationStrategy, _ exempt: Set<NodeID>, _ sealed: Set<NodeID>
    ) -> [NodeID] {
        var datacenters: [String: [NodeID]] = ["": replicas]
        if case .networkTopology = strategy {
            datacenters = Dictionary(grouping: replicas) { topology.member($0)?.datacenter ?? "" }
        }
        let isFencedGlobally: Bool = replicas.count { !sealed.contains($0) } <= replicas.count / 2
        // QUORUM spans all datacenters and LOCAL_QUORUM just one. A majority in each is also a majority overall.
        return datacenters.values.flatMap { nodes -> [NodeID] in
            let remaining: [NodeID] = nodes.filter { !exempt.contains($0) }
            let silent: [NodeID] = remaining.filter { !sealed.contains($0) }
            if remaining.count - silent.count >= min(nodes.count / 2 + 1, remaining.count) { return [] }
            // The silent nodes are no quorum by themselves, and a dead node never responds.
            let isHarmless: Bool =
                (change.dead != nil || change.isAborting) && isFencedGlobally && silent.count <= nodes.count / 2
            return isHarmless ? [] : silent
        }
    }
}

extension RingChange {
    /// Tells an operator that a change waits for nodes that are down, and how to end the wait.
    package func advice(waitingFor nodes: [NodeID], among companions: [RingChange] = []) -> String {
        let isRebalance: Bool = companions.count { $0.kind == .move } > 1
        let operand: String = companions.count > 1 ? " \(node)" : ""
        let start: String =
            "Waiting for \(nodes.map(\.description).joined(separator: ", ")). Start the nodes that are down"
        if kind == .replace, nodes.contains(node) {
            return "\(start); if the replacement is permanently lost, replace the dead node again"
        }
        if kind == .join, nodes.contains(node) {
            return
                "\(start). The change is rolled back if the joining node stays down; "
                + "'nodetool abortbootstrap --node \(node)' ends it now"
        }
        if kind == .move, !isAborting, isRebalance || nodes.contains(node) {
            return
                "\(start), or run 'nodetool \(isRebalance ? "rebalance --abort" : "abortmove \(node)")' and then replace or remove them"
        }
        let remedy: String =
            kind == .leave && !isAborting
            ? "run 'nodetool abortdecommission\(operand)', then replace or remove it"
            : (dead == nil && target == nil ? "" : "replace or remove it, or ")
                + "run 'nodetool forceringchange\(companions.count > 1 ? " \(id)" : "")' to continue with the replicas that are up"
        return "\(start); if a node is permanently lost, \(remedy)"
    }
}
