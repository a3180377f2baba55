import CQL

/// Bounds the total size of values held at once, because a statement may name a large column thousands of times.
struct ValueBudget {
    private static let argumentByteLimit: Int = 64 << 20
    private var byteCount: Int = 0

    /// Counts an argument of one call.
    mutating func add(_ value: [UInt8]?, of function: ScalarFunction) throws(CQLError) {
        byteCount += value?.count ?? 0
        guard byteCount > ValueBudget.argumentByteLimit else { return }
        throw .invalid(
            message: "The arguments of \(function.name) are larger than \(ValueBudget.argumentByteLimit) bytes")
    }

    /// Counts the memory of one of a group's user-defined aggregates.
    mutating func add(stateByteCount: Int) throws(CQLError) {
        byteCount += stateByteCount
        guard byteCount > SelectRun.maximumByteCount else { return }
        throw .invalid(
            message: "The aggregates of the statement need more than \(SelectRun.maximumByteCount) bytes of memory; "
                + "select fewer aggregates or rows")
    }

    /// Counts a value that is kept for one row of a result.
    mutating func keep(_ value: [UInt8]?) throws(CQLError) -> [UInt8]? {
        byteCount += value?.count ?? 0
        guard byteCount <= SelectRun.maximumByteCount else { throw SelectRun.tooLarge }
        return value
    }
}
