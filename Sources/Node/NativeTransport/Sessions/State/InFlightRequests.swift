/// The requests of a session that have no response yet, measured against the in-flight limits.
///
/// Hot: updated twice per request.
struct InFlightRequests {
    private(set) var count = 0
    /// The number of requests whose tasks have not started.
    private(set) var unstartedCount = 0
    /// The number of requests on the general path or in a queue, and of those that have timed out but not ended.
    var deferredCount: Int = 0
    /// Whether the client wants overload errors instead of backpressure.
    var throwsOnOverload = false
    /// Nil unless the connection is admitted and open.
    private(set) var load: SessionLoad?

    /// Whether the connection, its address or the node has reached its in-flight limit.
    @inline(__always) var isFull: Bool { count > SessionLimits.streamLimit || load?.isFull ?? false }

    /// Whether to reject a new request with an overload error.
    @inline(__always) var mustShed: Bool { throwsOnOverload && isFull }

    /// The number of hot path requests that wait for another shard, a disk or replicas.
    @inline(__always) var pendingCount: Int { count &- deferredCount }

    /// Whether to apply backpressure.
    @inline(__always) var mustWait: Bool { isFull && !throwsOnOverload }

    /// Whether a paused connection should stay paused.
    var mustKeepWaiting: Bool { !throwsOnOverload && (isFull || load?.isStillFull ?? false) }

    mutating func opened(with load: SessionLoad) { self.load = load }

    mutating func closed() { load.take()?.leave() }

    /// Counts a hot path request, whose bytes stay in the read buffer.
    mutating func begin() { count &+= 1 }

    mutating func end() { count &-= 1 }

    /// Counts a request that holds a copy of its bytes.
    mutating func begin(byteCount: Int) {
        count += 1
        load?.add(byteCount)
    }

    mutating func end(byteCount: Int) {
        count -= 1
        load?.add(-byteCount)
    }

    mutating func taskQueued() { unstartedCount += 1 }

    mutating func taskStarted() { unstartedCount -= 1 }
}
