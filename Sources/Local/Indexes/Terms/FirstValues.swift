import DataModel
import Primitives
import TextAnalysis

/// Collects the rows with the lowest or highest values of an index, for ORDER BY.
struct FirstValues: EntryCollector {
    private let limit: Int
    private let filter: RowSet?
    private let isDescending: Bool
    private var found: [RankedRowKey] = []
    /// The sort key of the last row, once there are `limit`.
    private var bound: [UInt8]?
    private var trimCount: Int
    private var rejectedCount: Int = 0

    init(_ command: IndexCommand) {
        (limit, filter, isDescending) = (
            max(1, command.placeLimit), command.combination.rows, command.combination.goal == .descending
        )
        trimCount = limit
    }

    mutating func add(_ term: UnsafeRawBufferPointer, _ rowKey: UnsafeRawBufferPointer) -> EntryStep {
        guard filter?.admits(rowKey) ?? true else {
            // Some rejected entries are compared too, or a source without matches would be read to its end.
            rejectedCount &+= 1
            return rejectedCount & 63 == 0 ? step(past: term, rowKey) : .nextEntry
        }
        let order: [UInt8] = FirstValues.order([UInt8](term), [UInt8](rowKey), isDescending: isDescending)
        if let bound, ByteOrder.precedes(bound, order) { return .nextSource }
        found.append(RankedRowKey(score: 0, order: order, rowKey: [UInt8](rowKey)))
        guard found.count >= trimCount else { return .nextEntry }
        (found, trimCount) = (RankedRowKey.best(found, limit: limit), limit + limit / 2 + 1)
        if found.count == limit { bound = found[limit - 1].order }
        return .nextEntry
    }

    func step(past term: UnsafeRawBufferPointer, _ rowKey: UnsafeRawBufferPointer) -> EntryStep {
        guard let bound else { return .nextEntry }
        let order: [UInt8] = FirstValues.order([UInt8](term), [UInt8](rowKey), isDescending: isDescending)
        return ByteOrder.precedes(bound, order) ? .nextSource : .nextEntry
    }

    func answer() -> IndexResponse { .ranked(RankedRowKey.best(found, limit: limit)) }

    fileprivate static func order(_ term: [UInt8], _ rowKey: [UInt8], isDescending: Bool) -> [UInt8] {
        var order: [UInt8] = []
        order.reserveCapacity(2 * term.count + 2 + rowKey.count)
        for byte in term {
            order.append(byte)
            if byte == 0 { order.append(0xFF) }
        }
        order += [0, 0]
        order += rowKey
        return isDescending ? order.map { ~$0 } : order
    }
}

extension TermAnalysis {
    /// Returns the text that ORDER BY and its bounds compare.
    package func sortText(of value: [UInt8]) -> [UInt8] { words(of: value).first ?? value }
}

extension IndexTarget {
    /// Returns the sort key of a row. Its first `IndexTerm.byteLimit` bytes equal those of the row's index entry.
    package func order(of value: [UInt8], at rowKey: [UInt8], isDescending: Bool) -> [UInt8]? {
        let analyzed: [UInt8] = analysis?.sortText(of: value) ?? value
        var writer: ByteWriter = ByteWriter(capacity: analyzed.count + 8)
        guard writeTerm(of: analyzed.span.bytes, to: &writer) else { return nil }
        return FirstValues.order(Array(writer.array().dropFirst()), rowKey, isDescending: isDescending)
    }
}

extension IndexTerms {
    /// Returns the terms from that of an ordered entry on, or nil if there are none.
    package func rest(from entry: RankedRowKey, isDescending: Bool) -> IndexTerms? {
        var (escaped, term): (ArraySlice<UInt8>, [UInt8]) = (entry.order.dropLast(entry.rowKey.count + 2), [])
        while let byte = escaped.popFirst() {
            term.append(isDescending ? ~byte : byte)
            if term.last == 0 { escaped = escaped.dropFirst() }
        }
        let first: [UInt8] = isDescending || ByteOrder.precedes(term, start) ? start : term
        let last: [UInt8]? = isDescending && end.map({ ByteOrder.precedes(term, $0) }) != false ? term + [0] : end
        return last.map({ ByteOrder.precedes(first, $0) }) == false ? nil : .range(start: first, end: last)
    }
}
