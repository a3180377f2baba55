import CQL
import DataModel
import Environment
import Primitives
import Storage

/// The IF clause of a write on the hot path. It recognizes the usual ways in which a condition holds, directly on the row's
/// bytes. `ConditionDecision` evaluates everything else, and builds the result of a condition that fails.
///
/// Each shard has its own.
final class FastCondition {
    /// The result of a condition that holds.
    let appliedRows: QueryRows
    /// Whether the row must exist or be absent; nil for conditions on columns.
    private let requiresRow: Bool?
    /// Nil unless all conditions are equalities of regular columns with a single cell.
    private let equalities: [(slot: Int, source: FastSource)]?
    private let slots: RowSlots

    init(_ plan: ModificationPlan) {
        appliedRows = ConditionDecision.appliedRow(true, plan.table)
        slots = CurrentPosition(plan.table).regulars
        guard case .columns(let conditions) = plan.condition else {
            requiresRow = if case .exists = plan.condition { true } else { false }
            equalities = nil
            return
        }
        let simple: [(slot: Int, source: FastSource)] = conditions.compactMap { (condition: ColumnCondition) in
            guard case .whole = condition.subject, case .compare(.equal, let operand) = condition.check,
                condition.column.kind == .regular, !condition.column.isMultiCell
            else { return nil }
            return switch operand {
            case .marker(let index, _, _): (condition.column.slot, .marker(index))
            case .constant(let bytes?): (condition.column.slot, .constant(bytes))
            default: nil
            }
        }
        (requiresRow, equalities) = (nil, simple.count == conditions.count ? simple : nil)
    }

    /// Whether the condition is certain to hold. The request's values must have been located.
    ///
    /// - Parameter row: empty if it does not exist.
    func isKnownToHold(on row: UnsafeRawBufferPointer, _ buffers: FastBuffers, now: Int64) throws -> Bool {
        guard requiresRow != nil || equalities != nil else { return false }
        try slots.fill(row, now: now)
        defer { slots.clear() }
        if let requiresRow { return slots.isLive == requiresRow }
        for (slot, source) in equalities ?? [] {
            #if PLANTS
            if InjectedBug.isEnabled(.conditionIgnoresValue), slots.values[slot].hasValue { continue }
            #endif
            // Equal bytes are equal values of any type, and an operand that equals a stored value is valid.
            let isEqual: Bool? =
                slots.values[slot].hasValue
                ? try buffers.withBytes(of: source) { ByteOrder.compare($0.unsafeBytes, slots.bytes(slot)) == 0 }
                : buffers.isNull(source)
            guard isEqual == true else { return false }
        }
        return true
    }
}
