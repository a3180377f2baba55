import CQL
import DataModel
import Primitives
import Storage

/// Tells from the bytes of rows that a filter will not let them pass. What it cannot tell is left to the filters themselves.
///
/// Hot: once per row of a scan that compares columns with values. It has its own copy of all that it needs, so shards that scan
/// at the same time count no references to one plan.
final class RowSieve {
    private struct Comparison {
        let column: Int
        let form: ComparableForm
        let comparison: ComparisonOperator
        let wanted: Range<Int>
    }

    /// Ascending by column.
    private var comparisons: [Comparison] = []
    private var values = ByteWriter.unallocated()

    /// Nil when no filter compares a regular column that is stored as it is shown.
    init?(_ filters: [Filter], _ bindings: Bindings) {
        for filter in filters where filter.analysis == nil {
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
                // The filter says what is wrong with it.
                guard let value = try? filter.required(expression, bindings) else { return nil }
                values.write(value)
                comparisons.append(
                    Comparison(
                        column: Int(column.definition.id), form: ComparableForm(column.type), comparison: comparison,
                        wanted: (values.count - value.count)..<values.count))
            }
        }
        if comparisons.isEmpty { return nil }
        comparisons.sort { $0.column < $1.column }
    }

    /// How many rows at the front are alive, without a tombstone, and not wanted.
    func countUnwanted(_ rows: UnsafeBufferPointer<RowBatch.Row>) -> Int {
        comparisons.withUnsafeBufferPointer { comparisons in
            rows.firstIndex { !isUnwanted($0.body, comparisons) } ?? rows.count
        }
    }

    @inline(__always)
    private func isUnwanted(_ body: UnsafeRawBufferPointer, _ comparisons: UnsafeBufferPointer<Comparison>) -> Bool {
        guard var row = UniformRow(body), row.hasMarker else { return false }
        for index in comparisons.indices {
            while row.column < comparisons[index].column, row.next() {}
            if row.column == comparisons[index].column {
                let value = UnsafeRawBufferPointer(start: row.value, count: row.valueByteCount)
                let wanted = UnsafeRawBufferPointer(rebasing: values.unsafeBytes[comparisons[index].wanted])
                let order: Int = comparisons[index].form.order(value.bytes, wanted.bytes)
                if Filter.holds(comparisons[index].comparison, order) { continue }
            }
            return row.countCells() != nil
        }
        return false
    }
}
