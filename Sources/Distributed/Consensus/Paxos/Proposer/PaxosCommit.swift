import Cluster
import Coordination
import DataModel
import Environment
import Primitives

/// Sends one Paxos commit to all replicas, counts the acknowledgments, and stores hints for replicas that miss it.
///
///     decided ─┬─▶ this node ──────────────┐
///              ├─▶ replicas that are up ───┴─▶ consistency level met ─▶ the client
///              ├─▶ one replica of each other datacenter that takes no part ─▶ the rest there
///              └─▶ hints for replicas that are down, time out or fail
///
/// It finishes once enough replicas have acknowledged. A hint contains only the mutation; the replica learns of the
/// decision from the next ballot.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
final class PaxosCommit: ReplyReceiver, @unchecked Sendable {
    /// Whether it has met its level or failed. It may still store hints afterwards.
    private(set) var isEnded: Bool = false
    private(set) var failure: CoordinationFailure?
    /// Called when it ends.
    var completion: (() -> Void)?
    private let message: PaxosCommitMessage
    private let plan: ReplicaPlan
    private let level: Consistency
    private let hints: any HintSink
    private let local: NodeID
    private let trace: RequestTrace?
    private var quorum: WriteQuorum
    private var failures: [NodeID: ReplicaFailure] = [:]
    private var messages: ShardMessages?
    private var timer: (any LoopTimer)?
    /// Set while a decision for a table with a change feed is in flight.
    private var change: PendingChange?
    /// Whether a replica knows of a newer placement.
    private var isStale = false
    /// Whether a success waits for the hint inventory or for all replicas, like that of an `UnlistedWrite`.
    private var isUnlisted: Bool = false
    private var isLevelMet: Bool = false
    /// The replicas that take part in ballots. They get the commit directly, since the next ballot waits for it.
    var participants: UInt64 = .max
    /// The relays, each with the replicas that it sends the commit to.
    private var relays: [(position: Int, targets: UInt64)] = []
    /// The replicas that got the commit again, directly. Those messages have `directTag` in their tags.
    private var bypassed: UInt64 = 0
    private static let directTag: UInt64 = 64
    private var timeoutMilliseconds: UInt32 = 0
    /// Whether the caller will commit again if this attempt fails on a stale placement.
    var mayBeRetried: Bool = false
    /// Whether this attempt failed on a stale placement and will be retried. The next attempt then stores the hints,
    /// since it knows whether a quorum has the change.
    private(set) var needsRetry: Bool = false

    init(
        _ message: PaxosCommitMessage, _ plan: ReplicaPlan, _ level: Consistency, _ rule: ConsistencyRequirement,
        hints: any HintSink, local: NodeID, _ trace: RequestTrace?
    ) {
        self.message = message
        self.plan = plan
        self.level = level
        self.hints = hints
        self.local = local
        self.trace = trace
        self.quorum = WriteQuorum(rule, sentTo: plan.allPositions, countsHints: level == .any)
    }

    func start(
        alive: UInt64, _ view: ClusterView, _ replica: PaxosReplica, _ token: Token, timeoutMilliseconds: UInt32
    ) {
        (messages, self.timeoutMilliseconds) = (view.messages, timeoutMilliseconds)
        view.messages.renewClock()
        let mutation: [UInt8] = message.decision.mutation
        if plan.localPosition < 0, hints.noteForeignWrite(mutation.span.bytes), view.localHealth == .healthy {
            isUnlisted = true
            hints.whenListed(mutation.span.bytes) { [self] in
                isUnlisted = false
                settle(.undecided)
            }
        }
        if let changes = replica.shard.changes, changes.log(of: message.table) != nil {
            change = changes.stamper.resume(mutation)
        }
        timer = replica.loop.schedule(after: .milliseconds(Int64(timeoutMilliseconds))) { [self] in deadlinePassed() }
        let relayed: UInt64 = relay(alive: alive, view)
        for position in Positions(plan.allPositions & ~relayed & ~plan.localBit) {
            if alive & 1 << UInt64(position) == 0 {
                hint(plan.set.node(at: position))
                settle(quorum.replicaFailed(position))
            } else {
                send(to: position, view.messages)
            }
        }
        if plan.localPosition < 0 { return }
        CommitStep(message, token, plannedAt: plan.placement, on: replica).start { [self] in recordLocalCommit($0) }
    }

    var decision: PaxosProposal { message.decision }

    func wait() async -> CoordinationFailure? {
        if !isEnded { await withUnsafeContinuation { continuation in completion = { continuation.resume() } } }
        return failure
    }

    private func finish(_ failure: CoordinationFailure?) {
        if isEnded { return }
        (isEnded, self.failure) = (true, failure)
        completion.take()?()
    }

    /// Sends the commit once to each remote datacenter that the consistency level does not wait for.
    ///
    /// - Returns: The replicas that this covers.
    private func relay(alive: UInt64, _ view: ClusterView) -> UInt64 {
        var covered: UInt64 = 0
        for group in plan.remoteGroups where group & participants == 0 && (group & alive).nonzeroBitCount > 1 {
            guard quorum.rule.isMet(by: alive & participants) else { break }
            let healthy: UInt64 = view.ranking(group & alive, of: plan).healthy
            let choices: [Int] = Array(Positions(healthy == 0 ? group & alive : healthy))
            let first: Int = choices[Int(message.decision.ballot.tie % UInt64(choices.count))]
            covered |= relay(to: group & alive, through: first, view.messages)
        }
        return covered
    }

    private func relay(to positions: UInt64, through first: Int, _ messages: ShardMessages) -> UInt64 {
        let link: PeerLink = plan.link(at: first, of: messages)
        let outcome: SendOutcome = link.begin(
            .paxosForwardedCommit, for: self, tag: UInt64(first), timeoutMilliseconds: timeoutMilliseconds,
            placement: plan.placement)
        guard outcome == .ready else { return 0 }
        var (forwarded, targets): (ForwardedMutation, UInt64) = (ForwardedMutation(to: &link.output), 0)
        for position in Positions(positions) where position != first {
            let request: UInt64 = link.expectAnswer(
                for: self, tag: UInt64(position), timeoutMilliseconds: timeoutMilliseconds)
            if request == 0 { continue }
            forwarded.add(plan.set.node(at: position), request, to: &link.output)
            targets |= 1 << UInt64(position)
        }
        forwarded.finish(RawSpan(), to: &link.output)
        link.output.write(plan.placement)
        message.write(to: &link.output)
        link.end()
        relays.append((first, targets))
        return targets | 1 << UInt64(first)
    }

    /// Sends the commit directly to the replicas that a failure may have cut off. Returns whether it concerned one of those.
    private func bypassRelay(after position: Int) -> Bool {
        let bit: UInt64 = 1 << UInt64(position & 63)
        guard let messages, let index = relays.firstIndex(where: { $0.position == position || $0.targets & bit != 0 })
        else { return false }
        let cutOff: UInt64 = relays[index].position == position ? relays[index].targets : bit
        relays[index].targets &= ~cutOff
        bypassed |= cutOff
        for target in Positions(cutOff & quorum.silent) { send(to: target, messages) }
        return cutOff & bit != 0
    }

    private func send(to position: Int, _ messages: ShardMessages) {
        let node: NodeID = plan.set.node(at: position)
        let link: PeerLink = messages.link(to: node, lane: .data)
        let tag: UInt64 = UInt64(position) | (bypassed >> UInt64(position) & 1 == 0 ? 0 : PaxosCommit.directTag)
        let outcome: SendOutcome = link.begin(
            .paxosCommit, for: self, tag: tag, timeoutMilliseconds: timeoutMilliseconds,
            placement: plan.placement, trace: trace)
        guard outcome == .ready else { return recordFailure(position, node, .nodeDown) }
        message.write(to: &link.output)
        link.end()
    }

    private func recordLocalCommit(_ step: AcceptorStep) {
        if let error = step.failure {
            if error as? ReplicaError == .otherPlacement { isStale = true }
            return recordFailure(plan.localPosition, local, ReplicaError.reason(error))
        }
        trace?.addCommit(message)
        settle(quorum.replicaConfirmed(plan.localPosition))
    }

    func waitingOperation(_ tag: UInt64) -> WaitingOperation? {
        !isEnded && quorum.rule.received(1 << (tag & 63)) > 0 ? .write : nil
    }

    func replied(_ tag: UInt64, from node: NodeID, body: RawSpan) {
        settle(quorum.replicaConfirmed(Int(tag & 63)))
    }

    func failed(_ tag: UInt64, from _: NodeID, _ failure: MessageFailure) {
        if case .timedOut = failure { return deadlinePassed() }
        let position: Int = Int(tag & 63)
        if tag & PaxosCommit.directTag == 0, bypassed >> tag & 1 != 0 || bypassRelay(after: position) { return }
        let node: NodeID = plan.set.node(at: position)
        guard case .refused(_, let code, _) = failure else { return recordFailure(position, node, .nodeDown) }
        if code == TransportFailure.stalePlacement || code == ReplicaFailure.placementMismatch.rawValue {
            isStale = true
        }
        recordFailure(position, node, ReplicaFailure(refusal: code))
    }

    private func recordFailure(_ position: Int, _ node: NodeID, _ reason: ReplicaFailure) {
        guard quorum.silent & 1 << UInt64(position & 63) != 0 else { return }
        failures[node] = reason
        hint(node)
        settle(quorum.replicaFailed(position))
    }

    private func deadlinePassed() {
        if quorum.deadlinePassed() { failAsTimedOut() }
        var silent: UInt64 = quorum.silent
        while silent != 0 {
            let position: Int = silent.trailingZeroBitCount
            silent &= silent &- 1
            hint(plan.set.node(at: position))
            _ = quorum.replicaFailed(position)
        }
        close()
    }

    private func hint(_ node: NodeID) {
        if let change, level != .any { return change.missingReplicas.append(node) }
        hint(node, message.decision.mutation)
    }

    private func hint(_ node: NodeID, _ bytes: [UInt8]) {
        // A participant that a transaction only reads has no rows to deliver.
        if bytes.isEmpty { return }
        guard node != local else { return hints.missedHere(bytes.span.bytes) }
        let madeAt: Int64 = message.decision.origin.microseconds
        if let trace, let messages { trace.add("Writing hint for \(messages.traceText(of: node))") }
        guard level == .any else { return hints.keep(bytes.span.bytes, for: node, madeAt: madeAt) }
        hints.keepDurably(bytes.span.bytes, for: node, madeAt: madeAt) { [self] in settle(quorum.hintStored()) }
    }

    private func settle(_ change: WriteQuorum.Outcome) {
        switch change {
        case .undecided: break
        case .succeeded: isLevelMet = true
        case .failed where failures.areAllUnresponsive || isStale: failAsTimedOut()
        case .failed:
            finish(
                .writeFailed(
                    .simple, level, received: quorum.rule.received(quorum.confirmed), required: quorum.rule.needed,
                    failures: failures))
        }
        if isLevelMet, !isUnlisted || quorum.confirmed == plan.allPositions { finish(nil) }
        if quorum.isOver, quorum.isDecided { close() }
    }

    private func failAsTimedOut() {
        needsRetry = mayBeRetried && isStale
        let received: Int = quorum.rule.received(quorum.confirmed)
        finish(.writeTimedOut(.simple, level, received: received, required: quorum.rule.needed))
    }

    private func close() {
        timer?.cancel()
        timer = nil
        guard let change = change.take() else { return }
        change.end(plan, quorum)
        if needsRetry { return }
        for node in change.missingReplicas { hint(node, change.hint(for: node, plan, confirmed: quorum.confirmed)) }
    }
}
