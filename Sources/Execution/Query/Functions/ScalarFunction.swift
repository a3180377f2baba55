package import CQL
package import DataModel

/// A function of values that gives one value: built in, or made up for a place in a statement such as `m[k]`.
package struct ScalarFunction: Sendable {
    package typealias Body = @Sendable ([[UInt8]?], borrowing Bindings) throws(CQLError) -> [UInt8]?

    /// With its keyspace, as error texts and result columns show it.
    package let name: String
    package let argumentTypes: [CQLType]
    package let returnType: CQLType
    /// What `WorkMeter` counts for a byte of an argument or of the result.
    let unitsPerByte: Int
    /// The function without metering.
    let body: Body

    package init(
        _ name: String, _ argumentTypes: [CQLType], returns returnType: CQLType, unitsPerByte: Int = 16,
        body: @escaping Body
    ) {
        self.name = name
        self.argumentTypes = argumentTypes
        self.returnType = returnType
        self.unitsPerByte = unitsPerByte
        self.body = body
    }

    /// The name without its keyspace.
    package var shortName: String { name.split(separator: ".").last.map(String.init) ?? name }

    /// Calls the function; nil is null.
    package func call(_ arguments: [[UInt8]?], _ bindings: borrowing Bindings) throws(CQLError) -> [UInt8]? {
        try bindings.work.add(call: self, arguments)
        let result: [UInt8]? = try body(arguments, bindings)
        try bindings.work.add((result?.count ?? 0) * unitsPerByte)
        return result
    }
}
