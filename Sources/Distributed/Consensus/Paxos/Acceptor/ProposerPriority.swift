import Coordination
import DataModel
import Environment

/// Tracks which proposer holds a recent promise for each partition, so that younger requests let it finish.
///
/// This prevents livelock: for a short time after a promise, only requests that have waited longer get another one.
/// Safety does not depend on it, because a replica may always reject a ballot. The state is in memory only, and the
/// entry of a failed coordinator soon expires.
///
/// A refused proposer that states its round time also keeps its place. Otherwise nearly every request would abort the one before it:
///
/// 1. An old request is refused, and needs a round to ask again.
/// 2. The holder finishes, and a young request on its node gets the next promise at once.
/// 3. The old request's ballot arrives and supersedes it, while its proposal is in flight.
///
/// Hot: one lookup per prepare on a replica.
struct ProposerPriority {
    private struct Holder {
        var since: Int64
        var ballot: Ballot
        var untilNanoseconds: UInt64
    }

    private var holders: [Token: Holder] = [:]
    /// The readers of a partition that a writer has disturbed: the end of their priority, by their start.
    private var readers: [Token: [Int64: UInt64]] = [:]
    /// The refused proposers that keep their place.
    private var waiters: [Token: [Holder]] = [:]
    private var nextExpiry: UInt64 = 0
    /// The maximum number of tracked partitions. Further ones get no priority.
    private static let limit = 16_384

    /// Whether a request that started at `since` must wait for an older one.
    func mustWait(_ token: Token, since: Int64, now: UInt64) -> Bool {
        if readers[token]?.contains(where: { $0.key < since && now < $0.value }) == true { return true }
        if waiters[token]?.contains(where: { $0.since < since && now < $0.untilNanoseconds }) == true { return true }
        guard let holder = holders[token], now < holder.untilNanoseconds else { return false }
        return holder.since < since
    }

    mutating func promised(_ token: Token, _ ballot: Ballot, since: Int64, _ roundTime: RoundTime, now: UInt64) {
        removeWaiters(token) { $0.since == since }
        if holders.count >= ProposerPriority.limit, holders[token] == nil {
            holders = holders.filter { now < $0.value.untilNanoseconds }
            if holders.count >= ProposerPriority.limit { return }
        }
        holders[token] = Holder(
            since: since, ballot: ballot, untilNanoseconds: ProposerPriority.end(of: roundTime.priority, from: now))
    }

    mutating func refused(_ token: Token, _ ballot: Ballot, since: Int64, _ roundTime: RoundTime, now: UInt64) {
        removeWaiters(token) { $0.since == since }
        if roundTime.isShort { return }
        removeExpired(now: now)
        guard waiters.count < ProposerPriority.limit else { return }
        waiters[token, default: []].append(
            Holder(since: since, ballot: ballot, untilNanoseconds: ProposerPriority.end(of: roundTime.place, from: now))
        )
    }

    mutating func hold(_ token: Token, since: Int64, _ roundTime: RoundTime, now: UInt64) {
        removeExpired(now: now)
        readers[token, default: [:]][since] = ProposerPriority.end(of: roundTime.priority, from: now)
    }

    mutating func endHold(_ token: Token, since: Int64) {
        if !readers.isEmpty, readers[token]?.removeValue(forKey: since) != nil, readers[token]?.isEmpty == true {
            readers[token] = nil
        }
    }

    /// Ends the priority of a ballot whose work is done.
    mutating func finished(_ token: Token, _ ballot: Ballot) {
        // A ballot that was refused here has not superseded the holder's.
        if removeWaiters(token, where: { $0.ballot == ballot }) { return }
        if let holder = holders[token], holder.ballot <= ballot { holders[token] = nil }
    }

    /// Returns whether there were any.
    @discardableResult
    private mutating func removeWaiters(_ token: Token, where isRemoved: (Holder) -> Bool) -> Bool {
        guard !waiters.isEmpty, let all = waiters[token] else { return false }
        let rest: [Holder] = all.filter { !isRemoved($0) }
        waiters[token] = rest.isEmpty ? nil : rest
        return rest.count < all.count
    }

    private mutating func removeExpired(now: UInt64) {
        guard now >= nextExpiry else { return }
        readers = readers.mapValues { $0.filter { now < $0.value } }.filter { !$0.value.isEmpty }
        waiters = waiters.mapValues { $0.filter { now < $0.untilNanoseconds } }.filter { !$0.value.isEmpty }
        nextExpiry = ProposerPriority.end(of: RoundTime.short.priority, from: now)
    }

    private static func end(of duration: Duration, from now: UInt64) -> UInt64 {
        now &+ duration.clampedNanoseconds
    }
}
