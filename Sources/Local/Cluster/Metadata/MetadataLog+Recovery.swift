/// Why the voters were not replaced. Nothing was changed.
package enum VoterRecoveryRefused: Error, Equatable, Sendable, CustomStringConvertible {
    /// Enough voters are left for a normal decision.
    case hasMajority
    /// Members that were not declared lost and do not respond. They may know decisions that the others do not.
    case unaccounted([NodeID])
    /// A surviving member runs a release that cannot record lost nodes.
    case olderRelease

    package var description: String {
        switch self {
        case .hasMajority: "A majority of the metadata voters is left, so there is nothing to recover"
        case .unaccounted(let nodes):
            "These nodes do not answer: \(nodes.map(\.description).joined(separator: ", ")). Start them, or name them "
                + "in 'nodetool recovervoters' if they are lost too"
        case .olderRelease: "All surviving nodes must run release 1.4 or later; upgrade them first"
        }
    }
}

/// Recovery from the permanent loss of a majority of the voters.
extension MetadataLog {
    /// Exceeds the number of epochs that lost voters can have decided without the survivors' knowledge, so that a
    /// voter that returns adopts the survivors' metadata.
    private static let recoveryEpochGap: UInt64 = 1_000_000
    /// Outranks every ballot of an ordinary proposer.
    private static let recoveryRound: UInt64 = 1 << 48
    /// More rounds than a proposer uses between two requests of a recovery.
    private static let recoveryRoundGap: UInt64 = 1 << 20

    /// Chooses new voters among the survivors, without a vote. This is safe only if the lost nodes really are dead.
    ///
    /// Every other member must respond. The result depends only on their metadata, so two survivors that run this
    /// concurrently arrive at the same value.
    ///
    /// - Parameter formats: the newest format version that all survivors support.
    package func recoverVoters(without lost: Set<NodeID>, formats: FormatVersion) async throws {
        await lock(.propose)
        defer { unlock(.propose) }
        var before: ClusterMetadata = try await newestAmongSurvivors(lost)
        guard before.hasLostMajority(without: lost) else { throw VoterRecoveryRefused.hasMajority }
        guard formats >= .replicationChanges else { throw VoterRecoveryRefused.olderRelease }
        // The lost voters may have chosen this edit and told a client.
        if let edit = try await acceptedBySurvivors(lost, before) { before = try before.applying(edit) }
        var after: ClusterMetadata = before
        if after.formats < .replicationChanges { after.upgrade(to: .replicationChanges) }
        after.lostNodes.formUnion(lost.filter { before.member($0).map { $0.state != .left } ?? false })
        // A lost node may have run its own recovery, from fewer losses, that no survivor knows of. The smallest loss
        // skips one gap, which is what release 1.10 skips for every loss.
        let toleratedLossCount: Int = before.voters.count - before.majority
        // Each loss counts once, or a series of such recoveries would outrank this one.
        let previouslyLostCount: Int = before.formats >= .orderedRecoveries ? before.lostNodes.count : 0
        let gapCount: Int = max(1, after.lostNodes.count - previouslyLostCount - toleratedLossCount)
        after.skip(epochs: MetadataLog.recoveryEpochGap * UInt64(gapCount))
        after.voters = after.chosenVoters
        if !lost.isDisjoint(with: after.voters) { after.voters = [after.survivors(lost).first ?? identity.id] }
        try await adopt(after)
        latecomers = nil
        await waitForDelivery(after.epoch)
    }

    private func newestAmongSurvivors(_ lost: Set<NodeID>) async throws -> ClusterMetadata {
        var asked: Set<NodeID> = []
        var silent: [NodeID] = []
        // Catching up from one survivor may reveal further members.
        while let node = metadata?.survivors(lost).first(where: { !asked.contains($0) }) {
            asked.insert(node)
            if await !catchUp(from: node) { silent.append(node) }
        }
        guard let metadata else { throw MetadataFailure.notStarted }
        silent = silent.filter(metadata.survivors(lost).contains)
        guard silent.isEmpty else { throw VoterRecoveryRefused.unaccounted(silent) }
        return metadata
    }

    private func acceptedBySurvivors(_ lost: Set<NodeID>, _ before: ClusterMetadata) async throws -> MetadataEdit? {
        func prepare(_ round: UInt64) -> [UInt8] {
            let ballot: MetadataBallot = MetadataBallot(round: round, node: .none, nonce: 0)
            return MetadataMessages.encode(
                MetadataMessages.Prepare(clusterID: before.clusterID, epoch: before.epoch + 1, ballot: ballot))
        }
        var highestAccepted: AcceptedEdit?
        for voter in before.voters where !lost.contains(voter) {
            var reply: EpochProposal.Reply = await self.reply(
                of: voter, .metadataPrepare, prepare(MetadataLog.recoveryRound))
            // After a failed recovery, ordinary proposers continue above its round.
            if case .answer(.refused(let promised)) = reply {
                reply = await self.reply(
                    of: voter, .metadataPrepare, prepare(promised.round &+ MetadataLog.recoveryRoundGap))
            }
            guard case .answer(.promised(let accepted)) = reply else { throw VoterRecoveryRefused.unaccounted([voter]) }
            if let accepted, accepted.ballot > highestAccepted?.ballot ?? .none { highestAccepted = accepted }
        }
        return highestAccepted?.edit
    }
}

extension ClusterMetadata {
    /// Whether losing these nodes leaves too few voters for any decision.
    package func hasLostMajority(without lost: Set<NodeID>) -> Bool {
        voters.count { !lost.contains($0) } < majority
    }

    /// Returns the members that have neither left nor been lost, sorted.
    package func survivors(_ lost: Set<NodeID>) -> [NodeID] {
        members.filter { $0.state != .left && !lost.contains($0.id) && !lostNodes.contains($0.id) }.map(\.id)
    }
}
