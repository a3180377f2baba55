package import Environment

/// Queries seeds for their cluster, and tracks members whose address has changed.
extension MetadataLog {
    /// The results of querying the seeds, excluding this node's own address.
    package struct SeedSurvey: Sendable {
        /// The seeds that responded as members of this node's cluster.
        package var members: [NodeID] = []
        /// Other clusters with the same name, each with the seed that reported it.
        package var others: [(seed: SocketAddress, cluster: ClusterMetadata)] = []
        /// The seeds that rejected this node, with their reasons.
        package var refusals: [(seed: SocketAddress, reason: String)] = []
        /// The message from a seed whose cluster writes a format version that this node does not support.
        package var outdated: String?
        /// The seeds that did not respond.
        package var silent: [SocketAddress] = []
    }

    enum SeedResponse {
        case cluster(ClusterMetadata, at: NodeID)
        case none
        case refused(String)
        /// The seed's cluster writes a format version that this node does not support.
        case outdated(String)
        case silence
    }

    func querySeed(_ seed: SocketAddress, timeout: Duration? = nil) async -> SeedResponse {
        let body: [UInt8] = MetadataMessages.encode(.init(clusterID: MetadataMessages.noCluster, after: 0))
        do throws(MessageFailure) {
            let answer = try await messenger.request(
                .metadataFetch, body, at: seed, timeout: timeout ?? settings.seedTimeout)
            // A seed list may contain this node under an address that it does not recognize as its own.
            if answer.sender == identity.id { return .none }
            guard case .snapshot(let snapshot) = try? MetadataMessages.decodeFetched(answer.body) else { return .none }
            return .cluster(snapshot, at: answer.sender)
        } catch {
            let otherCluster: UInt16 = TransportFailure.refusedConnection + UInt16(HandshakeRefusal.otherCluster)
            if case .refused(_, otherCluster, let reason) = error { return .refused(reason) }
            let outdated: UInt16 = TransportFailure.refusedConnection + UInt16(HandshakeRefusal.noCommonFormats)
            if case .refused(_, outdated, let reason) = error { return .outdated(reason) }
            // The seed is retried shortly. If none ever responds, the caller reports that.
            return .silence
        }
    }

    /// Queries each seed once. If a member of this cluster responds at a new address, that address is used from now on.
    package func survey(_ seeds: SeedAddresses) async -> SeedSurvey {
        var survey = SeedSurvey()
        for seed in seeds.addresses where seed != identity.internode {
            switch await querySeed(seed) {
            case .cluster(let snapshot, let node):
                guard let metadata, snapshot.clusterID == metadata.clusterID else {
                    survey.others.append((seed, snapshot))
                    continue
                }
                survey.members.append(node)
                if moved(node, to: seed), snapshot.epoch > metadata.epoch {
                    // If it cannot be stored now, the next message with that epoch triggers another fetch.
                    try? await adopt(snapshot)
                }
            case .none: break
            case .refused(let reason): survey.refusals.append((seed, reason))
            case .outdated(let reason): survey.outdated = reason
            case .silence: survey.silent.append(seed)
            }
        }
        return survey
    }

    /// Records that a member was seen at an address. If the metadata has another address, and the member cannot update
    /// it because it reaches no majority, this node updates it.
    ///
    /// - Returns: false if the process at that address does not count as the member.
    @discardableResult
    package func moved(_ node: NodeID, to address: SocketAddress) -> Bool {
        noteRunning(node)
        guard node != identity.id, let member = metadata?.member(node), member.state != .left else { return true }
        guard address.port != 0, addressSeen?(node, address) != false else { return false }
        movedMembers[node] = member.internode == address ? nil : address
        if !movedMembers.isEmpty { tasks.start("metadata-moved-members") { await self.updateMovedMembers() } }
        return true
    }

    private func updateMovedMembers() async {
        while !isStopped {
            guard let metadata else { return }
            movedMembers = movedMembers.filter { node, address in
                metadata.member(node).map { $0.state != .left && $0.internode != address } ?? false
            }
            if movedMembers.isEmpty { return }
            let rank: Int = metadata.members.firstIndex { $0.id == identity.id } ?? 0
            let newAddresses: [NodeID: SocketAddress] = movedMembers
            do {
                // Give the members time to update their own entries.
                try await host.time.sleep(for: settings.maximumBackoff + settings.rankDelay * min(rank, 8))
                _ = try await change(timeout: settings.fetchTimeout) { before in
                    var after: ClusterMetadata = before
                    for (node, address) in newAddresses.sorted(by: { $0.key < $1.key }) {
                        guard var member = before.member(node), member.state != .left else { continue }
                        member.internode = address
                        after.set(member)
                    }
                    return after
                }
                for (node, address) in newAddresses where movedMembers[node] == address { movedMembers[node] = nil }
            } catch is CancellationError {
                return
            } catch {
                // No majority yet. The missing voters still have to be located.
            }
        }
    }
}
