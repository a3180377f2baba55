import DataModel

/// Tracks which proposer holds a recent promise for each partition, so that younger requests let it finish.
///
/// This prevents livelock: for a short time after a promise, only requests that have waited longer get another one.
/// Safety does not depend on it, because a replica may always reject a ballot. The state is in memory only, and the
/// entry of a failed coordinator soon expires.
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
    private var nextExpiry: UInt64 = 0
    private let nanoseconds: UInt64
    /// The maximum number of tracked partitions. Further ones get no priority.
    private static let limit = 16_384

    init(_ duration: Duration) {
        self.nanoseconds = UInt64(max(0, min(3.6e12, duration / .nanoseconds(1))))
    }

    /// Whether a request that started at `since` must wait for an older one.
    func mustWait(_ token: Token, since: Int64, now: UInt64) -> Bool {
        if readers[token]?.contains(where: { $0.key < since && now < $0.value }) == true { return true }
        guard let holder = holders[token], now < holder.untilNanoseconds else { return false }
        return holder.since < since
    }

    mutating func promised(_ token: Token, _ ballot: Ballot, since: Int64, now: UInt64) {
        if holders.count >= ProposerPriority.limit, holders[token] == nil {
            holders = holders.filter { now < $0.value.untilNanoseconds }
            if holders.count >= ProposerPriority.limit { return }
        }
        holders[token] = Holder(since: since, ballot: ballot, untilNanoseconds: now &+ nanoseconds)
    }

    mutating func hold(_ token: Token, since: Int64, now: UInt64) {
        if now >= nextExpiry {
            readers = readers.mapValues { $0.filter { now < $0.value } }.filter { !$0.value.isEmpty }
            nextExpiry = now &+ nanoseconds
        }
        readers[token, default: [:]][since] = now &+ nanoseconds
    }

    mutating func endHold(_ token: Token, since: Int64) {
        if readers[token]?.removeValue(forKey: since) != nil, readers[token]?.isEmpty == true { readers[token] = nil }
    }

    /// Ends the priority of a ballot whose work is done.
    mutating func finished(_ token: Token, _ ballot: Ballot) {
        if let holder = holders[token], holder.ballot <= ballot { holders[token] = nil }
    }
}
