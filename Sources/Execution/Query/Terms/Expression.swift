package import CQL
package import DataModel

/// A bound value: bytes, null or unset.
package enum TermValue: Sendable, Equatable {
    case null
    case unset
    case bytes([UInt8])

    package var bytes: [UInt8]? {
        if case .bytes(let bytes) = self { return bytes }
        return nil
    }

    package var isNull: Bool { self == .null }
}

/// The context in which expressions are evaluated: one request's bound values and its current time.
package struct Bindings: Sendable {
    package var values: [TermValue]
    /// Microseconds since 1970.
    package var nowMicroseconds: Int64
    package var timeUUIDs: TimeUUIDSource?
    var meter: WorkMeter = WorkMeter()
    /// The document of an INSERT JSON by column name, once it is parsed.
    var document: [String: JSONValue]?
    /// Set for a SELECT that ranks by text, or calls `bm25` or `snippets`.
    var texts: TextSearchState?
    /// Set for a SELECT on the general path.
    var resultMemory: ResultMemory?

    package init(values: [TermValue], nowMicroseconds: Int64, timeUUIDs: TimeUUIDSource?) {
        self.values = values
        self.nowMicroseconds = nowMicroseconds
        self.timeUUIDs = timeUUIDs
    }

    package var nowSeconds: Int64 { nowMicroseconds / 1_000_000 }

    package func value(_ index: Int) throws(CQLError) -> TermValue {
        guard values.indices.contains(index) else {
            throw .invalid(message: "Invalid amount of bind variables")
        }
        return values[index]
    }
}

/// A type-checked term, which is evaluated once values are bound.
package indirect enum Expression: Sendable {
    /// Nil represents null.
    case constant([UInt8]?)
    case marker(Int, ValueValidator, CQLType)
    case list([Expression], column: String)
    case set([Expression], element: CQLType, column: String)
    case map([(key: Expression, value: Expression)], key: CQLType, column: String)
    case tuple([Expression])
    case vector([Expression], element: CQLType)
    case call(ScalarFunction, [Expression])
    /// The value that a JSON document has for a column.
    case documentField(Expression, DocumentField)

    package var isConstant: Bool {
        if case .constant = self { return true }
        return false
    }

    /// The marker's index, if the expression is just a bind marker. The hot paths read such values in place.
    package var markerIndex: Int? {
        if case .marker(let index, _, _) = self { return index }
        return nil
    }

    package func evaluate(_ bindings: borrowing Bindings) throws(CQLError) -> TermValue {
        switch self {
        case .constant(let bytes):
            try bindings.meter.add(32 + (bytes?.count ?? 0))
            return bytes.map(TermValue.bytes) ?? .null
        case .marker(let index, let validator, let type):
            let value = try bindings.value(index)
            try bindings.meter.add(value.bytes, as: type)
            guard case .bytes(let bytes) = value else { return value }
            do throws(InvalidValue) {
                return .bytes(try validator.normal(bytes))
            } catch { throw .invalid(message: error.description) }
        case .list(let elements, _):
            return .bytes(CollectionValue.list(try Expression.elements(elements, bindings)))
        case .set(let elements, let type, _):
            return .bytes(CollectionValue.set(try Expression.elements(elements, bindings), of: type))
        case .map(let entries, let key, _):
            var pairs: [(key: [UInt8], value: [UInt8])] = []
            for entry in entries {
                let parts = try Expression.elements([entry.key, entry.value], bindings)
                pairs.append((parts[0], parts[1]))
            }
            return .bytes(CollectionValue.map(pairs, keyType: key))
        case .tuple(let fields):
            var values: [[UInt8]?] = []
            for field in fields {
                let value = try field.evaluate(bindings)
                if value == .unset {
                    throw .invalid(message: "Invalid unset value for tuple field number \(values.count)")
                }
                values.append(value.bytes)
            }
            return .bytes(CollectionValue.tuple(values))
        case .vector(let elements, let type):
            let values = try Expression.elements(elements, bindings, inside: "vectors")
            do throws(InvalidValue) {
                return .bytes(try CollectionValue.vector(values, of: type))
            } catch { throw .invalid(message: error.description) }
        case .call(let function, let arguments):
            var values: [[UInt8]?] = []
            var budget: ValueBudget = ValueBudget()
            for argument in arguments {
                let value = try argument.evaluate(bindings)
                if value == .unset {
                    throw .invalid(
                        message: "Invalid unset value for argument in call to function \(function.shortName)")
                }
                try budget.add(value.bytes, of: function)
                values.append(value.bytes)
            }
            return try function.call(values, bindings).map(TermValue.bytes) ?? .null
        case .documentField(let document, let field):
            if let members = bindings.document { return try field.value(in: members, bindings.meter) }
            return try field.value(in: try field.parse(document, bindings), bindings.meter)
        }
    }

    /// The value of an expression without markers and calls.
    package func evaluateConstant() throws(CQLError) -> [UInt8]? {
        try evaluate(Bindings(values: [], nowMicroseconds: 0, timeUUIDs: nil)).bytes
    }

    package static func check(_ bytes: [UInt8], _ validator: borrowing ValueValidator) throws(CQLError) {
        do throws(InvalidValue) {
            try validator.check(bytes.span.bytes)
        } catch { throw .invalid(message: error.description) }
    }

    private static func elements(
        _ elements: [Expression], _ bindings: borrowing Bindings,
        inside: String = "collections"
    ) throws(CQLError) -> [[UInt8]] {
        var values: [[UInt8]] = []
        for element in elements {
            switch try element.evaluate(bindings) {
            case .bytes(let bytes): values.append(bytes)
            case .null: throw .invalid(message: "null is not supported inside \(inside)")
            case .unset: throw .invalid(message: "unset value is not supported inside \(inside)")
            }
        }
        return values
    }
}
