import CQL
import DataModel
import Primitives

/// A filter that compares a regular column with a short value. That value is evaluated once, and no row is copied.
final class ComparisonFilter: Sendable {
    private let slot: Int
    private let comparison: ComparisonOperator
    private let form: ByteComparableEncoding
    private let operand: [UInt8]

    /// Returns nil for other conditions, and for an invalid value, which `Filter.matches` reports.
    init?(_ filter: borrowing Filter, _ bindings: borrowing Bindings) {
        guard filter.column.kind == .regular, filter.analysis == nil, !filter.comparesAsIPv6,
            case .compare(let comparison, let expression) = filter.check
        else { return nil }
        switch expression {
        case .constant, .marker: break
        default: return nil
        }
        guard let operand = try? filter.required(expression, bindings), operand.count <= WorkMeter.shortByteCount else {
            return nil
        }
        self.slot = filter.column.slot
        self.form = filter.column.form
        self.comparison = comparison
        self.operand = operand
    }

    /// Returns nil for a long value, whose comparison `Filter.matches` must meter.
    func matches(_ row: RowSlots) -> Bool? {
        guard row.values[slot].hasValue else { return false }
        let value: UnsafeRawBufferPointer = row.bytes(slot)
        guard value.count <= WorkMeter.shortByteCount else { return nil }
        return Filter.holds(comparison, operand.withUnsafeBytes { form.order(value.bytes, $0.bytes) })
    }
}
