import CQL
import DataModel
import JavaInterpreter
import Primitives

/// The state of a user-defined aggregate over one group.
final class UserAggregateState: AggregateState {
    let memory: AggregateMemory
    private let stateFunction: UserFunction
    private let finalFunction: UserFunction?
    private let aggregation: JavaAggregation
    private let bindings: Bindings

    private init(
        _ stateFunction: UserFunction, _ finalFunction: UserFunction?, _ aggregation: JavaAggregation,
        _ bindings: Bindings, _ memory: AggregateMemory
    ) {
        self.memory = memory
        self.stateFunction = stateFunction
        self.finalFunction = finalFunction
        self.aggregation = aggregation
        self.bindings = bindings
    }

    static func function(of aggregate: UserFunction, _ memory: AggregateMemory, _ meter: WorkMeter) throws(CQLError)
        -> AggregateFunction
    {
        guard let definition = aggregate.definition.aggregate, let stateFunction = aggregate.dependencies.first,
            aggregate.dependencies.count == aggregate.definition.dependencies.count
        else { throw .invalid(message: "A function of the aggregate \(aggregate.name) doesn't exist") }
        let program: JavaFunction = try stateFunction.program(meter)
        return AggregateFunction(
            aggregate.name, returns: aggregate.definition.returnType,
            forRequest: { bindings in
                UserAggregateState(
                    stateFunction, aggregate.dependencies.dropFirst().first,
                    JavaAggregation(stateFunction: program, initialState: definition.initialState),
                    bindings, memory)
            })
    }

    var heldByteCount: Int { aggregation.heldByteCount }

    /// - Parameter value: a tuple of the row's arguments, so that null arguments are passed too.
    func add(_ value: [UInt8]?) throws(CQLError) {
        let tuple: [UInt8] = value ?? []
        var arguments: [[UInt8]?] = []
        do {
            var reader: TupleReader = TupleReader(tuple.span.bytes)
            while !reader.isAtEnd {
                if let field = try reader.next() {
                    arguments.append([UInt8](copying: field))
                } else {
                    arguments.append(nil)
                }
            }
        } catch { throw stateFunction.failure("Malformed arguments: \(error)") }
        try bindings.meter.add(tuple.count * WorkMeter.unitsPerByte)
        try stateFunction.metered(bindings) { _, context, stepCount throws(JavaFailure) in
            try aggregation.add(arguments, context: context, stepCount: &stepCount)
        }
    }

    func result() throws(CQLError) -> [UInt8]? {
        let value: [UInt8]?
        if let finalFunction {
            value = try finalFunction.metered(bindings) { program, context, stepCount throws(JavaFailure) in
                try aggregation.finish(with: program, context: context, stepCount: &stepCount)
            }
        } else {
            do throws(JavaFailure) { value = try aggregation.state() } catch {
                throw stateFunction.failure(error.description)
            }
        }
        try bindings.meter.add((value?.count ?? 0) * WorkMeter.unitsPerByte)
        return value
    }
}
