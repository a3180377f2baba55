import Environment

/// Decides how many parts of a read to request concurrently to fill the page, based on the rows returned so far.
///
/// A pure value, modeled on the concurrency factor of Cassandra's range scans.
struct ReadWindow {
    /// The maximum number of requests in flight.
    static var maximumCount: Int { internalLimit(32, small: 3) }
    /// The maximum number of single rows in flight if they share requests (`RowLookups`).
    static var maximumLookupCount: Int { internalLimit(1_024, small: 9) }
    /// The total size limit for the pages of all parts in flight.
    private static let byteLimit = 4 << 20
    /// The smallest step of a read, within which it is isolated from writes (docs/concepts/guarantees.md).
    private static let minimumByteLimit = 128 << 10

    /// How many more parts will probably fill the page.
    private(set) var neededCount: Int
    var count: Int { min(neededCount, ReadWindow.maximumCount) }
    private var requestedCount = 0

    /// - Parameter readsAllParts: whether all parts will be needed, however many rows they have.
    init(readsAllParts: Bool) {
        neededCount = readsAllParts ? .max : 1
    }

    /// Creates a window for reads by partition key, assuming one row per partition.
    init(rows targetRowCount: Int) {
        neededCount = max(1, targetRowCount)
    }

    /// Raises the first window to an estimate.
    mutating func expect(partCount: Int) { neededCount = max(neededCount, partCount) }

    /// Updates the window after some parts have been read.
    ///
    /// - Parameters:
    ///   - rows: the total number of rows found so far.
    ///   - missingRowCount: the number of rows still needed to fill the page.
    mutating func record(completedCount: Int, rows: Int, missingRowCount: Int) {
        requestedCount += completedCount
        guard rows > 0 else {
            neededCount = .max
            return
        }
        let needed: Double = Double(max(1, missingRowCount)) * Double(requestedCount) / Double(rows)
        neededCount = max(1, Int(min(0x1p62, needed.rounded(.up))))
    }

    /// Returns the size limit of a page with some of the `count` parts that are in flight.
    static func byteLimit(for partCount: Int = 1, of count: Int) -> Int {
        max(minimumByteLimit, byteLimit / max(4, count) * partCount)
    }
}
