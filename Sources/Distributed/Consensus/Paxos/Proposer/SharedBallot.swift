import Coordination
import Environment
import Primitives
import Storage

/// The serial reads of other rows that use the ballots of a partition's holder, which is a read too.
///
///     host's promises ─┬─▶ empty value ─▶ decided ──────────────┬─▶ answer, if both quorums
///                      └─▶ guest's prepare ─▶ guest's promises ─┘   have the same last decision
///
/// To a replica, a guest is a further page of the host's read. With ballots of their own, the reads would take turns.
///
/// Confined to its loop.
final class SharedBallot {
    private var guests: [RoundGuest] = []
    /// The responses to each guest's last prepare, and whether they were complete when the host proposed.
    private var reads: [(responses: PrepareCollector, isEarly: Bool)] = []

    var count: Int { guests.count }

    func add(_ taken: [RoundGuest]) { guests += taken }

    /// Sends the guests' reads with a ballot that a quorum has promised, or without one. If they went with the host's prepare, the
    /// rows for each refused ballot would delay the next one.
    func prepare(_ ballot: Ballot, to targets: UInt64, _ host: PaxosRun) {
        reads = guests.map { (guest: RoundGuest) in
            let responses: PrepareCollector = host.paxos.sendPrepare(
                ballot, guest.request.read, isGuest: true, to: targets, within: host.remainingTime, host)
            return (responses, false)
        }
    }

    /// Calls `completion` when the guests have their promises, or the host would lose its priority. Returns false instead if they
    /// have them already. Rows that arrive after the host's proposal count only if the replicas agree.
    func notify(for host: PaxosRun, _ completion: @escaping () -> Void) -> Bool {
        let limit: Duration = min(host.roundTime.priority, host.remainingTime / 2)
        var awaitedCount: Int = 0
        let arrived: () -> Void = {
            awaitedCount -= 1
            if awaitedCount == 0 { completion() }
        }
        for read in reads where read.responses.notify(within: limit, arrived) { awaitedCount += 1 }
        return awaitedCount > 0
    }

    func noteProposal() {
        for index in reads.indices { reads[index].isEarly = reads[index].responses.isEnded }
    }

    /// Answers the guests after the host has succeeded with these promises.
    func succeed(after promises: PrepareRound, within limit: Duration) {
        invariant(reads.count == guests.count, "every guest has been read with the host's last ballot")
        for (guest, read) in zip(guests, reads) {
            let answer: () -> Void = {
                guest.finish(SharedBallot.end(of: guest, read.responses.round, isEarly: read.isEarly, after: promises))
            }
            if !read.responses.notify(within: limit, answer) { answer() }
        }
    }

    func fail() {
        for guest in guests { guest.finish(.undecided) }
    }

    private static func end(of guest: RoundGuest, _ round: PrepareRound, isEarly: Bool, after promises: PrepareRound)
        -> RoundGuest.End
    {
        let page: MergedPage = round.mergedPage(isReversed: guest.request.read.command.isReversed)
        guard mayAnswer(round, isEarlyOrEqual: isEarly || page.pages.count == 1, after: promises) else {
            return .undecided
        }
        return (try? guest.evaluate([page], round.ballot, position: 0)) == nil ? .leftOut : .decided(round.ballot)
    }

    /// A guest's quorum must report the host's last decision:
    ///
    /// 1. A decision's commit has reached one replica, which is in the host's quorum and not in the guest's.
    /// 2. The host returns its rows, and the guest would return older ones.
    ///
    /// Pages that may have been read after the host's proposal must also be equal:
    ///
    /// 1. One replica reads at once, and another waits for its disk.
    /// 2. The host's empty value is chosen, and then two writes. The second replica misses the first of them.
    /// 3. The merged rows would have the second write without the first.
    ///
    /// Replicas check only the host's truncation, when it proposes. A guest whose quorum has missed one would return removed rows.
    static func mayAnswer(_ round: PrepareRound, isEarlyOrEqual: Bool, after promises: PrepareRound) -> Bool {
        guard round.isPromised, round.ballot == promises.ballot else { return false }
        if round.ballot.isNone { return round.unanimousPage != nil }
        #if PLANTS
        if InjectedBug.isEnabled(.trustGuestQuorum) { return isEarlyOrEqual }
        #endif
        return round.latestCommit?.origin == promises.latestCommit?.origin && isEarlyOrEqual
            && round.truncation == promises.truncation
    }
}
