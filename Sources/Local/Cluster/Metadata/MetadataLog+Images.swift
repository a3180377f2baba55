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

    /// Compares this node's edits with those of peers, as far as both still have them. Called before `start`.
    ///
    /// Edits that a peer has decided differently are discarded if they only record addresses, which members record again.
    ///
    /// - Throws: `MetadataFailure.forked` if they change anything else.
    package func requireSameHistory(as peers: [SocketAddress]) async throws {
        for peer in peers {
            guard let saved = try await store.load(), let fork = await firstDifference(from: peer, saved) else {
                continue
            }
            let keys: [String] = saved.edits.filter { $0.epoch >= fork }.flatMap(\.changes).map(\.key)
            guard saved.metadata.placementEpoch < fork, keys.allSatisfy({ $0.hasPrefix("member/") }) else {
                throw MetadataFailure.forked(peer, epoch: fork)
            }
            try await store.forgetChanges(from: fork)
        }
    }

    /// Returns the first epoch for which a peer has another edit than this node.
    private func firstDifference(from peer: SocketAddress, _ saved: MetadataStore.Saved) async -> UInt64? {
        var (epoch, found): (UInt64, UInt64?) = (saved.metadata.epoch, nil)
        while let own = saved.edits.last(where: { $0.epoch == epoch }) {
            let body: [UInt8] = MetadataMessages.encode(.init(clusterID: saved.metadata.clusterID, after: epoch - 1))
            guard
                case .edits(let edits, let newest)? = try? MetadataMessages.decodeFetched(
                    await messenger.request(.metadataFetch, body, at: peer, timeout: settings.seedTimeout).body),
                edits.first?.id != own.id
            else { break }
            if !edits.isEmpty { found = epoch }
            epoch = min(epoch - 1, newest)
        }
        return found
    }

    /// Delays an edit of addresses after a restart. All nodes may be starting from images, and a majority of older ones
    /// would reuse the epochs that a later one has. A node that has been running for longer records the addresses meanwhile.
    ///
    /// - Parameter isPending: whether the edit is still needed.
    func waitForLatecomers(while isPending: (ClusterMetadata) -> Bool) async {
        guard metadata.map(isPending) == true else { return }
        // If the edit is no longer pending, another node has stopped waiting.
        while let known = metadata, let waiting = latecomers, isPending(known), !isStopped {
            let isOverdue: Bool = host.time.monotonicNanoseconds >= waiting.endNanoseconds
            if isOverdue || known.survivors(waiting.heard).isEmpty {
                let peers: [NodeID] = known.survivors([]).filter(waiting.heard.contains)
                let reached: [NodeID] = await RequestFanOut("metadata-latecomers", to: peers, of: host) {
                    await self.catchUp(from: $0, timeout: self.settings.seedTimeout)
                }.confirmedTargets()
                // A later image does not admit this node until it has found that it is behind.
                if isOverdue || reached.count == peers.count { break }
            }
            do { try await host.time.sleep(for: settings.rankDelay) } catch { return }
        }
        latecomers = nil
    }

    /// Records that a member is running. Each new one extends the wait for the others.
    func noteRunning(_ node: NodeID) {
        let now: UInt64 = host.time.monotonicNanoseconds
        guard now < latecomers?.endNanoseconds ?? 0, latecomers?.heard.insert(node).inserted == true else { return }
        latecomers?.endNanoseconds = now &+ MetadataLog.nanoseconds(settings.latecomerTimeout)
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
