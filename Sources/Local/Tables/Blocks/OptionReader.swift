/// Parses and validates the `compaction` or `compression` map of a table.
///
/// It records the first problem, with Cassandra's message, and continues. A statement is rejected with that problem. A
/// stored table, whose options another release may have accepted, uses the default for each invalid value.
package struct OptionReader {
    package private(set) var unread: [String: String]
    package private(set) var problem: String?

    package init(_ options: [String: String]) {
        unread = options
    }

    package mutating func reject(_ reason: String) {
        if problem == nil { problem = reason }
    }

    /// Returns the condition, and records the reason if it is false.
    @discardableResult
    package mutating func require(_ condition: Bool, _ reason: @autoclosure () -> String) -> Bool {
        if !condition { reject(reason()) }
        return condition
    }

    package mutating func text(_ name: String) -> String? { unread.removeValue(forKey: name) }

    /// The parsed value; nil if the option is absent or invalid.
    package mutating func value<Value>(_ name: String, _ parse: (String) -> Value?, invalid: (String) -> String)
        -> Value?
    {
        guard let written = text(name) else { return nil }
        let parsed: Value? = parse(written)
        require(parsed != nil, invalid(written))
        return parsed
    }

    package mutating func integer<Value: FixedWidthInteger>(_ name: String, as type: Value.Type) -> Int? {
        value(name, { Value($0) }, invalid: { "\($0) is not a parsable int (base10) for \(name)" }).map { Int($0) }
    }

    package mutating func boolean(_ name: String, invalid: (String) -> String) -> Bool? {
        value(name, { Bool($0.lowercased()) }, invalid: invalid)
    }
}
