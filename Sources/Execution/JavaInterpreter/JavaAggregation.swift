import Synchronization

/// The state of a user-defined aggregate over one group.
///
/// The state stays on the Java heap between rows, as in Cassandra, so that the cost of a row does not grow with it. The
/// step limit applies to each row; the memory limit includes the state.
package final class JavaAggregation: Sendable {
    private struct Progress {
        /// Nil before the first row.
        var machine: Machine?
        /// Nil for null.
        var state: Value?
        var hasRun: Bool = false
    }

    private let function: JavaFunction
    private let initialState: [UInt8]?
    private let progress: Mutex<Progress>

    package init(stateFunction: JavaFunction, initialState: [UInt8]?) {
        self.function = stateFunction
        self.initialState = initialState
        self.progress = Mutex(Progress())
    }

    /// The memory held between rows.
    package var heldByteCount: Int { progress.withLock { $0.machine?.heldByteCount ?? 0 } }

    /// Calls the state function with the state and `arguments`, unless a null prevents the call.
    package func add(_ arguments: [[UInt8]?], context: JavaCallContext) throws(JavaFailure) {
        var stepCount: Int = 0
        try add(arguments, context: context, stepCount: &stepCount)
    }

    /// Also sets `stepCount` to the steps that the call took.
    package func add(_ arguments: [[UInt8]?], context: JavaCallContext, stepCount: inout Int) throws(JavaFailure) {
        try progress.withLock { progress throws(JavaFailure) in
            let machine: Machine =
                progress.machine
                ?? Machine(slotCount: function.slotCount, context: context, signature: function.signature)
            progress.machine = machine
            defer { stepCount = machine.stepCount }
            do {
                guard let codec = function.signature.parameters.first,
                    codec.javaType == function.signature.result.javaType
                else { throw Raised(.illegalArgument, "a state function returns the type of its first parameter") }
                machine.restart(context)
                if !progress.hasRun { progress.state = try codec.argument(initialState, on: machine) }
                progress.hasRun = true
                guard progress.state != nil || function.signature.calledOnNullInput else { return }
                machine.slots[0] = progress.state ?? .null
                try machine.collectIfDue()
                guard try function.run(arguments, from: 1, on: machine) else { return }
                progress.state = codec.javaType.isReference && machine.result == .null ? nil : machine.result
            } catch {
                throw machine.failure(error)
            }
        }
    }

    /// Calls the final function and releases the state.
    ///
    /// The function receives the state object itself, since a serialized collection loses its class and cannot contain
    /// null.
    package func finish(with finalFunction: JavaFunction, context: JavaCallContext, stepCount: inout Int)
        throws(JavaFailure) -> [UInt8]?
    {
        defer { progress.withLock { $0 = Progress() } }
        // One function may use a boxed type where the other uses the primitive.
        guard function.signature.result.primitive == nil, progress.withLock({ $0.state != nil }) else {
            return try finalFunction.call([state()], context: context, stepCount: &stepCount)
        }
        return try progress.withLock { progress throws(JavaFailure) in
            guard let machine = progress.machine, let state = progress.state else { return nil }
            machine.restart(context, for: finalFunction)
            defer { stepCount = machine.stepCount }
            do {
                machine.slots[0] = state
                try machine.collectIfDue()
                _ = try finalFunction.run([], from: 1, on: machine)
                return try finalFunction.signature.encodeResult(machine.result, on: machine)
            } catch {
                throw machine.failure(error)
            }
        }
    }

    /// The serialized state.
    package func state() throws(JavaFailure) -> [UInt8]? {
        try progress.withLock { progress throws(JavaFailure) in
            guard progress.hasRun, let machine = progress.machine else { return initialState }
            guard let state = progress.state else { return nil }
            do {
                machine.restart(machine.context)
                return try function.signature.encodeResult(state, on: machine)
            } catch {
                throw machine.failure(error)
            }
        }
    }
}
