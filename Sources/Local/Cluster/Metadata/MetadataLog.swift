import DataModel
package import Environment
import Synchronization

/// Maintains the cluster metadata: it learns decided edits, votes on proposals, and proposes changes.
///
///     change ─▶ EpochProposal ─▶ voters' EpochAcceptors ─▶ chosen edit ─▶ disk ─▶ value ─▶ listener
///                                                             └─▶ metadataCommit to all members
///
/// The Paxos rules are in the value types. The actor sends their messages and persists state before publishing it. It
/// serializes state changes, and notifies the listener of each value in order.
package actor MetadataLog {
    package typealias Identity = MemberIdentity
    package typealias Settings = MetadataSettings

    let host: Host
    let messenger: any Messenger
    private(set) var identity: Identity
    let settings: Settings
    let store: MetadataStore
    package nonisolated let additive: AdditiveEdits = AdditiveEdits()
    package nonisolated let removals = PendingRemovals()
    nonisolated let creations = CreationRun()
    private nonisolated let published: Mutex<ClusterMetadata?> = Mutex(nil)
    /// While a background fetch is in progress, the time before which no other one starts. Otherwise 0.
    private nonisolated let nextFetchNanoseconds = Atomic<UInt64>(0)
    private nonisolated let unansweredCount: Atomic<Int> = Atomic(0)
    /// The newest epoch that `recover` is responsible for, or that has arrived.
    private nonisolated let recoveringEpoch = Atomic<UInt64>(0)

    var metadata: ClusterMetadata?
    /// The most recent edits, in order and without gaps, up to the one that produced `metadata`.
    var recentEdits: [MetadataEdit] = []
    var acceptor = EpochAcceptor(epoch: 1)
    private var recentByteCount = 0
    private var savedEditCount = 0
    var author: EditAuthor
    var isStopped = false
    private var locks = MetadataLocks()
    /// Whether this node founded its cluster during this start.
    package internal(set) var hasFounded = false
    let turns: ProposalTurns
    let tasks: TaskSet
    /// The changes that wait for the proposal lock and may join an earlier one, oldest first.
    var joinableChanges: [JoinableChange] = []
    var attempt: ProposalInFlight?
    var attemptCount: UInt64 = 0
    /// The number of the last attempt that proved that no newer edit was decided, and that no pending one can be.
    var lastConfirmingAttempt: UInt64 = 0
    var lastOutcome: EpochProposal.Outcome?
    /// The requests that tell the live members of the last edit that this node has decided.
    var announcement: RequestFanOut<NodeID, Void>?
    /// The members that did not answer the last request for a vote or the last announcement.
    var silentMembers: Set<NodeID> = []
    /// Nil until gossip starts.
    private(set) var liveness: Liveness?
    /// The last epoch in which a failed request may have left an accepted edit.
    var abandonedEpoch: UInt64 = 0
    /// The latest epoch that each member has confirmed as applied.
    var confirmedEpochs: [NodeID: UInt64] = [:]
    /// Members that were seen at an address other than the one in the metadata.
    var movedMembers: [NodeID: SocketAddress] = [:]
    /// Nil unless this node holds back its automatic edits after a restart.
    var latecomers: LatecomerWait?
    /// Called with a member's new address before the metadata has it.
    private(set) var addressSeen: (@Sendable (NodeID, SocketAddress) -> Bool)?
    private var listener: (@Sendable (ClusterMetadata) async -> Void)?
    private var undelivered: [ClusterMetadata] = []
    private var deliveredEpoch: UInt64 = 0
    private var awaitingDelivery: [(epoch: UInt64, continuation: UnsafeContinuation<Void, Never>)] = []

    /// - Parameter directory: the metadata directory, shared with `LocalNodeFile` and `SchemaFile`.
    package init(
        host: Host, messenger: any Messenger, directory: String, identity: Identity, settings: Settings = Settings()
    ) {
        (self.host, tasks) = (host, TaskSet(host))
        self.messenger = messenger
        self.identity = identity
        self.settings = settings
        self.author = EditAuthor(local: identity.id, entropy: host.entropy)
        self.turns = ProposalTurns(host: host, messenger: messenger)
        self.store = MetadataStore(disk: host.disk, directory: directory)
    }

    // MARK: Interface

    /// The newest metadata that this node has, or nil before it has found its cluster.
    package nonisolated var current: ClusterMetadata? { published.withLock { $0 } }

    /// The epoch of `current`, or 0 if there is none.
    package nonisolated var epoch: UInt64 { published.withLock { $0?.epoch ?? 0 } }

    /// Sets the listener, which receives every new value in order, one at a time. Must be called before `start`.
    ///
    /// `change` returns only after the listener has processed the change, so the listener must not wait for another
    /// change.
    package func listen(_ body: @escaping @Sendable (ClusterMetadata) async -> Void) {
        listener = body
    }

    /// Sets the callback that is notified immediately of a member's new address. Must be called before `start`.
    /// It returns false if the process at that address does not count as the member.
    package func onAddressChanged(_ body: @escaping @Sendable (NodeID, SocketAddress) -> Bool) {
        addressSeen = body
    }

    /// Lets changes return without waiting for members that are down.
    package func follow(_ liveness: Liveness) {
        self.liveness = liveness
    }

    /// Reports an epoch seen in a node's message. A newer epoch is fetched in the background.
    package nonisolated func observed(epoch: UInt64, at node: NodeID) {
        guard epoch > self.epoch, self.epoch > 0 else { return }
        if recoveringEpoch.max(epoch, ordering: .relaxed).oldValue < epoch {
            inBackground("metadata-recover") { log in
                await log.recover(epoch)
                _ = log.recoveringEpoch.compareExchange(expected: epoch, desired: log.epoch, ordering: .relaxed)
            }
        }
        let now: UInt64 = host.time.monotonicNanoseconds
        let until: UInt64 = nextFetchNanoseconds.load(ordering: .relaxed)
        guard now >= until else { return }
        let doublings: Int = min(4, unansweredCount.load(ordering: .relaxed))
        let end: UInt64 = now &+ max(1, settings.fetchRetryDelay.clampedNanoseconds << doublings)
        let (isFirst, _) = nextFetchNanoseconds.compareExchange(expected: until, desired: end, ordering: .relaxed)
        guard isFirst else { return }
        unansweredCount.store(doublings + 1, ordering: .relaxed)
        inBackground("metadata-follow") { log in
            await log.follow(node)
        }
    }

    /// Sets the client address, if it becomes known only after startup.
    package func setNativeAddress(at address: SocketAddress) async throws {
        guard identity.native != address else { return }
        identity.native = address
        // A sole voter decides immediately. Otherwise the update may have to wait for a majority.
        if metadata?.voters == [identity.id], latecomers == nil {
            await updateOwnEntry()
        } else {
            inBackground("metadata-entry") { log in await log.updateOwnEntry() }
        }
    }

    /// Stops taking part in consensus. Pending calls end when their requests complete or fail.
    package func stop() {
        isStopped = true
    }

    private func follow(_ node: NodeID) async {
        // If the node is unreachable, the next message from any node triggers another fetch.
        _ = await catchUp(from: node, timeout: settings.followTimeout)
        unansweredCount.store(0, ordering: .relaxed)
        nextFetchNanoseconds.store(0, ordering: .relaxed)
    }

    nonisolated func inBackground(_ name: StaticString, _ work: @escaping @Sendable (MetadataLog) async -> Void) {
        host.background.run(name, on: host.loops[0]) { await work(self) }
    }

    // MARK: Learning

    /// Applies a decided edit if it is the next one.
    func learn(_ edit: MetadataEdit) async throws {
        if let metadata { additive.note(edit, stored: metadata) }
        await lock(.write)
        defer { unlock(.write) }
        guard let before = metadata, edit.epoch == before.epoch + 1 else { return }
        try await advance(edit, from: before)
    }

    /// The caller must hold the write lock.
    func advance(_ edit: MetadataEdit, from before: ClusterMetadata) async throws {
        let after: ClusterMetadata = try before.applying(edit)
        try checkFormats(of: after)
        do throws(MetadataError) { try await store.save(edit) } catch {
            additive.noteStoreFailure()
            throw error
        }
        savedEditCount += 1
        author.sizeLimit.note(decided: edit)
        creations.note(edit, after: before)
        recentEdits.append(edit)
        recentByteCount += edit.byteCount
        trimRecent()
        publish(after)
        guard savedEditCount >= settings.snapshotInterval else { return }
        do throws(MetadataError) {
            try await store.save(after)
        } catch {
            // The edits hold everything that the snapshot would. The next edit retries the snapshot.
            return
        }
        savedEditCount = 0
    }

    /// Always keeps the last few edits, because `change` looks for its own edit among them.
    private func trimRecent() {
        while recentEdits.count > 8,
            recentEdits.count > settings.retainedEditCount || recentByteCount > settings.retainedByteCount
        {
            recentByteCount -= recentEdits.removeFirst().byteCount
        }
    }

    /// Adopts a snapshot if it is newer.
    func adopt(_ snapshot: ClusterMetadata) async throws {
        await lock(.write)
        defer { unlock(.write) }
        guard snapshot.epoch > metadata?.epoch ?? 0 else { return }
        guard snapshot.clusterName == identity.clusterName,
            metadata == nil || metadata?.clusterID == snapshot.clusterID
        else {
            throw MetadataFailure.anotherCluster(name: snapshot.clusterName, configured: identity.clusterName)
        }
        try checkFormats(of: snapshot)
        try await store.save(snapshot)
        savedEditCount = 0
        recentEdits = []
        recentByteCount = 0
        publish(snapshot)
    }

    /// Throws if the cluster writes a format version that this node does not support.
    func checkFormats(of metadata: ClusterMetadata) throws(MetadataError) {
        guard metadata.formats > identity.formats else { return }
        throw .newer(
            path: store.clusterPath,
            reason: "formats \(metadata.formats), and this node supports up to \(identity.formats)")
    }

    func resume(_ saved: MetadataStore.Saved) {
        recentEdits = saved.edits
        recentByteCount = recentEdits.reduce(0) { $0 + $1.byteCount }
        trimRecent()
        savedEditCount = saved.edits.count
        acceptor = saved.acceptor
        publish(saved.metadata)
    }

    private func publish(_ value: ClusterMetadata) {
        // A newer format may allow more fields in this node's entry, a node that was declared lost reports back, and a
        // copy of this node may have recorded its own address.
        if let before = metadata,
            before.formats < value.formats || value.lostNodes.subtracting(before.lostNodes).contains(identity.id)
                || value.member(identity.id).map({ $0.native != identity.native && $0 != before.member($0.id) }) == true
        {
            inBackground("metadata-entry") { log in await log.updateOwnEntry() }
        }
        metadata = value
        additive.noteStored(value.epoch)
        acceptor.decided(value.epoch)
        published.withLock { $0 = value }
        undelivered.append(value)
        tasks.start("metadata-listener") { await self.deliver() }
        updateVotersIfNeeded()
    }

    private func deliver() async {
        while !undelivered.isEmpty {
            let value: ClusterMetadata = undelivered.removeFirst()
            if let listener { await listener(value) }
            deliveredEpoch = value.epoch
            let done = awaitingDelivery.filter { $0.epoch <= value.epoch }
            awaitingDelivery.removeAll { $0.epoch <= value.epoch }
            for waiting in done { waiting.continuation.resume() }
        }
    }

    /// Waits until the listener has processed an epoch that has been published.
    func waitForDelivery(_ epoch: UInt64) async {
        guard deliveredEpoch < epoch, metadata?.epoch ?? 0 >= epoch else { return }
        await withUnsafeContinuation { awaitingDelivery.append((epoch, $0)) }
    }

    /// Fetches the metadata that a peer has and this node lacks.
    ///
    /// - Parameter address: if given, the peer is the node at this address.
    /// - Returns: whether the peer responded and this node has reached its epoch.
    func catchUp(from node: NodeID, at address: SocketAddress? = nil, timeout: Duration? = nil) async -> Bool {
        guard node != identity.id, let clusterID = metadata?.clusterID else { return node == identity.id }
        while !isStopped {
            let known: UInt64 = metadata?.epoch ?? 0
            let body: [UInt8] = MetadataMessages.encode(.init(clusterID: clusterID, after: known))
            do {
                let limit: Duration = timeout ?? settings.fetchTimeout
                let answer: [UInt8] =
                    if let address {
                        try await messenger.request(.metadataFetch, body, at: address, timeout: limit).body
                    } else {
                        try await messenger.request(.metadataFetch, body, to: node, timeout: limit)
                    }
                switch try MetadataMessages.decodeFetched(answer) {
                case .nothing: return false
                case .snapshot(let snapshot): try await adopt(snapshot)
                case .edits(let edits, let epoch):
                    // The first of them may wait for a disk that hangs.
                    if let metadata { for edit in edits { additive.note(edit, stored: metadata) } }
                    for edit in edits { try await learn(edit) }
                    if metadata?.epoch ?? 0 >= epoch { return true }
                }
            } catch {
                // The next message with a newer epoch triggers another fetch, from this or another node.
                return false
            }
            // Do not repeat a fetch that made no progress.
            if metadata?.epoch ?? 0 <= known { return false }
        }
        return false
    }

    // MARK: Locks

    // Actors are reentrant at every await, so operations that must not overlap hold a lock.
    func lock(_ kind: MetadataLocks.Kind) async {
        _ = await lock(kind, until: nil)
    }

    /// Returns false, without the lock, if the deadline passes first.
    func lock(_ kind: MetadataLocks.Kind, until deadline: Deadline?) async -> Bool {
        if locks.tryAcquire(kind) { return true }
        let timer: (any BackgroundWork)? = deadline.map { deadline in
            host.background.run("metadata-deadline", on: host.loops[0]) { await self.expireWaiters(at: deadline) }
        }
        defer { timer?.cancel() }
        return await withUnsafeContinuation { locks.wait(kind, until: deadline, $0) }
    }

    private func expireWaiters(at deadline: Deadline) async {
        while !deadline.hasPassed(host.time) {
            guard await host.time.tick(deadline.remaining(host.time)) else { return }
        }
        locks.expire { $0.forbidsStart(host.time) }
    }

    func unlock(_ kind: MetadataLocks.Kind) {
        locks.release(kind)
    }
}

/// FIFO locks for the operations of `MetadataLog` that must not overlap.
struct MetadataLocks {
    enum Kind {
        /// Changing the state and the files.
        case write
        case propose
    }

    private var taken: Set<Kind> = []
    private var waiting: [(kind: Kind, deadline: Deadline?, continuation: UnsafeContinuation<Bool, Never>)] = []

    mutating func tryAcquire(_ kind: Kind) -> Bool { taken.insert(kind).inserted }

    mutating func wait(_ kind: Kind, until deadline: Deadline?, _ continuation: UnsafeContinuation<Bool, Never>) {
        waiting.append((kind, deadline, continuation))
    }

    mutating func expire(where isExpired: (Deadline) -> Bool) {
        while let index = waiting.firstIndex(where: { $0.deadline.map(isExpired) == true }) {
            waiting.remove(at: index).continuation.resume(returning: false)
        }
    }

    mutating func release(_ kind: Kind) {
        if let index = waiting.firstIndex(where: { $0.kind == kind }) {
            waiting.remove(at: index).continuation.resume(returning: true)
        } else {
            taken.remove(kind)
        }
    }
}
