import CQL
import DataModel
import Storage

/// Rejects rows that cannot match a filter, from their raw bytes. Undecided rows go through the filters themselves.
///
/// Hot: runs once per row of a scan that compares columns with values. It copies everything that it needs, so shards
/// that scan concurrently do not contend on the reference count of a shared plan.
final class RowPrefilter {
    /// Holds only integers, so that reading it needs no retain.
    private struct Comparison {
        let column: Int
        /// A bit set of the comparison results that pass: less, equal, greater.
        let passing: UInt8
        /// The value sizes for which the first eight bytes, if they differ, determine the order.
        let byteCounts: Range<Int>
        /// The mask that makes those bytes compare as an unsigned integer, and the operand's masked bytes.
        let sign: UInt64
        let prefix: UInt64
        /// Its index in `operands`.
        let operandIndex: Int

        init(_ column: CompiledColumn, _ comparison: ComparisonOperator, _ value: [UInt8], operandIndex: Int) {
            self.column = Int(column.definition.id)
            self.passing = (0..<3).reduce(0) { Filter.holds(comparison, $1 - 1) ? $0 | 1 << $1 : $0 }
            self.operandIndex = operandIndex
            switch (column.type.kind, value.count) {
            case (.ascii, _), (.blob, _), (.inet, _), (.text, _): (byteCounts, sign) = (0 ..< .max, 0)
            case (.tinyint, 1), (.smallint, 2), (.int, 4), (.bigint, 8), (.timestamp, 8):
                (byteCounts, sign) = (value.count..<(value.count + 1), 1 << 63)
            default: (byteCounts, sign) = (0..<0, 0)
            }
            self.prefix = (0..<8).reduce(0) { $0 << 8 | UInt64($1 < value.count ? value[$1] : 0) } ^ sign
        }
    }

    /// Sorted by column ID.
    private var comparisons: [Comparison] = []
    private var operands: [(form: ByteComparableEncoding, value: [UInt8])] = []

    /// Returns nil unless a filter compares a regular column whose values are returned exactly as stored.
    init?(_ filters: [Filter], _ bindings: Bindings) {
        for filter in filters where filter.analysis == nil && !filter.comparesAsIPv6 && !filter.isAlternative {
            let column: CompiledColumn = filter.column
            guard column.kind == .regular, !column.isMultiCell, !column.mayBeUnordered, column.type != .counter else {
                continue
            }
            let checks: [(ComparisonOperator, Expression)] =
                switch filter.check {
                case .compare(let comparison, let value): [(comparison, value)]
                case .between(let low, let high): [(.greaterOrEqual, low), (.lessOrEqual, high)]
                default: []
                }
            for (comparison, expression) in checks {
                // The filter itself reports the error.
                guard let value = try? filter.required(expression, bindings) else { return nil }
                comparisons.append(Comparison(column, comparison, value, operandIndex: operands.count))
                operands.append((ByteComparableEncoding(column.type), value.map(\.self)))
            }
        }
        if comparisons.isEmpty { return nil }
        comparisons.sort { $0.column < $1.column }
    }

    /// Returns the number of leading rows that are live, have no tombstone, and fail a comparison.
    func countRejected(_ rows: UnsafeBufferPointer<RowBatch.Row>) -> Int {
        comparisons.withUnsafeBufferPointer { comparisons in
            rows.firstIndex { !isRejected($0.body, comparisons) } ?? rows.count
        }
    }

    /// The header of a uniform row with a marker determines its liveness, so cells after the failing one are skipped.
    @inline(__always)
    private func isRejected(_ body: UnsafeRawBufferPointer, _ comparisons: UnsafeBufferPointer<Comparison>) -> Bool {
        guard var row = UniformRow(body), row.hasMarker else { return false }
        for index in comparisons.indices {
            let column: Int = comparisons[index].column
            while row.column < column {
                guard row.next() else { return row.isAtEnd }
            }
            guard row.column == column, passes(row.value, row.valueByteCount, comparisons[index]) else { return true }
        }
        return false
    }

    /// - Parameter value: must be preceded by more than eight bytes of its row.
    @inline(__always)
    private func passes(_ value: UnsafeRawPointer, _ byteCount: Int, _ comparison: Comparison) -> Bool {
        if comparison.byteCounts.contains(byteCount), byteCount > 0 {
            let missing: Int = max(0, 8 &- byteCount)
            let word = UInt64(bigEndian: unsafe (value - missing).loadUnaligned(as: UInt64.self))
            let prefix: UInt64 = (word &<< UInt64(truncatingIfNeeded: missing &* 8)) ^ comparison.sign
            if prefix != comparison.prefix { return comparison.passing & (prefix < comparison.prefix ? 1 : 4) != 0 }
        }
        return comparison.passing >> (order(value, byteCount, against: comparison.operandIndex).signum() &+ 1) & 1 != 0
    }

    @inline(never)
    private func order(_ value: UnsafeRawPointer, _ byteCount: Int, against operandIndex: Int) -> Int {
        let bytes = UnsafeRawBufferPointer(start: value, count: byteCount)
        return operands[operandIndex].value.withUnsafeBytes { operands[operandIndex].form.order(bytes.bytes, $0.bytes) }
    }
}
