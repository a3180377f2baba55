/// Allocates the stream IDs of a connection.
///
/// Hot: one `acquire` and one `release` per request. Nothing is allocated after peak concurrency has been reached.
struct StreamPool {
    /// Stream IDs are the non-negative 16-bit integers.
    static let maximumLimit: Int = 32_768

    let limit: Int
    /// Released stream IDs. The most recent is reused first, because its slots are still in the CPU cache.
    private var free: [Int16] = []
    /// Whether each stream ID allocated so far is awaiting a response.
    private var isWaiting: [Bool] = []
    private(set) var waitingCount = 0

    init(limit: Int) {
        self.limit = max(1, min(limit, StreamPool.maximumLimit))
    }

    /// Returns a free stream ID, or nil if all are in use.
    mutating func acquire() -> Int16? {
        if let stream = free.popLast() {
            isWaiting[Int(stream)] = true
            waitingCount &+= 1
            return stream
        }
        guard isWaiting.count < limit else { return nil }
        let stream = Int16(truncatingIfNeeded: isWaiting.count)
        isWaiting.append(true)
        waitingCount &+= 1
        return stream
    }

    /// Frees the stream ID of a response. Returns false if no request was pending on it.
    mutating func release(_ stream: Int16) -> Bool {
        let index = Int(stream)
        guard index >= 0, index < isWaiting.count, isWaiting[index] else { return false }
        isWaiting[index] = false
        free.append(stream)
        waitingCount &-= 1
        return true
    }
}
