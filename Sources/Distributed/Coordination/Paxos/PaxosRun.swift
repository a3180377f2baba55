import Cluster
import DataModel
import Environment
import Primitives

/// One request on its way to a decision: what it has seen, tried and lost sight of.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
final class PaxosRun: @unchecked Sendable {
    let request: PaxosRequest
    let isRead: Bool
    /// The replicas, and what the level asks of them. Others when the cluster changes.
    private(set) var plan: ReplicaPlan
    private(set) var rule: AnswerRule
    /// When it began, in microseconds: who has waited longer goes first.
    let since: Int64
    private(set) var deadlineNanoseconds: UInt64
    /// The greatest ballot that anybody has named.
    var highest: Ballot = .none
    var pause = ContentionPause()
    var contentionCount = 0
    /// Whether it has lost half its time in this node's queues, or its turn at a replica. Only then does a retry keep its age:
    /// a request that fails although it goes first must not do so again and again.
    var hasGivenWay: Bool = false
    /// The proposals of this request whose fate is not known.
    var attempts: [PaxosProposal] = []
    /// How many have answered the last message as was wished.
    var received = 0
    /// See `PaxosPropose.truncation`; of the present ballot.
    var truncation: Int64?
    /// When the last value was proposed, on the monotonic clock.
    var proposedNanoseconds: UInt64?
    /// The origin of the last decision whose transaction this request has settled.
    var settledOrigin: Ballot = .none
    /// How many pages the present copy of rows has finished, and the furthest that any copy has come.
    var copiedPageCount: Int = 0
    private var furthestPageCount: Int = 0
    private let locks: PartitionLocks
    private var holdsLock = false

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

    /// Goes on with other replicas.
    ///
    /// - Throws: when it is not known whether former ones have accepted a value. What majorities of the new ones know does
    ///   not tell for certain.
    func take(_ plan: ReplicaPlan, local: NodeID) throws(CoordinationFailure) {
        guard attempts.isEmpty else { throw failure }
        self.plan = plan
        rule = request.serialRule(plan, local: local)
    }

    func left(_ time: any TimeSource) -> Duration {
        let now: UInt64 = time.monotonicNanoseconds
        return now >= deadlineNanoseconds ? .zero : .nanoseconds(Int64(clamping: deadlineNanoseconds - now))
    }

    /// Gives the request its time again while a copy of rows makes progress. The next request would start that copy over.
    func renewDeadline(_ time: any TimeSource) {
        copiedPageCount += 1
        guard copiedPageCount > furthestPageCount else { return }
        furthestPageCount = copiedPageCount
        deadlineNanoseconds = request.timeouts.contentionDeadline(time)
    }

    // MARK: The turn among the requests of this node

    /// - Throws: when time was up first.
    func enter(_ time: any TimeSource, on loop: any Loop) async throws(CoordinationFailure) {
        holdsLock = await locks.enter(request.token, since: since, within: left(time), on: loop)
        guard holdsLock else { throw giveUpWaiting() }
        if left(time) < request.timeouts.contention / 2 { hasGivenWay = true }
    }

    /// What the client is told when the wait for this node's other requests has timed out.
    func giveUpWaiting() -> CoordinationFailure {
        contentionCount += 1
        hasGivenWay = true
        return failure
    }

    func leave() {
        if holdsLock { locks.leave(request.token) }
        holdsLock = false
    }

    // MARK: Failures

    /// What the client is told when there is no time left.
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

    /// What the client is told when replicas could not do their part.
    func failure(_ failures: [NodeID: ReplicaFailure]) -> CoordinationFailure {
        let needed: Int = rule.needed
        if !attempts.isEmpty { return .outcomeUnknown(request.serial, received: received, required: needed) }
        return isRead
            ? .readFailed(request.serial, received: received, required: needed, hasData: false, failures: failures)
            : .writeFailed(.compareAndSet, request.serial, received: received, required: needed, failures: failures)
    }
}
