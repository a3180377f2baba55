extension ExpressionCompiler {
    func condition(_ expression: Expression) throws -> Branches {
        let result: Branches = try branches(expression)
        scope.position = expression.position
        return Branches(
            operand: try assignable(result.operand, to: .boolean), whenTrue: result.whenTrue,
            whenFalse: result.whenFalse)
    }

    func branches(_ expression: Expression) throws -> Branches {
        let result: Branches
        switch expression.kind {
        case .parentheses: return try branches(expression.operands[0])
        case .and: result = try shortCircuit(condition(expression.operands[0]), expression.operands[1], isAnd: true)
        case .or: result = try shortCircuit(condition(expression.operands[0]), expression.operands[1], isAnd: false)
        case .not: result = try negation(condition(expression.operands[0]))
        case .conditional: result = try conditional(expression.operands)
        default: return outcomes(try compile(expression))
        }
        scope.flow = result.whenTrue.merged(with: result.whenFalse)
        try charge(for: result.operand)
        return result
    }

    func outcomes(_ operand: Operand) -> Branches {
        let knownValue: Value? = operand.type == .boolean ? operand.constant : nil
        return Branches(
            operand: operand, whenTrue: knownValue == 0 ? Flow() : scope.flow,
            whenFalse: knownValue == 1 ? Flow() : scope.flow)
    }

    private func negation(_ inner: Branches) throws -> Branches {
        Branches(
            operand: try binary(.xor, inner.operand, .constant(1, .boolean)), whenTrue: inner.whenFalse,
            whenFalse: inner.whenTrue)
    }

    private func shortCircuit(_ left: Branches, _ rest: Expression, isAnd: Bool) throws -> Branches {
        scope.flow = isAnd ? left.whenTrue : left.whenFalse
        let right: Branches = try condition(rest)
        let shortCircuitValue: Operand = .constant((!isAnd).value, .boolean)
        return Branches(
            operand: choice(
                left.operand, isAnd ? right.operand : shortCircuitValue, isAnd ? shortCircuitValue : right.operand),
            whenTrue: isAnd ? right.whenTrue : right.whenTrue.merged(with: left.whenTrue),
            whenFalse: isAnd ? right.whenFalse.merged(with: left.whenFalse) : right.whenFalse)
    }

    private func conditional(_ operands: [Expression]) throws -> Branches {
        let test: Branches = try condition(operands[0])
        scope.flow = test.whenTrue
        let first: Branches = try branches(operands[1])
        scope.flow = test.whenFalse
        let second: Branches = try branches(operands[2])
        let type: JavaType = try commonType(first.operand, second.operand)
        return Branches(
            operand: choice(test.operand, first.operand.converted(to: type), second.operand.converted(to: type)),
            whenTrue: first.whenTrue.merged(with: second.whenTrue),
            whenFalse: first.whenFalse.merged(with: second.whenFalse))
    }

    private func choice(_ test: Operand, _ first: Operand, _ second: Operand) -> Operand {
        if let knownValue = test.constant, first.isConstant, second.isConstant {
            return knownValue.isTrue ? first : second
        }
        return Operand(first.type) { try test.run($0).isTrue ? first.run($0) : second.run($0) }
    }

    /// The type of `?:` (Java Language Specification, 15.25).
    private func commonType(_ first: Operand, _ second: Operand) throws -> JavaType {
        guard first.type != .void, second.type != .void else { throw scope.error("An operand of ?: cannot be void") }
        if first.type == second.type { return first.type }
        guard let left = first.type.unboxed, let right = second.type.unboxed, (left == .boolean) == (right == .boolean)
        else { return first.type.boxed.joined(with: second.type.boxed) }
        if right == .int, second.fits(left) { return .primitive(left) }
        if left == .int, first.fits(right) { return .primitive(right) }
        return .primitive(left.widens(to: right) ? right : right.widens(to: left) ? left : .int)
    }
}
