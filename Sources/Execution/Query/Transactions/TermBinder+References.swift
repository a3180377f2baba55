import CQL
import DataModel

/// References to what a transaction has read: `row.column`, with fields and elements.
extension TermBinder {
    /// Binds a reference in a condition or a write.
    mutating func bindReference(_ reference: RowReference, to type: CQLType, named name: String) throws(CQLError)
        -> Expression
    {
        let (expression, referenceType): (Expression, CQLType) = try bind(reference)
        guard ScalarFunctions.isAssignable(referenceType, to: type) else {
            throw .invalid(
                message:
                    "Type error: cannot assign \(Term.reference(reference).cqlText) (type \(referenceType.cqlName)) to "
                    + "\(name) (type \(type.cqlName)); convert it with CAST")
        }
        markers.transaction?.recordUse(of: try value(of: reference))
        return expression
    }

    mutating func bind(_ reference: RowReference) throws(CQLError) -> (Expression, CQLType) {
        let value: TransactionValues.Value = try self.value(of: reference)
        var (expression, type): (Expression, CQLType) = (value.expression, value.type)
        for part in reference.parts {
            let function: ScalarFunction = try TermBinder.accessor(part, of: type, in: reference)
            var arguments: [Expression] = [expression]
            if case .element(let key) = part {
                arguments.append(try bind(key, to: function.argumentTypes[1], named: "key(\(reference.column))"))
            }
            (expression, type) = (.call(function, arguments), function.returnType)
        }
        return (expression, type)
    }

    func type(of reference: RowReference) throws(CQLError) -> CQLType {
        var type: CQLType = try value(of: reference).type
        for part in reference.parts { type = try TermBinder.accessor(part, of: type, in: reference).returnType }
        return type
    }

    private static func accessor(_ part: RowReference.Part, of type: CQLType, in reference: RowReference)
        throws(CQLError) -> ScalarFunction
    {
        let owner: String = "\(reference.row).\(reference.column)"
        guard case .field(let name) = part else { return try .element(of: type, named: owner) }
        guard case .userDefined(let definition, _) = type, let index = definition.fieldNames.firstIndex(of: name) else {
            throw .invalid(message: "Invalid field selection in \(owner): type \(type.cqlName) has no field \(name)")
        }
        return .field(index, of: type, named: name)
    }

    private func value(of reference: RowReference) throws(CQLError) -> TransactionValues.Value {
        guard let values = markers.transaction else {
            throw .invalid(
                message: "\(Term.reference(reference).cqlText) cannot be used here: what a transaction reads must not "
                    + "depend on its other reads")
        }
        return try values.value(of: reference)
    }
}

extension RowReference {
    /// The name of its result column, unless it has an alias.
    var resultName: String {
        parts.reduce("\(row).\(column)") { (text: String, part: Part) in
            switch part {
            case .field(let name): "\(text).\(name)"
            case .element(let key): "\(text)[\(key.cqlText)]"
            }
        }
    }
}
