import Cluster
import Environment

/// Collects the participants' responses to one Paxos message, until the outcome is known or the timeout expires.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
final class PaxosResponseCollector<Round: ParticipantResponses>: ReplyReceiver, @unchecked Sendable {
    private(set) var round: Round
    private let loop: any Loop
    private let roundTime: RoundTime
    private let laggards: () -> UInt64
    private var timer: (any LoopTimer)?
    private var rejectionTimer: (any LoopTimer)?
    private(set) var isEnded = false
    private var waiting: UnsafeContinuation<Void, Never>?

    /// - Parameter laggards: returns the participants that are not waited for after a rejection.
    init(_ round: Round, on loop: any Loop, roundTime: RoundTime = .short, laggards: @escaping () -> UInt64 = { 0 }) {
        self.roundTime = roundTime
        self.laggards = laggards
        self.round = round
        self.loop = loop
    }

    func waitingOperation(_ tag: UInt64) -> WaitingOperation? { isEnded ? nil : .write }

    func replied(_ tag: UInt64, from node: NodeID, body: RawSpan) {
        if isEnded { return }
        round.replied(Int(truncatingIfNeeded: tag), body)
        checkProgress()
    }

    func failed(_ tag: UInt64, from node: NodeID, _ failure: MessageFailure) {
        switch failure {
        // The message has the same timeout as the round, whose timer handles it.
        case .timedOut: break
        case .refused(_, let code, _):
            update { $0.failed(Int(truncatingIfNeeded: tag), node, ReplicaFailure(refusal: code)) }
        default: update { $0.failed(Int(truncatingIfNeeded: tag), node, .nodeDown) }
        }
    }

    func update(_ body: (inout Round) -> Void) {
        if isEnded { return }
        body(&round)
        checkProgress()
    }

    private func checkProgress() {
        if round.isOver || round.hasRefusal && round.isLost(without: laggards()) { return end() }
        guard round.hasRefusal, rejectionTimer == nil, waiting != nil else { return }
        rejectionTimer = loop.schedule(after: roundTime.rejectionTimeout) { [self] in end() }
    }

    private func end() {
        if isEnded { return }
        isEnded = true
        timer?.cancel()
        rejectionTimer?.cancel()
        timer = nil
        rejectionTimer = nil
        waiting?.resume()
        waiting = nil
    }

    /// Waits until the round finishes or times out, and returns it.
    func wait(atMost limit: Duration) async -> Round {
        if !isEnded, !round.isOver {
            await withUnsafeContinuation { continuation in
                waiting = continuation
                timer = loop.schedule(after: limit) { [self] in end() }
                checkProgress()
            }
        }
        isEnded = true
        return round
    }
}
