import DataModel
import Environment

/// The encoded result rows of a top-k query or of an ORDER BY across partitions, with their byte-comparable sort keys.
struct SortBuffer {
    private(set) var rows: [(order: [UInt8], bytes: [UInt8])] = []
    /// The size of the rows, excluding their sort keys.
    private(set) var byteCount: Int = 0

    mutating func append(order: [UInt8], bytes: [UInt8]) {
        rows.append((order, bytes))
        byteCount += bytes.count
    }

    /// Whether so many rows are beyond the limit that dropping them justifies a sort.
    func isWorthTrimming(to limit: Int) -> Bool {
        (rows.count - (byteCount > 1 << 20 ? 0 : internalLimit(1_000, small: 1))) / 2 > limit
    }

    /// Sorts the rows and drops those beyond the limit. Equal rows keep their read order.
    mutating func sort(isReversed: Bool, keeping limit: Int) {
        rows.sort { isReversed ? ByteOrder.precedes($1.order, $0.order) : ByteOrder.precedes($0.order, $1.order) }
        rows.removeLast(max(0, rows.count - max(0, limit)))
        byteCount = rows.reduce(0) { $0 + $1.bytes.count }
    }
}
