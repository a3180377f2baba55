import Cluster
import Environment

/// The proposer's state for one request, across all of its Paxos rounds.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
final class PaxosRun: @unchecked Sendable {
    let request: PaxosRequest
    let isRead: Bool
    /// The replicas and their quorum rule. Both are replaced when the placement changes.
    private(set) var plan: ReplicaPlan
    private(set) var rule: ConsistencyRequirement
    /// When the request started, in microseconds. The request that has waited longer has priority.
    let since: Int64
    private(set) var deadlineNanoseconds: UInt64
    /// The highest ballot seen so far.
    var highest: Ballot = .none
    var backoff = ContentionBackoff()
    var roundTime: RoundTime = .short
    /// The last ballot, if it was sent with a long round time and has not been released.
    var lastingBallot: Ballot?
    private var hasHadTurn: Bool = false
    private var isExtendedForGuests: Bool = false
    /// The waiting requests that are decided along with this one.
    var shared: SharedRound?
    var contentionCount = 0
    /// Whether the request spent half its time in local queues, or yielded to an older one at a replica. Only then does
    /// a retry inherit its age: a request that fails despite having priority must not keep that priority.
    var hasYielded: Bool = false
    /// The proposals of this request whose outcome is not known.
    var attempts: [PaxosProposal] = []
    /// The number of successful responses to the last message.
    var received = 0
    /// `PaxosPropose.truncation` for the current ballot.
    var truncation: Int64?
    /// When the last value was proposed, on the monotonic clock.
    var proposedNanoseconds: UInt64?
    /// The origin of the last decision whose transaction this request has settled.
    var settledOrigin: Ballot = .none
    /// Whether an acceptor of its intent records the table for a backup.
    var isBackedUp: Bool = false
    /// `PaxosPrepare.isHolding` for its next reads.
    var isHolding: Bool = false
    /// The pages completed by the current catch-up copy, and the most that any copy has completed.
    var copiedPageCount: Int = 0
    private var furthestPageCount: Int = 0
    private let locks: PartitionLocks
    private(set) var holdsLock = false

    init(_ request: PaxosRequest, isRead: Bool, since: Int64, deadline: UInt64, _ coordinator: PaxosCoordinator) {
        self.request = request
        self.isRead = isRead
        self.plan = request.plan
        self.rule = request.serialRule(request.plan, local: coordinator.view.local)
        self.since = since
        self.deadlineNanoseconds = deadline
        self.locks = coordinator.locks
    }

    var trace: RequestTrace? { request.trace }

    /// - Throws: if the previous replicas may have accepted a value. A majority of the new ones cannot tell for
    ///   certain.
    func switchPlan(_ plan: ReplicaPlan, local: NodeID) throws(CoordinationFailure) {
        guard attempts.isEmpty else { throw failure }
        self.plan = plan
        rule = request.serialRule(plan, local: local)
    }

    func remainingTime(_ time: any TimeSource) -> Duration {
        let now: UInt64 = time.monotonicNanoseconds
        return now >= deadlineNanoseconds ? .zero : .nanoseconds(Int64(clamping: deadlineNanoseconds - now))
    }

    /// Renews the deadline while a catch-up copy makes progress, because the next request would start that copy over.
    func renewDeadline(_ time: any TimeSource) {
        copiedPageCount += 1
        guard copiedPageCount > furthestPageCount else { return }
        furthestPageCount = copiedPageCount
        deadlineNanoseconds = request.timeouts.contentionDeadline(time)
    }

    /// Extends the deadline once, so that a request that has waited for its first promise can use it.
    func beginTurn(_ time: any TimeSource) {
        guard !roundTime.isShort, !exchange(&hasHadTurn, with: true) else { return }
        leaveTime(min(roundTime.turn, request.timeouts.contention / 2), time)
    }

    /// Extends the deadline once to learn the outcome of a shared value. Its host is the request with the least time left.
    func extendForGuests(_ time: any TimeSource) {
        if !exchange(&isExtendedForGuests, with: true) { leaveTime(request.timeouts.contention / 2, time) }
    }

    private func leaveTime(_ duration: Duration, _ time: any TimeSource) {
        let nanoseconds: UInt64 = UInt64(max(0, min(1e15, duration / .nanoseconds(1))))
        deadlineNanoseconds = max(deadlineNanoseconds, time.monotonicNanoseconds &+ nanoseconds)
    }

    /// Waits for the partition, or until its holder takes `guest` into its round.
    ///
    /// - Throws: if the deadline passes first.
    func enter(_ time: any TimeSource, on loop: any Loop, as guest: RoundGuest? = nil) async throws(CoordinationFailure)
    {
        holdsLock = await locks.enter(request.token, since: since, guest: guest, within: remainingTime(time), on: loop)
        guard holdsLock || guest?.isTaken == true else { throw lockTimedOut() }
        if remainingTime(time) < request.timeouts.contention / 2 { hasYielded = true }
    }

    /// Returns the client's error for a timeout while waiting for this node's other requests.
    func lockTimedOut() -> CoordinationFailure {
        contentionCount += 1
        hasYielded = true
        return failure
    }

    func leave() {
        if holdsLock { locks.leave(request.token) }
        holdsLock = false
    }

    /// The error to return to the client when the deadline has passed.
    var failure: CoordinationFailure {
        let needed: Int = rule.needed
        if !attempts.isEmpty { return .outcomeUnknown(request.serial, received: received, required: needed) }
        if contentionCount > 0 {
            return .contended(
                request.serial, received: received, required: needed, contentionCount: contentionCount)
        }
        return isRead
            ? .readTimedOut(request.serial, received: received, required: needed, hasData: false)
            : .writeTimedOut(.compareAndSet, request.serial, received: received, required: needed)
    }

    /// Returns the client's error for failures on replicas.
    func failure(_ failures: [NodeID: ReplicaFailure]) -> CoordinationFailure {
        let needed: Int = rule.needed
        if !attempts.isEmpty { return .outcomeUnknown(request.serial, received: received, required: needed) }
        return isRead
            ? .readFailed(request.serial, received: received, required: needed, hasData: false, failures: failures)
            : .writeFailed(.compareAndSet, request.serial, received: received, required: needed, failures: failures)
    }
}
