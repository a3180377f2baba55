/// Token buckets for any number of keys in constant memory. Each holds one second's worth of requests.
///
/// A pure value. A bucket is stored as the time at which it is full again (the generic cell rate algorithm), in a
/// set-associative table. A new key evicts the fullest bucket of its set, so busy keys stay, and no key is rejected
/// because of another one.
struct TokenBuckets {
    private struct Bucket {
        var key: UInt64 = 0
        var fullAtNanoseconds: UInt64 = 0
    }

    static let capacity: Int = 1_024
    private static let wayCount: Int = 8

    /// Empty until the first request.
    private var buckets: [Bucket] = []

    /// Takes tokens if the bucket has at least one. It may go into debt, so that no request is too large to be admitted.
    ///
    /// - Parameter key: a hash.
    mutating func acquire(_ count: Int, from key: UInt64, perSecond: Int, now: UInt64) -> Bool {
        let index: Int = bucketIndex(of: key)
        let start: UInt64 = buckets[index].key == key ? max(now, buckets[index].fullAtNanoseconds) : now
        let interval: UInt64 = TokenBuckets.interval(perSecond)
        guard start - now <= interval * UInt64(perSecond - 1) else { return false }
        buckets[index] = Bucket(key: key, fullAtNanoseconds: start + interval * UInt64(count))
        return true
    }

    /// Refunds the token of a request that another bucket has rejected.
    mutating func refund(_ key: UInt64, perSecond: Int) {
        let index: Int = bucketIndex(of: key)
        guard buckets[index].key == key else { return }
        buckets[index].fullAtNanoseconds -= min(buckets[index].fullAtNanoseconds, TokenBuckets.interval(perSecond))
    }

    /// The nanoseconds for one token, rounded up.
    private static func interval(_ perSecond: Int) -> UInt64 { UInt64((999_999_999 + perSecond) / perSecond) }

    /// Returns the index of a key's bucket, or of the bucket that it would evict.
    private mutating func bucketIndex(of key: UInt64) -> Int {
        if buckets.isEmpty { buckets = Array(repeating: Bucket(), count: TokenBuckets.capacity) }
        let first: Int = Int(key % UInt64(TokenBuckets.capacity / TokenBuckets.wayCount)) * TokenBuckets.wayCount
        var fullest: Int = first
        for index in first..<(first + TokenBuckets.wayCount) {
            if buckets[index].key == key { return index }
            if buckets[index].fullAtNanoseconds < buckets[fullest].fullAtNanoseconds { fullest = index }
        }
        return fullest
    }
}
