/// Type-checks expressions and compiles them to closures (Java Language Specification, chapter 15).
final class ExpressionCompiler {
    /// An expression with the flow after each of its outcomes. The two differ only for booleans.
    struct Branches {
        let operand: Operand
        let whenTrue: Flow
        let whenFalse: Flow
    }

    let scope: Scope

    init(scope: Scope) {
        self.scope = scope
    }

    func compile(_ expression: Expression) throws -> Operand {
        let outer: Position = scope.position
        scope.position = expression.position
        let result: Operand
        switch expression.kind {
        case .and, .or, .not, .conditional: result = try branches(expression).operand
        case .assign(let operation): result = try assignment(expression, operation, isPostfix: false)
        case .increment(let operation, let isPostfix):
            result = try assignment(expression, operation, isPostfix: isPostfix)
        case .field(let name): result = try field(name, of: expression.operands[0])
        case .call(let name): result = try call(name, expression.operands)
        default: result = try combine(expression.kind, compile(all: expression.operands[...]))
        }
        try charge(for: result)
        scope.position = outer
        return result
    }

    /// Charges for an operand, and for the work that the enclosing code will do with its type and its constant.
    @inline(never)
    func charge(for operand: Operand) throws {
        scope.charge(operand.type.comparisonStepCount + operand.terms.count + (operand.text?.count ?? 0) / 4)
        try scope.visit()
    }

    func compile(all expressions: ArraySlice<Expression>) throws -> [Operand] {
        var operands: [Operand] = []
        for expression in expressions { operands.append(try compile(expression)) }
        return operands
    }

    func compile(_ expression: Expression, as type: JavaType) throws -> Operand {
        scope.position = expression.position
        return try assignable(compile(expression), to: type)
    }

    /// Assignment conversion.
    func assignable(_ value: Operand, to type: JavaType) throws -> Operand {
        if value.type.converts(to: type) { return value.converted(to: type) }
        guard let narrow = type.unboxed, value.fits(narrow) else {
            throw scope.error("Type mismatch: cannot convert from \(value.type) to \(type)")
        }
        return value.converted(to: .primitive(narrow)).converted(to: type)
    }

    /// Compiles an expression that evaluates all its operands from left to right.
    private func combine(_ kind: Expression.Kind, _ operands: [Operand]) throws -> Operand {
        switch kind {
        case .primitive(let type, let value): return .constant(value, type)
        case .string(let text): return try scope.string(text)
        case .null: return Operand(.null) { _ in .null }
        case .name(let name): return try read(name)
        case .new(let type): return try construct(type, operands)
        case .newArray(let type):
            let lengths: [Operand] = try operands.map { try assignable($0, to: .int) }
            return Operand(type) { machine in
                try machine.array(type.erased, lengths: lengths.map { try $0.run(machine) })
            }
        case .arrayLiteral(let element):
            return .array(of: element, try operands.map { try assignable($0, to: element) })
        case .index: return try element(of: operands[0], at: operands[1])
        case .binary(let operation): return try binary(operation, operands[0], operands[1])
        case .plus: return try unary("+", operands[0], as: .multiply, by: 1)
        case .minus: return try unary("-", operands[0], as: .multiply, by: -1)
        case .complement: return try unary("~", operands[0], as: .xor, by: -1)
        case .cast(let type): return try cast(operands[0], to: type)
        case .instanceOf(let type):
            let (value, erased): (Operand, JavaType) = (operands[0], type.erased)
            guard value.type.isCastable(to: type) else {
                throw scope.error("Incompatible conditional operand types \(value.type) and \(type)")
            }
            return Operand(.boolean) { try $0.isInstance(value.run($0), of: erased).value }
        default: return operands[0]
        }
    }

    private func read(_ name: String) throws -> Operand {
        guard let variable = scope.variable(name) else {
            guard name == "udfContext" else { throw scope.error("\(name) cannot be resolved to a variable") }
            return Operand(
                .instance(.udfContext, []), run: scope.interned(Text(name)) { try $0.new(JavaObject(.udfContext)) })
        }
        guard !scope.flow.possiblyUnassigned.contains(variable.slot) else {
            throw scope.error("The local variable \(name) may not have been initialized")
        }
        return variable.constant ?? .slot(variable.slot, variable.type)
    }

    private func element(of array: Operand, at position: Operand) throws -> Operand {
        guard let element = array.type.element else { throw scope.error("\(array.type) is not an array type") }
        let index: Operand = try assignable(position, to: .int)
        return Operand(element) { machine in
            let (reference, index): (Value, Int) = (try array.run(machine), try index.run(machine))
            return try machine.array(reference).element(index)
        }
    }

    private func cast(_ value: Operand, to type: JavaType) throws -> Operand {
        if value.type.converts(to: type) { return value.converted(to: type) }
        if let source = value.type.primitive, let target = type.primitive, source != .boolean, target != .boolean {
            return value.converted(to: type)
        }
        guard value.type != .null, value.type.isCastable(to: type.boxed) else {
            throw scope.error("Cannot cast from \(value.type) to \(type)")
        }
        return value.checked(as: type.boxed).converted(to: type)
    }

    // MARK: Operators

    private func unary(_ symbol: String, _ value: Operand, as operation: Operator, by constant: Value) throws -> Operand
    {
        guard let type = value.type.unboxed, operation.operandType(type, .int) != nil else {
            throw scope.error("The operator \(symbol) is undefined for the argument type(s) \(value.type)")
        }
        return try binary(operation, value, .constant(constant, .int))
    }

    func binary(_ operation: Operator, _ left: Operand, _ right: Operand) throws -> Operand {
        let types: [JavaType] = [left.type, right.type]
        if operation == .add, types.contains(.string), !types.contains(.void) { return try concatenation(left, right) }
        if operation.family == .equality,
            left.type.unboxed == nil || right.type.unboxed == nil || types.allSatisfy({ $0.isReference })
        {
            return try identity(operation, left, right)
        }
        guard let leftType = left.type.unboxed, let rightType = right.type.unboxed,
            let type = operation.operandType(leftType, rightType)
        else { throw undefined(operation, left, right) }
        let result: Primitive = operation.family == .order || operation.family == .equality ? .boolean : type
        let (first, second): (Operand, Operand) = (
            left.converted(to: .primitive(type)), right.converted(to: .primitive(type))
        )
        // A division by zero is not a constant: it throws when it runs.
        if let one = first.constant, let other = second.constant, let value = try? operation.apply(one, other, as: type)
        {
            return .constant(value, result)
        }
        let (runFirst, runSecond): (Code, Code) = (first.run, second.run)
        if operation == .remainder, type.isFloatingPoint {
            return Operand(.primitive(result)) { machine in
                let (dividend, divisor): (Value, Value) = (try runFirst(machine), try runSecond(machine))
                // A floating-point remainder takes one iteration per bit of the quotient.
                try machine.spend(
                    max(0, Int(dividend.double.exponentBitPattern) - Int(divisor.double.exponentBitPattern)) / 2)
                return try operation.apply(dividend, divisor, as: type)
            }
        }
        return Operand(.primitive(result)) { try operation.apply(runFirst($0), runSecond($0), as: type) }
    }

    private func undefined(_ operation: Operator, _ left: Operand, _ right: Operand) -> JavaCompileError {
        scope.error(
            "The operator \(operation.rawValue) is undefined for the argument type(s) \(left.type), \(right.type)")
    }

    private func identity(_ operation: Operator, _ left: Operand, _ right: Operand) throws -> Operand {
        guard left.type.isCastable(to: right.type) else { throw undefined(operation, left, right) }
        let isEqualityTest: Bool = operation == .equal
        if let first = left.text, let second = right.text {
            return .constant(((first == second) == isEqualityTest).value, .boolean)
        }
        if right.type == .null {
            return Operand(.boolean) { try ((left.run($0) == right.run($0)) == isEqualityTest).value }
        }
        return Operand(.boolean) { try ($0.areIdentical(left.run($0), right.run($0)) == isEqualityTest).value }
    }

    private func concatenation(_ left: Operand, _ right: Operand) throws -> Operand {
        let terms: [Operand] = (left.terms.isEmpty ? [left] : left.terms) + [right]
        let join: @Sendable (Machine) throws -> Text = { machine in
            var text: Text = []
            text.reserveCapacity(16)
            for term in terms {
                try machine.append(term.text ?? machine.describe(term.run(machine), as: term.type.primitive), to: &text)
            }
            return text
        }
        if left.isConstant, right.isConstant { return try scope.string(join(scope.machine)) }
        return Operand(.string, terms: terms) { try $0.string(join($0)) }
    }

    // MARK: Assignments

    /// `=`, a compound assignment, or with only one operand `++` and `--`.
    private func assignment(_ expression: Expression, _ operation: Operator?, isPostfix: Bool) throws -> Operand {
        var target: Expression = expression.operands[0]
        while case .parentheses = target.kind { target = target.operands[0] }
        if case .index = target.kind {
            return try elementAssignment(
                expression, operation, compile(all: target.operands[...]), isPostfix: isPostfix)
        }
        guard case .name(let name) = target.kind else {
            throw scope.error("The left-hand side of an assignment must be a variable")
        }
        guard let variable = scope.variable(name) else { throw scope.error("\(name) cannot be resolved to a variable") }
        scope.charge(variable.type.comparisonStepCount)
        let slot: Int = variable.slot
        let value: Code = try newValue(
            expression, operation, old: operation == nil ? .slot(slot, variable.type) : read(name)
        ).run
        try scope.assign(variable)
        return Operand(variable.type) { machine in
            let (old, new): (Value, Value) = (machine.slots[slot], try value(machine))
            machine.slots[slot] = new
            return isPostfix ? old : new
        }
    }

    private func elementAssignment(
        _ expression: Expression, _ operation: Operator?, _ arrayAndIndex: [Operand], isPostfix: Bool
    ) throws -> Operand {
        let type: JavaType = try element(of: arrayAndIndex[0], at: arrayAndIndex[1]).type
        let (array, index, old): (Operand, Operand, Int) = (
            arrayAndIndex[0], arrayAndIndex[1].converted(to: .int), scope.newSlot()
        )
        let value: Operand = try newValue(expression, operation, old: .slot(old, type))
        return Operand(type) { machine in
            let (reference, index): (Value, Int) = (try array.run(machine), try index.run(machine))
            if case .some = operation { machine.slots[old] = try machine.array(reference).element(index) }
            let new: Value = try value.run(machine)
            try machine.array(reference).store(new, at: index, on: machine)
            return isPostfix ? machine.slots[old] : new
        }
    }

    private func newValue(_ expression: Expression, _ operation: Operator?, old: Operand) throws -> Operand {
        guard let operation else { return try assignable(compile(expression.operands[1]), to: old.type) }
        if expression.operands.count == 2 {
            return try cast(binary(operation, old, compile(expression.operands[1])), to: old.type)
        }
        let sum: Operand = try unary(operation.rawValue + operation.rawValue, old, as: operation, by: 1)
        return sum.converted(to: .primitive(old.type.unboxed ?? .int)).converted(to: old.type)
    }
}
