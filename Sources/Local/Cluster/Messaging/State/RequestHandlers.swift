/// The synchronous request handlers of one loop, and the load that the loop has passed to asynchronous ones.
struct RequestHandlers {
    private(set) var byVerb: ContiguousArray<(any RequestHandler)?> = ContiguousArray(repeating: nil, count: 256)
    /// The bytes of requests that are in asynchronous handlers.
    private var handledByteCount = 0

    mutating func register(_ handler: any RequestHandler, for verb: Verb) { byVerb[Int(verb.rawValue)] = handler }

    mutating func removeAll() {
        for index in byVerb.indices { byVerb[index] = nil }
    }

    /// Reserves capacity in the asynchronous handlers. Returns false if the limit would be exceeded.
    mutating func reserve(byteCount: Int, limit: Int) -> Bool {
        guard handledByteCount + byteCount <= limit else { return false }
        handledByteCount += byteCount
        return true
    }

    mutating func release(byteCount: Int) { handledByteCount -= byteCount }
}
