/// The write rate limit while compaction is behind. It decreases while SSTable overlap grows and recovers when the
/// overlap shrinks.
///
/// A pure value: the owner of the memtables updates it ten times a second and admits writes at the resulting rate.
package struct CompactionBackpressure: Sendable, Equatable {
    /// The number of overlapping uncompacted SSTables at which throttling starts. Normally there are only a few.
    package static let throttleDepth = 24
    /// How often `update` is called.
    package static let updatesPerSecond = 10
    /// The minimum rate. A node that cannot compact at all reports that in other ways.
    private static let minimumBytesPerSecond: Double = 65_536

    /// Nil while writes are not throttled.
    package private(set) var bytesPerSecond: Double?
    private var lastDepth = 0

    package init() {}

    /// Updates the rate.
    ///
    /// - Parameters:
    ///   - depth: the maximum number of SSTables awaiting compaction that cover one token.
    ///   - writtenByteCount: the bytes written since the previous call.
    package mutating func update(depth: Int, writtenByteCount: Int) {
        defer { lastDepth = depth }
        guard depth >= CompactionBackpressure.throttleDepth else {
            // Raise the rate gradually, to avoid oscillation.
            guard let rate = bytesPerSecond, depth > CompactionBackpressure.throttleDepth / 2 else {
                bytesPerSecond = nil
                return
            }
            bytesPerSecond = rate * 1.05
            return
        }
        let written: Double = Double(writtenByteCount) * Double(CompactionBackpressure.updatesPerSecond)
        let rate: Double = bytesPerSecond ?? max(written, CompactionBackpressure.minimumBytesPerSecond * 16)
        // Far above the limit, slow down until the depth shrinks. Near the limit, only stop it from growing.
        let isFarAboveLimit: Bool = depth >= CompactionBackpressure.throttleDepth * 2
        let factor: Double = depth > lastDepth ? (isFarAboveLimit ? 0.5 : 0.8) : (isFarAboveLimit ? 0.95 : 1)
        bytesPerSecond = max(CompactionBackpressure.minimumBytesPerSecond, rate * factor)
    }
}
