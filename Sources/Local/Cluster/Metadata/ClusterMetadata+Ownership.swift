package import DataModel

/// Which ranges a node should hold, and how it came by them.
extension ClusterMetadata {
    /// The tokens of each keyspace that a node owns or is about to own.
    package func ranges(ownedBy node: NodeID) -> [String: TokenRanges] {
        let topology: Topology = Topology(self, local: node)
        func ranges(_ placement: Placement) -> TokenRanges {
            TokenRanges(placement.ranges(of: node) + placement.ranges(of: node, pending: true))
        }
        var owned: [String: TokenRanges] = [:]
        for (strategy, keyspaces) in keyspacesByStrategy {
            let placed: TokenRanges = ranges(topology.placement(for: strategy))
            for keyspace in keyspaces {
                let target: ReplicationStrategy? = replicationChange(of: keyspace).flatMap(topology.targetStrategy)
                owned[keyspace] = target.map { placed.union(ranges(topology.placement(for: $0))) } ?? placed
            }
        }
        return owned
    }

    /// Returns a node's assignments, by keyspace. An old replica counts as an owner until the change has ended.
    ///
    /// - Parameter storedEpoch: the last epoch that an earlier process of the node can have applied.
    package func assignments(of node: NodeID, storedEpoch: UInt64) -> [String: RangeMap<RangeAssignment>] {
        let owner: RangeAssignment = RangeAssignment(.owner(mayStartEmpty: false))
        var planned: [String: RangeMap<RangeAssignment>] = ranges(ownedBy: node).mapValues { owned in
            var map: RangeMap<RangeAssignment> = RangeMap(RangeAssignment(.former(.handover)))
            map.update(owned) { $0 = owner }
            return map
        }
        let topology: Topology = Topology(self, local: node)
        for change in leadingChanges {
            var pending: RangeAssignment = RangeAssignment(.pending)
            pending.start = .epoch(
                change.beganEpoch, isPresumedKnown: change.beganEpoch <= storedEpoch && !change.uncleared.contains(node)
            )
            for (strategy, keyspaces) in keyspaces(movedBy: change) {
                let moves: [RangeMove] = topology.moves(of: change.id, strategy)
                let kept: TokenRanges = TokenRanges(moves.filter { $0.before.contains(node) }.map(\.range))
                let gained: TokenRanges = TokenRanges(moves.filter { $0.gainers.contains(node) }.map(\.range))
                for name in keyspaces {
                    planned[name]?.update(kept) { $0 = owner }
                    planned[name]?.update(gained.subtracting(change.handedOver)) { $0 = pending }
                }
            }
        }
        for (name, map) in planned {
            let isRecorded: Bool = formats >= .rangeStates && !ClusterMetadata.builtInKeyspaces.contains(name)
            planned[name] = map.combined(with: handovers[name, node]) { $0.after($1, isRecorded: isRecorded) }
        }
        return planned
    }

    /// Returns those of `keyspaces` that are user keyspaces and have tables.
    package func keyspacesWithData(among keyspaces: [String]) -> [String] {
        keyspaces.filter {
            !ClusterMetadata.builtInKeyspaces.contains($0) && schema.keyspace($0)?.tables.isEmpty == false
        }
    }

    /// Changes the handovers of all old and new replicas of some tokens that a change moves.
    ///
    /// - Parameter before: the metadata in which the change is in progress.
    package mutating func editHandovers(
        in tokens: TokenRanges, of change: RingChange, _ before: ClusterMetadata,
        _ edit: (NodeID, RangeMove, inout Handover) -> Void
    ) {
        guard formats >= .replicationChanges else { return }
        let topology: Topology = Topology(before, local: .none)
        for (strategy, keyspaces) in before.keyspaces(movedBy: change) {
            for move in topology.moves(of: change.id, strategy) {
                let moved: TokenRanges = TokenRanges([move.range]).intersection(tokens)
                for node in move.before + move.gainers where !moved.isEmpty && member(node)?.state ?? .left != .left {
                    for name in keyspacesWithData(among: keyspaces) {
                        handovers[name, node].update(moved) { edit(node, move, &$0) }
                    }
                }
            }
        }
    }

    /// Records that the dead node of an aborted change lacks the writes to the ranges that were handed over.
    mutating func noteMissedByDeadNode(of change: RingChange, in before: ClusterMetadata) {
        editHandovers(in: change.handedOver, of: change, before) { node, move, handover in
            if node == change.dead, move.before.count > 1 { handover.lacksWrites = true }
        }
    }

    // MARK: Earlier formats

    /// Makes the old replicas keep what a change has handed over. Before format 15, its sources may not be on record.
    mutating func retainHandedOver(by change: RingChange, in before: ClusterMetadata) {
        editHandovers(in: change.handedOver, of: change, before) { node, move, handover in
            if move.losers.contains(node), node != change.departing {
                handover.lose(with: change.mode == .strict ? .quorum : .missing)
            }
        }
    }

    /// Switches to newer formats. Nodes keep the ranges of which the older ones do not record how they changed owners.
    mutating func upgrade(to next: FormatVersion) {
        let before: ClusterMetadata = self
        formats = next
        if before.formats < .replicationChanges, next >= .replicationChanges {
            for keyspace in schema.keyspaces.keys where !ClusterMetadata.builtInKeyspaces.contains(keyspace) {
                for member in members where member.state != .left {
                    handovers[keyspace, member.id] = RangeMap(Handover(proof: .quorum))
                }
            }
        }
        for change in changes where before.formats < .rangeStates { retainHandedOver(by: change, in: before) }
        // The quorum rule is part of the placement.
        if before.formats < .jointQuorums, next >= .jointQuorums, !changes.isEmpty { fenceReplicas() }
    }
}

extension RangeAssignment {
    /// - Parameter isRecorded: whether every gain without a stream has a handover.
    fileprivate func after(_ handover: Handover, isRecorded: Bool) -> RangeAssignment {
        var result: RangeAssignment = self
        if handover.proof == .missing { result.start = nil }
        if let epoch = handover.staleBefore, result.start == nil {
            result.start = epoch == 0 ? .undated : .epoch(epoch, isPresumedKnown: false)
        } else if let epoch = handover.staleBefore, case .epoch(let began, _) = result.start, began < epoch {
            result.start = .epoch(epoch, isPresumedKnown: false)
        }
        switch role {
        case .pending: break
        case .former: result.role = .former(handover.proof)
        case .owner:
            result.role = .owner(mayStartEmpty: !isRecorded || handover.staleBefore != nil)
            result.lacksWrites = handover.lacksWrites
        }
        return result
    }
}
