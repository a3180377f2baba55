package import AntiEntropy
package import Cluster
import DataModel
package import Environment
import Primitives
import Synchronization

/// Runs ring changes. It begins changes, drives those that this node is the driver of, and fetches the ranges that this
/// node gains in any change.
///
///     begin ─▶ barrier ─▶ receivers fetch ─▶ fetched ranges are handed over … all of them ─▶ barrier ─▶ end
///                                    abort ─▶ barrier ─▶ given back ─▶ barrier ─▶ original ring
///
/// A change is recorded in the cluster metadata, so a restarted driver resumes it, and another node can take over.
package actor RingOperations {
    package struct Services: Sendable {
        package var host: Host
        package var local: NodeID
        package var log: MetadataLog
        package var messenger: any Messenger
        package var liveness: Liveness
        package var placementControl: any PlacementControl
        package var receiver: any RangeReceiver
        package var ranges: any RangeStorage
        /// Transfers the hints and batchlog entries of this leaving node to peers. Returns what it is still waiting
        /// for, or nil if it is done.
        package var drainBeforeLeaving: @Sendable () async -> String?
        /// Called when this node is not, or no longer, leaving.
        package var cancelLeave: @Sendable () async -> Void
        /// Called with what a change that this node drives is waiting for, once per reason.
        package var waits: @Sendable (RingChange, String) -> Void = { _, _ in }
        /// Called with the reason why the replicas of a keyspace have not got the rows of a former one.
        package var recoveryFailed: @Sendable (_ keyspace: String, _ reason: String) -> Void = { _, _ in }
        /// Returns the newest format version that all given nodes support.
        package var commonFormats: @Sendable ([NodeID]) async -> FormatVersion = { _ in .newest }
        /// Returns all non-local tables.
        package var repairTables: @Sendable () -> [RepairTable] = { [] }

        package init(
            host: Host, local: NodeID, log: MetadataLog, messenger: any Messenger, liveness: Liveness,
            placementControl: any PlacementControl, receiver: any RangeReceiver, ranges: any RangeStorage,
            takeLeave: @escaping @Sendable () async -> String?, stay: @escaping @Sendable () async -> Void
        ) {
            self.host = host
            self.local = local
            self.log = log
            self.messenger = messenger
            self.liveness = liveness
            self.placementControl = placementControl
            self.receiver = receiver
            self.ranges = ranges
            self.drainBeforeLeaving = takeLeave
            self.cancelLeave = stay
        }
    }

    package struct Settings: Sendable {
        /// The interval for polling the receivers.
        package var interval: Duration = .milliseconds(200)
        /// The minimum interval between handovers, except for the last one.
        package var handOverInterval: Duration = .seconds(2)
        /// The delay after a failed attempt.
        package var retryDelay: Duration = .seconds(1)
        /// How long to wait for pending writes to reach the receivers before a change ends anyway.
        package var pendingWritesTimeout: Duration = .seconds(30)
        /// The timeout of a metadata change.
        package var changeTimeout: Duration = .seconds(10)
        /// How long a command waits for the live nodes to take part before it fails.
        package var beginTimeout: Duration = .seconds(60)
        /// The delay between the last change and the removal of unowned data. It is longer than any read takes.
        package var cleanupDelay: Duration = .seconds(30)

        /// How long a joining node may be down before its change is rolled back.
        package var rollbackDelay: Duration = .seconds(60)

        package init() {}
    }

    /// The progress of a change that this node drives, for operators.
    package struct Progress: Sendable, Hashable {
        /// The fraction of the moving data that has arrived, from 0 to 1.
        package var share: Double
        /// What the change is waiting for, or empty.
        package var waitReason: String
        /// The nodes that are still fetching.
        package var fetching: [NodeID]
        /// The bytes of all receivers, as far as they have measured them.
        package var volume: StreamVolume = StreamVolume()
        package var secondsLeft: Int?
    }

    let services: Services
    let settings: Settings
    let barrier: RingBarrier
    let receptions: IncomingRangeStreams
    let arrivals: PendingWriteBarrier
    package nonisolated let assigner: RangeAssigner
    let recovery: RangeRecovery
    let steward: ReplicationSteward
    private let reachable: ReachableNodes
    /// Whether a node is up, as far as this one knows.
    nonisolated let isAlive: @Sendable (NodeID) -> Bool
    package nonisolated let confidence: LivenessConfidence
    package nonisolated let witness: PeerLivenessCheck
    var host: Host { services.host }
    var local: NodeID { services.local }
    var now: Duration { .nanoseconds(Int64(clamping: host.time.monotonicNanoseconds)) }
    private(set) var isStopped = false
    /// The drives of changes, by their IDs, and the work of the steward and of range recovery.
    let tasks: TaskSet
    var progress: [UUID: Progress] = [:]
    var estimates: [UUID: TimeEstimate] = [:]
    /// Why this node's own fetch for a change is waiting, as it last told the driver.
    var fetchWaits: [UUID: String] = [:]
    /// The changes that this node is waiting to begin.
    var waitingToBegin: [UUID: RingChange] = [:]
    /// The node changes that were requested here and have not begun, and those of them that were withdrawn.
    var requested: [UUID: RingChange] = [:]
    var withdrawn: Set<UUID> = []
    /// The changes that were seen aborting. An abort can finish before any waiter checks.
    var aborted: Set<UUID> = []
    /// The changes in the metadata that `follow` last received, with their plan epochs.
    private(set) var followedChanges: [UUID: UInt64] = [:]
    private var hasFollowed: Bool = false
    private nonisolated let whenGoneBody = Hook<@Sendable () async -> Void>()

    package init(_ services: Services, settings: Settings = Settings()) {
        let log: MetadataLog = services.log
        let liveness: Liveness = services.liveness
        let reachable = ReachableNodes(services.host.time)
        let local: NodeID = services.local
        let isAlive: @Sendable (NodeID) -> Bool = { $0 == local || liveness.isAlive($0) || reachable.contains($0) }
        self.isAlive = isAlive
        self.witness = PeerLivenessCheck(services, isAlive: isAlive)
        self.confidence = LivenessConfidence(time: services.host.time, isAlive: isAlive)
        self.assigner = RangeAssigner(services, settings)
        self.tasks = TaskSet(services.host)
        self.recovery = RangeRecovery(services, settings, isAlive: isAlive)
        self.steward = ReplicationSteward(services, settings, witness: witness, isAlive: isAlive)
        self.services = services
        self.settings = settings
        self.reachable = reachable
        self.barrier = RingBarrier(
            host: services.host, local: services.local, messenger: services.messenger,
            placementControl: services.placementControl, isAlive: isAlive,
            behind: { epoch, node in log.observed(epoch: epoch, at: node) })
        self.arrivals = PendingWriteBarrier(
            host: services.host, local: services.local, messenger: services.messenger,
            placementControl: services.placementControl, log: log)
        self.receptions = IncomingRangeStreams(
            host: services.host, local: services.local, receiver: services.receiver, isAlive: isAlive,
            laggards: services.messenger.laggards)
    }

    /// Registers the handlers for ring changes. Called once, before messages arrive.
    package nonisolated func register() {
        barrier.register()
        arrivals.register()
        witness.register()
        registerPlanVerbs()
        services.messenger.handle(.ringClear) { [weak self] message in
            try await self?.clear(message.body)
            return []
        }
        let log: MetadataLog = services.log
        services.liveness.listen { [weak confidence, weak log] _, _ in confidence?.update(log?.current) }
        services.messenger.handle(.ringPull) { [weak self] message in
            let (id, planEpoch, awaited): (UUID, UInt64, TokenRanges) = try RingMessages.decodeChange(message.body)
            guard let reception = await self?.proceed(with: id, planEpoch: planEpoch, awaited: awaited) else {
                throw Refusal(code: RingMessages.unknownChangeCode, reason: "The change \(id) is not known here")
            }
            return RingMessages.encode(reception)
        }
    }

    /// Sets the callback for when this node is no longer a member, because it has left or was removed.
    package nonisolated func whenGone(_ body: @escaping @Sendable () async -> Void) {
        whenGoneBody.set(body)
    }

    package func stop() async {
        isStopped = true
        tasks.close()
        assigner.tasks.close()
        await receptions.stop()
        await tasks.stop()
    }

    // MARK: Following the metadata

    /// Called once this node routes by `metadata`.
    package func follow(_ metadata: ClusterMetadata) async {
        guard !isStopped else { return }
        confidence.update(metadata)
        // This process cannot know which nodes have been up since the keyspaces were altered.
        if !hasFollowed { witness.assumeLiveSources(in: metadata) }
        hasFollowed = true
        aborted.formUnion(metadata.changes.filter(\.isAborting).map(\.id))
        if followedChanges.keys.contains(where: { metadata.change($0) == nil }) { sealLater(metadata.placementEpoch) }
        followedChanges = Dictionary(metadata.changes.map { ($0.id, $0.planEpoch) }) { first, _ in first }
        estimates = estimates.filter { followedChanges[$0.key] != nil }
        await receptions.keepOnly(metadata.changes)
        progress = progress.filter { id, _ in
            metadata.change(id)?.driver == local || waitingToBegin[id] != nil || requested[id] != nil
        }
        fetchWaits = fetchWaits.filter { metadata.change($0.key)?.phase == .streaming }
        let own: RingChange? = metadata.change(of: local)
        // Before format 15, the metadata does not keep the phase.
        if own == nil || own?.isAborting == true || own?.isPlanned == true && own?.phase == .streaming {
            await services.cancelLeave()
        }
        for change in metadata.changes where change.driver == local {
            tasks.startJob("ring change", of: change.nounPhrase, key: "\(change.id)") {
                await self.driveToTheEnd(change.id, as: $0)
            }
        }
        if metadata.member(local)?.state == .left, let body = whenGoneBody.take() { return await body() }
        if !metadata.formerReplications.isEmpty { tasks.start("change replications") { await self.steward.run(self) } }
        if metadata.changes.contains(where: { $0.memberState == .joining }) {
            tasks.start("watch joining nodes") { await self.watchJoiners() }
        }
        if !recovery.keyspaces(in: metadata).isEmpty {
            tasks.start("recover retained ranges") { await self.recovery.run() }
        }
    }

    /// Rejects older placements once the requests in flight have ended. No barrier follows the end of a change, and a
    /// coordinator that has missed it would still read, and repair from, former replicas that get no deletions.
    private func sealLater(_ epoch: UInt64) {
        // The barrier of each change seals the end of the one before.
        tasks.cancel { $0 == "seal" }
        tasks.start("seal the placement", key: "seal") { [services, settings] in
            if await services.host.time.tick(settings.cleanupDelay) { await services.placementControl.seal(epoch) }
        }
    }

    nonisolated func plan(_ change: RingChange, in metadata: ClusterMetadata) -> ChangePlan {
        ChangePlan(of: change, in: metadata, isAlive: isAlive)
    }

    /// Pings the members to find the live ones, because a non-member receives no gossip.
    func findReachable(_ members: [Member]) async {
        let others: [NodeID] = members.filter { $0.state != .left && $0.id != local }.map(\.id)
        reachable.set(await witness.responding(among: others))
    }
}

/// The nodes that responded recently, for use until gossip knows about them.
private final class ReachableNodes: Sendable {
    private struct State {
        var nodes: Set<NodeID> = []
        var endNanoseconds: UInt64 = 0
    }

    /// By then gossip has taken over, or the nodes have been pinged again.
    private static let lifeNanoseconds: UInt64 = 10_000_000_000

    private let state = Mutex(State())
    private let time: any TimeSource

    init(_ time: any TimeSource) {
        self.time = time
    }

    func contains(_ node: NodeID) -> Bool {
        state.withLock { $0.nodes.contains(node) && time.monotonicNanoseconds < $0.endNanoseconds }
    }

    func set(_ nodes: [NodeID]) {
        let end: UInt64 = time.monotonicNanoseconds &+ ReachableNodes.lifeNanoseconds
        state.withLock { $0 = State(nodes: Set(nodes), endNanoseconds: end) }
    }
}
