package import DataModel

/// The compiled body of a `LANGUAGE java` function. It is immutable, and a call can access only its arguments and
/// context.
///
///     body ─▶ Lexer ─▶ Parser ─▶ StatementCompiler, ExpressionCompiler ─▶ closures that run on a Machine
package final class JavaFunction: Sendable {
    /// Whether a call needs `JavaCallContext.nowMilliseconds`.
    package let readsClock: Bool
    /// Whether a call needs `JavaCallContext.randomSeed`.
    package let usesRandomness: Bool
    /// The estimated cost of the compilation, in steps.
    package let compilationStepCount: Int
    let signature: FunctionSignature
    let slotCount: Int
    private let body: Action

    /// - Parameters:
    ///   - userTypes: all user-defined types of the keyspace, because a body can name them in strings.
    ///   - stepLimit: the compilation cost above which the body is rejected.
    package init(
        body: String, parameterNames: [String], parameterTypes: [CQLType], returnType: CQLType,
        calledOnNullInput: Bool, keyspace: String, userTypes: [UserDefinedType],
        stepLimit: Int = JavaLimits.compilationStepCount
    ) throws(JavaCompileError) {
        let signature = FunctionSignature(
            parameterNames: parameterNames, parameterTypes: parameterTypes, returnType: returnType,
            calledOnNullInput: calledOnNullInput, keyspace: keyspace, userTypes: userTypes)
        let scope: Scope = Scope(stepLimit: stepLimit)
        // Lexing and parsing take linear time.
        scope.charge(40 * body.utf16.count)
        for codec in signature.parameters + [signature.result] { scope.charge(10 * codec.nodeCount) }
        do {
            for (name, codec) in zip(parameterNames, signature.parameters) {
                guard Lexer.isIdentifier(name) else {
                    throw scope.error("'\(name)' is not a valid Java parameter name")
                }
                _ = try scope.declare(name, type: codec.javaType)
            }
            self.body = try StatementCompiler(scope: scope, returnType: signature.result.javaType)
                .body(Parser(body).body())
            try scope.checkSteps()
        } catch {
            throw error as? JavaCompileError ?? scope.error("\(error)")
        }
        self.signature = signature
        self.compilationStepCount = scope.stepCount
        self.slotCount = scope.slotCount
        self.readsClock = scope.readsClock
        self.usesRandomness = scope.usesRandomness
    }

    /// Runs the body on serialized values. Sets and maps in the result are in the order of the Java collection.
    ///
    /// Hot: runs once per row; `Benchmarks/Functions` measures it.
    package func call(_ arguments: [[UInt8]?], context: JavaCallContext) throws(JavaFailure) -> [UInt8]? {
        var stepCount: Int = 0
        return try call(arguments, context: context, stepCount: &stepCount)
    }

    /// Also sets `stepCount` to the steps that the call took.
    package func call(_ arguments: [[UInt8]?], context: JavaCallContext, stepCount: inout Int) throws(JavaFailure)
        -> [UInt8]?
    {
        let machine = Machine(slotCount: slotCount, context: context, signature: signature)
        defer { stepCount = machine.stepCount }
        do {
            guard try run(arguments, from: 0, on: machine) else { return nil }
            return try signature.encodeResult(machine.result, on: machine)
        } catch {
            throw machine.failure(error)
        }
    }

    /// Decodes the arguments from parameter `first` on and runs the body. Returns false if a null prevents the call.
    func run(_ arguments: [[UInt8]?], from first: Int, on machine: Machine) throws -> Bool {
        guard first + arguments.count == signature.parameters.count else {
            throw Raised(.illegalArgument, "wrong number of arguments")
        }
        for index in arguments.indices {
            let value: Value? = try signature.parameters[first + index].argument(arguments[index], on: machine)
            if value == nil, !signature.calledOnNullInput { return false }
            machine.slots[first + index] = value ?? .null
        }
        _ = try body.run(machine)
        return true
    }
}
