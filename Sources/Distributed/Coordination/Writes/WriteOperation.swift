import Cluster
import DataModel
import Environment
import Primitives

/// One in-flight write. It tracks the responses, and keeps the mutation for hints to the replicas that miss it.
///
///     start ─▶ responses, failures, commit log ─▶ observer notified, once ─▶ last replica done ─▶ back to the pool
///
/// Owned and reused by a `WriteCoordinator`. Confined to its loop.
///
/// Hot: one for each write to more than one replica.
final class WriteOperation: ReplyReceiver, DurabilityWaiter, PooledRequest {
    unowned let coordinator: WriteCoordinator
    var poolIndex = 0
    private(set) var quorum = WriteQuorum(WriteOperation.noRule, sentTo: 0)
    private(set) var plan: ReplicaPlan?
    private(set) var level: Consistency = .one
    private(set) var kind: WriteKind = .simple
    private(set) var startNanoseconds: UInt64 = 0
    private(set) var deadlineNanoseconds: UInt64 = 0
    private(set) var isActive = false
    private(set) var trace: RequestTrace?
    /// Increases with each reuse of the object, so that responses to an earlier write are ignored.
    private(set) var generation: UInt64 = 0
    var mutation = ByteWriter(capacity: 512)
    /// What the replicas check the mutation against.
    var ticket = WriteTicket(.client)
    /// Set if the table has a change feed.
    var change: PendingChange?
    /// Whether the replicas wait for those of views, so that their response times say nothing about themselves.
    var waitsForViews = false
    /// Nil once the client has its response.
    private(set) var observer: (any WriteObserver)?
    private var unlisted: UnlistedWrite?
    private var tag: UInt64 = 0
    private var failures: [NodeID: ReplicaFailure] = [:]
    /// The positions of the replicas that get the write through a relay in their datacenter.
    private var relayed: UInt64 = 0
    /// The positions of those relays, and of the replicas that were then also sent the write directly.
    private var relays: UInt64 = 0
    private var bypassed: UInt64 = 0
    /// Whether the write counts in its `WriteWindow`. Afterward it counts in the backlog of these silent replicas.
    private var isInWindow = false
    private var backlogged: UInt64 = 0
    /// Whether a replica knows of a newer placement.
    private var isStale = false
    /// Whether too few replicas are reachable, and only the local write is still awaited.
    private var hasDeferredTimeout = false
    /// Whether a write at ANY is past its timeout, and waits for the hints of its silent replicas to be stored.
    private var awaitsHint: Bool = false
    /// Whether a quarter of the timeout has passed.
    private var isSlow: Bool = false

    private static let noRule = ConsistencyRequirement([])
    private static let hintWaitNanoseconds: UInt64 = 1_000_000_000
    static let retainedBufferByteCount = 64 << 10

    init(_ coordinator: WriteCoordinator) {
        self.coordinator = coordinator
    }

    func begin(
        _ plan: ReplicaPlan, _ rule: ConsistencyRequirement, _ level: Consistency, _ kind: WriteKind, start: UInt64,
        deadline: UInt64, _ observer: any WriteObserver, tag: UInt64, _ trace: RequestTrace?
    ) {
        self.plan = plan
        self.level = level
        self.kind = kind
        self.quorum = WriteQuorum(rule, sentTo: plan.allPositions, countsHints: level == .any)
        self.startNanoseconds = start
        self.deadlineNanoseconds = deadline
        self.observer = observer
        self.tag = tag
        if trace != nil { self.trace = trace }
        self.isActive = true
        self.generation &+= 1
        (self.relayed, self.relays, self.bypassed) = (0, 0, 0)
        (self.isInWindow, self.waitsForViews) = (true, false)
        self.isStale = false
        self.hasDeferredTimeout = false
        self.awaitsHint = false
        self.isSlow = false
    }

    func noteTime(_ now: UInt64) { isSlow = now &- startNanoseconds > (deadlineNanoseconds &- startNanoseconds) / 4 }

    /// Exempts a write that is no client's, and whose sender has its own limit, from the window and the backlogs.
    func leaveWindow() {
        isInWindow = false
        coordinator.gate(for: level).window.begin(byteCount: -mutation.count)
    }

    /// Holds back the success of a write whose table the hint inventory lacks. A slow disk of this node is not waited for.
    @inline(never)
    func awaitListing(of mutation: RawSpan, by hints: any HintSink) {
        guard let observer, coordinator.view.localHealth == .healthy else { return }
        let write = UnlistedWrite(observer)
        (self.observer, unlisted) = (write, write)
        hints.whenListed(mutation) { write.release() }
    }

    /// Records which replicas get the write through a relay.
    func relay(to positions: UInt64, through position: Int) {
        relayed |= positions
        relays |= 1 << UInt64(position)
    }

    /// Whether the client waits for a replica that gets the write through a relay.
    var awaitsRelay: Bool { observer != nil && relayed & quorum.silent & quorum.rule.members != 0 }

    /// Returns the silent relays among some positions, and the silent replicas that depend on a relay.
    func relaying(in positions: UInt64) -> (relays: UInt64, waiting: UInt64) {
        (relays & positions & quorum.silent, relayed & positions & quorum.silent)
    }

    func bypassRelay(_ position: Int, _ node: NodeID) {
        relayed &= ~(1 << UInt64(position))
        bypassed |= 1 << UInt64(position)
        coordinator.sendAgain(position, node, self)
    }

    /// The epoch of the placement that the write uses.
    var placement: UInt64 { plan?.placement ?? 0 }

    /// Returns the tag of the request to a replica, which encodes its position and the operation's generation.
    func tag(_ position: Int) -> UInt64 { generation << 6 | UInt64(position & 63) }

    private func position(_ tag: UInt64) -> Int? {
        isActive && tag >> 6 == generation & (1 << 58 - 1) ? Int(tag & 63) : nil
    }

    // MARK: Responses

    func waitingOperation(_ tag: UInt64) -> WaitingOperation? {
        guard observer != nil, let position = position(tag) else { return nil }
        return quorum.rule.received(1 << UInt64(position)) > 0 ? .write : nil
    }

    func replied(_ tag: UInt64, from node: NodeID, body: RawSpan) {
        guard let position = position(tag) else { return }
        if body.isEmpty { return confirm(position) }
        var reader = ByteReader(body)
        handleTruncation((try? reader.readInt64()) ?? 0, at: position)
    }

    /// Handles a replica's rejection of a write that started before this node knew of a truncation.
    ///
    /// An unacknowledged write overlaps the TRUNCATE, so it may be ordered after it and is resent. An acknowledged
    /// write, or one built from stored data, becomes a hint, which this node's own part of the truncation discards.
    @inline(never)
    func handleTruncation(_ stamp: Int64, at position: Int) {
        guard let plan else { return }
        let node: NodeID = plan.set.node(at: position)
        let truncations: TruncationTimes? = coordinator.replica.admission.truncations
        truncations?.observe(stamp)
        if ticket.origin == .counter, let truncations, let table = UUID(mutation.span) {
            _ = truncations.hasMissed(stamp, of: table, at: coordinator.replica.host.time.monotonicNanoseconds)
            return coordinator.adopt(stamp, of: table, in: truncations, for: self, position)
        }
        guard observer != nil, ticket.madeAt == nil else { return recordFailure(position, node, .timedOut) }
        sendAgain(after: stamp, position, node)
    }

    /// Continues a counter write that a replica has rejected. Its total is resent only if this node, its leader, takes
    /// no part in that truncation, for example because it joined later.
    func settledTruncation(_ stamp: Int64, isAdopted: Bool, at position: Int, generation: UInt64) {
        guard isActive, generation == self.generation, let node = plan?.set.node(at: position) else { return }
        if isAdopted { sendAgain(after: stamp, position, node) } else { recordFailure(position, node, .timedOut) }
    }

    private func sendAgain(after stamp: Int64, _ position: Int, _ node: NodeID) {
        ticket.truncation = max(stamp, ticket.truncation ?? 0)
        relayed &= ~(1 << UInt64(position))
        coordinator.sendAgain(position, node, self)
    }

    func failed(_ tag: UInt64, from node: NodeID, _ failure: MessageFailure) {
        guard let position = position(tag), let plan else { return }
        if case .timedOut = failure { return deadlinePassed() }
        if case .refused(_, TransportFailure.stalePlacement, _) = failure { isStale = true }
        let bit: UInt64 = 1 << UInt64(position)
        // The replica has two requests, and the other may still succeed.
        guard bypassed & bit == 0 else {
            bypassed &= ~bit
            return
        }
        let (replica, reason): (NodeID, ReplicaFailure) = (plan.set.node(at: position), WriteOperation.reason(failure))
        if relayed & bit != 0, reason == .nodeDown, observer != nil || !coordinator.view.messages.isSilent(replica) {
            // The relay is unreachable or cannot reach the replica, but this node may.
            relayed &= ~bit
            return coordinator.sendAgain(position, replica, self)
        }
        recordFailure(position, replica, reason)
    }

    /// Handles the outcome of the local write's commit log wait.
    func writeEnded(_ tag: UInt64, _ end: DurabilityOutcome) {
        guard isActive, tag == generation, let plan else { return }
        switch end {
        case .durable where waitsForViews: confirm(plan.localPosition)
        case .durable:
            let messages: ShardMessages = coordinator.view.messages
            messages.noteLocalWrite(over: plan.link(at: plan.localPosition, of: messages), since: startNanoseconds)
            confirm(plan.localPosition)
        case .failed: recordFailure(plan.localPosition, coordinator.view.local, .unknown)
        case .timedOut: deadlinePassed()
        }
    }

    func confirm(_ position: Int) {
        guard isActive else { return }
        settle(quorum.replicaConfirmed(position))
    }

    func recordLocalFailure(_ error: ReplicaError, generation: UInt64) {
        guard isActive, generation == self.generation, let plan else { return }
        if case .truncated(let stamp) = error { return handleTruncation(stamp, at: plan.localPosition) }
        if case .otherPlacement = error { isStale = true }
        recordFailure(plan.localPosition, coordinator.view.local, isStale ? .unknown : ReplicaError.reason(error))
    }

    func recordFailure(_ position: Int, _ node: NodeID, _ reason: ReplicaFailure) {
        guard isActive else { return }
        failures[node] = reason
        coordinator.hint(node, self)
        settle(quorum.replicaFailed(position))
    }

    /// Stores a hint for a replica that is down, and does not wait for it.
    func skipDownReplica(_ position: Int, _ node: NodeID) {
        coordinator.hint(node, self)
        settle(quorum.replicaFailed(position))
    }

    func hintIsStored() {
        guard isActive, level == .any else { return }
        let outcome: WriteQuorum.Outcome = quorum.hintStored()
        settle(outcome == .succeeded && hasStaleSchema ? .failed : outcome)
    }

    /// Whether a replica or this node knows by now that the table or a column is dropped, so that a hint would be discarded.
    private var hasStaleSchema: Bool {
        // Without tickets, a replica whose schema is merely behind reports the same failure.
        if coordinator.view.messages.checksWrites, failures.values.contains(.incompatibleSchema) { return true }
        guard let epoch = ticket.schemaEpoch, epoch < coordinator.replica.admission.schemaEpoch else { return false }
        return !coordinator.replica.isCurrent(mutation.array(), schemaEpoch: epoch)
    }

    /// Stores hints for the replicas that have not responded, and reports a timeout unless the client has its response.
    func deadlinePassed() {
        guard isActive, let plan else { return }
        let now: UInt64 = coordinator.replica.host.time.monotonicNanoseconds
        // The timeout of each silent replica is reported separately.
        if awaitsHint, now < deadlineNanoseconds { return }
        // A connection attempt can fail just before the timeout, so that its hint is still being stored.
        if level == .any, !awaitsHint, !quorum.isDecided, quorum.silent & ~plan.localBit != 0 || !failures.isEmpty {
            awaitsHint = true
            deadlineNanoseconds = now &+ WriteOperation.hintWaitNanoseconds
        } else if quorum.deadlinePassed() || hasDeferredTimeout {
            notifyObserver(timeoutFailure)
        }
        var silent: UInt64 = quorum.silent
        while silent != 0 {
            let position: Int = silent.trailingZeroBitCount
            silent &= silent &- 1
            coordinator.hint(plan.set.node(at: position), self)
            _ = quorum.replicaFailed(position)
        }
        releaseIfComplete()
    }

    private func settle(_ outcome: WriteQuorum.Outcome) {
        switch outcome {
        case .undecided: break
        case .succeeded:
            invariant(
                level == .any || quorum.rule.isMet(by: quorum.confirmed), "an acknowledged write has met its level")
            if isSlow, isInWindow { coordinator.gate(for: level).window.noteSlowSuccess() }
            notifyObserver(nil)
        // Wait for the local commit log, so that the local write counts among the reported responses.
        case .failed where failures.areAllUnresponsive && isLocalWritePending: hasDeferredTimeout = true
        case .failed where failures.areAllUnresponsive || isStale: notifyObserver(timeoutFailure)
        case .failed:
            notifyObserver(
                CoordinationFailure.writeFailed(
                    kind, level, received: quorum.rule.received(quorum.confirmed), required: quorum.rule.needed,
                    failures: failures))
        }
        if hasDeferredTimeout, !isLocalWritePending { notifyObserver(timeoutFailure) }
        releaseIfComplete()
    }

    private var isLocalWritePending: Bool {
        guard let position = plan?.localPosition, position >= 0 else { return false }
        return quorum.silent >> UInt64(position) & 1 != 0
    }

    private var timeoutFailure: CoordinationFailure {
        .writeTimedOut(kind, level, received: quorum.rule.received(quorum.confirmed), required: quorum.rule.needed)
    }

    private func notifyObserver(_ failure: CoordinationFailure?) {
        guard let observer = observer.take() else { return }
        observer.holds(byteCount: 0 &- mutation.count)
        observer.coordinatedWriteEnded(tag, failure)
    }

    /// Moves a decided write from the window to the backlog, and takes it out of the backlog of each replica that is done.
    @inline(__always)
    private func updateAccounts(_ coordinator: WriteCoordinator) {
        #if PLANTS
        if InjectedBug.isEnabled(.backlogHoldsWindow), !quorum.isOver { return }
        #endif
        let byteCount: Int = mutation.count &+ WriteBacklog.overheadByteCount
        if isInWindow {
            isInWindow = false
            coordinator.gate(for: level).window.end(byteCount: mutation.count)
            backlogged = quorum.silent
            if backlogged != 0 { coordinator.backlog.add(byteCount: byteCount) }
            addToBacklogs(of: backlogged, byteCount: byteCount)
        } else if backlogged != 0, backlogged != quorum.silent {
            addToBacklogs(of: backlogged & ~quorum.silent, byteCount: 0 &- byteCount)
            backlogged = quorum.silent
            if backlogged == 0 { coordinator.backlog.remove(byteCount: byteCount) }
        }
    }

    @inline(__always)
    private func addToBacklogs(of positions: UInt64, byteCount: Int) {
        guard positions != 0, let plan else { return }
        for position in Positions(positions) {
            let link: PeerLink = plan.link(at: position, of: coordinator.view.messages)
            link.backlogByteCount &+= byteCount
            invariant(link.backlogByteCount >= 0, "a backlog loses only the writes that it has")
        }
    }

    private func releaseIfComplete() {
        guard isActive, quorum.isDecided else { return }
        // Load it once, because each access to an unowned reference costs reference counting.
        let coordinator: WriteCoordinator = self.coordinator
        updateAccounts(coordinator)
        guard quorum.isOver else { return }
        if change != nil { coordinator.endChange(of: self) }
        if unlisted != nil, let write = unlisted.take(), quorum.confirmed == plan?.allPositions { write.release() }
        isActive = false
        plan = nil
        if observer != nil { observer.take()?.holds(byteCount: 0 &- mutation.count) }
        if trace != nil { trace = nil }
        if !failures.isEmpty { failures = [:] }
        mutation.removeAll(keepingAtMost: WriteOperation.retainedBufferByteCount)
        coordinator.release(self)
    }

    private static func reason(_ failure: MessageFailure) -> ReplicaFailure {
        switch failure {
        case .refused(_, let code, _): ReplicaFailure(refusal: code)
        case .unreachable: .nodeDown
        default: .unknown
        }
    }
}
