import CQL
import DataModel

/// A transaction, ready to run.
package struct TransactionPlan: Sendable {
    struct Variable: Sendable {
        let name: String
        let select: SelectPlan
        /// The slot of its first column (`TransactionValues`).
        let firstSlot: Int
    }

    struct Write: Sendable {
        let plan: ModificationPlan
        let storedValues: [TransactionValues.StoredValue]
        /// Nil outside IF.
        let branch: Int?
        /// Whether its clustering keys depend on the commit time or on what the transaction reads.
        let hasLateKeys: Bool
    }

    enum Value: Sendable {
        case expression(Expression)
        case call(TransactionStatement.Function)
    }

    enum Output: Sendable {
        case none
        case values([Value])
        case select(SelectPlan)
    }

    let id: Expression?
    let variables: [Variable]
    let output: Output
    let metadata: ResultMetadata
    /// The condition of each branch; nil for ELSE.
    let conditions: [BranchCondition?]
    let writes: [Write]
    /// The number of bind markers plus `TransactionValues` slots.
    let slotCount: Int
    let maskedUses: [TransactionValues.Value]

    /// The SELECTs of the variables, followed by that of the result.
    var selects: [SelectPlan] {
        guard case .select(let last) = output else { return variables.map(\.select) }
        return variables.map(\.select) + [last]
    }

    /// The table of each statement, in order.
    package var tables: [CompiledTable] { selects.map(\.table) + writes.map(\.plan.table) }
    package var isReadOnly: Bool { writes.isEmpty }

    /// Whether the commit time can show in anything but the expiry of what is read.
    var usesCommitTime: Bool {
        guard isReadOnly, conditions.isEmpty else { return true }
        if case .values(let values) = output {
            for value in values {
                guard case .expression(let expression) = value, !expression.isVolatile else { return true }
            }
        }
        return selects.contains { (select: SelectPlan) in
            !select.aggregates.isEmpty || select.outputs.contains(where: \.selector.isVolatile)
                || select.restrictions.hasVolatileKeys
                || select.restrictions.filters.flatMap(\.check.operands).contains(where: \.isVolatile)
        }
    }
}
