package import Cluster

/// Keeps lost nodes from blocking their own removal.
extension RingOperations {
    /// Chooses new metadata voters when a majority of them is permanently lost.
    package func recoverVoters(without lost: Set<NodeID>) async throws {
        guard !lost.contains(local) else { throw RingFailure.isSelf }
        for node in lost.sorted() {
            guard services.log.current?.member(node) != nil else { throw RingChangeRefused.unknownNode(node) }
            if services.liveness.isAlive(node) { throw RingFailure.isSeenAlive(node) }
            if await witness.isSeenAlive(node) { throw RingFailure.isSeenAlive(node) }
        }
        let survivors: [NodeID] = services.log.current?.survivors(lost) ?? []
        try await services.log.recoverVoters(without: lost, formats: await services.commonFormats(survivors))
    }

    /// Recovers the voters if the loss of one node, which an operator has just confirmed, takes the majority away.
    func recoverVotersIfNeeded(without node: NodeID) async throws {
        guard services.log.current?.hasLostMajority(without: [node]) == true else { return }
        do { try await recoverVoters(without: [node]) } catch VoterRecoveryRefused.hasMajority {
            // The voters have changed meanwhile.
        }
    }

    /// Unblocks the changes that wait for a node that is about to be removed or replaced, because they block that
    /// operation.
    ///
    /// A replication change is aborted and starts again afterward. For changes of other nodes, the node is declared
    /// lost. Moves that would give it ranges are aborted.
    /// A join that still needs it, as the only replica of a range, is forced past it. A rollback would delete the
    /// ranges that the joining node has already taken over from it.
    ///
    /// - Returns: whether the metadata has changed.
    @discardableResult
    func clearWay(forLossOf node: NodeID) async throws -> Bool {
        guard let metadata = services.log.current, metadata.formats >= .replicationChanges else { return false }
        let blocked: [RingChange] = metadata.changes.filter {
            $0.node != node && !plan($0, in: metadata).blockingNodes.isEmpty
        }
        let replications: [RingChange] = blocked.filter { $0.kind == .replication }
        for change in replications { try await abort(change.id) }
        for change in replications { _ = try await end(of: change.id) }
        if !replications.isEmpty { return true }
        let waiting: [RingChange] = blocked.filter { plan($0, in: metadata).blockingNodes.contains(node) }
        if waiting.isEmpty { return false }
        guard metadata.lostNodes.contains(node) else { return try await declareLost(node) }
        if waiting.contains(where: {
            $0.kind == .move && !$0.isAborting && plan($0, in: metadata).gains.contains { $0.node == node }
        }) {
            try await abortMoves()
            return true
        }
        guard let join = waiting.first(where: { $0.kind == .join && $0.mode == .strict }),
            metadata.companions(of: join).allSatisfy({ $0.kind != .leave && isAlive($0.node) }),
            metadata.lostNodes.isSuperset(of: plan(join, in: metadata).blockingNodes)
        else { return false }
        _ = try await services.log.change(timeout: settings.changeTimeout, isRequested: true) { before in
            guard before.change(join.id) == join, before.lostNodes.contains(node) else { return nil }
            return try before.driving(
                join.id, by: join.driver, mode: .forced, absent: before.absentNodes { !before.lostNodes.contains($0) })
        }
        return true
    }

    /// Records that no change should wait for a node that is about to be removed or replaced.
    ///
    /// - Returns: false if the node is up or already declared lost.
    @discardableResult
    func declareLost(_ node: NodeID) async throws -> Bool {
        guard services.log.current?.lostNodes.contains(node) == false, !isAlive(node) else { return false }
        try await witness.waitUntilSeenDown(node)
        _ = try await services.log.change(timeout: settings.changeTimeout, isRequested: true) { [isAlive] before in
            guard let member = before.member(node), member.state != .left else { return nil }
            var after: ClusterMetadata = before
            after.lostNodes.insert(node)
            after.voters = after.chosenVoters
            after.keepLiveVoters(of: before, isAlive: isAlive)
            return after
        }
        return true
    }

    /// Makes ring changes and self-healing wait for a node again, after its removal or replacement was aborted.
    ///
    /// - Returns: false if the node must stay declared lost.
    @discardableResult
    package func revokeLoss(of node: NodeID) async throws -> Bool {
        _ = try await services.log.change(timeout: settings.changeTimeout, isRequested: true) { [isAlive] before in
            before.revokingLoss(of: node, isAlive: isAlive)
        }
        return services.log.current?.lostNodes.contains(node) == false
    }
}

extension ClusterMetadata {
    /// Returns nil if the node is not declared lost, or must stay so because a change needs that or most voters would
    /// be down.
    func revokingLoss(of node: NodeID, isAlive: (NodeID) -> Bool) -> ClusterMetadata? {
        guard lostNodes.contains(node), !changes.contains(where: { $0.dead == node }) else { return nil }
        var after: ClusterMetadata = self
        after.lostNodes.remove(node)
        let voters: [NodeID] = after.chosenVoters
        return 2 * voters.count(where: isAlive) > voters.count ? after : nil
    }

    /// If the number of voters shrinks, prefers those that are up, because the others could form a majority. If most of
    /// the new voters are still down, prefers any live member that the datacenter and rack rules allow.
    mutating func keepLiveVoters(of before: ClusterMetadata, isAlive: (NodeID) -> Bool) {
        if voters.count < before.voters.count { voters = chosenVoters(preferring: before.voters.filter(isAlive)) }
        guard voters != before.voters, voters.count(where: isAlive) < majority else { return }
        let preferred: [NodeID] = chosenVoters(preferring: survivors([]).filter(isAlive))
        if preferred.count(where: isAlive) >= majority { voters = preferred }
    }
}
