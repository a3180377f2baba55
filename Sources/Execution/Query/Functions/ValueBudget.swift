import CQL

/// Bounds the total size of values held at once, because a statement may name a large column thousands of times.
struct ValueBudget {
    private static let argumentByteLimit: Int = 64 << 20
    /// What the enclosing calls hold.
    private var outerByteCount: Int = 0
    private var byteCount: Int = 0
    private var stateByteCount: Int = 0

    /// The budget for the arguments of a call, while this one's values are held.
    var nested: ValueBudget {
        var inner = ValueBudget()
        inner.outerByteCount = outerByteCount + byteCount
        return inner
    }

    /// Counts an argument of one call. The call's result needs memory too, so the arguments get half of a result's limit.
    ///
    /// - Parameter memory: nil unless the call is a selector.
    mutating func add(
        _ value: [UInt8]?, of function: ScalarFunction, in memory: @autoclosure () -> ResultMemory? = nil
    ) throws(CQLError) {
        byteCount += value?.count ?? 0
        guard outerByteCount + byteCount > ResultMemory.unclaimedByteCount else { return }
        let limit: Int = min(ValueBudget.argumentByteLimit, (memory()?.byteLimit ?? .max) / 2)
        guard byteCount <= limit else {
            throw .invalid(
                message: "The arguments of \(function.name) are larger than \(limit) bytes"
                    + (limit < ValueBudget.argumentByteLimit ? "; select less, or raise memory_budget" : ""))
        }
        try memory()?.claim(valueByteCount: outerByteCount + byteCount)
    }

    /// Counts the memory of one of a group's user-defined aggregates.
    mutating func add(stateByteCount added: Int) throws(CQLError) {
        stateByteCount += added
        guard byteCount + stateByteCount > ResultMemory.maximumByteCount else { return }
        throw .invalid(
            message: "The aggregates of the statement need more than \(ResultMemory.maximumByteCount) bytes of memory; "
                + "select fewer aggregates or rows")
    }

    /// Counts a value that is kept for one row of a result.
    mutating func keep(_ value: [UInt8]?, _ bindings: borrowing Bindings) throws(CQLError) -> [UInt8]? {
        byteCount += value?.count ?? 0
        guard byteCount > ResultMemory.unclaimedByteCount else { return value }
        // The hot path has no account, and leaves such a row to the general path.
        guard let memory = bindings.resultMemory else {
            throw ResultMemory.tooLarge(limit: ResultMemory.unclaimedByteCount)
        }
        try memory.claim(valueByteCount: byteCount)
        return value
    }
}
