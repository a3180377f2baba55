import CQL
import DataModel
import Primitives

/// One side of a condition in a conditional write or a transaction.
///
/// A comparison with null is unknown here. A transaction keeps it so, as SQL does, and a conditional write decides it
/// as Cassandra does.
struct ConditionValue {
    /// Nil for null. A non-frozen collection is never null, because null is how an empty one is stored.
    let bytes: [UInt8]?
    private let type: CQLType

    init(_ bytes: [UInt8]?, of type: CQLType) {
        let isEmptyCollection: Bool = bytes == nil && type.isCollection && type.isMultiCell
        self.bytes = isEmptyCollection ? CollectionValue.list([]) : bytes
        self.type = type
    }

    /// Evaluates an operand, which must not be unset.
    static func bytes(of expression: Expression, _ bindings: Bindings) throws(CQLError) -> [UInt8]? {
        let value: TermValue = try expression.evaluate(bindings)
        if value == .unset { throw .invalid(message: "Invalid 'unset' value in condition") }
        return value.bytes
    }

    /// Returns nil if either side is null.
    func satisfies(_ comparison: ComparisonOperator, _ other: ConditionValue) -> Bool? {
        guard let first = bytes, let second = other.bytes else { return nil }
        return Filter.holds(comparison, ByteComparableEncoding(type).order(first.span.bytes, second.span.bytes))
    }

    /// Returns nil if the element is null. A null collection contains nothing.
    func contains(_ element: ConditionValue, inKeys: Bool, meter: WorkMeter) throws -> Bool? {
        guard let wanted = element.bytes else { return nil }
        guard let bytes, !bytes.isEmpty else { return false }
        try meter.add(bytes.count)
        return try type.collection(bytes, contains: wanted, ByteComparableEncoding(element.type), inKeys: inKeys)
    }
}
