import Cluster
import Coordination
import Environment

/// Collects the participants' responses to one Paxos message, until the outcome is known or the timeout expires.
///
/// A subclass holds the round. The hot ones are not generic, since the transport would call their unspecialized code.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
class ResponseCollector: ReplyReceiver, @unchecked Sendable {
    private let loop: any Loop
    private let roundTime: RoundTime
    private var timer: (any LoopTimer)?
    private var rejectionTimer: (any LoopTimer)?
    final private(set) var isEnded: Bool = false
    private var completion: (() -> Void)?

    init(on loop: any Loop, roundTime: RoundTime = .short) { (self.loop, self.roundTime) = (loop, roundTime) }

    /// Whether further responses cannot change the outcome, or are not worth waiting for.
    var isOver: Bool { true }
    /// Whether any participant has rejected the message, which shortens the wait for the others.
    var hasRefusal: Bool { false }
    func record(_ position: Int, _ body: RawSpan) {}
    func record(_ position: Int, _ node: NodeID, _ reason: ReplicaFailure) {}

    final func waitingOperation(_ tag: UInt64) -> WaitingOperation? { isEnded ? nil : .write }

    final func replied(_ tag: UInt64, from node: NodeID, body: RawSpan) {
        update { record(Int(truncatingIfNeeded: tag), body) }
    }

    final func failed(_ tag: UInt64, from node: NodeID, _ failure: MessageFailure) {
        switch failure {
        // The message has the same timeout as the round, whose timer handles it.
        case .timedOut: break
        // Like a full send queue on this side, it says nothing about the replica, and the proposer tries again.
        case .refused(_, TransportFailure.overloaded, _): failed(Int(truncatingIfNeeded: tag), node, .nodeDown)
        case .refused(_, let code, _): failed(Int(truncatingIfNeeded: tag), node, ReplicaFailure(refusal: code))
        default: failed(Int(truncatingIfNeeded: tag), node, .nodeDown)
        }
    }

    final func failed(_ position: Int, _ node: NodeID, _ reason: ReplicaFailure) {
        update { record(position, node, reason) }
    }

    /// Changes the round, unless it has ended.
    @inline(__always)
    final func update(_ body: () -> Void) {
        if isEnded { return }
        body()
        checkProgress()
    }

    private func checkProgress() {
        if isOver { return end() }
        guard hasRefusal, rejectionTimer == nil, completion != nil else { return }
        rejectionTimer = loop.schedule(after: roundTime.rejectionTimeout) { [self] in end() }
    }

    private func end() {
        isEnded = true
        timer.take()?.cancel()
        rejectionTimer.take()?.cancel()
        completion.take()?()
    }

    /// Calls `completion` when the round finishes or times out. Returns false instead if it has finished already.
    final func notify(within limit: Duration, _ completion: @escaping () -> Void) -> Bool {
        if isEnded || isOver {
            isEnded = true
            return false
        }
        self.completion = completion
        timer = loop.schedule(after: limit) { [self] in end() }
        if hasRefusal { rejectionTimer = loop.schedule(after: roundTime.rejectionTimeout) { [self] in end() } }
        return true
    }

    /// The same for a task.
    final func wait(atMost limit: Duration) async {
        await withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
            if !notify(within: limit, { continuation.resume() }) { continuation.resume() }
        }
    }
}

/// The participants to which a request has sent a message.
struct RoundTargets {
    let positions: UInt64
    let plan: ReplicaPlan
    let view: ClusterView

    /// Returns those that are not waited for after a rejection.
    func laggards(under rule: ConsistencyRequirement) -> UInt64 {
        view.ranking(positions, of: plan).replaceable(of: positions, under: rule)
    }
}

final class PrepareCollector: ResponseCollector, @unchecked Sendable {
    private(set) var round: PrepareRound
    private let proposals: ProposalCache
    private let targets: RoundTargets
    private let trace: RequestTrace?

    init(_ round: PrepareRound, _ targets: RoundTargets, for run: PaxosRun) {
        (self.round, self.targets, trace) = (round, targets, run.trace)
        proposals = run.paxos.replica.proposals
        super.init(on: run.paxos.loop, roundTime: run.roundTime)
    }

    override var isOver: Bool {
        round.isOver || round.hasRefusal && round.isLost(without: targets.laggards(under: round.rule))
    }
    override var hasRefusal: Bool { round.hasRefusal }
    override func record(_ position: Int, _ body: RawSpan) { round.replied(position, body, proposals) }
    override func record(_ position: Int, _ node: NodeID, _ reason: ReplicaFailure) {
        round.failed(position, node, reason)
    }

    /// Takes the response of this node's replica.
    func record(_ step: AcceptorStep) {
        let position: Int = targets.plan.localPosition
        if let error = step.failure { return failed(position, targets.view.local, ReplicaError.reason(error)) }
        if let trace { step.describe(in: trace) }
        update { round.record(unsafeDowncast(step, to: PrepareStep.self).response, of: position) }
    }
}

final class ProposeCollector: ResponseCollector, @unchecked Sendable {
    private(set) var round: ProposeRound
    private let targets: RoundTargets
    private let trace: RequestTrace?

    init(_ targets: RoundTargets, for run: PaxosRun) {
        (round, self.targets, trace) = (ProposeRound(run.rule, asked: targets.positions), targets, run.trace)
        super.init(on: run.paxos.loop, roundTime: run.roundTime)
    }

    override var isOver: Bool {
        round.isOver || round.hasRefusal && round.isLost(without: targets.laggards(under: round.rule))
    }
    override var hasRefusal: Bool { round.hasRefusal }
    override func record(_ position: Int, _ body: RawSpan) { round.replied(position, body) }
    override func record(_ position: Int, _ node: NodeID, _ reason: ReplicaFailure) {
        round.failed(position, node, reason)
    }

    func notSent(_ position: Int) { update { round.notSent(position) } }

    /// Takes the response of this node's replica.
    func record(_ step: AcceptorStep) {
        let position: Int = targets.plan.localPosition
        if let error = step.failure { return failed(position, targets.view.local, ReplicaError.reason(error)) }
        if let trace { step.describe(in: trace) }
        let proposal: ProposeStep = unsafeDowncast(step, to: ProposeStep.self)
        update {
            if proposal.isBackedUp { round.isBackedUp = true }
            round.recordResponse(position, refusedBy: proposal.refusedBy)
        }
    }
}
