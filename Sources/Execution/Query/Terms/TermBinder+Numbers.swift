import CQL
import DataModel

/// The typing of numbers in conditional writes and transactions, which is the same after `=`, `+=` and IF.
///
/// Literals and markers take the type of the receiver, and arithmetic is at least as wide as the receiver.
/// Other statements use Cassandra's overload resolution, which refuses most mixed expressions as ambiguous.
extension TermBinder {
    struct Operand {
        let expression: Expression
        /// The type of the expression's value. It can be wider than `resultType`.
        let valueType: CQLType
        /// The type by the rules of CQL, which decides what can receive the value.
        let resultType: CQLType

        init(_ expression: Expression, of valueType: CQLType, resultType: CQLType? = nil) {
            self.expression = expression
            self.valueType = valueType
            self.resultType = resultType ?? valueType
        }

        func converted(to type: CQLType) throws(CQLError) -> Expression {
            if type == valueType { return expression }
            return .call(try Casts.function(from: valueType, to: type, operandText: valueType.cqlName), [expression])
        }
    }

    /// Binds arithmetic, or a value of a narrower numeric type. Returns nil for any other term.
    mutating func bindNumber(_ term: Term, to type: CQLType, named name: String) throws(CQLError) -> Expression? {
        guard let number = try number(term, for: type) else { return nil }
        if case .typed(_, let own) = number, !type.holdsAllValues(of: own) { return nil }
        return try operand(term, as: number, for: type, named: name, isOperand: false).converted(to: type)
    }

    /// Binds a term that is added to or subtracted from a value of `type`.
    mutating func bindSummand(_ term: Term, to type: CQLType, named name: String) throws(CQLError) -> Operand {
        if let number = try number(term, for: type) {
            return try operand(term, as: number, for: type, named: name, isOperand: true)
        }
        return Operand(try bind(term, to: type, named: name), of: type)
    }

    /// Returns the type in which numbers are compared, or nil if a term is not a number or none has a type.
    func commonNumericType(of terms: [Term]) throws(CQLError) -> CQLType? {
        var numbers: [NumericTerm] = []
        for term in terms {
            guard let number = try NumericTerm(term, self) else { return nil }
            numbers.append(number)
        }
        return NumericTerm.commonType(of: numbers)
    }

    /// Returns nil unless the term is a number that has to be computed or converted.
    private func number(_ term: Term, for receiver: CQLType) throws(CQLError) -> NumericTerm? {
        guard receiver.isNumber else { return nil }
        if case .literal = term.withoutParentheses { return nil }
        let number: NumericTerm? = try NumericTerm(term, self)
        switch number {
        case .untyped, .typed(_, receiver): return nil
        case .typed(.hint, let type) where ScalarFunctions.isAssignable(type, to: receiver): return nil
        case .typed(.call(let name, let arguments), _):
            // The receiver chooses the overload if it can: `exp(1)` is 2 only for an integer.
            return (try? function(name, arguments, receiver: receiver))?.returnType == receiver ? nil : number
        default: return number
        }
    }

    private mutating func operand(
        _ term: Term, as number: NumericTerm, for receiver: CQLType, named name: String, isOperand: Bool
    ) throws(CQLError) -> Operand {
        let result: Operand = try operand(number, for: receiver, named: name, isOperand: isOperand)
        guard Arithmetic.resultType(result.resultType, receiver) == receiver else {
            throw .invalid(
                message: "Type error: cannot assign \(term.cqlText) (type \(result.resultType.cqlName)) to \(name) "
                    + "(type \(receiver.cqlName)); convert it with CAST")
        }
        return result
    }

    /// - Parameter isOperand: whether the term is an operand of a binary operator, `+=` or `-=`.
    private mutating func operand(_ number: NumericTerm, for receiver: CQLType, named name: String, isOperand: Bool)
        throws(CQLError) -> Operand
    {
        switch number {
        case .typed(let term, let type): return Operand(try bind(term, to: type, named: name), of: type)
        case .untyped(let term): return Operand(try bind(term, to: receiver, named: name), of: receiver)
        case .literal(let literal, let own):
            let type: CQLType = receiver.holds(literal) ? receiver : own
            return Operand(try bind(.literal(literal), to: type, named: name), of: type)
        case .negation(let inner):
            let value: Operand = try operand(inner, for: receiver, named: "arg0(system._negate)", isOperand: isOperand)
            let type: CQLType = TermBinder.valueType(of: value.resultType, for: receiver)
            return Operand(
                .call(Arithmetic.negation(type), [try value.converted(to: type)]), of: type,
                resultType: value.resultType)
        case .operation(let left, let operation, let right):
            // As in a SELECT, the quotient in `x.total + x.count / 12` is a whole number, and `x.id % 10` does not
            // round `x.id` to a floating-point number first.
            let staysIntegral: Bool = operation == .divide ? isOperand : receiver != .decimal
            if staysIntegral, receiver.isFractional, number.isIntegral, let declared = number.declaredType {
                let integer: Operand = try operand(number, for: .varint, named: name, isOperand: true)
                // A literal still has the receiver's type, so that `d = x.done * 100 / x.total` keeps its fraction.
                let type: CQLType =
                    operation != .divide && number.hasLiteral ? Arithmetic.resultType(declared, receiver) : declared
                return Operand(integer.expression, of: integer.valueType, resultType: type)
            }
            return try operand(applying: operation, to: [left, right], for: receiver)
        }
    }

    private mutating func operand(
        applying operation: ArithmeticOperator, to sides: [NumericTerm], for receiver: CQLType
    ) throws(CQLError) -> Operand {
        try markers.meter.add(TermBinder.operationCost)
        var operands: [Operand] = []
        for (index, side) in sides.enumerated() {
            var type: CQLType = receiver
            // Beside a decimal, a literal is exact in its own type too, and the result has Cassandra's scale.
            if case .literal(_, let own) = side, sides[1 - index].declaredType == .decimal { type = own }
            operands.append(
                try operand(side, for: type, named: "arg\(index)(\(operation.functionName))", isOperand: true))
        }
        let resultType: CQLType = Arithmetic.resultType(operands[0].resultType, operands[1].resultType)
        let function: ScalarFunction = Arithmetic.numeric(
            operation, operands[0].valueType, operands[1].valueType,
            returning: TermBinder.valueType(of: resultType, for: receiver))
        return Operand(.call(function, operands.map(\.expression)), of: function.returnType, resultType: resultType)
    }

    /// The work of planning one operator, in `WorkMeter` units.
    private static let operationCost: Int = 256

    /// Widens a result, so that it neither wraps nor rounds if the receiver can hold it.
    private static func valueType(of resultType: CQLType, for receiver: CQLType) -> CQLType {
        if resultType.isFractional { return Arithmetic.resultType(resultType, receiver) }
        return receiver.isFractional ? .varint : [receiver, .int].reduce(resultType, Arithmetic.resultType)
    }
}
