import Cluster
import Environment
import Primitives

/// Rolls back the changes of joining nodes that are down. The old replicas have received every write.
extension RingOperations {
    /// How long a joining node must be down before its change gives way to another. A quick restart takes less.
    private static let joinerSilenceSeconds: Int = 10
    /// A node that has streamed for hours gets the time for a reboot, because a rollback discards its data.
    private static let longestRollbackDelay: Duration = .seconds(1_800)

    func lostJoiners(in metadata: ClusterMetadata) -> [RingChange] {
        #if PLANTS
        if InjectedBug.isEnabled(.waitForLostJoiner) { return [] }
        #endif
        return metadata.changes.filter { $0.memberState == .joining && !isAlive($0.node) }
    }

    /// Runs on all members while a node joins. The live one with the lowest ID acts.
    func watchJoiners() async {
        var downSince: [UUID: Duration] = [:]
        var knownSince: [UUID: Duration] = [:]
        while !isStopped, let metadata = services.log.current,
            metadata.changes.contains(where: { $0.memberState == .joining })
        {
            let lost: [RingChange] = confidence.update(metadata) ? lostJoiners(in: metadata) : []
            downSince = Dictionary(uniqueKeysWithValues: lost.map { ($0.id, downSince[$0.id] ?? now) })
            for change in metadata.changes where knownSince[change.id] == nil { knownSince[change.id] = now }
            for change in lost where steward.member(in: metadata)?.id == local {
                // Before format 15, a node that was rolled back could not join again with its disk.
                let downTime: Duration =
                    now - downSince[change.id, default: now] + .seconds(RingOperations.joinerSilenceSeconds)
                let upTime: Duration = downSince[change.id, default: now] - knownSince[change.id, default: now]
                let isDue: Bool =
                    metadata.formats >= .rangeStates
                    && (downTime >= max(settings.rollbackDelay, min(upTime / 2, RingOperations.longestRollbackDelay))
                        || !metadata.queuedReplications.isEmpty || plan(change, in: metadata).isBlockingWrites)
                do {
                    if change.isAborting {
                        try await resume(change.id, isRequested: false)
                    } else if isDue {
                        _ = try await rollBack(change, replacing: nil, isRequested: false)
                    }
                } catch { services.waits(change, "Its rollback has failed and is retried: \(error)") }
            }
            guard await host.time.tick(settings.retryDelay) else { return }
        }
    }

    /// Makes way for a change that wants to begin. Returns whether the metadata has changed.
    ///
    /// - Parameter dead: the node that the new change removes or replaces.
    func rollBackLostJoiners(
        for propose: Proposal, replacing dead: NodeID?, in metadata: ClusterMetadata, isRequested: Bool
    ) async throws -> Bool {
        let lost: [RingChange] = lostJoiners(in: metadata).filter { !$0.isAborting }
        guard !lost.isEmpty, case .failure(let obstacle) = Result(catching: { try propose(metadata) }) else {
            return false
        }
        if let refusal = obstacle as? RingChangeRefused {
            guard refusal.isConflict, metadata.formats >= .rangeStates || dead != nil else { return false }
        } else if metadata.member(local) != nil {
            // Only a new node can need the joiner's name or address.
            return false
        }
        for change in lost {
            if try await rollBack(change, replacing: dead, isRequested: isRequested) { return true }
        }
        return false
    }

    /// Makes way for the assassination of another node, which cannot wait for its turn.
    func removeLostJoiners(besides dead: NodeID) async throws {
        let deadline: Duration = now + settings.beginTimeout
        while let metadata = services.log.current, !isStopped, now < deadline,
            (try? metadata.assassinating(dead)) == nil, metadata.member(dead)?.state.isOwner == true,
            let change = lostJoiners(in: metadata).first
        {
            if !change.isAborting, try await !rollBack(change, replacing: nil, isRequested: true) { return }
            try await host.time.sleep(for: settings.interval)
        }
    }

    private func rollBack(_ change: RingChange, replacing dead: NodeID?, isRequested: Bool) async throws -> Bool {
        // A node that has become a sole replica is given up only by an operator, or by the next replacement.
        @Sendable func isExpendable(in metadata: ClusterMetadata) -> Bool {
            guard let present = metadata.change(change.id) else { return false }
            let plan: ChangePlan = ChangePlan(of: present, in: metadata) { _ in true }
            let held: [String] = plan.keyspacesHeldBySuccessors + plan.keyspacesHeldByJoiner { !isAlive($0) }
            return dead != nil && present.dead == dead || metadata.keyspacesWithData(among: held).isEmpty
        }
        guard let metadata = services.log.current, isExpendable(in: metadata),
            let driver = steward.member(in: metadata)?.id
        else { return false }
        do {
            try await witness.waitUntilSeenDown(change.node, forSeconds: RingOperations.joinerSilenceSeconds)
        } catch RingFailure.isAlive { return false }
        // A node that is cut off hears nothing either.
        let reached: [NodeID] =
            await witness.responding(among: (metadata.voters + [change.node]).filter { $0 != local }) + [local]
        guard !reached.contains(change.node), metadata.voters.count(where: reached.contains) >= metadata.majority else {
            return false
        }
        _ = try await services.log.change(timeout: settings.changeTimeout, isRequested: isRequested) {
            [isAlive] before in
            isExpendable(in: before) && !isAlive(change.node)
                ? try before.aborting(change.id, by: driver, isRollback: true) : nil
        }
        return true
    }
}
