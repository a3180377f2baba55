import Cluster
import Coordination
import DataModel
import Environment

/// A request that waits for its partition. The holder of the partition may decide it along with its own.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
final class RoundGuest: @unchecked Sendable {
    enum End: Sendable {
        /// Its evaluation under this ballot counts.
        case decided(Ballot)
        /// It has not been applied, and never will be.
        case undecided
        /// The same, because it has thrown an error or its write cannot be merged. It must be evaluated by itself.
        case leftOut
        case failed(any Error)
    }

    let request: PaxosRequest
    let isRead: Bool
    let since: Int64
    let deadlineNanoseconds: UInt64
    private let caller: any PaxosCaller
    private let loop: any Loop
    /// Nil once the guest has left the round.
    private var completion: (@Sendable (End) -> Void)?
    var isTaken: Bool = false
    /// The ballots whose values include this request, and whether it writes there.
    fileprivate var writes: [Ballot: Bool] = [:]

    /// - Parameter completion: runs as a job of its own, and not inside the host's work.
    init(
        _ run: PaxosRun, _ caller: any PaxosCaller,
        _ completion: @escaping @Sendable (End) -> Void
    ) {
        (request, isRead, since, loop) = (run.request, run.isRead, run.since, run.paxos.loop)
        (deadlineNanoseconds, self.caller, self.completion) = (run.deadlineNanoseconds, caller, completion)
    }

    fileprivate var hasLeft: Bool { completion == nil }

    /// Returns the request's mutation, which is empty if it writes nothing.
    func evaluate(_ pages: [MergedPage], _ ballot: Ballot, position: Int) throws -> [UInt8] {
        // The tie makes the paths of list elements unique.
        let own: Ballot = Ballot(microseconds: ballot.microseconds, tie: ballot.tie &+ UInt64(position))
        return try caller.choose(pages, under: ballot, tie: own.tie)
    }

    func finish(_ end: End) {
        if let completion = completion.take() { loop.execute { completion(end) } }
    }
}

/// The requests that are decided along with the holder of a partition, their *host* (docs/decisions/transactions.md).
///
///     rows read ─▶ host ─▶ rows and its write ─▶ guest ─▶ rows and both writes ─▶ guest ─▶ … ─▶ one value
///
/// At most one of the host's values is ever decided, so each guest takes effect at most once.
final class SharedRound {
    /// The limits of one round, which bound the time that its evaluation blocks the loop.
    static var guestLimit: Int { internalLimit(64, small: 2) }
    private static var byteLimit: Int { internalLimit(64 << 10, small: 512) }
    private static let evaluatedByteLimit: Int = 4 << 20

    private(set) var guests: [RoundGuest] = []
    /// The ballots whose values write something and may be decided.
    private var openBallots: [Ballot] = []
    /// The ballots under which only guests write.
    private var guestBallots: Set<Ballot> = []
    private var decided: Ballot?
    /// Set if the decided value will reach all replicas, but has not met its level.
    private var commitFailure: CoordinationFailure?

    var hasOpenWrites: Bool { guests.contains(where: mayBeApplied) }

    func add(_ taken: [RoundGuest]) { guests += taken }

    /// Evaluates the guests in order after the host, and returns the value to propose.
    ///
    /// A guest is left out if it throws, since the cause may be a write that is never decided.
    ///
    /// - Parameter byteLimit: the size of the largest mutation that replicas accept.
    func value(after own: [UInt8], _ pages: [MergedPage], _ ballot: Ballot, byteLimit: Int) -> [UInt8] {
        var value: SharedValue = SharedValue(own, over: pages, byteLimit: min(SharedRound.byteLimit, byteLimit / 4))
        let affordableCount: Int = SharedRound.evaluatedByteLimit / pages.reduce(1) { $0 + $1.byteCount }
        for (index, guest) in guests.enumerated() {
            guard index < affordableCount, let rows = value.rows else {
                dismiss(guest, .undecided)
                continue
            }
            let evaluated: [UInt8]? = try? guest.evaluate(rows, ballot, position: index + 1)
            guard let mutation = evaluated, value.add(mutation) else {
                dismiss(guest, evaluated.map(value.isTooFull) == true ? .undecided : .leftOut)
                continue
            }
            guest.writes[ballot] = !mutation.isEmpty
        }
        guests.removeAll(where: \.hasLeft)
        if !value.mutation.isEmpty { openBallots.append(ballot) }
        if own.isEmpty { guestBallots.insert(ballot) }
        return value.mutation
    }

    /// Lets a guest return to the queue while the host still holds the partition, unless an earlier value has its write.
    private func dismiss(_ guest: RoundGuest, _ end: RoundGuest.End) {
        if !mayBeApplied(guest) { guest.finish(end) }
    }

    private func mayBeApplied(_ guest: RoundGuest) -> Bool { openBallots.contains { guest.writes[$0] == true } }

    /// Records that no replica has accepted a value.
    func recordRefusal(_ ballot: Ballot) { openBallots.removeAll { $0 == ballot } }

    /// Records that the value first proposed with a ballot is chosen, or that it needs no proposal.
    func recordDecision(_ origin: Ballot) { (decided, openBallots) = (origin, [origin]) }

    /// Returns whether the host can still succeed, because it writes nothing in a value that is certain to be applied.
    func recordCommitFailure(_ failure: CoordinationFailure) -> Bool {
        switch failure {
        case .writeTimedOut(.simple, _, _, _), .writeFailed(.simple, _, _, _, _): commitFailure = failure
        default: return false
        }
        return decided.map(guestBallots.contains) ?? false
    }

    /// Answers reads with the page that their host has read without a ballot.
    func succeed(with page: MergedPage) {
        _ = value(after: [], [page], .none, byteLimit: 0)
        recordDecision(.none)
        succeed()
    }

    /// Answers the guests once the decided value is committed, or is certain to be.
    func succeed() {
        for guest in guests {
            guard let decided, let writes = guest.writes[decided] else {
                guest.finish(.undecided)
                continue
            }
            guest.finish((writes ? commitFailure : nil).map { .failed($0) } ?? .decided(decided))
        }
    }

    /// Answers the guests after the host has failed. Returns whether the failure concerns only their writes.
    ///
    /// A request that writes nothing has seen writes that may be lost, so it starts again.
    func fail(_ run: PaxosRun) -> Bool {
        if commitFailure != nil {
            succeed()
            return false
        }
        let failure: CoordinationFailure = .outcomeUnknown(
            run.request.serial, received: run.received, required: run.rule.needed)
        for guest in guests {
            guest.finish(mayBeApplied(guest) ? .failed(failure) : .undecided)
        }
        let open: [Ballot] = openBallots + (decided == nil ? run.attempts.map(\.origin) : [])
        return !open.isEmpty && open.allSatisfy(guestBallots.contains)
    }
}
