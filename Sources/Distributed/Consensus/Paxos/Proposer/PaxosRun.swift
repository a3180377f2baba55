import Cluster
import Coordination
import DataModel
import Environment

/// One request's work in one partition, across all of its Paxos rounds. It performs the actions of its `Proposer`.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
final class PaxosRun: @unchecked Sendable {
    let paxos: PaxosCoordinator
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
    private var backoff = ContentionBackoff()
    var roundTime: RoundTime = .short
    /// How long the last refused prepare took, of those that took a millisecond or more.
    var lostRound: RoundTime = .short
    /// The last ballot, if it was sent with a round time and has not been released.
    var lastingBallot: Ballot?
    private var hasHadTurn: Bool = false
    private var isExtendedForGuests: Bool = false
    /// The waiting requests that are decided along with this one.
    var shared: SharedRound?
    /// The waiting reads of other rows that use the ballots of this read.
    var readers: SharedBallot?
    var contentionCount = 0
    /// Whether the request spent half its time in local queues, or yielded to an older one at a replica. Only then does
    /// a retry inherit its age: a request that fails despite having priority must not keep that priority.
    var hasYielded: Bool = false
    /// The number of successful responses to the last message.
    var received = 0
    /// `PaxosPropose.truncation` for the current ballot.
    var truncation: Int64?
    /// When the last value was proposed, on the monotonic clock.
    var proposedNanoseconds: UInt64?
    /// Whether an acceptor of its intent records the table for a backup.
    var isBackedUp: Bool = false
    /// `PaxosPrepare.isHolding` for its next reads.
    var isHolding: Bool = false
    /// The pages completed by the current catch-up copy, and the most that any copy has completed.
    var copiedPageCount: Int = 0
    private var furthestPageCount: Int = 0
    private(set) var holdsLock = false

    var proposer: Proposer
    /// Evaluates a conditional write or a serial read; nil in a transaction.
    var caller: (any PaxosCaller)?
    /// Receives the outcome of the present goal.
    var completion: ((Result<Proposer.Outcome, any Error>) -> Void)?
    /// The message that the present action waits for.
    var preparing: PrepareCollector?
    var proposing: ProposeCollector?
    var committing: PaxosCommit?
    /// The wait before a commit is sent again to other replicas.
    var commitPause: Duration = .zero

    init(_ request: PaxosRequest, isRead: Bool, since: Int64, deadline: UInt64, _ coordinator: PaxosCoordinator) {
        self.request = request
        self.isRead = isRead
        self.plan = request.plan
        self.rule = request.serialRule(request.plan, local: coordinator.view.local)
        self.since = since
        self.deadlineNanoseconds = deadline
        self.paxos = coordinator
        self.proposer = Proposer(
            localDatacenter: request.serial == .localSerial ? request.plan.set.local.datacenter : nil)
    }

    var trace: RequestTrace? { request.trace }
    var attempts: [PaxosProposal] { proposer.attempts }
    var needsOnePage: Bool { isRead || request.isOnePage }
    private var time: any TimeSource { paxos.host.time }

    /// Whether to try a read without a ballot. A pending replica lacks the state, and a sole replica needs no messages.
    var mayReadQuietly: Bool {
        isRead && paxos.view.messages.formats >= .quietReads && plan.set.isSettled && !plan.isLocalOnly
    }

    /// - Throws: if the previous replicas may have accepted a value. A majority of the new ones cannot tell for
    ///   certain.
    func switchPlan(_ plan: ReplicaPlan, local: NodeID) throws(CoordinationFailure) {
        guard attempts.isEmpty else { throw failure }
        self.plan = plan
        rule = request.serialRule(plan, local: local)
    }

    var remainingTime: Duration {
        let now: UInt64 = time.monotonicNanoseconds
        return now >= deadlineNanoseconds ? .zero : .nanoseconds(Int64(clamping: deadlineNanoseconds - now))
    }

    /// Renews the deadline while a catch-up copy makes progress, because the next request would start that copy over.
    func renewDeadline() {
        copiedPageCount += 1
        guard copiedPageCount > furthestPageCount else { return }
        furthestPageCount = copiedPageCount
        deadlineNanoseconds = request.timeouts.contentionDeadline(time)
    }

    /// Extends the deadline once, so that a request that has waited for its first promise can use it.
    func beginTurn() {
        guard !roundTime.isShort, !exchange(&hasHadTurn, with: true) else { return }
        leaveTime(min(roundTime.turn, request.timeouts.contention / 2))
    }

    /// Extends the deadline once to learn the outcome of a shared value. Its host is the request with the least time left.
    func extendForGuests() {
        if !exchange(&isExtendedForGuests, with: true) { leaveTime(request.timeouts.contention / 2) }
    }

    private func leaveTime(_ duration: Duration) {
        let nanoseconds: UInt64 = UInt64(max(0, min(1e15, duration / .nanoseconds(1))))
        deadlineNanoseconds = max(deadlineNanoseconds, time.monotonicNanoseconds &+ nanoseconds)
    }

    /// Returns a random time to wait before the next ballot.
    func nextPause(isContended: Bool) -> Duration {
        if isContended { contentionCount += 1 }
        return backoff.next(paxos.host.entropy, roundTime, isShort: isContended && proposer.awaitsOutcome)
    }

    func backOff(then resume: @escaping @Sendable () -> Void) {
        _ = paxos.loop.schedule(after: nextPause(isContended: true), resume)
    }

    func backOff() async throws { try await time.sleep(for: nextPause(isContended: true)) }

    // MARK: The partition

    func enterIfFree() -> Bool {
        holdsLock = paxos.locks.enterIfFree(request.token)
        if holdsLock { noteWait() }
        return holdsLock
    }

    /// Waits for a partition that is held, or until its holder takes `guest` into its round.
    ///
    /// - Parameter completion: receives an error if the deadline passes first.
    func queue(as guest: RoundGuest? = nil, _ completion: @escaping @Sendable (CoordinationFailure?) -> Void) {
        paxos.locks.queue(for: request.token, since: since, as: guest, within: remainingTime, on: paxos.loop) {
            [self] hasEntered in
            holdsLock = hasEntered
            guard hasEntered || guest?.isTaken == true else { return completion(lockTimedOut()) }
            noteWait()
            completion(nil)
        }
    }

    private func noteWait() {
        let half: UInt64 = request.timeouts.contention.clampedNanoseconds / 2
        if time.monotonicNanoseconds &+ half > deadlineNanoseconds { hasYielded = true }
    }

    /// Whether it may be a host or a guest. A sole replica shares its syncs instead.
    var mayShare: Bool {
        request.repeatable == nil && !plan.isLocalOnly
            && (isRead || paxos.replica.shard.changes?.log(of: request.table) == nil)
    }

    /// Takes the waiting requests that need the same read and the same decision. Call it before a prepare, not after:
    ///
    /// 1. The replicas promise and read.
    /// 2. A client's plain write is acknowledged, and it sends a condition on that write.
    /// 3. Evaluated on the rows of step 1, the condition would fail.
    func takeGuests() {
        let limit: Int = SharedRound.guestLimit - (shared?.guests.count ?? 0)
        let guests: [RoundGuest] = takeWaiting(limit: limit) { (guest: RoundGuest) in
            mayShare && guest.isRead == isRead && guest.request.canShareRound(with: request)
                && (!isRead || guest.request.read == request.read)
        }
        if isRead, mayShare, paxos.view.messages.formats >= .distantRounds { takeReaders() }
        if guests.isEmpty { return }
        trace?.add("Sharing the round with \(guests.count) waiting requests")
        if shared == nil { shared = SharedRound() }
        shared?.add(guests)
    }

    private func takeReaders() {
        let guests: [RoundGuest] = takeWaiting(limit: SharedRound.guestLimit - (readers?.count ?? 0)) {
            (guest: RoundGuest) in
            // A guest has no timer of its own. An older one may have failed as a guest, and must get a ballot of its own.
            guest.isRead && guest.since >= since && guest.request.canShareBallot(with: request)
                && (guest.request.timeouts == request.timeouts || guest.deadlineNanoseconds >= deadlineNanoseconds)
        }
        if guests.isEmpty { return }
        trace?.add("Sharing the ballot with \(guests.count) waiting reads")
        if readers == nil { readers = SharedBallot() }
        readers?.add(guests)
    }

    private func takeWaiting(limit: Int, where isTaken: (RoundGuest) -> Bool) -> [RoundGuest] {
        let guests: [RoundGuest] = paxos.locks.takeGuests(of: request.token, limit: limit, where: isTaken)
        for guest in guests { guest.isTaken = true }
        return guests
    }

    /// Returns the client's error for a timeout while waiting for this node's other requests.
    func lockTimedOut() -> CoordinationFailure {
        contentionCount += 1
        hasYielded = true
        return failure
    }

    func leave() {
        if holdsLock { paxos.locks.leave(request.token) }
        holdsLock = false
    }

    // MARK: Errors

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
