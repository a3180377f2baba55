import Cluster
import Coordination

/// How long a quorum takes to answer a proposer. The times that order competing proposers follow from it.
///
/// Most have a minimum, which allows for pauses and syncs.
struct RoundTime: Sendable, Hashable {
    let milliseconds: UInt16

    /// The time of a proposer that keeps no place when it is refused.
    static let short: RoundTime = RoundTime(milliseconds: 0)
    private static let distantMilliseconds: UInt16 = 50
    /// This bounds how long a proposer that has failed can delay others.
    private static let longestMilliseconds: UInt16 = 1_000
    /// After losing this many ballots, a request is taken to be starving.
    private static let lostBallotLimit: Int = 4

    init(milliseconds: UInt16) { self.milliseconds = min(milliseconds, RoundTime.longestMilliseconds) }

    /// The time that a request sends with its next prepare.
    ///
    /// A long time counts only if it comes from distance. A quorum within the datacenter is slow only if a node is sick, and the
    /// others must not wait for it. Nor should they wait for a request that needs more than its timeout.
    ///
    /// Any other time counts only for a starving request, because a place leaves the partition idle until its owner is back.
    /// Without one, the request might never get its turn:
    ///
    /// 1. Its ballot takes 10 ms to reach the replicas.
    /// 2. A proposer beside them begins a higher ballot every 5 ms.
    static func next(of participants: UInt64, for run: PaxosRun, _ view: ClusterView) -> RoundTime {
        let (plan, rule): (ReplicaPlan, ConsistencyRequirement) = (run.plan, run.rule)
        let isNearby: Bool = rule.isMet(by: participants & plan.positions { plan.set.isLocal[$0] })
        let isStarving: Bool = run.contentionCount >= RoundTime.lostBallotLimit || run.proposer.awaitsOutcome
        guard isStarving || !isNearby else { return .short }
        func counts(_ time: RoundTime) -> Bool {
            (time.isDistant ? !isNearby : isStarving) && time.priority <= run.request.timeouts.contention
        }
        let expected: RoundTime = RoundTime.expected(of: participants, plan, rule, view)
        // After one delay, the response times stay high for seconds.
        let recent: RoundTime =
            !isStarving || run.lostRound.isShort || expected.isDistant && counts(expected) ? expected : run.lostRound
        return counts(recent) ? recent : .short
    }

    /// Estimates the time from the response times of the fastest participants that make a quorum.
    private static func expected(
        of participants: UInt64, _ plan: ReplicaPlan, _ rule: ConsistencyRequirement, _ view: ClusterView
    ) -> RoundTime {
        view.messages.refreshConditions()
        var (answered, nanoseconds): (UInt64, UInt64) = (participants & plan.localBit, 0)
        while !rule.isMet(by: answered), answered != participants {
            var next: (position: Int, nanoseconds: UInt64) = (0, .max)
            for position in Positions(participants & ~answered) {
                let condition: PeerCondition = plan.link(at: position, of: view.messages).condition
                // A proposer whose prepares are refused gets few samples. If its time decayed meanwhile, it would stop waiting
                // for distant promises, and lose its place.
                let time: UInt64 = max(condition.reads.expectedNanoseconds, condition.writes.expectedNanoseconds)
                if time <= next.nanoseconds { next = (position, time) }
            }
            (answered, nanoseconds) = (answered | 1 << UInt64(next.position), next.nanoseconds)
        }
        return RoundTime(milliseconds: UInt16(clamping: max(1, nanoseconds / 1_000_000)))
    }

    var isShort: Bool { milliseconds == 0 }
    var isDistant: Bool { milliseconds >= RoundTime.distantMilliseconds }

    /// Returns some quarters of a round, but no less than a minimum. Arithmetic on a `Duration` has 128 bits, and is much slower.
    private func quarters(_ count: Int, atLeast minimumMilliseconds: Int = 0) -> Duration {
        .microseconds(max(1_000 * minimumMilliseconds, 250 * count * Int(milliseconds)))
    }

    /// How long a promised ballot has priority: a transaction takes three rounds from its promise to its settlement.
    var priority: Duration { quarters(16, atLeast: 200) }
    /// How often a transaction that is still reading renews its priority.
    var renewalInterval: Duration { quarters(8, atLeast: 100) }
    /// How long a refused proposer keeps its place. It asks again within a round and a backoff.
    var place: Duration { quarters(10, atLeast: 10) }
    /// How long to wait for further responses after a rejection, which makes the round likely to fail.
    var rejectionTimeout: Duration { quarters(6, atLeast: 50) }
    var longestBackoff: Duration { isShort || isDistant ? quarters(1, atLeast: 50) : quarters(2, atLeast: 2) }
    /// The time that a request has to use its first promise. The others have waited for it meanwhile.
    var turn: Duration { quarters(8) }
}
