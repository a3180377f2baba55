package import CQL
package import DataModel

/// A scalar function: native, user-defined, or synthesized for an expression such as `m[k]`.
package struct ScalarFunction: Sendable {
    package typealias Body = @Sendable ([[UInt8]?], borrowing Bindings) throws(CQLError) -> [UInt8]?

    /// The qualified name, as used in error messages and result columns.
    package let name: String
    package let argumentTypes: [CQLType]
    package let returnType: CQLType
    /// Whether the function only copies parts of its arguments, which `WorkMeter` counts as less than a conversion.
    let isAccessor: Bool
    /// Whether the result depends only on the elements of its first argument whose keys lie between its second argument
    /// and its last.
    let selectsElements: Bool
    /// The function without metering.
    let body: Body
    /// The user-defined function that it calls.
    package private(set) var user: UserFunction?

    package init(
        _ name: String, _ argumentTypes: [CQLType], returns returnType: CQLType, isAccessor: Bool = false,
        selectsElements: Bool = false, body: @escaping Body
    ) {
        self.name = name
        self.argumentTypes = argumentTypes
        self.returnType = returnType
        self.isAccessor = isAccessor
        self.selectsElements = selectsElements
        self.body = body
    }

    /// - Parameter argumentTypes: nil to use the function's declared types.
    init(_ user: UserFunction, argumentTypes: [CQLType]? = nil, body: @escaping Body) {
        self.init(
            user.name, argumentTypes ?? user.definition.signature.argumentTypes, returns: user.definition.returnType,
            body: body)
        self.user = user
    }

    /// The name without its keyspace.
    package var shortName: String { name.split(separator: ".").last.map(String.init) ?? name }

    /// Calls the function. Nil represents null.
    package func call(_ arguments: [[UInt8]?], _ bindings: borrowing Bindings) throws(CQLError) -> [UInt8]? {
        try bindings.meter.add(call: self, arguments)
        let result: [UInt8]? = try body(arguments, bindings)
        try bindings.meter.add((result?.count ?? 0) * (isAccessor ? 1 : WorkMeter.unitsPerByte))
        return result
    }
}
