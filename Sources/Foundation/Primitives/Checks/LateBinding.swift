/// A dependency that cannot be passed to its user's initializer, because it is itself built from that user.
///
/// It is bound exactly once, before its first use. Anything else stops the process.
package struct LateBinding<Value> {
    private var bound: Value?

    package init() {}

    package mutating func bind(_ value: Value, file: StaticString = #fileID, line: UInt = #line) {
        require(bound == nil, "\(Value.self) is bound only once", file: file, line: line)
        bound = value
    }

    package var value: Value {
        guard let bound else {
            invariantViolated("\(Value.self) is bound before its first use", file: #fileID, line: #line)
        }
        return bound
    }
}
