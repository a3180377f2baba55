package import CQL
package import DataModel
import JavaInterpreter
import Synchronization

/// A user-defined function or aggregate as plans see it. All shards share it, and its body is compiled on first use.
package final class UserFunction: Sendable {
    /// The `WorkMeter` units of one step of the interpreter.
    private static let unitsPerStep: Int = 10

    package static let disabled: CQLError = .invalid(
        message: "User-defined functions are disabled on this node; set user_defined_functions_enabled to true")

    package let keyspace: String
    package let definition: FunctionDefinition
    /// An aggregate's state function, then its final function if it has one.
    let dependencies: [UserFunction]
    let resource: AccessResource
    /// A body can name any type of its keyspace.
    let userTypes: [String: UserDefinedType]
    private let isEnabled: Bool
    private let compiled: AtomicLazyReference<JavaFunction> = AtomicLazyReference()

    package init(
        _ definition: FunctionDefinition, in keyspace: KeyspaceDefinition, dependencies: [UserFunction] = [],
        isEnabled: Bool
    ) {
        self.keyspace = keyspace.name
        self.definition = definition
        self.dependencies = dependencies
        self.resource = definition.signature.resource(in: keyspace.name)
        self.userTypes = keyspace.types
        self.isEnabled = isEnabled
    }

    /// The qualified name.
    var name: String { "\(keyspace).\(definition.signature.name)" }

    /// Whether the same arguments may give another result. True until the body is compiled.
    var isVolatile: Bool { compiled.load().map { $0.readsClock || $0.usesRandomness } ?? true }

    /// For overload resolution and selectors. Sets and maps in its results are in the order of their Java collections.
    var callable: ScalarFunction {
        ScalarFunction(self) { [self] arguments, bindings throws(CQLError) in try call(arguments, bindings) }
    }

    /// For results that are stored or compared, whose sets and maps must be sorted.
    var normalizing: ScalarFunction {
        let validator: ValueValidator = ValueValidator(definition.returnType)
        return ScalarFunction(self) { [self] arguments, bindings throws(CQLError) in
            guard let result = try call(arguments, bindings) else { return nil }
            try bindings.meter.add(result, as: definition.returnType)
            do throws(InvalidValue) { return try validator.normal(result) } catch { throw failure(error.description) }
        }
    }

    /// Rejects a new function whose body does not compile within the step limit.
    package func checkBody() throws(CQLError) { _ = try compile(stepLimit: JavaLimits.compilationStepCount) }

    /// The compiled body. The first use is charged for compiling it; if that exceeds the meter, a retry finds it compiled.
    func program(_ meter: WorkMeter) throws(CQLError) -> JavaFunction {
        if let program = compiled.load() { return program }
        // A stored function stays callable, whichever release accepted it.
        let program: JavaFunction = try compile(stepLimit: .max)
        try meter.add(min(program.compilationStepCount, JavaLimits.compilationStepCount) * UserFunction.unitsPerStep)
        return program
    }

    /// - Throws: if functions are disabled, or the body does not compile.
    private func compile(stepLimit: Int) throws(CQLError) -> JavaFunction {
        guard isEnabled else { throw UserFunction.disabled }
        guard let scalar = definition.scalar else { throw .invalid(message: "\(name) isn't a scalar function") }
        guard scalar.language == "java" else {
            throw .invalid(
                message: "Currently only Java UDFs are available in Cassandra. For more information - "
                    + "CASSANDRA-18252 and CASSANDRA-17281")
        }
        do throws(JavaCompileError) {
            return compiled.storeIfNil(
                try JavaFunction(
                    body: scalar.body, parameterNames: scalar.argumentNames,
                    parameterTypes: definition.signature.argumentTypes, returnType: definition.returnType,
                    calledOnNullInput: scalar.isCalledOnNullInput, keyspace: keyspace,
                    userTypes: userTypes.values.sorted { $0.name < $1.name }, stepLimit: stepLimit))
        } catch { throw .invalid(message: error.description) }
    }

    /// Runs the interpreter and charges its steps to the request, even on failure. Reads use the count to yield.
    func metered<Value>(
        _ bindings: borrowing Bindings, _ run: (JavaFunction, JavaCallContext, inout Int) throws(JavaFailure) -> Value
    ) throws(CQLError) -> Value {
        let program: JavaFunction = try program(bindings.meter)
        let context: JavaCallContext = JavaCallContext(
            nowMilliseconds: bindings.nowMicroseconds / 1_000,
            randomSeed: program.usesRandomness ? try randomSeed(bindings) : 0)
        var stepCount: Int = 0
        let outcome: Result<Value, CQLError>
        do throws(JavaFailure) {
            outcome = .success(try run(program, context, &stepCount))
        } catch { outcome = .failure(failure(error.description)) }
        try bindings.meter.add(stepCount * UserFunction.unitsPerStep)
        return try outcome.get()
    }

    func failure(_ message: String) -> CQLError {
        .functionFailure(
            message: message, keyspace: keyspace, function: definition.signature.name,
            argumentTypes: definition.signature.typeNames)
    }

    private func randomSeed(_ bindings: borrowing Bindings) throws(CQLError) -> UInt128 {
        guard let source = bindings.timeUUIDs else { throw failure("Random numbers are not available in a constant") }
        return source.randomSeed()
    }

    private func call(_ arguments: [[UInt8]?], _ bindings: borrowing Bindings) throws(CQLError) -> [UInt8]? {
        try metered(bindings) { program, context, stepCount throws(JavaFailure) in
            try program.call(arguments, context: context, stepCount: &stepCount)
        }
    }
}
