/// A session's requests to forward, by shard: those from the current socket read, and reads that a shard has deferred.
struct ForwardingQueue {
    private var byShard: [[ForwardedRequest]] = []
    private(set) var hasRequests = false

    mutating func append(_ request: ForwardedRequest, for shard: Int) {
        while byShard.count <= shard { byShard.append([]) }
        byShard[shard].append(request)
        hasRequests = true
    }

    mutating func requeue(_ requests: [ForwardedRequest], for shard: Int) {
        byShard[shard] += requests
        hasRequests = true
    }

    /// Returns the shards to call `dequeue` for.
    mutating func beginSending() -> Range<Int> {
        hasRequests = false
        return byShard.indices
    }

    /// Removes the requests for a shard. Returns nil if there are none.
    mutating func dequeue(for shard: Int) -> [ForwardedRequest]? {
        guard !byShard[shard].isEmpty else { return nil }
        let requests: [ForwardedRequest] = byShard[shard]
        byShard[shard] = []
        byShard[shard].reserveCapacity(min(2 * requests.count, 64))
        return requests
    }
}
