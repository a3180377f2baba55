import DataModel
package import Environment
import Primitives

/// The metadata of a node that starts from a disk image.
extension MetadataLog {
    /// Returns the stored metadata, after giving it the cluster ID that `cloneName` demands. Called before `start`.
    package func loadSaved(seeds: @Sendable () async -> SeedAddresses) async throws -> ClusterMetadata? {
        guard var saved = try await store.load()?.metadata else { return nil }
        try checkFormats(of: saved)
        expectLatecomers(of: saved)
        let id: UUID = clusterID(from: saved.clusterID)
        if id == saved.clusterID { return saved }
        // A node at its old address may be an original whose only seed is itself.
        let isInPlace: Bool = saved.member(identity.id)?.internode == identity.internode
        let peers: [SocketAddress] =
            isInPlace ? saved.members.filter { $0.state != .left }.prefix(5).map(\.internode) : []
        for seed in await seeds().addresses + peers where seed != identity.internode {
            guard case .cluster(let other, _) = await querySeed(seed), other.clusterID == saved.clusterID else {
                continue
            }
            throw MetadataFailure.seedIsNotClone(seed, name: settings.cloneName)
        }
        saved.clusterID = id
        // Drivers do not check the cluster ID, and would take the original's nodes for members of the clone.
        for var member in saved.members {
            member.native = SocketAddress(host: member.native.host, port: 0)
            saved.set(member)
        }
        try await store.save(saved)
        return saved
    }

    /// Returns the ID of the clone, or `id` itself without a `cloneName`. Applying it again changes nothing.
    func clusterID(from id: UUID) -> UUID {
        if settings.cloneName.isEmpty { return id }
        let digest: [UInt8] = MD5.digest(Array(id.bytes.prefix(8)) + Array(settings.cloneName.utf8))
        return UUID(high: id.high, low: UUID.named(digest: digest).low)
    }

    /// Compares this node's lineage with those of peers. Called before `start`.
    ///
    /// If a peer has decided an epoch differently, its metadata replaces this node's, provided that only bookkeeping is
    /// lost, such as addresses and backup jobs.
    ///
    /// - Returns: the first epoch whose edits were discarded, if any.
    /// - Throws: `MetadataFailure.forked` if anything else would be lost.
    package func requireSameHistory(as peers: [SocketAddress]) async throws -> UInt64? {
        guard let own = try await store.load()?.metadata, !own.lineage.isEmpty else { return nil }
        for peer in peers {
            guard case .cluster(let other, _) = await querySeed(peer, timeout: settings.fetchTimeout),
                other.clusterID == own.clusterID,
                let fork = own.lineage.fork(from: other.lineage, through: min(own.epoch, other.epoch))
            else { continue }
            // Range states compare the epochs of ring changes with the last one applied, so neither branch may have any.
            guard max(own.schema.epoch, own.placementEpoch, other.placementEpoch) < fork, own.access == other.access,
                own.handovers == other.handovers, own.formats == other.formats
            else { throw MetadataFailure.forked(peer, epoch: fork) }
            // This node's votes go too: they are for an epoch of its own branch.
            try await store.forgetChanges(from: fork)
            try await store.save(other)
            return fork
        }
        return nil
    }

    /// Fetches the decisions and votes that this node may have forgotten, from peers that do not admit it yet.
    ///
    /// - Returns: the peers whose metadata this node now has.
    package func recall(from peers: [SocketAddress]) async throws -> [SocketAddress] {
        var reached: [SocketAddress] = []
        for peer in peers where await catchUp(from: .none, at: peer) { reached.append(peer) }
        for peer in reached { try await copyVote(of: peer) }
        await waitForDelivery(epoch)
        return reached
    }

    /// A vote of this node counted only together with other voters' votes, so it takes over theirs.
    private func copyVote(of peer: SocketAddress) async throws {
        guard let known = metadata, known.voters.contains(identity.id) else { return }
        func prepare(_ ballot: MetadataBallot) async -> EpochAcceptor.VoteResponse? {
            let body: [UInt8] = MetadataMessages.encode(
                MetadataMessages.Prepare(clusterID: known.clusterID, epoch: known.epoch + 1, ballot: ballot))
            return try? MetadataMessages.decodeVoteResponse(
                await messenger.request(.metadataPrepare, body, at: peer, timeout: settings.fetchTimeout).body)
        }
        // Neither request changes the voter: the first ballot is too low, and the second is already promised.
        guard case .refused(let promised) = await prepare(MetadataBallot.none) else { return }
        let response: EpochAcceptor.VoteResponse? = await prepare(promised)
        await lock(.write)
        defer { unlock(.write) }
        guard acceptor.epoch == known.epoch + 1, !isStopped else { return }
        var accepted: AcceptedEdit? = acceptor.accepted
        if case .promised(let other?) = response, other.ballot > accepted?.ballot ?? MetadataBallot.none {
            accepted = other
        }
        let next: EpochAcceptor = EpochAcceptor(
            epoch: acceptor.epoch, promised: max(promised, acceptor.promised), accepted: accepted)
        try await store.save(next)
        acceptor = next
    }
}
