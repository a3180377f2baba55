/// Checks samples of the memory that a node's reads hold.
enum MemoryChecker {
    struct Sample: Sendable {
        let byteCount: Int
        let limit: Int
    }

    /// Reads report their memory after each time slice, so together they may pass the limit by a part of it.
    ///
    /// - Parameter isIdle: whether all clients have left, and all of their requests have timed out.
    static func violation(_ sample: Sample, isIdle: Bool, of subject: String) -> Violation? {
        let allowed: Int = isIdle ? 0 : sample.limit / 2 * 3
        guard !(0...allowed).contains(sample.byteCount) else { return nil }
        return Violation(
            .memoryIsBounded, subject: subject,
            reason: "reads hold \(sample.byteCount) bytes, and at most \(allowed) are allowed", history: ["\(sample)"])
    }
}
