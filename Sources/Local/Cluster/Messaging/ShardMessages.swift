import Environment
import Primitives
import Synchronization

/// The messaging state of one loop: its links to other nodes, its outstanding requests and its request handlers.
///
/// `Sendable` is unchecked because the object is confined to its loop.
public final class ShardMessages: @unchecked Sendable {
    let context: MessageContext
    let loop: any Loop
    let loopIndex: Int
    let requests: RequestTable
    /// The instances of all loops, by loop index.
    var siblings: [ShardMessages] = []
    var outbox = CrossShardOutbox()

    private(set) var links = LinkTable()
    private(set) var directory = PeerDirectory([])
    private var handlers = RequestHandlers()

    /// Scratch buffers that the links share, for compression and for rewriting messages.
    var scratch = ByteWriter(capacity: 16)
    var rewriteBuffer = ByteWriter(capacity: 16)
    var local = ByteWriter(capacity: 16)
    var sending = ByteWriter(capacity: 16)
    var openTraces = OpenTraces()

    private var flushQueue = FlushQueue()
    private(set) var turn = TurnReadings()
    private var deadlineTimer = DeadlineTimer()
    private(set) var isStopped = false

    /// Requests that were routed by a placement older than this epoch are rejected.
    public internal(set) var requiredEpoch: UInt64 = 0
    /// Requests that were routed by a placement newer than this epoch may have to wait (`ShardMessages+Lag`).
    var appliedEpoch: UInt64 = .max
    var applied: AppliedEpoch?
    /// Whether `formats` is at least `checkedWrites`. Hot: once per write.
    public internal(set) var checksWrites: Bool
    /// The peers whose clocks differ from this node's by more than synchronized clocks do.
    var skewedPeers: [NodeID] = []
    private var epochReports = EpochReportLimiter()
    var sampling = HealthSampling()
    var delays: AddedDelays {
        didSet { for case let link? in links.byIndex { configure(link) } }
    }

    init(_ context: MessageContext, on loop: any Loop) {
        self.context = context
        self.delays = context.settings.delays
        self.loop = loop
        self.loopIndex = loop.index
        self.checksWrites = context.identity.written >= .checkedWrites
        self.requests = RequestTable(
            loopIndex: loop.index, limit: context.settings.outstandingCount,
            limitPerLink: context.settings.outstandingCountPerLink)
    }

    /// The format version that the cluster writes.
    package var formats: FormatVersion { context.identity.written }

    // MARK: Links

    /// Returns the link to a node. It stays the same for the life of the process, so callers may keep it.
    public func link(to node: NodeID, lane: Lane) -> PeerLink {
        loop.mustBeCurrent()
        if let known = links.byNode[node] { return known[Int(lane.rawValue)] }
        let isLocal: Bool = node == context.identity.node
        let address: SocketAddress? = directory.locations[node]?.address
        var created: ContiguousArray<PeerLink> = []
        for lane in Lane.allCases {
            let link: PeerLink = insert(isLocal ? .local : .outgoing, peer: node, lane: lane, address: address)
            link.state = isStopped ? .closed : isLocal ? .open : .idle
            created.append(link)
        }
        links.assign(created, to: node)
        sampling.refreshNanoseconds = 0
        return created[Int(lane.rawValue)]
    }

    /// Whether a node is a member with a known address. Check this before creating a link to a node named in a message.
    public func knows(_ node: NodeID) -> Bool { directory.locations[node] != nil }

    /// Creates a link for a single request to an address.
    func link(toAddress address: SocketAddress, lane: Lane) -> PeerLink {
        let link: PeerLink = insert(.addressed, peer: .none, lane: lane, address: address)
        if isStopped { link.state = .closed }
        return link
    }

    func makeAccepted(_ hello: Hello, _ connection: PeerConnection) -> PeerLink {
        let link: PeerLink = insert(.accepted, peer: hello.sender, lane: hello.lane, address: hello.address)
        link.wire = connection
        link.state = .open
        link.openedAtNanoseconds = now
        configure(link)
        if let location = directory.locations[hello.sender], location.address != hello.address {
            context.callbacks.addressSeen(hello.sender, hello.address)
        }
        // The peer is evidently up, so outgoing links to it need not back off.
        for sibling in siblings { sibling.run { $0.resetBackoff(of: hello.sender) } }
        return link
    }

    private func insert(_ role: PeerLink.Role, peer: NodeID, lane: Lane, address: SocketAddress?) -> PeerLink {
        let (index, serial): (Int32, UInt32) = links.reserve()
        let link = PeerLink(self, role, peer: peer, lane: lane, address: address, index: index, serial: serial)
        links.insert(link)
        return link
    }

    func remove(_ link: PeerLink) { links.remove(link) }

    /// Sets what depends on the location of a link's peer.
    func configure(_ link: PeerLink) {
        let location: PeerDirectory.Location? = directory.locations[link.peer]
        let isRemote: Bool = location.map { $0.datacenter != context.identity.datacenter } ?? false
        let delay: Duration = delays.toAll + (isRemote ? delays.toOtherDatacenters : .zero)
        link.delay = delay > .zero ? delay : nil
        switch context.settings.compression {
        case .all: link.compresses = true
        case .none: link.compresses = false
        case .dc: link.compresses = isRemote
        case .rack: link.compresses = location != nil && !isInLocalRack(link.peer)
        }
    }

    package func isInLocalRack(_ node: NodeID) -> Bool {
        guard let own = directory.locations[context.identity.node], let other = directory.locations[node] else {
            return false
        }
        return own.datacenter == other.datacenter && own.rack == other.rack
    }

    func resetBackoff(of node: NodeID) {
        for link in links.byNode[node] ?? [] { link.resetBackoff() }
    }

    /// Applies a new member table. Closes the connections to nodes that have moved or left.
    func apply(_ directory: PeerDirectory) {
        self.directory = directory
        for link in links.byIndex {
            guard let link else { continue }
            configure(link)
            guard link.role == .outgoing else { continue }
            let address: SocketAddress? = directory.locations[link.peer]?.address
            guard address != link.address else { continue }
            link.address = address
            link.resetBackoff()
            if link.state != .idle { link.close(.unreachable(link.peer)) }
        }
    }

    func disconnect(_ node: NodeID) {
        for link in links.byIndex {
            guard let link, link.peer == node, link.role != .local, link.state != .idle else { continue }
            link.close(.unreachable(node))
        }
    }

    func stop() {
        isStopped = true
        deadlineTimer.cancel()
        sampling.timer?.cancel()
        for link in links.byIndex { link?.close(.closed) }
        for connection in links.accepted.values { connection.close() }
        links.removeAll()
        siblings.removeAll()
        handlers.removeAll()
    }

    // MARK: Accepting

    func admit(_ connection: PeerConnection) -> Bool {
        !isStopped && links.accept(connection, limit: context.settings.acceptedCount)
    }

    func forget(_ connection: PeerConnection) { links.remove(connection) }

    func hello(to link: PeerLink) -> Hello {
        var hello: Hello = identity(for: link).hello(
            to: link.peer, lane: link.lane, epoch: context.epoch.load(ordering: .relaxed))
        hello.history = context.register?.history
        return hello
    }

    /// Returns the identity to present over a link. An `addressed` link is used to ask which cluster the peer belongs
    /// to. It omits this node's cluster ID, because the peer may belong to another cluster.
    ///
    /// On the control lane it carries a claim, which is for this cluster only. It omits the port instead, so that an
    /// earlier release does not move the member to the claimant.
    func identity(for link: PeerLink) -> MessageIdentity {
        var identity: MessageIdentity = context.identity
        guard link.role == .addressed else { return identity }
        if link.lane == .control {
            identity.address = SocketAddress(host: identity.address.host, port: 0)
        } else {
            identity.clusterID = UUID(high: 0, low: 0)
        }
        return identity
    }

    func answer(to hello: Hello, isEncrypted: Bool) -> HandshakeResponse {
        let answer = context.identity.answer(to: hello, epoch: context.epoch.load(ordering: .relaxed))
        guard case .welcome(var welcome) = answer else { return answer }
        if !isEncrypted, let refusal = plaintextRefusal(hello) { return .refusal(refusal) }
        welcome.history = context.register?.history
        return .welcome(welcome)
    }

    // MARK: Loop iterations

    /// Monotonic nanoseconds, as of the first reading in this loop iteration.
    public var now: UInt64 {
        if !turn.isCurrent { beginTurn() }
        return turn.nanoseconds
    }

    /// Makes the next messages carry the current clock, and not that of the iteration's start. Their effects then have later
    /// times than everything that this node has done.
    package func renewClock() { beginTurn() }

    /// Hot: once per message.
    @inline(__always)
    func skewFlag(for link: PeerLink) -> UInt8 {
        !skewedPeers.isEmpty && skewedPeers.contains(link.peer) && formats >= .skewFlags ? MessageHeader.skewed : 0
    }

    private func beginTurn() {
        turn.begin(
            nanoseconds: context.host.time.monotonicNanoseconds, clock: context.callbacks.clock(),
            epoch: context.epoch.load(ordering: .relaxed))
        scheduleFlush()
    }

    func beginReading() {
        flushQueue.isReading = true
        beginTurn()
    }

    func endReading() {
        flushQueue.isReading = false
        flush()
    }

    /// Called when a connection closes during a read, in which case `endReading` is never called.
    func readingStopped() {
        guard flushQueue.isReading else { return }
        flushQueue.isReading = false
        scheduleFlush()
    }

    func markDirty(_ link: PeerLink) {
        flushQueue.append(link)
        scheduleFlush()
    }

    func scheduleFlush() {
        guard flushQueue.schedule() else { return }
        loop.execute { [self] in
            flushQueue.scheduledFlushFired()
            flush()
        }
    }

    /// Sends what has been written since the last flush. Runs automatically at the end of each loop iteration.
    public func flush() {
        loop.mustBeCurrent()
        guard flushQueue.beginFlush() else { return }
        for link in flushQueue.flushing { link.flush() }
        if outbox.hasBatches { sendBatches() }
        flushQueue.endFlush()
        turn.end()
        // Messages that local delivery has produced are sent in the next iteration.
        if !flushQueue.dirty.isEmpty { scheduleFlush() }
    }

    // MARK: Deadlines

    /// Makes sure that the timer fires in time for a deadline.
    func scheduleExpiry(_ deadline: UInt64) {
        loop.mustBeCurrent()
        let due: UInt64 = RequestTable.tick(of: deadline) << RequestTable.tickShift
        if due < deadlineTimer.dueNanoseconds { setTimer(due) }
    }

    private func setTimer(_ nanoseconds: UInt64) {
        deadlineTimer.cancel()
        let delay: UInt64 = nanoseconds > now ? nanoseconds - now : 0
        // No weak reference: an object that has ever had one is permanently slower to retain and release.
        let timer: any LoopTimer = loop.schedule(after: .nanoseconds(Int64(clamping: delay))) { [self] in timerFired() }
        deadlineTimer.set(timer, due: nanoseconds)
    }

    private func timerFired() {
        deadlineTimer.fired()
        guard !isStopped else { return }
        beginTurn()
        while let removed = requests.removeExpired(now: turn.nanoseconds) {
            guard let link = links.byIndex[Int(removed.link)] else { continue }
            link.traffic.counts.timedOutRequests &+= 1
            link.times.addWait(removed.kind, for: waitNanoseconds(since: removed.sentNanoseconds))
            link.requestExpired(at: turn.nanoseconds)
            removed.receiver.failed(removed.tag, from: link.peer, .timedOut(link.peer))
        }
        if let next = requests.nextDeadlineNanoseconds, next < deadlineTimer.dueNanoseconds {
            setTimer(next)
        }
    }

    func failRequests(of link: PeerLink, _ failure: MessageFailure) {
        while let removed = requests.removeAny(of: link.index) {
            link.traffic.counts.failedRequests &+= 1
            removed.receiver.failed(removed.tag, from: link.peer, failure)
        }
    }

    // MARK: Services for this loop

    /// Registers a synchronous handler for a verb on this loop. May be called from anywhere, even while messages
    /// arrive, because a node talks to its peers before its storage is open.
    public func handle(_ verb: Verb, by handler: any RequestHandler) {
        let box = HandlerBox(handler: handler)
        run { $0.handlers.register(box.handler, for: verb) }
    }

    /// `Sendable` is unchecked because the handler is used on this loop only.
    private struct HandlerBox: @unchecked Sendable {
        let handler: any RequestHandler
    }

    func handler(of number: UInt8) -> (any RequestHandler)? { handlers.byVerb[Int(number)] }

    func traffic(of node: NodeID, _ lane: Lane) -> TrafficCounter {
        links.counter(of: node, lane, isMember: knows(node))
    }

    /// Whether this loop has half of the outstanding requests that it may have.
    package var isCrowded: Bool { requests.isCrowded }

    var traffic: [PeerTraffic] { links.traffic(with: requests) }

    /// Reports that a peer has a later epoch.
    package func observeEpoch(_ epoch: UInt64, of node: NodeID) {
        guard epoch > turn.epoch else { return }
        // The epochs of another cluster say nothing about this one.
        if knows(node) { context.memberIsAhead.function?(epoch) }
        if epochReports.admits(epoch, at: now) { context.callbacks.epochSeen(node, epoch) }
    }

    /// Reserves capacity in the asynchronous handlers. Returns false if the limit would be exceeded.
    func beginHandling(_ byteCount: Int, _ link: PeerLink) -> Bool {
        guard handlers.reserve(byteCount: byteCount, limit: context.settings.handledByteCount) else { return false }
        link.handledByteCount += byteCount
        link.wire?.applyBackpressure()
        return true
    }

    func endHandling(_ byteCount: Int, _ link: PeerLink) {
        handlers.release(byteCount: byteCount)
        link.handledByteCount -= byteCount
        link.wire?.applyBackpressure()
    }

    /// Runs `body` on the loop, synchronously if the caller is already on it.
    func run(_ body: @escaping @Sendable (ShardMessages) -> Void) {
        if loop.isCurrent { body(self) } else { loop.execute { body(self) } }
    }
}
