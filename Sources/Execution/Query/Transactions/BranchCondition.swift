import CQL
import DataModel

/// The condition of a transaction's branch. It has SQL's three-valued logic: a comparison with null is unknown.
indirect enum BranchCondition: Sendable {
    struct Operand: Sendable {
        let expression: Expression
        let type: CQLType

        func value(_ bindings: Bindings) throws(CQLError) -> ConditionValue {
            ConditionValue(try ConditionValue.bytes(of: expression, bindings), of: type)
        }
    }

    case all([BranchCondition])
    case any([BranchCondition])
    case not(BranchCondition)
    /// Holds if the comparison holds with any of the operands.
    case compare(Operand, ComparisonOperator, [Operand])
    case contains(Operand, element: Operand, inKeys: Bool)
    case isNull(Expression, Bool)
    case isMissing(variable: Int, Bool)

    /// Returns nil for unknown.
    ///
    /// - Parameter hasRow: for each variable, whether its SELECT has found a row.
    func holds(_ bindings: Bindings, hasRow: [Bool]) throws -> Bool? {
        switch self {
        case .all(let parts): return try Self.fold(parts, until: false) { try $0.holds(bindings, hasRow: hasRow) }
        case .any(let parts): return try Self.fold(parts, until: true) { try $0.holds(bindings, hasRow: hasRow) }
        case .not(let inner): return try inner.holds(bindings, hasRow: hasRow).map { !$0 }
        case .isMissing(let variable, let isMissing): return hasRow[variable] != isMissing
        case .isNull(let expression, let isNull):
            return (try ConditionValue.bytes(of: expression, bindings) == nil) == isNull
        case .compare(let left, let comparison, let operands):
            let first: ConditionValue = try left.value(bindings)
            return try Self.fold(operands, until: true) { first.satisfies(comparison, try $0.value(bindings)) }
        case .contains(let collection, let element, let inKeys):
            return try collection.value(bindings).contains(
                try element.value(bindings), inKeys: inKeys, meter: bindings.meter)
        }
    }

    private static func fold<Part>(_ parts: [Part], until decisive: Bool, _ evaluate: (Part) throws -> Bool?) rethrows
        -> Bool?
    {
        var result: Bool? = !decisive
        for part in parts {
            let value: Bool? = try evaluate(part)
            if value == decisive { return decisive }
            if value == nil { result = nil }
        }
        return result
    }
}
