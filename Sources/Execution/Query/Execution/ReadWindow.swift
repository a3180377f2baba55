import Environment

/// Decides how many parts of a read to request concurrently to fill the page, based on the rows returned so far.
///
/// A pure value, modeled on the concurrency factor of Cassandra's range scans.
struct ReadWindow {
    /// The stored sizes of the parts of one window. A single large part costs only its own further pages, and says nothing about
    /// the others.
    struct PartSizes {
        private var largest: Int?
        private var secondLargest: Int?
        private var cutCount: Int = 0
        /// The most that an enlarged page would have sent of a part.
        private(set) var sentByteCount: Int = 0

        var usualByteCount: Int { secondLargest ?? largest ?? 0 }

        /// - Parameter wasCut: whether the part took more than one page.
        mutating func add(byteCount: Int, sentByteCount: Int, wasCut: Bool) {
            self.sentByteCount = max(self.sentByteCount, sentByteCount)
            secondLargest = largest.map { max(secondLargest ?? 0, min($0, byteCount)) }
            largest = max(largest ?? 0, byteCount)
            if wasCut { cutCount += 1 }
        }

        /// By which factor the first pages of similar parts should grow to hold them whole.
        var growth: Int {
            let pageByteCount: Int = ReadWindow.byteLimit(of: 1)
            return sentByteCount < pageByteCount ? 1 + usualByteCount / 2 * 3 / (pageByteCount + 1) : 1
        }

        /// Whether the rest of a window should be requested again in a narrower one, whose pages are larger.
        func exceed(windowOf count: Int) -> Bool {
            let pageByteCount: Int = ReadWindow.byteLimit(of: count)
            return cutCount > 1 && pageByteCount < ReadWindow.byteLimit(of: 1) && usualByteCount >= pageByteCount
        }
    }

    /// The maximum number of requests in flight.
    static var maximumCount: Int { internalLimit(32, small: 3) }
    /// The maximum number of single rows in flight if they share requests (`RowLookups`).
    static var maximumLookupCount: Int { internalLimit(1_024, small: 9) }
    /// The total size limit for the pages of all parts in flight.
    private static let byteLimit = 4 << 20
    /// A narrower window has no larger pages.
    private static let narrowestCount: Int = 4
    /// The smallest step of a read, within which it is isolated from writes (docs/concepts/guarantees.md).
    private static let minimumByteLimit = 128 << 10

    /// How many more parts will probably fill the page.
    private(set) var neededCount: Int
    var count: Int { min(neededCount, fittingCount) }
    /// How many parts get pages that will probably hold them whole.
    private var fittingCount: Int = ReadWindow.maximumCount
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

    /// Narrows the window if its parts were large. Otherwise each would need a further page, one part after another.
    mutating func record(_ sizes: PartSizes) {
        let usual: Int = sizes.usualByteCount
        let count: Int = usual < ReadWindow.minimumByteLimit ? .max : ReadWindow.byteLimit / (usual / 2 * 3)
        fittingCount = min(max(ReadWindow.narrowestCount, count), ReadWindow.maximumCount)
    }

    /// Returns the size limit of a page with some of the `count` parts that are in flight.
    static func byteLimit(for partCount: Int = 1, of count: Int) -> Int {
        max(minimumByteLimit, byteLimit / max(narrowestCount, count) * partCount)
    }
}
