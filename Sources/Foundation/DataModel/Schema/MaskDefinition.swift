/// A column mask (`MASKED WITH`), shown instead of the value to roles that may not see it.
///
/// The mask is a function of the column value and constants. It does not change stored values.
public struct MaskDefinition: Hashable, Sendable {
    /// The masking functions. The raw value is the CQL name.
    public enum Function: String, Hashable, Sendable, CaseIterable {
        case null = "mask_null"
        case standard = "mask_default"
        case replace = "mask_replace"
        case inner = "mask_inner"
        case outer = "mask_outer"
        case hash = "mask_hash"
        /// A user-defined function of the table's keyspace.
        case userDefined = "user_defined"
    }

    public var function: Function
    /// The arguments after the column value. A nil element is a CQL null.
    public var arguments: [[UInt8]?]
    /// Set if and only if `function` is `.userDefined`.
    package var userFunction: FunctionSignature?

    package init(calling signature: FunctionSignature, arguments: [[UInt8]?]) {
        self.init(.userDefined, arguments: arguments)
        self.userFunction = signature
    }

    public init(_ function: Function, arguments: [[UInt8]?] = []) {
        self.function = function
        self.arguments = arguments
    }

    /// Returns the argument types for a column of the given type.
    public func argumentTypes(for type: CQLType) -> [CQLType] {
        let types: [CQLType] =
            switch function {
            case .null, .standard: []
            case .replace: [type]
            case .inner, .outer: [.int, .int, .text]
            case .hash: [.text]
            case .userDefined: Array(userFunction?.argumentTypes.dropFirst() ?? [])
            }
        return Array(types.prefix(arguments.count))
    }

    var hasValidArgumentCount: Bool {
        switch function {
        case .null, .standard: arguments.isEmpty
        case .replace: arguments.count == 1
        case .inner, .outer: 2...3 ~= arguments.count
        case .hash: arguments.count <= 1
        case .userDefined: userFunction?.argumentTypes.count == arguments.count + 1
        }
    }
}
