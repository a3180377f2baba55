/// Sizes the requests with which `ShortPartitions` reads partitions again. A pure value.
///
/// The per-partition limit grows fourfold, and so can reach tombstones beyond the rows that are needed. A request that fails on
/// tombstones is repeated with the least useful limit, and then with fewer partitions. The read fails only if a single partition has
/// too many at that limit.
struct RefillSteps {
    /// The per-partition limit of the next request.
    private(set) var limit: Int
    /// The most partitions of the next request.
    private(set) var groupLimit: Int
    /// No lower limit can complete a partition.
    private var leastLimit: Int
    /// A limit with which the same partitions have failed.
    private var failedLimit: Int?

    init(limit: Int, leastLimit: Int, groupLimit: Int) {
        (self.limit, self.leastLimit, self.groupLimit) = (max(limit, leastLimit), leastLimit, groupLimit)
    }

    /// Follows a request that has succeeded.
    ///
    /// - Parameter missingCount: the fewest rows that any partition still lacks.
    mutating func advance(missingCount: Int, hasCompletedAny: Bool) {
        leastLimit = limit + missingCount
        if hasCompletedAny || leastLimit > failedLimit ?? 0 { failedLimit = nil }
        limit = min(4 * limit, failedLimit.map { (leastLimit + $0) / 2 } ?? .max)
    }

    /// Follows a request that has met too many tombstones. Returns false if no smaller request is of use.
    mutating func retreat(partitionCount: Int) -> Bool {
        if limit > leastLimit {
            (failedLimit, limit) = (limit, leastLimit)
            return true
        }
        (failedLimit, groupLimit) = (nil, partitionCount / 2)
        return partitionCount > 1
    }
}
