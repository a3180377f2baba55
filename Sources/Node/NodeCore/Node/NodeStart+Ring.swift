import AntiEntropy
import ChangeFeeds
import Cluster
import Coordination
import DataModel
import Environment
import Logging
import NodeRuntime
import Primitives
import Query
import RingChanges
import Storage
import Views

/// Joining and leaving the ring.
extension NodeStart {
    /// A joining node waits for as long as it runs: exiting would not bring back the nodes that it needs.
    private static let turnTimeout: Duration = .seconds(1 << 32)

    /// Creates the component that runs ring changes and takes part in those of other nodes.
    func makeRing(
        _ local: LocalNode, _ membership: ClusterMembership, _ data: DataServices, _ streams: NodeStreams,
        _ repair: NodeRepair, _ views: NodeViews
    ) -> RingOperations {
        let hints: HintStore = data.hints
        let leave = DecommissionDrain(
            local: NodeID(local.hostID), metadata: membership.metadata, hints: hints, delivery: data.delivery,
            batches: data.coordination.batchLog, views: views, liveness: data.gossip.liveness, host: host, log: self.log
        )
        var services = RingOperations.Services(
            host: host, local: NodeID(local.hostID), log: membership.metadata, messenger: membership.messages.service,
            liveness: data.gossip.liveness, placementControl: data.coordination, receiver: streams, ranges: streams,
            takeLeave: { await leave.drainBeforeLeaving() }, stay: { await leave.cancelLeave() })
        let log: Logger = self.log
        services.waits = { change, reason in
            log.info(
                "A topology change is waiting",
                metadata: ["change": "\(change.nounPhrase)", "reason": "\(reason)"])
        }
        services.recoveryFailed = { keyspace, reason in
            log.warning(
                "Could not recover ranges that were never streamed; retrying",
                metadata: ["keyspace.name": "\(keyspace)", "reason": "\(reason)"])
        }
        services.commonFormats = { [metadata = membership.metadata, gossip = data.gossip] nodes in
            guard let present = metadata.current else { return .first }
            let status = UpgradeStatus(present, endpoints: await gossip.endpoints()) { _ in true }
            // A node without gossip state is rejected for being unreachable, not for its release.
            return status.nodes.filter { nodes.contains($0.member.id) }.compactMap(\.formats).min() ?? present.formats
        }
        services.repairTables = { repair.tables() }
        var settings: RingOperations.Settings = RingOperations.Settings()
        settings.rollbackDelay = configuration[.bootstrapRollbackDelay]
        let ring = RingOperations(services, settings: settings)
        ring.register()
        return ring
    }

    func makeStreams(
        _ local: LocalNode, _ membership: ClusterMembership, _ data: DataServices, _ engine: StorageEngine,
        _ repair: NodeRepair
    ) -> NodeStreams {
        let metadata: MetadataLog = membership.metadata
        let applied: AppliedEpoch = membership.follower.applied
        let datacenter: String = configuration[.dataCenter]
        let truncation: TruncationCoordinator = data.coordination.truncation
        let settings: StreamSettings = configuration.streams
        let truncations: TruncationTimes? = data.coordination.services.truncations
        let source = StreamSource(
            engine: engine, host: host, messenger: membership.messages.service, settings: settings,
            appliedEpoch: { applied.epoch },
            isRemote: { metadata.current?.member($0).map { $0.datacenter != datacenter } ?? false },
            truncate: { try await truncation.truncateForSource($0, source: $1) }, truncations: truncations,
            watermarks: repair.watermarks,
            verifyFailed: { [log = logs.logger("storage")] path, error in
                log.warning(
                    "The check of an SSTable that another node did not accept has failed; run nodetool verify",
                    metadata: ["sstable.path": "\(path)", "reason": "\(error)"])
            })
        source.register()
        truncation.whenEmptied { try await source.truncated($0) }
        let receiver = StreamReceiver(
            engine: engine, host: host, messenger: membership.messages.service, settings: settings,
            paxosTable: SystemTables.paxos.id, knownEpoch: { metadata.epoch },
            name: { metadata.current?.member($0)?.internode.description ?? "\($0)" }, truncations: truncations,
            watermarks: repair.watermarks,
            load: { node in
                await data.gossip.endpoints().first { $0.id == node }?[.load].flatMap { Double($0) }
                    .flatMap { Int(exactly: $0.rounded()) }
            }, skips: { $0.title == RangePull.rebuildTitle ? try await data.changes.hasPendingGap(in: $1) : false },
            afterFetch: { try await data.changes.inherit($0, from: $1) })
        return NodeStreams(
            source: source, receiver: receiver, engine: engine, metadata: metadata, local: NodeID(local.hostID),
            applied: applied, holds: repair.watermarks.holds, host: host)
    }

    /// Returns once this node owns its tokens and has their data.
    func acquireTokens(
        _ local: LocalNode, _ membership: ClusterMembership, _ ring: RingOperations, _ changes: NodeChanges
    )
        async throws
    {
        let id = NodeID(local.hostID)
        if membership.metadata.current?.member(id)?.state.isOwner == true { return }
        // A bootstrap that was rolled back leaves no member behind, and starts again.
        while let known = membership.metadata.current {
            switch known.member(id)?.state {
            case nil:
                let replaced: Member? = try await deadNode(known, membership, ring, for: id)
                let bootstraps: Bool = configuration[.autoBootstrap]
                // A replacement has no source for a keyspace whose other replicas are lost too, or that has none.
                if !bootstraps || replaced != nil { try await changes.inheritTruncations(of: known.schema) }
                let change: UUID = try await join(local, membership, ring, known, replacing: replaced)
                if let replaced { try await replacementRecord.store(replaced.id.uuid.bytes) }
                // A truncation may have finished while the node waited for its turn.
                if !bootstraps { try await changes.inheritTruncations(of: known.schema) }
                _ = try await ring.end(of: change)
            case .joining:
                guard let change = known.change(of: id) else { return }
                log.info("Resuming the bootstrap", metadata: ["change.id": "\(change.id)"])
                _ = try await ring.end(of: change.id)
            case .left:
                throw ConfigurationError(
                    "The bootstrap of this node was aborted: empty its data directory before it joins again.")
            case .normal, .leaving, .moving: return log.info("Bootstrap complete: the node owns its tokens")
            }
        }
        throw MetadataFailure.notStarted
    }

    private func join(
        _ local: LocalNode, _ membership: ClusterMembership, _ ring: RingOperations, _ known: ClusterMetadata,
        replacing replaced: Member?
    ) async throws -> UUID {
        let entry = Member(
            id: NodeID(local.hostID), internode: membership.internode, native: membership.native,
            datacenter: local.dataCenter, rack: local.rack, tokens: [], state: .joining,
            releaseVersion: ServerVersions.release,
            name: known.formats >= .nodeNames ? configuration[.nodeName] : "")
        let seed: UInt64 = host.entropy.next()
        let (count, chosen): (Int, [Token]) = (local.tokens.count, try configuration.initialTokens())
        let isByName: Bool = configuration[.replaceAddressFirstBoot].isEmpty
        log.info(
            "Joining the ring",
            metadata: ["replaced.host.id": "\(replaced.map { $0.id.description } ?? "none")"])
        return try await ring.join(
            entry, replacing: replaced?.id, isWithoutData: !configuration[.autoBootstrap],
            within: NodeStart.turnTimeout
        ) { before in
            if let replaced {
                // Another node may have started replacing the other replica in the meantime.
                if isByName { try NodeStart.checkReplicas(of: replaced, called: entry.name, in: before) }
                return before.member(replaced.id)?.tokens ?? []
            }
            if let other = before.nameConflict(of: entry.id, called: entry.name) {
                throw ConfigurationError(
                    "The name \(entry.name) belongs to the node at \(other.internode): node_name must be unique or "
                        + "unset.")
            }
            if let other = before.members.first(where: {
                $0.internode == entry.internode && $0.state != .left && $0.id != entry.id
            }) {
                throw MetadataFailure.addressTaken(entry.internode, by: other.id)
            }
            let taken: Set<Token> = Set(before.members.flatMap(\.tokens) + before.changes.flatMap(\.tokens))
            if before.member(entry.id) == nil, let token = chosen.first(where: taken.contains) {
                throw ConfigurationError("The token \(token) of initial_token belongs to another node.")
            }
            if !chosen.isEmpty { return chosen }
            return TokenAllocation.tokens(
                count: count, datacenter: entry.datacenter, rack: entry.rack, among: before.members, seed: seed)
        }
    }
}
