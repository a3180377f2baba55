import AntiEntropy
import Backup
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

/// Applies each version of the cluster metadata to this node: peer addresses, gossip members, data placement and
/// schema.
///
///     MetadataLog ─▶ messaging ─▶ coordinators, gossip, hints, schema (once they exist) ─▶ gossip publishes the epoch
///
/// Versions are applied one at a time. Whatever storage cannot apply immediately is retried with backoff until it
/// succeeds.
actor MetadataFollower {
    /// The components that exist once the node has started.
    struct Services: Sendable {
        var coordination: NodeCoordination
        var gossip: GossipLoop
        var hints: HintStore
        var delivery: HintDelivery
        var schema: LiveSchema
        var storage: StorageEngine
        var watch: ClusterWatch
        var ring: RingOperations
        var seeds: SeedDirectory
        var views: NodeViews
        var changes: NodeChanges
        var access: NodeAccess
        var backups: BackupService
        var repair: NodeRepair
    }

    private let local: LocalNode
    private let address: SocketAddress
    private let messages: NodeMessages
    private let host: Host
    private let log: Logger
    /// The epoch that the node has applied.
    nonisolated let applied = AppliedEpoch()
    nonisolated let departed: DepartedPeers
    private var services: Services?
    private var latest: ClusterMetadata?
    /// The epoch of the first version, which comes from the disk unless the node is new.
    private var storedEpoch: UInt64 = 0
    private var members: [Member]?
    private var placementEpoch: UInt64 = 0
    private var replications: [String: [String: String]] = [:]
    private var schema: Schema?
    private var access: AccessRules?
    private var formats: FormatVersion?
    private let tasks: TaskSet
    private var isBusy = false
    private var waiting: [UnsafeContinuation<Void, Never>] = []

    init(_ local: LocalNode, at address: SocketAddress, _ messages: NodeMessages, _ host: Host, _ log: Logger) {
        self.local = local
        self.address = address
        self.messages = messages
        (self.host, tasks) = (host, TaskSet(host))
        self.log = log
        self.departed = DepartedPeers(messages.service, host)
        messages.service.postponeRequests(until: applied)
    }

    func follow(_ metadata: ClusterMetadata) async {
        await enter()
        defer { leave() }
        if let latest, latest.formats < metadata.formats {
            log.notice(
                "The cluster upgraded its formats: nodes can no longer be downgraded to a release that does not support them",
                metadata: ["formats": "\(metadata.formats)"])
        }
        await services?.backups.archiver.follow(metadata)
        if latest == nil { storedEpoch = metadata.epoch }
        latest = metadata
        messages.identify(local, at: address, clusterID: metadata.clusterID, written: metadata.formats)
        await departed.setMembers(metadata.members, liveness: services?.gossip.liveness)
        messages.service.setEpoch(metadata.epoch)
        await apply(metadata)
    }

    /// Attaches the node's components once they all exist, and applies the latest metadata to them.
    func attach(_ services: Services) async {
        await enter()
        defer { leave() }
        self.services = services
        if let latest { await services.backups.archiver.follow(latest) }
        if let latest { await apply(latest) }
    }

    private func apply(_ metadata: ClusterMetadata) async {
        guard let services else { return }
        // Access rules go first, so that a later failure cannot delay them.
        if access != metadata.access {
            await services.access.follow(metadata.access)
            access = metadata.access
        }
        var hasDropped: Bool = false
        defer { if hasDropped { removeDroppedTables(services) } }
        do {
            if formats != metadata.formats {
                try await services.storage.setSSTableFormat(SSTableFormat(metadata.formats))
                try await services.storage.setManifestFormat(ShardManifest.Format(metadata.formats))
                formats = metadata.formats
                if metadata.formats >= .rangeStates, services.storage.slices.count > 1,
                    !services.storage.slices.isInterleaved
                {
                    log.notice("The next start of this node will spread its data evenly over its shards")
                }
            }
            try await services.ring.assigner.prepare(for: metadata, storedEpoch: storedEpoch)
            services.repair.followPlacement()
            let effective: [String: [String: String]] = metadata.effectiveReplications
            if members != metadata.members || placementEpoch != metadata.placementEpoch || replications != effective {
                try await services.coordination.update(Topology(metadata, local: NodeID(local.hostID)))
                if members != metadata.members { await followMembers(metadata, services) }
                members = metadata.members
                placementEpoch = metadata.placementEpoch
                replications = effective
            }
            try await services.backups.staging.follow(metadata)
            if schema != metadata.schema {
                hasDropped = try await services.schema.apply(metadata.schema)
                warnOfIgnoredOptions(in: metadata.schema)
                schema = metadata.schema
                services.watch.schemaChanged(metadata.epoch)
            }
            try await services.ring.assigner.finish(metadata)
        } catch {
            let reason: String = StorageFailure.message(error)
            log.error(
                "Cannot apply a cluster metadata change on this node; retrying",
                metadata: ["epoch": "\(metadata.epoch)", "reason": "\(reason)"])
            applied.failed(reason)
            return tasks.start("apply metadata again") { await self.retryWithBackoff(services) }
        }
        await services.views.follow(metadata)
        services.changes.follow(metadata.schema)
        applied.reached(metadata.epoch)
        services.gossip.publish(.schema, metadata.schema.version.description)
        services.gossip.publish(.metadataEpoch, String(metadata.epoch))
        await services.ring.follow(metadata)
    }

    /// Another release may have accepted compaction options that this one cannot use.
    private func warnOfIgnoredOptions(in next: Schema) {
        for table in next.sortedTables {
            let options: [String: String] = table.options.compaction
            guard schema?.table(table.keyspace, table.name)?.options.compaction != options else { continue }
            do throws(CompactionOptionsError) {
                _ = try CompactionStrategies.make(options)
            } catch {
                log.warning(
                    "A compaction option cannot be used and is ignored; correct it with ALTER TABLE",
                    metadata: ["table.name": "\(table.keyspace).\(table.name)", "reason": "\(error.reason)"])
            }
        }
    }

    /// Their snapshots can take long, so no version waits for them (`PendingRemovals`).
    private func removeDroppedTables(_ services: Services) {
        tasks.start("remove dropped tables") { [tasks] in
            guard await services.schema.removeDroppedTables() != nil else { return }
            tasks.start("apply metadata again") { await self.retryWithBackoff(services) }
        }
    }

    private func retryWithBackoff(_ services: Services) async {
        var backoff = Backoff(from: .milliseconds(250), to: .seconds(30))
        while await host.time.tick(backoff.next()) {
            await enter()
            if let latest, applied.epoch < latest.epoch { await apply(latest) }
            let isBehind: Bool = applied.epoch < latest?.epoch ?? 0
            leave()
            if tasks.contains("remove dropped tables") { continue }
            let failure: (any Error)? = await services.schema.removeDroppedTables()
            if let failure {
                if case StorageError.closed = failure { return tasks.close() }
                log.warning(
                    "The files of a dropped table are still on disk and will be removed later",
                    metadata: ["reason": "\(StorageFailure.message(failure))"])
            } else if !isBehind {
                return
            }
        }
    }

    private func followMembers(_ metadata: ClusterMetadata, _ services: Services) async {
        let members: [Member] = metadata.members
        let local = NodeID(self.local.hostID)
        let liveness: Liveness = services.gossip.liveness
        services.gossip.setMembers(members, seeds: services.seeds.latest)
        await services.hints.setMembers(members) { liveness.isAlive($0) }
        let otherCount: Int = members.count { $0.state != .left && $0.id != local }
        await services.delivery.setOtherNodeCount(otherCount)
        await services.delivery.redirect(allExcept: Set(members.filter { $0.state != .left }.map(\.id)), to: local)
        services.coordination.batchLog.setOtherNodeCount(otherCount)
        services.watch.membersChanged(members)
        log.info(
            "The members of the cluster are known",
            metadata: ["members": "\(members.count { $0.state != .left })"])
    }

    // Actors are reentrant at every await, so this lock keeps two versions from being applied concurrently.
    private func enter() async {
        guard isBusy else {
            isBusy = true
            return
        }
        await withUnsafeContinuation { waiting.append($0) }
    }

    private func leave() {
        if waiting.isEmpty { isBusy = false } else { waiting.removeFirst().resume() }
    }
}
