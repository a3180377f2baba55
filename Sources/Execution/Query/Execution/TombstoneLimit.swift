import CQL
import DataModel

/// The number of tombstones that a read may scan before it fails.
package struct TombstoneLimit: Sendable {
    /// Whether tombstones are counted. They are not in local system tables and virtual tables.
    let isCounted: Bool
    /// False while tombstones only cause a warning, because a client could not avoid them by using smaller pages.
    var isEnforced: Bool
    private let count: Int
    private let consistency: Consistency
    private let address: InetAddress

    package init(_ table: CompiledTable, _ context: RequestContext, _ node: NodeContext) {
        let isCounted: Bool = !table.isNodeLocal && !table.isComputed
        self.init(
            count: isCounted ? node.limits.tombstoneFailureCount : nil, consistency: context.consistency,
            address: node.local.broadcast.address)
    }

    /// - Parameter count: nil for no limit.
    init(count: Int?, consistency: Consistency, address: InetAddress) {
        self.isCounted = count != nil
        self.isEnforced = count != nil
        self.count = count ?? .max
        self.consistency = consistency
        self.address = address
    }

    /// Returns how many more tombstones a page may scan after `scannedCount`, or nil for no limit.
    func remaining(after scannedCount: Int) -> Int? { isEnforced ? max(0, count - scannedCount) : nil }

    func check(_ scannedCount: Int) throws(CQLError) {
        guard scannedCount > count, isEnforced else { return }
        throw .readFailure(
            consistency, received: 0, required: 1,
            failures: [ReplicaFailure(address: address, reason: .readTooManyTombstones)], isDataPresent: false)
    }
}

extension SelectRun {
    /// Reads a bounded number of rows, whose tombstones count only toward the warning.
    func withoutTombstoneLimit<Result>(if condition: Bool = true, _ body: () async throws -> Result) async rethrows
        -> Result
    {
        let limit: TombstoneLimit = tombstoneLimit
        if condition { tombstoneLimit.isEnforced = false }
        defer {
            tombstoneLimit = limit
            tombstones.beginPage()
        }
        return try await body()
    }
}

/// Counts the tombstones that a SELECT scans, in total and in the page to which the `TombstoneLimit` applies.
///
/// A filter or an aggregate can scan any number of live rows for one page of its result. It counts them in internal
/// pages, each of which has the full limit, so it fails only where reading the same rows in pages would.
///
/// Hot: runs once per row read.
struct TombstoneCounter {
    /// The number of rows in an internal page.
    let innerPageSize: Int
    private(set) var count: Int = 0
    /// Further tombstones that were scanned on behalf of the read. They are reported, but the limit ignores them.
    var searchedCount: Int = 0
    /// Whether the run checks the limit as it reads rows.
    private(set) var checksEachRow: Bool = true
    private var countBeforePage: Int = 0
    private var innerPageRowCount: Int = 0

    init(innerPageSize: Int) {
        self.innerPageSize = innerPageSize
    }

    /// The number of tombstones in the current page.
    var pageCount: Int { count - countBeforePage }

    /// Turns off `checksEachRow`, because replicas that serve page requests enforce the limit themselves.
    mutating func leaveChecksToReplicas() { checksEachRow = false }

    mutating func add(_ tombstoneCount: Int) { count += tombstoneCount }

    /// Adds what a replica has left out of a page. Only the part that it has `counted` itself brings the limit nearer.
    mutating func add(omitted: Int, counted: Int) {
        count += min(omitted, counted)
        searchedCount += max(0, omitted - counted)
    }

    mutating func add(_ other: TombstoneCounter) {
        count += other.count
        searchedCount += other.searchedCount
    }

    /// Raises the reported number to at least `total`.
    mutating func report(atLeast total: Int) { searchedCount = max(searchedCount, total - count) }

    mutating func reset() { (count, countBeforePage, searchedCount, innerPageRowCount) = (0, 0, 0, 0) }

    mutating func beginPage() { (countBeforePage, innerPageRowCount) = (count, 0) }

    /// Counts live rows, and begins the next internal page when they fill the current one.
    mutating func countLiveRows(_ rowCount: Int) {
        innerPageRowCount += rowCount
        guard innerPageRowCount >= innerPageSize else { return }
        innerPageRowCount %= innerPageSize
        countBeforePage = count
    }

    /// Returns how many more tombstones a replica may scan for `rowCount` rows, or nil for no limit.
    ///
    /// A request that spans several internal pages gets the limit of each. Smaller requests would slow aggregates.
    func replicaLimit(_ limit: TombstoneLimit, rowCount: Int, after scannedCount: Int) -> Int? {
        let laterPageCount: Int = (innerPageRowCount + rowCount - 1) / innerPageSize
        return limit.remaining(after: scannedCount).map { $0 + laterPageCount * (limit.remaining(after: 0) ?? 0) }
    }
}
