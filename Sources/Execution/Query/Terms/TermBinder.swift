package import CQL
package import DataModel

/// Converts a parsed term to an expression of an expected type, and records the types of its bind markers.
package struct TermBinder {
    package var markers: MarkerSpecifications
    /// Whether the statement has an IF clause.
    var isConditional: Bool = false
    private let table: CompiledTable
    private let resolver: TypeResolver
    private var meter: WorkMeter { markers.meter }
    /// Whether the literals and markers in arithmetic take the type of its receiver.
    var typesByReceiver: Bool { isConditional || markers.transaction != nil }

    /// - Parameter definition: the table's keyspace, whose types the statement may name.
    package init(markers: MarkerSpecifications, table: CompiledTable, keyspace definition: KeyspaceDefinition) {
        self.markers = markers
        self.table = table
        self.resolver = TypeResolver(keyspace: definition)
    }

    package func specification(_ name: String, _ type: CQLType) -> ColumnSpecification {
        ColumnSpecification(keyspace: table.keyspace, table: table.name, name: name, type: type)
    }

    /// Binds a term that must be a value of `type`. `name` is used in error messages and in the marker's metadata.
    package mutating func bind(_ term: Term, to type: CQLType, named name: String) throws(CQLError) -> Expression {
        if typesByReceiver, let number = try bindNumber(term, to: type, named: name) { return number }
        let expression: Expression = try bindParts(term, to: type, named: name)
        return try TermBinder.folded(expression)
    }

    private mutating func bindParts(_ term: Term, to type: CQLType, named name: String) throws(CQLError) -> Expression {
        switch term {
        case .literal(.string(let word)) where type == .timestamp && word.lowercased() == "now":
            return .call(try ScalarFunctions.resolve(TermBinder.now, [], receiver: type, in: .term), [])
        case .literal(let literal):
            try meter.add(literal: literal, as: type)
            return .constant(try LiteralBinding.bytes(of: literal, as: type, named: name))
        case .bindMarker(let marker):
            markers.set(marker.index, specification(name, type))
            return .marker(marker.index, ValueValidator(type), type)
        case .reference(let reference):
            return try bindReference(reference, to: type, named: name)
        case .list(let elements):
            return try bindSequence(elements, to: type, named: name)
        case .set(let elements):
            return try bindSet(elements, to: type, named: name)
        case .map(let entries):
            guard case .map(let key, let value, _) = type else {
                throw .invalid(message: "Invalid map literal for \(name) of type \(type.cqlName)")
            }
            let literal = "Invalid map literal for \(name)"
            for entry in entries {
                try check(entry.key, is: key, "\(literal): key \(entry.key.cqlText)")
                try check(entry.value, is: value, "\(literal): value \(entry.value.cqlText)")
            }
            var bound: [(key: Expression, value: Expression)] = []
            for entry in entries {
                let keyExpression = try bind(entry.key, to: key, named: "key(\(name))")
                bound.append((keyExpression, try bind(entry.value, to: value, named: "value(\(name))")))
            }
            return .map(bound, key: key, column: name)
        case .tuple(let fields):
            return try bindTuple(fields, to: type, named: name)
        case .userType(let fields):
            return try bindUserType(fields, to: type, named: name)
        case .call(let function, let arguments):
            return try bindCall(function, arguments, to: type, named: name)
        case .hint(let typeName, let inner):
            let hinted = try resolver.resolve(typeName)
            guard FunctionArgument(inner).fit(to: hinted) != .none else {
                throw .invalid(message: "Cannot cast value \(inner.cqlText) to type \(hinted.cqlName)")
            }
            guard ScalarFunctions.isAssignable(hinted, to: type) else {
                throw .invalid(message: "Cannot assign value \(term.cqlText) to \(name) of type \(type.cqlName)")
            }
            return try bind(inner, to: type, named: name)
        case .cast(let inner, let target):
            return try bindCast(inner, target, to: type, named: name)
        case .negation(let inner):
            let function = try Arithmetic.negation(try argument(inner), receiver: type)
            return .call(function, [try bind(inner, to: function.argumentTypes[0], named: "arg0(\(function.name))")])
        case .operation(let left, let operation, let right):
            return try bindArithmetic(operation, left, right, to: type, named: name)
        }
    }

    private static let now = QualifiedName(name: "current_timestamp")

    /// Rejects a part of a literal that cannot have the expected type, before its value is examined.
    private func check(_ part: Term, is type: CQLType, _ subject: @autoclosure () -> String) throws(CQLError) {
        guard FunctionArgument(part).fit(to: type) == .none else { return }
        throw .invalid(message: "\(subject()) is not of type \(type.cqlName)")
    }

    private mutating func bindSequence(
        _ elements: [Term], to type: CQLType, named name: String
    ) throws(CQLError) -> Expression {
        switch type {
        case .list(let element, _):
            for part in elements {
                try check(part, is: element, "Invalid list literal for \(name): value \(part.cqlText)")
            }
            return .list(try bindAll(elements, to: element, named: "value(\(name))"), column: name)
        case .vector(let element, let dimension):
            guard elements.count == dimension else {
                throw .invalid(
                    message:
                        "Invalid vector literal for \(name) of type \(type.cqlName); expected \(dimension) elements, "
                        + "but given \(elements.count)")
            }
            for part in elements {
                try check(part, is: element, "Invalid vector literal for \(name): value \(part.cqlText)")
            }
            return .vector(try bindAll(elements, to: element, named: "value(\(name))"), element: element)
        default:
            throw .invalid(message: "Unexpected receiver type '\(type.cqlName)'; only list and vector are expected")
        }
    }

    private mutating func bindSet(_ elements: [Term], to type: CQLType, named name: String) throws(CQLError)
        -> Expression
    {
        switch type {
        case .set(let element, _):
            for part in elements {
                try check(part, is: element, "Invalid set literal for \(name): value \(part.cqlText)")
            }
            return .set(try bindAll(elements, to: element, named: "value(\(name))"), element: element, column: name)
        case .map(let key, _, _) where elements.isEmpty:
            return .map([], key: key, column: name)
        default:
            throw .invalid(message: "Invalid set literal for \(name) of type \(type.cqlName)")
        }
    }

    private mutating func bindTuple(
        _ fields: [Term], to type: CQLType, named name: String
    ) throws(CQLError) -> Expression {
        // A value of a user-defined type may be written as a tuple of its fields.
        var areFields: Bool = fields.count > 1
        if case .literal(let literal)? = fields.first, literal != .null, !areFields, type.kind == .userDefined {
            // Parentheses around a literal for the entire value have no effect.
            do { return try bind(fields[0], to: type, named: name) } catch { areFields = true }
        }
        guard type.kind == .tuple || type.kind == .userDefined && areFields else {
            if fields.count == 1 { return try bind(fields[0], to: type, named: name) }
            throw .invalid(message: "Invalid tuple type literal for \(name) of type \(type.cqlName)")
        }
        let types: [CQLType] = type.parts
        guard fields.count <= types.count else {
            throw .invalid(
                message: "Invalid tuple literal for \(name): too many elements. Type \(type.cqlName) expects "
                    + "\(types.count) but got \(fields.count)")
        }
        for (index, field) in fields.enumerated() {
            try check(field, is: types[index], "Invalid tuple literal for \(name): component \(index)")
        }
        var bound: [Expression] = []
        for (index, field) in fields.enumerated() {
            bound.append(try bind(field, to: types[index], named: "\(name)[\(index)]"))
        }
        return .tuple(bound)
    }

    private mutating func bindUserType(
        _ fields: [FieldTerm], to type: CQLType, named name: String
    ) throws(CQLError) -> Expression {
        guard case .userDefined(let definition, _) = type else {
            throw .invalid(message: "Invalid user type literal for \(name) of type \(type.cqlName)")
        }
        try meter.add(64 * (fields.count + definition.fieldNames.count))
        let known = Set(definition.fieldNames)
        let given = Dictionary(fields.map { ($0.field, $0) }) { first, _ in first }
        for field in fields where !known.contains(field.field) {
            throw .invalid(
                message: "Unknown field '\(field.field)' in value of user defined type \(definition.name)")
        }
        var bound: [Expression] = []
        for (index, fieldName) in definition.fieldNames.enumerated() {
            if let field = given[fieldName] {
                let literal = "Invalid user type literal for \(name): field \(fieldName)"
                try check(field.value, is: definition.fieldTypes[index], literal)
                bound.append(
                    try bind(field.value, to: definition.fieldTypes[index], named: "\(name).\(fieldName)"))
            } else {
                bound.append(.constant(nil))
            }
        }
        return .tuple(bound)
    }

    private mutating func bindAll(_ terms: [Term], to type: CQLType, named name: String) throws(CQLError)
        -> [Expression]
    {
        try terms.map { term throws(CQLError) in try bind(term, to: type, named: name) }
    }

    private mutating func bindCall(
        _ name: QualifiedName, _ arguments: [Term], to type: CQLType, named receiver: String
    ) throws(CQLError) -> Expression {
        let function: ScalarFunction = try self.function(name, arguments, receiver: type)
        try checkResult(of: function, fits: type, named: receiver)
        return try call(function, arguments)
    }

    private func checkResult(of function: ScalarFunction, fits type: CQLType, named receiver: String) throws(CQLError) {
        guard ScalarFunctions.isAssignable(function.returnType, to: type) else {
            throw .invalid(
                message: "Type error: cannot assign result of function \(function.name) (type "
                    + "\(function.returnType.cqlName)) to \(receiver) (type \(type.cqlName))")
        }
    }

    private mutating func call(_ function: ScalarFunction, _ arguments: [Term]) throws(CQLError) -> Expression {
        var bound: [Expression] = []
        for (index, argument) in arguments.enumerated() {
            bound.append(try bind(argument, to: function.argumentTypes[index], named: "arg\(index)(\(function.name))"))
        }
        return Expression.calling(function, bound)
    }

    /// Returns whether a term calls a name that has a user-defined overload.
    func namesUserFunction(_ term: Term) -> Bool {
        guard case .call(let name, _) = term else { return false }
        return !markers.functions.overloads(of: name, in: table.keyspace).isEmpty
    }

    /// Resolves a call. `token` refers to the partition key of the statement's table.
    func function(
        _ name: QualifiedName, _ terms: [Term], receiver: CQLType?
    ) throws(CQLError) -> ScalarFunction {
        let overloads: [UserFunction] = markers.functions.overloads(of: name, in: table.keyspace)
        if !overloads.isEmpty { return try function(name, among: overloads, terms, receiver: receiver) }
        let arguments: [FunctionArgument] = try terms.map(argument)
        if AggregateFunctions.isName(name) { throw TermBinder.misplacedAggregate }
        guard name.name == "token", name.keyspace == nil || name.keyspace == "system" else {
            return try ScalarFunctions.resolve(name, arguments, receiver: receiver, in: .term)
        }
        let token: ScalarFunction = .token(of: table)
        try ScalarFunctions.check(token, arguments)
        return token
    }

    private func function(
        _ name: QualifiedName, among overloads: [UserFunction], _ terms: [Term], receiver: CQLType?
    ) throws(CQLError) -> ScalarFunction {
        var arguments: [FunctionArgument] = []
        for term in terms {
            // `from_json` takes its type from the parameter.
            if case .call(let inner, _) = term, ["from_json", "fromjson"].contains(inner.name) {
                arguments.append(FunctionArgument(term))
            } else {
                arguments.append(try argument(term))
            }
        }
        let chosen: ScalarFunction = try markers.functions.choose(
            name, among: overloads, others: name.name == "token" ? [.token(of: table)] : [], arguments,
            receiver: receiver)
        if chosen.user?.definition.isAggregate == true { throw TermBinder.misplacedAggregate }
        // Compile now, because plans need to know if the function is volatile. A disabled one fails only when called.
        _ = try? chosen.user?.program(markers.meter)
        try markers.meter.add(0)  // too much work is still an error
        return chosen.user?.normalizing ?? chosen
    }

    private static let misplacedAggregate: CQLError = .invalid(
        message: "Aggregation function are not supported in the where clause")

    private mutating func bindCast(
        _ inner: Term, _ target: NativeTypeName, to type: CQLType, named name: String
    ) throws(CQLError) -> Expression {
        var source: CQLType? = typesByReceiver ? try commonNumericType(of: [inner]) : nil
        if source == nil { source = try argument(inner).inferredType }
        guard let source else {
            throw .invalid(message: "Ambiguous call to function CAST: the type of its argument is not known")
        }
        let function = try Casts.function(from: source, to: CQLType(target), operandText: inner.cqlText)
        try checkResult(of: function, fits: type, named: name)
        return .call(function, [try bind(inner, to: source, named: name)])
    }

    private mutating func bindArithmetic(
        _ operation: ArithmeticOperator, _ left: Term, _ right: Term, to type: CQLType, named name: String
    ) throws(CQLError) -> Expression {
        let function: ScalarFunction
        do throws(CQLError) {
            function = try Arithmetic.function(operation, try argument(left), try argument(right), receiver: type)
        } catch {
            // The receiver decides what is ambiguous otherwise, such as `x.due + ?`.
            guard typesByReceiver, !type.isNumber, let preserving = Arithmetic.function(operation, preserving: type)
            else { throw error }
            try meter.add(0)  // too much work is still an error
            function = preserving
        }
        return try call(function, [left, right])
    }

    /// Describes an argument for overload resolution.
    private func argument(_ term: Term) throws(CQLError) -> FunctionArgument {
        let described: FunctionArgument =
            try type(of: term).map { FunctionArgument(text: term.cqlText, type: $0) } ?? FunctionArgument(term)
        // A term is printed again for each call around it.
        try meter.add(8 * described.text.utf8.count)
        return described
    }

    /// Returns a term's own type, or nil if only its receiver can determine it.
    package func type(of term: Term) throws(CQLError) -> CQLType? {
        switch term {
        case .hint(let typeName, _): return try resolver.resolve(typeName)
        case .cast(_, let target): return CQLType(target)
        case .reference(let reference): return try type(of: reference)
        case .call(let name, let arguments):
            return try function(name, arguments, receiver: nil).returnType
        case .operation(let left, let operation, let right):
            let arguments: [FunctionArgument] = [try argument(left), try argument(right)]
            // With two untyped operands, or with a marker, the receiver determines the type.
            if arguments.allSatisfy({ $0.type == nil }) || arguments.contains(where: \.isMarker) { return nil }
            return try Arithmetic.function(operation, arguments[0], arguments[1], receiver: nil).returnType
        case .negation(let inner): return try type(of: inner)
        case .tuple(let fields): return fields.count == 1 ? try type(of: fields[0]) : nil
        default: return nil
        }
    }

    /// Folds an expression whose parts are all constants.
    private static func folded(_ expression: Expression) throws(CQLError) -> Expression {
        let parts: [Expression]
        switch expression {
        case .constant, .marker, .call, .documentField: return expression
        case .list(let elements, _), .set(let elements, _, _), .tuple(let elements), .vector(let elements, _):
            parts = elements
        case .map(let entries, _, _): parts = entries.flatMap { [$0.key, $0.value] }
        }
        guard parts.allSatisfy(\.isConstant) else { return expression }
        return .constant(try expression.evaluateConstant())
    }
}
