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
import Storage

/// Joining and leaving the ring.
extension NodeStart {
    /// How long a node waits for its turn while other nodes join.
    private static let turnTimeout: Duration = .seconds(3_600)

    /// Creates the component that runs ring changes and takes part in those of other nodes.
    func makeRing(
        _ local: LocalNode, _ membership: ClusterMembership, _ data: DataServices, _ streams: NodeStreams,
        _ repair: NodeRepair
    ) -> RingOperations {
        let hints: HintStore = data.hints
        let leave = DecommissionDrain(
            local: NodeID(local.hostID), metadata: membership.metadata, hints: hints, delivery: data.delivery,
            batches: data.coordination.batchLog, liveness: data.gossip.liveness, host: host, log: self.log)
        var services = RingOperations.Services(
            host: host, local: NodeID(local.hostID), log: membership.metadata, messenger: membership.messages.service,
            liveness: data.gossip.liveness, placementControl: data.coordination, receiver: streams, ranges: streams,
            takeLeave: { await leave.drainBeforeLeaving() }, stay: { await leave.cancelLeave() },
            forget: { [delivery = data.delivery, id = NodeID(local.hostID)] in await delivery.redirect($0, to: id) })
        let log: Logger = self.log
        services.waits = { change, reason in
            log.info(
                "A topology change is waiting",
                metadata: ["change": "\(change.nounPhrase)", "reason": "\(reason)"])
        }
        services.keepsRegained = { keyspace, reason in
            log.warning(
                "Could not repair regained ranges; retrying",
                metadata: ["keyspace.name": "\(keyspace)", "reason": "\(reason)"])
        }
        services.commonFormats = { [metadata = membership.metadata, gossip = data.gossip] nodes in
            guard let present = metadata.current else { return .first }
            let status = UpgradeStatus(present, endpoints: await gossip.endpoints()) { _ in true }
            // A node without gossip state is rejected for being unreachable, not for its release.
            return status.nodes.filter { nodes.contains($0.member.id) }.compactMap(\.formats).min() ?? present.formats
        }
        services.repairTables = { repair.tables() }
        let ring = RingOperations(services)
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
            truncate: { try await truncation.truncateForSource($0) }, truncations: truncations,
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
            watermarks: repair.watermarks, afterFetch: { try await data.changes.inherit($0, from: $1) })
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
        guard let known = membership.metadata.current else { throw MetadataFailure.notStarted }
        let end: RingChangeOutcome
        switch known.member(id)?.state {
        case nil:
            let replaced: Member? = try await deadNode(known, membership, ring, for: id)
            let bootstraps: Bool = configuration[.autoBootstrap]
            // A replacement has no source for a keyspace whose other replicas are lost too, or that has none.
            if !bootstraps || replaced != nil { try await changes.inheritTruncations(of: known.schema) }
            let change: UUID = try await join(local, membership, ring, known, replacing: replaced)
            // A truncation may have finished while the node waited for its turn.
            if !bootstraps { try await changes.inheritTruncations(of: known.schema) }
            end = try await ring.end(of: change)
        case .joining:
            guard let change = known.change(of: id) else { return }
            log.info("Resuming the bootstrap", metadata: ["change.id": "\(change.id)"])
            end = try await ring.end(of: change.id)
        case .left: throw MetadataFailure.left
        case .normal, .leaving, .moving: return
        }
        guard end == .done, membership.metadata.current?.member(id)?.state != .left else {
            throw ConfigurationError(
                "The bootstrap of this node was aborted: empty its data directory before it joins again.")
        }
        log.info("Bootstrap complete: the node owns its tokens")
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
        let count: Int = local.tokens.count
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
            return TokenAllocation.tokens(
                count: count, datacenter: entry.datacenter, rack: entry.rack, among: before.members, seed: seed)
        }
    }
}

/// Delivers the hints and batch log entries of a decommissioning node before it leaves.
actor DecommissionDrain {
    private let local: NodeID
    private let metadata: MetadataLog
    private let hints: HintStore
    private let delivery: HintDelivery
    private let batches: BatchLog
    private let liveness: Liveness
    private let host: Host
    private let log: Logger
    private var isLeaving = false
    private var isRefusing: Bool = false
    /// The smallest hint backlog seen so far in bytes, and the deadline for further progress.
    private var wait: (lowestByteCount: Int, endNanoseconds: UInt64) = (.max, 0)
    private var deliveredCount = 0
    private var lowestBatchCount: Int = .max
    /// When the smallest backlog was reached, in Unix microseconds. Deliveries from files that existed then count as
    /// progress.
    private var sinceMicroseconds: Int64 = 0

    /// How long to wait without progress.
    private static let stallTimeoutNanoseconds: UInt64 = 30_000_000_000
    /// The same for the final hints, once new ones are rejected.
    private static let finalTimeoutNanoseconds: UInt64 = 5_000_000_000

    init(
        local: NodeID, metadata: MetadataLog, hints: HintStore, delivery: HintDelivery, batches: BatchLog,
        liveness: Liveness, host: Host, log: Logger
    ) {
        self.local = local
        self.metadata = metadata
        self.hints = hints
        self.delivery = delivery
        self.batches = batches
        self.liveness = liveness
        self.host = host
        self.log = log
    }

    /// Continues the drain, and returns what is still pending; nil if nothing is, or delivery has stalled.
    func drainBeforeLeaving() async -> String? {
        await batches.replay()
        if !isLeaving { (wait, lowestBatchCount, isRefusing) = ((.max, 0), .max, false) }
        isLeaving = true
        await delivery.leave(to: successor)
        if let waitReason = await remaining() { return waitReason }
        guard isLeaving, !isRefusing, metadata.current?.change(of: local)?.isAborting == false else { return nil }
        // A later hint would never be delivered. Rejecting from the start would deadlock two leaving nodes.
        isRefusing = true
        hints.setRefusing(true)
        sinceMicroseconds = host.time.wallMicroseconds
        wait.endNanoseconds = host.time.monotonicNanoseconds &+ DecommissionDrain.finalTimeoutNanoseconds
        return await remaining()
    }

    private func remaining() async -> String? {
        await hints.flush()
        let backlog: [HintStore.Backlog] = await hints.backlog()
        let byteCount: Int = backlog.reduce(0) { $0 + $1.byteCount }
        let batchCount: Int? = batches.hasUnreadShards ? nil : batches.batchCount
        if backlog.isEmpty, batchCount == 0 { return nil }
        let now: UInt64 = host.time.monotonicNanoseconds
        if let batchCount, batchCount < lowestBatchCount {
            (lowestBatchCount, wait.endNanoseconds) = (batchCount, now &+ DecommissionDrain.stallTimeoutNanoseconds)
        }
        // The size drops only when a whole file is done, which can take much longer. Clients keep adding new hints.
        let hasOldFiles: Bool = backlog.contains { $0.oldestMicroseconds ?? .max <= sinceMicroseconds }
        let delivered: Int = await delivery.currentCounters().delivered
        if byteCount < wait.lowestByteCount { sinceMicroseconds = host.time.wallMicroseconds }
        if byteCount < wait.lowestByteCount || hasOldFiles && delivered > deliveredCount {
            (wait, deliveredCount) = (
                (min(byteCount, wait.lowestByteCount), now &+ DecommissionDrain.stallTimeoutNanoseconds), delivered
            )
        }
        let amount: String =
            byteCount == 0 && !backlog.isEmpty ? "hint files that cannot be opened" : "\(byteCount) bytes of hints"
        let backlogSummary: String =
            "\(amount) and \(batchCount?.description ?? "unreadable") batches remain to be delivered"
        if now < wait.endNanoseconds { return backlogSummary }
        if isRefusing {
            log.warning(
                "Leaving with undelivered writes: run nodetool repair on the other nodes",
                metadata: ["reason": "\(backlogSummary)"])
        }
        return nil
    }

    /// Cancels the drain. Hints are kept for their original targets again.
    func cancelLeave() async {
        guard isLeaving else { return }
        isLeaving = false
        hints.setRefusing(metadata.current?.member(local)?.state == .left)
        await delivery.leave(to: nil)
    }

    /// The live node that takes over the hints for down nodes, preferably in this datacenter.
    private var successor: NodeID? {
        let members: [Member] = metadata.current?.members ?? []
        let datacenter: String = members.first { $0.id == local }?.datacenter ?? ""
        let candidates: [Member] = members.filter { $0.id != local && $0.state == .normal && liveness.isAlive($0.id) }
        return (candidates.first { $0.datacenter == datacenter } ?? candidates.first)?.id
    }
}
