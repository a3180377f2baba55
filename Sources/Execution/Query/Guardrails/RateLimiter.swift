import Synchronization

/// The token buckets of one kind of rate limit. All shards of a node share them, so a limit does not depend on which
/// shards a client is connected to. They are striped, so that different keys rarely contend for a lock.
final class RateLimiter: Sendable {
    private final class Stripe: Sendable {
        let buckets: Mutex<TokenBuckets> = Mutex(TokenBuckets())
    }

    private let stripes: [Stripe] = (0..<64).map { _ in Stripe() }
    private let rejected: Atomic<Int> = Atomic(0)

    var rejectedCount: Int { rejected.load(ordering: .relaxed) }

    func acquire(_ count: Int, from hash: UInt64, perSecond: Int, now: UInt64) -> Bool {
        let key: UInt64 = RateLimiter.key(hash, perSecond)
        let isAdmitted: Bool = stripe(key).buckets.withLock {
            $0.acquire(count, from: key, perSecond: perSecond, now: now)
        }
        if !isAdmitted { rejected.wrappingAdd(1, ordering: .relaxed) }
        return isAdmitted
    }

    func refund(_ hash: UInt64, perSecond: Int) {
        let key: UInt64 = RateLimiter.key(hash, perSecond)
        stripe(key).buckets.withLock { $0.refund(key, perSecond: perSecond) }
    }

    /// A changed limit has a new bucket, without the debt of the old one.
    private static func key(_ hash: UInt64, _ perSecond: Int) -> UInt64 {
        hash ^ UInt64(perSecond) &* 0x9E37_79B9_7F4A_7C15
    }

    /// Uses the middle bits: the high bits are similar within a token range, and the low bits choose the set.
    private func stripe(_ key: UInt64) -> Stripe { stripes[Int(key >> 32) % stripes.count] }
}
