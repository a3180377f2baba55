package import Cluster
import DataModel
package import Environment
import Primitives
import Synchronization

/// Changes the ring: begins changes, brings those to their end that this node drives, and fetches what others' changes
/// make it own.
///
///     begin ─▶ barrier ─▶ those who gain fetch ─▶ what they hold is handed over … all of it ─▶ barrier ─▶ end
///                                    abort ─▶ barrier ─▶ given back ─▶ barrier ─▶ as it was
///
/// A change is in the cluster's metadata, so a node that stops goes on where it was when it comes back, and another may
/// take its place.
package actor RingOperations {
    package struct Parts: Sendable {
        package var host: Host
        package var local: NodeID
        package var log: MetadataLog
        package var messenger: any Messenger
        package var liveness: Liveness
        package var keeper: any PlacementKeeper
        package var receiver: any RangeReceiver
        package var ranges: any RangeKeeper
        /// Has others take what this node, which leaves, keeps of theirs: hints and batches. Says what it still waits for; nil
        /// when that is nothing.
        package var takeLeave: @Sendable () async -> String?
        /// This node does not leave, or no longer.
        package var stay: @Sendable () async -> Void
        /// Passes on what is kept for a node that is gone for good.
        package var forget: @Sendable (NodeID) async -> Void
        /// Is told what a change that this node drives waits for, once for each reason.
        package var waits: @Sendable (RingChange, String) -> Void = { _, _ in }
        /// Is told why regained ranges of a keyspace still count as not streamed.
        package var keepsRegained: @Sendable (_ keyspace: String, _ reason: String) -> Void = { _, _ in }
        /// The newest formats that all of some nodes know.
        package var commonFormats: @Sendable ([NodeID]) async -> Formats = { _ in .newest }
        /// All tables that the cluster shares.
        package var repairTables: @Sendable () -> [RepairTable] = { [] }

        package init(
            host: Host, local: NodeID, log: MetadataLog, messenger: any Messenger, liveness: Liveness,
            keeper: any PlacementKeeper, receiver: any RangeReceiver, ranges: any RangeKeeper,
            takeLeave: @escaping @Sendable () async -> String?, stay: @escaping @Sendable () async -> Void,
            forget: @escaping @Sendable (NodeID) async -> Void
        ) {
            self.host = host
            self.local = local
            self.log = log
            self.messenger = messenger
            self.liveness = liveness
            self.keeper = keeper
            self.receiver = receiver
            self.ranges = ranges
            self.takeLeave = takeLeave
            self.stay = stay
            self.forget = forget
        }
    }

    package struct Settings: Sendable {
        /// Between two questions to those who fetch.
        package var interval: Duration = .milliseconds(200)
        /// Between two steps that hand something over, unless it is the last.
        package var handOverInterval: Duration = .seconds(2)
        /// After an attempt that failed.
        package var pause: Duration = .seconds(1)
        /// For writes to arrive where they are missing, before a change ends all the same.
        package var arrivalPatience: Duration = .seconds(30)
        /// For a change of the metadata.
        package var changeTimeout: Duration = .seconds(10)
        /// For the nodes that are up to take part, before a command gives up.
        package var beginTimeout: Duration = .seconds(60)
        /// After the last change, before what is not owned may be removed: longer than any read takes.
        package var cleanupDelay: Duration = .seconds(30)

        package init() {}
    }

    /// What this node is about with a change, for operators.
    package struct Progress: Sendable, Hashable {
        /// The part of what moves that has been handed over, from 0 to 1.
        package var share: Double
        /// What it waits for, in words; empty when it waits for nothing.
        package var words: String
        /// Those who still fetch.
        package var fetching: [NodeID]
    }

    let parts: Parts
    let settings: Settings
    let barrier: RingBarrier
    let receptions: RingReceptions
    let arrivals: RingArrivals
    let cleaner: RangeCleaner
    private let reachable: ReachableNodes
    /// Whether a node is up, as far as this one knows.
    nonisolated let isAlive: @Sendable (NodeID) -> Bool
    package nonisolated let confidence: LivenessConfidence
    package nonisolated let witness: NodeWitness
    var host: Host { parts.host }
    var local: NodeID { parts.local }
    private(set) var isStopped = false
    private var drives: [UUID: any BackgroundWork] = [:]
    var progress: [UUID: Progress] = [:]
    /// The step of each change up to which all nodes have been waited for.
    var passed: [UUID: UInt64] = [:]
    var handedOverAt: [UUID: UInt64] = [:]
    /// Since when the end of each change waits for writes to arrive.
    var arrivalsSince: [UUID: UInt64] = [:]
    /// The regained ranges that were repaired for each change that is about to end.
    var regainsRepaired: [UUID: Set<RegainedRanges>] = [:]
    /// The nodes that were down at some time while each change streamed, in the view of this node or of a receiver.
    var bypassed: [UUID: Set<NodeID>] = [:]
    /// The changes that this process began and has driven ever since. Only for these is `bypassed` complete.
    var drivenThroughout: Set<UUID> = []
    /// The changes that this node wants to begin, while they wait for their turn.
    var waitingToBegin: [UUID: RingChange] = [:]
    /// The changes of nodes that were asked for here and have not begun, and those of them that are no longer wanted.
    var requested: [UUID: RingChange] = [:]
    var withdrawn: Set<UUID> = []
    /// The changes that were seen being taken back, which can be over sooner than anybody looks.
    var aborted: Set<UUID> = []
    /// The plans of the running rebuilds whose sources have kept their ranges so far, by pull.
    var intactRebuilds: [UUID: RebuildPlan] = [:]
    var releasing: (any BackgroundWork)?
    var steward: (any BackgroundWork)?
    /// Why the last attempt to begin a change of replication failed, by keyspace.
    var stewardFailures: [String: String] = [:]
    /// The changes in the metadata that was followed last.
    private var followedChanges: Set<UUID> = []
    private var hasFollowed: Bool = false
    private var sealing: (any BackgroundWork)?
    private var goneNodes: Set<NodeID> = []
    private nonisolated let whenGoneBody = Hook<@Sendable () async -> Void>()

    package init(_ parts: Parts, settings: Settings = Settings()) {
        let log: MetadataLog = parts.log
        let liveness: Liveness = parts.liveness
        let reachable = ReachableNodes(parts.host.time)
        let local: NodeID = parts.local
        let isAlive: @Sendable (NodeID) -> Bool = { $0 == local || liveness.isAlive($0) || reachable.contains($0) }
        self.isAlive = isAlive
        self.witness = NodeWitness(parts, isAlive: isAlive)
        self.confidence = LivenessConfidence(time: parts.host.time, isAlive: isAlive)
        let cleaner = RangeCleaner(
            host: parts.host, local: local, keeper: parts.ranges, delay: settings.cleanupDelay)
        self.cleaner = cleaner
        self.parts = parts
        self.settings = settings
        self.reachable = reachable
        self.barrier = RingBarrier(
            host: parts.host, local: parts.local, messenger: parts.messenger, keeper: parts.keeper, isAlive: isAlive,
            behind: { epoch, node in log.observed(epoch: epoch, at: node) })
        let arrivals: RingArrivals = RingArrivals(
            host: parts.host, local: parts.local, messenger: parts.messenger, keeper: parts.keeper, log: log)
        self.arrivals = arrivals
        self.receptions = RingReceptions(
            host: parts.host, local: parts.local, receiver: parts.receiver, isAlive: isAlive,
            discard: { ranges, id in
                try await cleaner.discard(ranges)
                // A write that was just discarded here may still be on its way to the sources.
                try await arrivals.outlastWrites(during: id, isAlive: isAlive)
            },
            recordCleared: { id in
                _ = try await log.change(timeout: settings.changeTimeout) { $0.clearing(local, for: id) }
            })
    }

    /// Has this node do its part for others. Called once, before messages come.
    package nonisolated func register() {
        barrier.register()
        arrivals.register()
        cleaner.register(on: parts.messenger)
        witness.register { [weak self] in await self?.noteBypassed($0) }
        let log: MetadataLog = parts.log
        let receptions: RingReceptions = self.receptions
        parts.liveness.listen { [weak confidence, weak log] _, _ in confidence?.update(log?.current) }
        parts.messenger.handle(.ringPull) { [confidence, messenger = parts.messenger] message in
            guard message.body.count == 16, let id = UUID(message.body.span.bytes) else {
                throw Refusal(code: RingMessages.refusesMalformed, reason: "no id of a change")
            }
            if let words = log.current.flatMap(confidence.wait(in:)) {
                return RingMessages.encode(RangeReception(state: .waiting, held: RangeSet(), words: words))
            }
            guard let metadata = log.current, let reception = await receptions.proceed(with: id, in: metadata) else {
                throw Refusal(code: RingMessages.refusesUnknown, reason: "The change \(id) is not known here")
            }
            do {
                try await receptions.reportBypassed(in: id) { [driver = message.sender] node in
                    _ = try await messenger.request(
                        .hears, node.uuid.bytes, to: driver, timeout: NodeWitness.answerTimeout)
                }
            } catch MessageFailure.refused(_, TransportFailure.noHandler, _) {
                // The driver runs a release without this question.
            } catch { throw Refusal(code: RingMessages.refusesUnsettled, reason: "\(error)") }
            return RingMessages.encode(reception)
        }
    }

    /// Names what is done once this node is no member any more: when it has left, or others have taken it out.
    package nonisolated func whenGone(_ body: @escaping @Sendable () async -> Void) {
        whenGoneBody.set(body)
    }

    package func stop() async {
        isStopped = true
        let works: [any BackgroundWork] = Array(drives.values) + [steward, sealing, releasing].compactMap(\.self)
        drives = [:]
        for work in works { work.cancel() }
        await receptions.stop()
        await cleaner.stop()
        for work in works { await work.wait() }
    }

    // MARK: Following the metadata

    /// Prepares for a value before this node acts by it: what the node comes to own must not be cleaned up.
    package func prepare(for metadata: ClusterMetadata) async {
        await cleaner.prepare(for: metadata)
    }

    /// This node places data by a value now.
    package func follow(_ metadata: ClusterMetadata) async {
        guard !isStopped else { return }
        confidence.update(metadata)
        // This process cannot know who has been up since these were altered.
        if !hasFollowed { witness.assumeLiveSources(in: metadata) }
        hasFollowed = true
        aborted.formUnion(metadata.changes.filter(\.isAborting).map(\.id))
        if followedChanges.contains(where: { metadata.change($0) == nil }) { sealLater(metadata.placementEpoch) }
        followedChanges = Set(metadata.changes.map(\.id))
        intactRebuilds = intactRebuilds.filter { $0.value.hasSources(in: metadata) }
        await receptions.keepOnly(metadata.changes)
        for id in progress.keys where metadata.change(id)?.driver != local && waitingToBegin[id] == nil {
            progress[id] = nil
        }
        for id in bypassed.keys where metadata.change(id) == nil { bypassed[id] = nil }
        for id in passed.keys where metadata.change(id) == nil { passed[id] = nil }
        for id in handedOverAt.keys where metadata.change(id) == nil { handedOverAt[id] = nil }
        for id in arrivalsSince.keys where metadata.change(id) == nil { arrivalsSince[id] = nil }
        for id in regainsRepaired.keys where metadata.change(id) == nil { regainsRepaired[id] = nil }
        let own: RingChange? = metadata.change(of: local)
        if own == nil || own?.isAborting == true { await parts.stay() }
        for change in metadata.changes where change.driver == local { drive(change.id) }
        let gone: [NodeID] = metadata.members.filter { $0.state == .left && $0.id != local }.map(\.id)
        for node in gone where goneNodes.insert(node).inserted { await parts.forget(node) }
        if metadata.member(local)?.state == .left, let body = whenGoneBody.take() { return await body() }
        stewardReplications()
        releaseRegainedLater()
        await cleaner.cleanUpLater()
    }

    /// Refuses older placements once the requests in flight have ended. No barrier follows the end of a change, and a
    /// coordinator that has missed it would still read, and repair from, former replicas that get no deletions.
    private func sealLater(_ epoch: UInt64) {
        // The barrier of each change seals the end of the one before.
        sealing?.cancel()
        sealing = host.background.run("seal the placement", on: host.loops[0]) { [parts, settings] in
            do { try await parts.host.time.sleep(for: settings.cleanupDelay) } catch { return }
            await parts.keeper.seal(epoch)
        }
    }

    func plan(_ change: RingChange, in metadata: ClusterMetadata) -> ChangePlan {
        ChangePlan(of: change, in: metadata, isAlive: isAlive)
    }

    private func drive(_ id: UUID) {
        guard drives[id] == nil, !isStopped else { return }
        drives[id] = host.background.run("change of the ring", on: host.loops[0]) { [self] in
            await driveToTheEnd(id)
            await ended(id)
        }
    }

    private func ended(_ id: UUID) async {
        drives[id] = nil
        drivenThroughout.remove(id)
        // It may have become this node's again in the last moment.
        if let change = parts.log.current?.change(id), change.driver == local { drive(id) }
    }

    /// What this node owns of each keyspace.
    package nonisolated func owned(in metadata: ClusterMetadata) -> [String: RangeSet] {
        metadata.ranges(ownedBy: parts.local)
    }

    /// Asks who is there, before this node is a member that hears of it.
    func findReachable(_ members: [Member]) async {
        let others: [NodeID] = members.filter { $0.state != .left && $0.id != local }.map(\.id)
        reachable.set(await witness.answering(among: others))
    }
}

/// Nodes that have answered lately, while gossip does not know of them yet.
private final class ReachableNodes: Sendable {
    private struct State {
        var nodes: Set<NodeID> = []
        var endNanoseconds: UInt64 = 0
    }

    /// By then gossip knows better, or they have been asked again.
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
