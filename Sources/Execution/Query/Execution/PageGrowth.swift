import Environment

/// Lets the pages of a partition or range cover more rows while their responses stay small, so that a count or a filter takes
/// few round trips (docs/decisions/reads.md).
struct PageGrowth: Sendable {
    /// How many ordinary pages the next one covers.
    private(set) var factor: Int = 1
    private var isAllowed: Bool = true

    mutating func forbid() { (factor, isAllowed) = (1, false) }

    /// Enlarges the first page, because earlier parts were large and returned little.
    mutating func begin(at first: Int) { if isAllowed { factor = first } }

    /// Sizes the next page from the last one.
    ///
    /// - Parameters:
    ///   - sentByteCount: the size of the last response.
    ///   - byteLimit: that of an ordinary page, which the next response should not exceed.
    mutating func record(sentByteCount: Int, byteLimit: Int, upTo limit: Int) {
        if isAllowed { factor = max(1, min(4 * factor, limit, factor * byteLimit / max(1, sentByteCount))) }
    }

    /// Returns to ordinary pages: for good after a larger one has failed, and otherwise for the next page.
    mutating func end(hasFailed: Bool) { (factor, isAllowed) = (1, isAllowed && !hasFailed) }

    /// Returns by which factor the pages of `count` concurrent parts may grow, with this much memory for all reads.
    static func limit(of count: Int, memoryByteCount: Int) -> Int {
        let ordinary: Int = count * ReadWindow.byteLimit(of: count)
        return min(internalLimit(16, small: 3), min(16 << 20, memoryByteCount / 8) / ordinary)
    }

    /// Returns by which factor pages may grow, if the last one took `elapsed` at this factor. A request that outlasts the
    /// statement would lose the rows that have been read.
    static func limit(after elapsed: UInt64, at factor: Int, within remaining: Duration) -> Int {
        Int(min(1_000, Double(factor) * Double(remaining.clampedNanoseconds) / 3 / Double(max(1, elapsed))))
    }
}
