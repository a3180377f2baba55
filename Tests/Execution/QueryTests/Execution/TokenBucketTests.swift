import Testing

@testable import Query

@Suite struct TokenBucketTests {
    @Test func aBucketHoldsOneSecondAndRefillsEvenly() {
        var buckets = TokenBuckets()
        let admitted = [0, 249, 250, 750, 60_000].map { (milliseconds: UInt64) in
            (0..<10).count { _ in buckets.acquire(1, from: 7, perSecond: 4, now: milliseconds * 1_000_000) }
        }
        #expect(admitted == [4, 0, 1, 2, 4])
    }

    @Test func moreKeysThanFitAreAdmittedAndDoNotDisplaceAHotOne() {
        var buckets = TokenBuckets()
        let keys = 1...UInt64(10 * TokenBuckets.capacity)
        let burst = buckets.acquire(4, from: 0, perSecond: 4, now: 0)
        let others = keys.allSatisfy { buckets.acquire(1, from: $0, perSecond: 4, now: $0) }
        let again = buckets.acquire(1, from: 0, perSecond: 4, now: keys.upperBound)
        #expect(burst && others && !again)
    }
}
