/// Decides whether the hot path should try a statement's next page. A page that is too large or not in memory is read
/// again on the general path, and a statement that has only such pages should not pay twice each time.
///
/// A pure value. From the third consecutive miss, it skips 1, 3, 7 and up to 31 requests between attempts.
struct PageForecast {
    private var missCount = 0
    private var skipCount = 0

    /// Call once per request.
    mutating func isWorthTrying() -> Bool {
        if skipCount == 0 { return true }
        skipCount -= 1
        return false
    }

    mutating func recordHit() { missCount = 0 }

    mutating func recordMiss() {
        missCount = min(missCount + 1, 7)
        skipCount = 1 << max(0, missCount - 2) - 1
    }
}
