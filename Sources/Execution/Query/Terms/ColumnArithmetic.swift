import CQL
import DataModel

/// `c = c - a + b` on a number, text, timestamp or date, in a conditional write or a transaction.
struct ColumnArithmetic {
    /// Takes the stored value and then the operands, which it applies from left to right. A null makes the result null.
    let function: ScalarFunction
    let operands: [Expression]

    /// Returns nil if the column's type does not have the operators.
    init?(_ column: CompiledColumn, sign: ArithmeticOperator, value: Term, binder: inout TermBinder) throws(CQLError) {
        let summands: [Term.Summand] = value.summands(after: sign)
        var steps: [ScalarFunction] = []
        var operands: [Expression] = []
        for (index, summand) in summands.enumerated() {
            guard var step = Arithmetic.function(summand.sign, preserving: column.type) else { return nil }
            let name: String =
                summands.count == 1 ? column.name : "arg\(min(index, 1))(\(summands[max(index, 1)].sign.functionName))"
            var type: CQLType = step.argumentTypes[1]
            // A hinted marker has the type of its hint, except as the only operand of a conditional write.
            if case .hint = summand.term.withoutParentheses, !binder.isConditional || summands.count > 1,
                let hinted = try binder.type(of: summand.term), hinted.isNumber == type.isNumber,
                ScalarFunctions.isAssignable(hinted, to: type)
            {
                type = hinted
            }
            let operand: TermBinder.Operand = try binder.bindSummand(summand.term, to: type, named: name)
            if column.type.isNumber {
                step = Arithmetic.numeric(summand.sign, column.type, operand.valueType, returning: column.type)
            }
            steps.append(step)
            operands.append(operand.expression)
        }
        self.operands = operands
        self.function = ScalarFunction(
            sign.functionName, [column.type] + steps.map { $0.argumentTypes[1] }, returns: column.type
        ) { [steps] (arguments: [[UInt8]?], bindings: borrowing Bindings) throws(CQLError) -> [UInt8]? in
            // The caller has metered the first step.
            var result: [UInt8]? = try steps[0].body([arguments[0], arguments[1]], bindings)
            for index in 1..<steps.count { result = try steps[index].call([result, arguments[index + 1]], bindings) }
            return result
        }
    }
}
