import DataModel
import Primitives

/// Collects the first distinct matches of a search in ring order, as row keys or as row numbers.
struct IndexMatches: EntryCollector {
    private let limit: Int
    private let filter: RowSet?
    private let wantsNumbers: Bool
    private var rowKeys: [[UInt8]] = []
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
        if !wantsNumbers { rowKeys.reserveCapacity(16) }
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
            if filter?.admits(rowKey) != false { rowKeys.append([UInt8](rowKey)) }
        }
        if rowKeys.count &+ numbers.count > trimCount { trim() }
        return true
    }

    @inline(never)
    private mutating func trim() {
        trimCount = limit + limit / 2
        if wantsNumbers { return RowSet.normalize(&numbers, &endNumber, limit: limit) }
        // The entries of one term in one source are already in order.
        let isAscending: Bool = rowKeys.indices.dropFirst().allSatisfy {
            ByteOrder.precedes(rowKeys[$0 - 1], rowKeys[$0])
        }
        if isAscending, rowKeys.count <= limit { return }
        if !isAscending { rowKeys.sort { ByteOrder.precedes($0, $1) } }
        var kept: [[UInt8]] = []
        for rowKey in rowKeys where kept.last != rowKey {
            if kept.count == limit {
                end = rowKey
                break
            }
            kept.append(rowKey)
        }
        rowKeys = kept
    }

    mutating func answer() throws(DecodingError) -> IndexResponse {
        if wantsNumbers { return .rows(RowSet(exchange(&numbers, with: []), end: endNumber, limit: limit)) }
        trim()
        var found: [IndexedRowKey] = []
        found.reserveCapacity(rowKeys.count)
        for rowKey in rowKeys { found.append(try IndexedRowKey(rowKey.span.bytes)) }
        return .places(found, isComplete: end == nil)
    }
}
