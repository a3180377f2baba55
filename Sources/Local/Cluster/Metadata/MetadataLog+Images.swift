package import Environment
import Primitives

/// The metadata of a node that starts from a disk image.
extension MetadataLog {
    /// Returns the stored metadata, after giving it the cluster ID that `cloneName` demands. Called before `start`.
    package func loadSaved(seeds: @Sendable () async -> SeedAddresses) async throws -> ClusterMetadata? {
        guard var saved = try await store.load()?.metadata else { return nil }
        try checkFormats(of: saved)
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
        try await store.save(saved)
        return saved
    }

    /// Returns the ID of the clone, or `id` itself without a `cloneName`. Applying it again changes nothing.
    func clusterID(from id: UUID) -> UUID {
        if settings.cloneName.isEmpty { return id }
        let digest: [UInt8] = MD5.digest(Array(id.bytes.prefix(8)) + Array(settings.cloneName.utf8))
        return UUID(high: id.high, low: UUID.named(digest: digest).low)
    }

    /// Throws if a peer has decided another edit than this node, as far as both still have it. Called before `start`.
    package func requireSameHistory(as peers: [SocketAddress]) async throws {
        guard !peers.isEmpty, let saved = try await store.load() else { return }
        for peer in peers {
            var epoch: UInt64 = saved.metadata.epoch
            while let own = saved.edits.last(where: { $0.epoch == epoch }) {
                let body: [UInt8] = MetadataMessages.encode(
                    .init(clusterID: saved.metadata.clusterID, after: epoch - 1))
                guard
                    case .edits(let edits, let newest)? = try? MetadataMessages.decodeFetched(
                        await messenger.request(.metadataFetch, body, at: peer, timeout: settings.seedTimeout).body)
                else { break }
                if let other = edits.first, other.id != own.id { throw MetadataFailure.forked(peer, epoch: epoch) }
                guard newest < epoch else { break }
                epoch = newest
            }
        }
    }

    /// Delays the edits of new addresses while no member responds at its recorded one. The cluster may then be starting from
    /// images, and a majority of older ones would reuse the epochs that a later one has.
    func waitForLatecomers() async {
        var heard: Set<NodeID> = [identity.id]
        var lastNanoseconds: UInt64 = host.time.monotonicNanoseconds
        while !isStopped, let known = metadata, let own = known.member(identity.id),
            own.internode != identity.internode,
            host.time.monotonicNanoseconds - lastNanoseconds < MetadataLog.nanoseconds(settings.latecomerTimeout)
        {
            let silent: [NodeID] = known.survivors(heard)
            let found: [NodeID] = await RequestFanOut("metadata-latecomers", to: silent, of: host) {
                await self.catchUp(from: $0, timeout: self.settings.seedTimeout)
            }.confirmedTargets()
            heard.formUnion(found)
            if !found.isEmpty { lastNanoseconds = host.time.monotonicNanoseconds }
            if metadata?.survivors(heard).isEmpty == true { return }
            if heard.contains(where: { $0 != identity.id && movedMembers[$0] == nil }) { return }
            do { try await host.time.sleep(for: settings.rankDelay) } catch { return }
        }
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
