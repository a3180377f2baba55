import CQL
import DataModel
import Primitives

/// The condition of a transaction's branch. It has SQL's three-valued logic: a comparison with null is unknown.
indirect enum BranchCondition: Sendable {
    case all([BranchCondition])
    case any([BranchCondition])
    case not(BranchCondition)
    /// Holds if the comparison holds with any of the operands.
    case compare(Expression, ComparisonOperator, [Expression], CQLType)
    case contains(Expression, CQLType, element: Expression, CQLType, inKeys: Bool)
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
        case .isNull(let expression, let isNull): return (try Self.value(expression, bindings) == nil) == isNull
        case .compare(let left, let comparison, let operands, let type):
            let first: [UInt8]? = try Self.value(left, bindings)
            return try Self.fold(operands, until: true) { (operand: Expression) in
                guard let second = try Self.value(operand, bindings), let first else { return nil }
                return Filter.holds(comparison, ByteComparableEncoding(type).order(first.span.bytes, second.span.bytes))
            }
        case .contains(let collection, let type, let element, let elementType, let inKeys):
            guard let wanted = try Self.value(element, bindings) else { return nil }
            // An empty collection is stored as null.
            guard let whole = try Self.value(collection, bindings), !whole.isEmpty else { return false }
            try bindings.meter.add(whole.count)
            return try type.collection(whole, contains: wanted, ByteComparableEncoding(elementType), inKeys: inKeys)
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

    private static func value(_ expression: Expression, _ bindings: Bindings) throws(CQLError) -> [UInt8]? {
        let value: TermValue = try expression.evaluate(bindings)
        if value == .unset { throw .invalid(message: "Invalid 'unset' value in condition") }
        return value.bytes
    }
}
