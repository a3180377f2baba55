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
    }

    struct Branch: Sendable {
        let condition: Condition?
        let writes: [Write]
    }

    enum Output: Sendable {
        case none
        case values([Expression])
        case select(SelectPlan)
    }

    indirect enum Condition: Sendable {
        case all([Condition])
        case any([Condition])
        case compare(Expression, ComparisonOperator, Expression, CQLType)
        case isNull(Expression, Bool)
        case isMissing(variable: Int, Bool)

        /// - Parameter hasRow: for each variable, whether its SELECT has found a row.
        func holds(_ bindings: Bindings, hasRow: [Bool]) throws -> Bool {
            switch self {
            case .all(let parts): return try parts.allSatisfy { try $0.holds(bindings, hasRow: hasRow) }
            case .any(let parts): return try parts.contains { try $0.holds(bindings, hasRow: hasRow) }
            case .isMissing(let variable, let isMissing): return hasRow[variable] != isMissing
            case .isNull(let expression, let isNull):
                return (try Condition.value(expression, bindings) == nil) == isNull
            case .compare(let left, let comparison, let right, let type):
                let values: ([UInt8]?, [UInt8]?) = (
                    try Condition.value(left, bindings), try Condition.value(right, bindings)
                )
                // Unlike in a lightweight transaction, any comparison with null is false.
                guard let first = values.0, let second = values.1 else { return false }
                return Filter.holds(comparison, ByteComparableEncoding(type).order(first.span.bytes, second.span.bytes))
            }
        }

        private static func value(_ expression: Expression, _ bindings: Bindings) throws(CQLError) -> [UInt8]? {
            let value: TermValue = try expression.evaluate(bindings)
            if value == .unset { throw .invalid(message: "Invalid 'unset' value in condition") }
            return value.bytes
        }
    }

    let id: Expression?
    let variables: [Variable]
    let output: Output
    let metadata: ResultMetadata
    let branches: [Branch]
    /// The number of bind markers plus `TransactionValues` slots.
    let slotCount: Int
    let maskedUses: [TransactionValues.Value]

    /// The SELECTs of the variables, followed by that of the result.
    var selects: [SelectPlan] {
        guard case .select(let last) = output else { return variables.map(\.select) }
        return variables.map(\.select) + [last]
    }

    var writes: [Write] { branches.flatMap(\.writes) }
    /// The table of each statement, in order.
    package var tables: [CompiledTable] { selects.map(\.table) + writes.map(\.plan.table) }
    package var isReadOnly: Bool { branches.isEmpty }
}
