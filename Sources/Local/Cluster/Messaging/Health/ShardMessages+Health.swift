import Environment
import Primitives

/// Feeds this loop's response times into `PeerHealth`, and reads the estimates back.
extension ShardMessages {
    private static let probeTimeoutMilliseconds: UInt32 = 1_500
    /// Shorter waits for this node's disk are too short to matter, and are reported as 0.
    private static var notableWaitNanoseconds: UInt64 { PeerCondition.farBehindNanoseconds / 2 }

    package var health: PeerHealth { context.health }

    package var shardCount: Int { context.host.loops.count }

    /// Whether a node has answered nothing for a second, or cannot be reached, regardless of gossip.
    public func isSilent(_ node: NodeID) -> Bool { condition(of: node).isSilent }

    package func condition(of node: NodeID) -> PeerCondition {
        guard knows(node) else { return PeerCondition() }
        let link: PeerLink = link(to: node, lane: .data)
        refreshConditions()
        return link.condition
    }

    /// Brings `PeerLink.condition` up to date, unless that was done within half a reporting interval.
    ///
    /// Hot: once per choice among replicas.
    @inline(__always)
    package func refreshConditions() {
        if now >= sampling.refreshNanoseconds { readConditions() }
    }

    @inline(never)
    private func readConditions() {
        sampling.refreshNanoseconds = now &+ HealthSampling.intervalNanoseconds / 2
        let all: [PeerLink] = dataLinks
        for (link, condition) in zip(all, health.conditions(of: all.map(\.peer), at: now)) {
            link.condition = condition
        }
    }

    private var dataLinks: [PeerLink] { links.byNode.values.map { $0[Int(Lane.data.rawValue)] } }

    // MARK: Samples

    /// Hot: once per timed request.
    @inline(__always)
    func noteTimedRequest(_ verb: Verb) {
        if verb != .probe { sampling.hasTraffic = true }
        if sampling.timer == nil { reportLater() }
    }

    /// Hot: once per response.
    @inline(__always)
    func noteAnswer(to request: borrowing RequestTable.Removed, over link: PeerLink, isRefusal: Bool) {
        // A replica whose log is full refuses writes quickly, which must not make it look fast.
        let kind: RequestClass = isRefusal && request.kind == .write ? .untimed : request.kind
        #if PLANTS
        if InjectedBug.isEnabled(.ignoreMissingAnswers), now &- request.sentNanoseconds > 5_000_000 { return }
        #endif
        link.times.addAnswer(kind, after: waitNanoseconds(since: request.sentNanoseconds))
        if sampling.timer == nil { reportLater() }
    }

    /// Records how long this node's own commit log took for a write that was also sent to other replicas.
    ///
    /// Hot: once per such write.
    package func noteLocalWrite(over link: PeerLink, since nanoseconds: UInt64) {
        link.times.addAnswer(.write, after: waitNanoseconds(since: nanoseconds))
    }

    /// Records how long this node has waited for its own disk.
    package func noteLocalWait(_ kind: RequestClass, for nanoseconds: UInt64) {
        #if PLANTS
        if InjectedBug.isEnabled(.overlookHungDisk) { return }
        #endif
        var times = ResponseTimes()
        if kind == .read { times.addDiskWait(nanoseconds) } else { times.addWait(kind, for: nanoseconds) }
        health.add([(context.identity.node, times)], at: context.host.time.monotonicNanoseconds)
    }

    /// Records that a link has received nothing for a second, or could not connect.
    func noteSilence(of node: NodeID, isUnreachable: Bool) {
        guard !isStopped, knows(node) else { return }
        let link: PeerLink = link(to: node, lane: .data)
        if isUnreachable {
            link.times.addFailedConnection()
        } else {
            link.times.addWait(.read, for: HealthEstimate.ceilingNanoseconds)
        }
        if sampling.timer == nil { reportLater() }
    }

    @inline(__always)
    func waitNanoseconds(since sent: UInt64) -> UInt64 {
        let now: UInt64 = self.now
        return now &- min(now, max(sent, sampling.resumedNanoseconds))
    }

    // MARK: Reports

    @inline(never)
    private func reportLater() {
        let start: UInt64 = now
        sampling.timer = loop.schedule(after: .nanoseconds(HealthSampling.intervalNanoseconds)) { [self] in
            sampling.timer = nil
            if !isStopped { report(since: start) }
        }
    }

    private func report(since start: UInt64) {
        renewClock()
        // This process was paused or starved, which says nothing about its peers.
        let wasPaused: Bool = now &- start > 3 * HealthSampling.intervalNanoseconds
        if wasPaused { sampling.resumedNanoseconds = now }
        var isWaiting = false
        requests.forEachTimed { index, kind, sent in
            isWaiting = true
            #if PLANTS
            if InjectedBug.isEnabled(.ignoreMissingAnswers) { return }
            #endif
            if sent <= start { links[index]?.times.addWait(kind, for: waitNanoseconds(since: sent)) }
        }
        var reports: [(node: NodeID, times: ResponseTimes)] = []
        for case let link? in links.byIndex where !link.times.isEmpty {
            link.times.isOfNewConnection =
                link.state != .open || now < link.openedAtNanoseconds &+ HealthEstimate.ceilingNanoseconds
            if !wasPaused { reports.append((link.peer, link.times)) }
            link.times = ResponseTimes()
        }
        health.add(reports, at: now)
        sampling.refreshNanoseconds = 0
        if isWaiting { reportLater() }
        if exchange(&sampling.hasTraffic, with: false) { probe() }
    }

    /// Probes a node unless it has recent samples. An untimed request that is late says nothing about its peer otherwise.
    package func examine(_ node: NodeID, for reason: ProbeReason = .comparison) {
        guard node != context.identity.node, knows(node), case let link = link(to: node, lane: .data),
            now >= link.nextProbeNanoseconds
        else { return }
        link.nextProbeNanoseconds = now &+ HealthSampling.intervalNanoseconds
        if health.takeProbe(of: node, for: reason, at: now) { probe(link) }
    }

    /// Each peer is probed from one loop, so that not every loop needs a connection to every member.
    private func probe() {
        guard !siblings.isEmpty, let node = health.takeProbe(excluding: context.identity.node, at: now) else { return }
        siblings[Int(node.uuid.low % UInt64(siblings.count))].run { shard in
            if !shard.isStopped, shard.knows(node) { shard.probe(shard.link(to: node, lane: .data), isRoutine: true) }
        }
    }

    private func probe(_ link: PeerLink, isRoutine: Bool = false) {
        let outcome: SendOutcome = link.begin(
            .probe, for: ProbeReceiver(link), tag: 0, timeoutMilliseconds: ShardMessages.probeTimeoutMilliseconds)
        guard outcome == .ready else { return }
        // A handshake would make a healthy peer look slow. If a request is late, though, the handshake may be what hangs.
        if isRoutine, link.state != .open { link.leaveUntimed() }
        link.traffic.counts.probeBytes &+= UInt64(MessageHeader.byteCount)
        link.end()
    }

    /// Probes some peers if this node's disk is slow, because theirs may be just as slow.
    package func compareDisk(with peers: [NodeID]) {
        let own: PeerCondition = condition(of: context.identity.node)
        let hasSlowReads: Bool = own.disk.nanoseconds >= ShardMessages.notableWaitNanoseconds
        let lacksWriteSamples: Bool =
            own.writes.nanoseconds >= ShardMessages.notableWaitNanoseconds
            && health.conditions(of: peers, at: now).allSatisfy { $0.isStalled || $0.writes.yardstick == .max }
        guard hasSlowReads || lacksWriteSamples else { return }
        // In a large ring, the peers take turns, because those that share its writes may be any of them.
        let first: Int = peers.count > 8 ? 8 * Int(now / HealthEstimate.probeIntervalNanoseconds) : 0
        for offset in 0..<min(8, peers.count) { examine(peers[(first + offset) % peers.count], for: .disk) }
    }

    /// Answers with the times of this node's disk reads and, unless it is idle, of its commit log (nanoseconds, u32 each).
    func answerProbe(_ address: ReplyAddress, over link: PeerLink) {
        let own: PeerCondition = condition(of: context.identity.node)
        var body = ByteWriter(capacity: 8)
        let hasLogTime: Bool = own.writes.nanoseconds >= ShardMessages.notableWaitNanoseconds || health.isLogInUse
        for wait in [own.disk.nanoseconds, own.writes.nanoseconds].prefix(hasLogTime ? 2 : 1) {
            body.write(wait < ShardMessages.notableWaitNanoseconds ? 0 : UInt32(clamping: wait))
        }
        link.traffic.counts.probeBytes &+= UInt64(MessageHeader.byteCount + body.count)
        reply(address, body.span)
    }

    /// The time of the response is sampled like that of any read.
    private final class ProbeReceiver: ReplyReceiver {
        private let link: PeerLink

        init(_ link: PeerLink) { self.link = link }

        func replied(_ tag: UInt64, from node: NodeID, body: RawSpan) {
            var reader = ByteReader(body)
            if let wait = try? reader.readUInt32() { link.times.addDiskWait(UInt64(wait)) }
            if let wait = try? reader.readUInt32() { link.times.addCommitLogWait(UInt64(wait)) }
        }

        func failed(_ tag: UInt64, from node: NodeID, _ failure: MessageFailure) {}
    }
}
