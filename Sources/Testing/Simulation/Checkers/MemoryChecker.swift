/// Checks samples of the memory that a node's reads hold.
///
/// The node's accounts cannot show what it forgets to count, so the simulated network measures its unsent responses.
enum MemoryChecker {
    struct Sample: Sendable {
        /// What the node has counted.
        let byteCount: Int
        let limit: Int
        /// What the network has measured, beyond the buffer that each connection may keep.
        var unsentByteCount: Int = 0
    }

    /// Reads report their memory after each time slice, so together they may pass the limit by a part of it.
    ///
    /// - Parameter isIdle: whether all clients have left, and all of their requests have timed out.
    static func violation(_ sample: Sample, isIdle: Bool, of subject: String) -> Violation? {
        if sample.unsentByteCount > max(0, sample.byteCount) {
            return Violation(
                .memoryIsBounded, subject: subject,
                reason: "connections hold \(sample.unsentByteCount) unsent bytes, and \(sample.byteCount) are counted",
                history: ["\(sample)"])
        }
        let allowed: Int = isIdle ? 0 : sample.limit / 2 * 3
        guard !(0...allowed).contains(sample.byteCount) else { return nil }
        return Violation(
            .memoryIsBounded, subject: subject,
            reason: "reads hold \(sample.byteCount) bytes, and at most \(allowed) are allowed", history: ["\(sample)"])
    }
}
