import Primitives

/// A reusable object that holds the state of a request.
protocol PooledRequest: AnyObject {
    /// The request's index in the pool while it is in use. Only the pool may use this.
    var poolIndex: Int { get set }
}

/// A pool of reusable request objects.
///
/// Iterating over the objects in use costs time proportional to their number, regardless of earlier peaks. After a
/// burst, `trim` gradually frees the idle ones. The pool allocates only when it has to grow.
///
/// Hot: once per request.
struct RequestPool<Request: PooledRequest> {
    /// The objects in use come first, in no particular order.
    private var all: ContiguousArray<Request> = []
    private(set) var usedCount = 0
    /// The peak number in use since the last `trim`.
    private var peakCount = 0

    /// The size below which the pool is never trimmed.
    static var keptCount: Int { 256 }

    var count: Int { all.count }
    var inUse: ArraySlice<Request> { all[..<usedCount] }
    var isLarge: Bool { count > Self.keptCount }

    mutating func acquire(orMake make: () -> Request) -> Request {
        if usedCount == all.count { all.append(make()) }
        let request: Request = all[usedCount]
        request.poolIndex = usedCount
        usedCount &+= 1
        if usedCount > peakCount { peakCount = usedCount }
        return request
    }

    mutating func release(_ request: Request) {
        let index: Int = request.poolIndex
        invariant(index < usedCount && all[index] === request, "a request returns to its pool once")
        usedCount &-= 1
        guard index != usedCount else { return }
        all[usedCount].poolIndex = index
        all.swapAt(index, usedCount)
    }

    /// Frees half of the objects that were not needed since the last call. Call it periodically.
    mutating func trim() {
        let needed: Int = max(Self.keptCount, peakCount)
        peakCount = usedCount
        guard count > needed else { return }
        let surplus: Int = count - needed
        all.removeLast(min(count - usedCount, max(1, surplus / 2 + surplus % 2)))
    }
}
