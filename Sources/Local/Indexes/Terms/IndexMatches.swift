import DataModel
import Primitives

/// Collects the first distinct matches of a search in ring order, as row keys or as row numbers.
struct IndexMatches: EntryCollector {
    private let limit: Int
    private let filter: RowSet?
    private let wantsNumbers: Bool
    /// The row keys are ranges of one buffer, which saves an allocation for each.
    private var rowKeys: [Range<Int>] = []
    private var bytes: [UInt8] = []
    private var numbers: [UInt64] = []
    /// The exclusive upper bounds for further matches. They are set once there are more than `limit`.
    private var end: [UInt8]?
    private var endNumber: UInt64?
    private var trimCount: Int

    init(_ command: IndexCommand) {
        (limit, filter, wantsNumbers) = (
            max(1, command.placeLimit), command.combination.rows, command.combination.goal == .numbers
        )
        trimCount = limit
        if wantsNumbers { return }
        rowKeys.reserveCapacity(16)
        bytes.reserveCapacity(512)
    }

    @inline(__always)
    mutating func add(_ term: UnsafeRawBufferPointer, _ rowKey: UnsafeRawBufferPointer) -> EntryStep {
        add(rowKey) ? .nextEntry : .nextTerm
    }

    func step(past term: UnsafeRawBufferPointer, _ rowKey: UnsafeRawBufferPointer) -> EntryStep {
        if let endNumber, RowNumber.of(rowKey) >= endNumber { return .nextTerm }
        return end?.withUnsafeBytes({ ByteOrder.compare(rowKey, $0) >= 0 }) == true ? .nextTerm : .nextEntry
    }

    /// Returns false if no later row key is needed.
    @inline(__always)
    mutating func add(_ rowKey: UnsafeRawBufferPointer) -> Bool {
        if wantsNumbers {
            let number: UInt64 = RowNumber.of(rowKey)
            if let endNumber, number >= endNumber { return false }
            numbers.append(number)
        } else {
            if end?.withUnsafeBytes({ ByteOrder.compare(rowKey, $0) >= 0 }) == true { return false }
            if filter?.admits(rowKey) != false { append(rowKey) }
        }
        if rowKeys.count &+ numbers.count > trimCount { trim() }
        return true
    }

    @inline(never)
    private mutating func trim() {
        trimCount = limit + limit / 2
        if wantsNumbers { return RowSet.normalize(&numbers, &endNumber, limit: limit) }
        let (all, ranges): ([UInt8], [Range<Int>]) = (bytes, rowKeys)
        all.withUnsafeBytes { (all: UnsafeRawBufferPointer) in
            func rowKey(_ range: Range<Int>) -> UnsafeRawBufferPointer { UnsafeRawBufferPointer(rebasing: all[range]) }
            func precedes(_ left: Range<Int>, _ right: Range<Int>) -> Bool {
                ByteOrder.compare(rowKey(left), rowKey(right)) < 0
            }
            // The entries of one term in one source are already in order.
            let isAscending: Bool = ranges.indices.dropFirst().allSatisfy { precedes(ranges[$0 - 1], ranges[$0]) }
            if isAscending, ranges.count <= limit { return }
            (bytes, rowKeys) = ([], [])
            bytes.reserveCapacity(all.count)
            rowKeys.reserveCapacity(ranges.count)
            var last: Range<Int>?
            for range in isAscending ? ranges : ranges.sorted(by: precedes) {
                if let last, !precedes(last, range) { continue }
                if rowKeys.count == limit {
                    end = [UInt8](rowKey(range))
                    return
                }
                append(rowKey(range))
                last = range
            }
        }
    }

    @inline(__always)
    private mutating func append(_ rowKey: UnsafeRawBufferPointer) {
        rowKeys.append(bytes.count..<(bytes.count &+ rowKey.count))
        bytes.append(contentsOf: rowKey)
    }

    mutating func answer() throws(DecodingError) -> IndexResponse {
        if wantsNumbers { return .rows(RowSet(exchange(&numbers, with: []), end: endNumber, limit: limit)) }
        trim()
        var found: [IndexedRowKey] = []
        found.reserveCapacity(rowKeys.count)
        let all: [UInt8] = bytes
        for range in rowKeys { found.append(try IndexedRowKey(all.span.bytes.extracting(range))) }
        return .places(found, isComplete: end == nil)
    }
}
