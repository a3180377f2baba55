import DataModel

/// A term's value is sorted. Its calls see the sets and maps of user-defined functions unsorted, as in a selector.
extension Expression {
    static func calling(_ function: ScalarFunction, _ arguments: [Expression]) -> Expression {
        guard !function.needsSortedArguments, arguments.contains(where: \.mayHoldJavaCollection) else {
            return .call(function, arguments)
        }
        let result: Expression = .call(function, arguments.map(\.inJavaOrder))
        if function.user != nil || function.returnType.parts.isEmpty { return result }
        // A native function can copy an unsorted set or map into its result.
        return .call(ScalarFunction.sorting(function.returnType), [result])
    }

    private var mayHoldJavaCollection: Bool {
        switch self {
        case .call(let function, _): function.isSorting || (function.user != nil && !function.returnType.parts.isEmpty)
        case .list(let parts, _), .tuple(let parts), .vector(let parts, _):
            parts.contains(where: \.mayHoldJavaCollection)
        case .map(let entries, _, _): entries.contains { $0.value.mayHoldJavaCollection }
        case .constant, .marker, .set, .documentField: false
        }
    }

    /// The elements of a set literal and the keys of a map literal are compared, so they stay sorted.
    private var inJavaOrder: Expression {
        switch self {
        case .call(let function, let arguments):
            guard mayHoldJavaCollection else { return self }
            if let user = function.user { return .call(user.callable, arguments) }
            return arguments[0]
        case .list(let parts, let column): return .list(parts.map(\.inJavaOrder), column: column)
        case .tuple(let parts): return .tuple(parts.map(\.inJavaOrder))
        case .vector(let parts, let element): return .vector(parts.map(\.inJavaOrder), element: element)
        case .map(let entries, let key, let column):
            return .map(entries.map { (key: $0.key, value: $0.value.inJavaOrder) }, key: key, column: column)
        case .constant, .marker, .set, .documentField: return self
        }
    }
}
