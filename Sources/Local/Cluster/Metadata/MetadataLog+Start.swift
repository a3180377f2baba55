import DataModel
package import Environment
import Primitives

/// How a node finds its cluster at startup.
///
///     metadata on disk ──▶ resume, ask the seeds which members have moved, and update this node's own address
///     the schema file of a standalone node ──▶ a single-node cluster with that schema
///     a seed knows a cluster ──▶ join it
///     no seed does, and this node is the first seed ──▶ found one
extension MetadataLog {
    /// Returns once the node has found its cluster and the listener has been notified. The node is then a member,
    /// unless it is new and `joins` does not let it join immediately.
    ///
    /// - Parameters:
    ///   - seeds: resolves the seed addresses on each attempt. The node may found a cluster if they include its own
    ///     address or are empty.
    ///   - timeout: how long to look for a cluster and try to join it.
    ///   - hasData: whether the node has data from an earlier run, and so already belongs to a cluster.
    ///   - joins: whether a new node may join this cluster immediately, without streaming.
    ///   - retries: receives each failure to join that is retried.
    package func start(
        seeds: @escaping @Sendable () async -> SeedAddresses, timeout: Duration, hasData: Bool = false,
        joins: @escaping @Sendable (ClusterMetadata) -> Bool = { _ in true }, retries: (any Error) -> Void = { _ in }
    ) async throws -> ClusterMetadata {
        let deadline: UInt64 = host.time.monotonicNanoseconds &+ timeout.clampedNanoseconds
        if let saved = try await store.load() {
            guard saved.metadata.clusterName == identity.clusterName else {
                throw MetadataError.clusterNameChanged(
                    saved: saved.metadata.clusterName, configured: identity.clusterName)
            }
            try checkFormats(of: saved.metadata)
            if try await !abandonClusterIfUnused(saved.metadata, seeds) { resume(saved) }
        } else if let schema = try await SchemaFile(disk: store.disk, directory: store.directory).load() {
            try await foundCluster(with: schema, formats: .first)
        } else if hasData {
            throw MetadataFailure.lostCluster(path: store.clusterPath)
        }
        registerHandlers()
        let isRestart: Bool = metadata != nil
        if !isRestart { try await findOrFoundCluster(seeds, until: deadline) }
        // The messaging layer learns the members' addresses from the listener.
        await waitForDelivery(metadata?.epoch ?? 0)
        if latecomers != nil { inBackground("metadata-latecomers") { log in await log.watchLatecomers() } }
        if isRestart {
            try await checkSeeds(await seeds())
            await catchUpAfterRestart()
        }
        guard let known = metadata else { throw MetadataFailure.notStarted }
        await waitForDelivery(known.epoch)
        switch known.member(identity.id)?.state {
        case nil:
            // Losing against other nodes shows that the cluster makes progress, so it is no reason to give up.
            // A node that has found its cluster at the last moment still gets an attempt.
            var limit: Duration = max(
                settings.fetchTimeout, .nanoseconds(deadline - min(deadline, host.time.monotonicNanoseconds)))
            while true {
                do {
                    try await join(within: limit, joins)
                    break
                } catch let failure as MetadataFailure where failure.isContention || failure.hasReachedMajority {
                    retries(failure)
                    // The node has lost its place in the queue, and must be able to wait for all nodes ahead of it.
                    limit = min(max(limit * 2, timeout), .seconds(3_600))
                    guard await sleepBeforeRetry() else { throw MetadataFailure.stopped }
                }
            }
        case .left: throw MetadataFailure.left
        default: inBackground("metadata-entry") { log in await log.updateOwnEntry() }
        }
        guard let latest = metadata else { throw MetadataFailure.notStarted }
        await waitForDelivery(latest.epoch)
        return latest
    }

    /// Starts with a fixed list of seeds.
    package func start(
        seeds: [SocketAddress], timeout: Duration, joins: @escaping @Sendable (ClusterMetadata) -> Bool = { _ in true }
    ) async throws -> ClusterMetadata {
        try await start(seeds: { SeedAddresses(seeds) }, timeout: timeout, joins: joins)
    }

    private func foundCluster(with schema: Schema, formats: FormatVersion) async throws {
        let id: UUID = clusterID(from: .version4(high: host.entropy.next(), low: host.entropy.next()))
        let founder: Member = ownEntry(tokens: identity.node.tokens, in: formats)
        try await adopt(
            ClusterMetadata(
                founder: founder, clusterID: id, clusterName: identity.clusterName, schema: schema, formats: formats))
    }

    private func ownEntry(tokens: [Token], in formats: FormatVersion) -> Member {
        Member(
            id: identity.id, internode: identity.internode, native: identity.native,
            datacenter: identity.datacenter, rack: identity.rack, tokens: tokens, state: .normal,
            releaseVersion: identity.releaseVersion, name: formats >= .nodeNames ? identity.name : "")
    }

    private func findOrFoundCluster(
        _ seeds: @Sendable () async -> SeedAddresses, until deadline: UInt64
    ) async throws {
        let startNanoseconds: UInt64 = host.time.monotonicNanoseconds
        while true {
            let known: SeedAddresses = await seeds()
            let others: [SocketAddress] = known.addresses.filter { $0 != identity.internode }
            var silentCount = 0
            var refusal: String?
            for seed in others {
                switch await querySeed(seed) {
                case .cluster(let snapshot, _):
                    // The next start would otherwise take this node out of the cluster that it joins now.
                    guard clusterID(from: snapshot.clusterID) == snapshot.clusterID else {
                        throw MetadataFailure.seedIsNotClone(seed, name: settings.cloneName)
                    }
                    return try await adopt(snapshot)
                case .none: break
                case .refused(let reason), .outdated(let reason): refusal = reason
                case .silence: silentCount += 1
                }
            }
            if let refusal { throw MetadataFailure.refusedBySeeds(reason: refusal) }
            // All seeds agree on which of them is the first, so at most one founds a cluster.
            let isFirst: Bool = others.allSatisfy { SocketAddress.precedes(identity.internode, $0) }
            let isSeed: Bool = known.addresses.contains(identity.internode)
            let isFounder: Bool = isSeed && isFirst || known.addresses.isEmpty && known.unresolvedNames.isEmpty
            let seedWait: Duration =
                silentCount > 0
                ? settings.foundingTimeout : known.unresolvedNames.isEmpty ? .zero : settings.unresolvedSeedTimeout
            let now: UInt64 = host.time.monotonicNanoseconds
            let mayCreateCluster: Bool =
                switch settings.founding {
                case .afterWaitingForSeeds: isFounder && now &- startNanoseconds >= seedWait.clampedNanoseconds
                case .immediately: isFounder
                case .never: false
                }
            if mayCreateCluster {
                try await foundCluster(with: settings.foundingSchema, formats: identity.formats)
                hasFounded = true
                return
            }
            guard !isStopped else { throw MetadataFailure.stopped }
            guard now < deadline else {
                throw MetadataFailure.noCluster(seeds: known.addresses.map(\.description) + known.unresolvedNames)
            }
            try await host.time.sleep(for: settings.seedInterval)
        }
    }

    /// Returns true if this node founded a cluster alone, has no data, and should join its seeds' cluster instead. It
    /// then discards its edits and acceptor state, and keeps only the snapshot, which the other cluster's replaces.
    private func abandonClusterIfUnused(_ own: ClusterMetadata, _ seeds: @Sendable () async -> SeedAddresses)
        async throws -> Bool
    {
        guard own.isUnused, own.member(identity.id) != nil else { return false }
        for seed in await seeds().addresses where seed != identity.internode {
            guard case .cluster(let other, _) = await querySeed(seed), own.yields(to: other) else { continue }
            try await store.forgetChanges()
            return true
        }
        return false
    }

    /// Throws if the seeds that respond all belong to another cluster.
    private func checkSeeds(_ seeds: SeedAddresses) async throws {
        let seedSurvey: SeedSurvey = await survey(seeds)
        guard seedSurvey.members.isEmpty, let own = metadata else { return }
        if let reason = seedSurvey.outdated { throw MetadataFailure.refusedBySeeds(reason: reason) }
        if let refusal = seedSurvey.refusals.first {
            throw MetadataFailure.seedsOfAnotherCluster(
                own: own.clusterName, ownID: own.clusterID, seed: refusal.seed, reason: refusal.reason)
        }
        // If one of the two clusters was founded by mistake, its node joins the other.
        let foreign = seedSurvey.others.first { !$0.cluster.yields(to: own) && !own.yields(to: $0.cluster) }
        guard let (seed, other) = foreign else { return }
        throw MetadataFailure.seedsOfAnotherCluster(
            own: own.clusterName, ownID: own.clusterID, seed: seed,
            reason: "it belongs to the cluster '\(other.clusterName)' with the id \(other.clusterID)")
    }

    private func join(within timeout: Duration, _ joins: @escaping @Sendable (ClusterMetadata) -> Bool) async throws {
        let seed: UInt64 = host.entropy.next()
        let own: Member = ownEntry(tokens: [], in: metadata?.formats ?? .first)
        let tokenCount: Int = identity.node.tokens.count
        _ = try await change(timeout: timeout, isRequested: true) { before in
            if let known = before.member(own.id) {
                if known.state == .left { throw MetadataFailure.left }
                return nil
            }
            guard joins(before) else { return nil }
            if let other = before.members.first(where: { $0.internode == own.internode && $0.state != .left }) {
                throw MetadataFailure.addressTaken(own.internode, by: other.id)
            }
            var joined: Member = own
            joined.tokens = TokenAllocation.tokens(
                count: tokenCount, datacenter: own.datacenter, rack: own.rack, among: before.members, seed: seed)
            var after: ClusterMetadata = before
            after.set(joined)
            after.voters = after.chosenVoters
            return after
        }
    }

    /// Updates the addresses, name and release in this node's member entry. Retries until it succeeds.
    func updateOwnEntry() async {
        while !isStopped {
            guard let metadata, let entry = metadata.member(identity.id) else { return }
            let desired: Member = ownEntry(tokens: [], in: metadata.formats)
            var updated: Member = entry
            updated.internode = desired.internode
            updated.native = desired.native
            updated.releaseVersion = desired.releaseVersion
            if metadata.nameConflict(of: desired.id, called: desired.name) == nil { updated.name = desired.name }
            if updated == entry, !metadata.lostNodes.contains(desired.id) { return }
            do {
                _ = try await change(timeout: settings.fetchTimeout) { before in
                    guard var member = before.member(desired.id) else { return nil }
                    member.internode = desired.internode
                    member.native = desired.native
                    member.releaseVersion = desired.releaseVersion
                    if before.nameConflict(of: desired.id, called: desired.name) == nil { member.name = desired.name }
                    var after: ClusterMetadata = before
                    after.set(member)
                    after.lostNodes.remove(desired.id)
                    return after
                }
            } catch {
                // No majority yet, which is normal while a cluster starts.
                guard await sleepBeforeRetry() else { return }
            }
        }
    }

    /// Catches up from a peer after a restart, because this node may have been removed from the ring. It waits only
    /// briefly, because all nodes may be starting.
    private func catchUpAfterRestart() async {
        tasks.start("metadata-catch-up") { await self.catchUpFromAnyPeer() }
        _ = try? await host.time.poll(every: .milliseconds(5), within: settings.catchUpTimeout) {
            isStopped || !tasks.contains("metadata-catch-up")
        }
    }

    private func catchUpFromAnyPeer() async {
        for member in metadata?.members ?? [] where member.id != identity.id && member.state != .left {
            if await catchUp(from: member.id) { return }
        }
    }

    /// Sleeps before a retry. Returns false if the node is stopping.
    private func sleepBeforeRetry() async -> Bool {
        await host.time.tick(settings.maximumBackoff) && !isStopped
    }

    /// Updates the voters if they differ from `chosenVoters`. Members wait by rank, so normally only the first
    /// proposes.
    func updateVotersIfNeeded() {
        guard let metadata, metadata.chosenVoters != metadata.voters,
            metadata.member(identity.id)?.state.isStaying == true
        else { return }
        tasks.start("metadata-voters") { await self.changeVoters() }
    }

    private func changeVoters() async {
        while !isStopped, let metadata, metadata.chosenVoters != metadata.voters {
            let ranked: [NodeID] = metadata.voters + metadata.members.map(\.id).filter { !metadata.voters.contains($0) }
            let rank: Int = ranked.firstIndex(of: identity.id) ?? ranked.count
            do {
                try await host.time.sleep(for: settings.rankDelay * (rank + 1))
                if self.metadata?.voters != metadata.voters || isStopped { continue }
                _ = try await change(timeout: settings.fetchTimeout) { before in
                    var after: ClusterMetadata = before
                    after.voters = before.chosenVoters
                    return after
                }
            } catch {
                // Changing the voters needs a majority of the current ones. Retry, because more of them may become
                // reachable.
                guard await sleepBeforeRetry() else { return }
            }
        }
    }
}

extension SocketAddress {
    /// An order that all nodes agree on: IPv4 first, then by bytes, then by port.
    static func precedes(_ left: SocketAddress, _ right: SocketAddress) -> Bool {
        if left.host.count != right.host.count { return left.host.count < right.host.count }
        if left.host != right.host { return left.host.lexicographicallyPrecedes(right.host) }
        return left.port < right.port
    }
}
