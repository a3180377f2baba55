/// The client-side model of monotonic registers: each has one writer, and every value is larger than the last.
///
/// A register may hold only the last acknowledged value, or a later one that got no response. This is a pure value, and
/// `Register` is all that a checker needs for a single row.
package struct RegisterHistory: Sendable {
    private struct Register {
        var lastStarted: Int64 = 0
        var acknowledged: Int64 = 0
    }

    private var registers: [Int32: Register] = [:]
    package private(set) var acknowledgedCount = 0

    package init() {}

    /// Returns the next value to write. The register may hold it from now on.
    package mutating func begin(_ key: Int32) -> Int64 {
        registers[key, default: Register()].lastStarted += 1
        return registers[key]?.lastStarted ?? 0
    }

    /// Records that `value` was acknowledged. No smaller value may be read from now on.
    package mutating func acknowledge(_ key: Int32, _ value: Int64) {
        let known: Int64 = registers[key]?.acknowledged ?? 0
        registers[key, default: Register()].acknowledged = max(known, value)
        acknowledgedCount += 1
    }

    /// The smallest value that may be read from now on.
    package func floor(_ key: Int32) -> Int64 { registers[key]?.acknowledged ?? 0 }

    /// Checks a value that was read, where nil means no row. Returns a description of the violation, or nil.
    ///
    /// - Parameter floor: the value of `floor` when the read started.
    package func fault(_ key: Int32, found: Int64?, floor: Int64) -> String? {
        let value: Int64 = found ?? 0
        let lastStarted: Int64 = registers[key]?.lastStarted ?? 0
        if value < floor { return "register \(key) holds \(value), and \(floor) was acknowledged" }
        if value > lastStarted { return "register \(key) holds \(value), which nobody wrote" }
        return nil
    }

    /// The keys that were written, ascending.
    package var keys: [Int32] { registers.keys.sorted() }
}
