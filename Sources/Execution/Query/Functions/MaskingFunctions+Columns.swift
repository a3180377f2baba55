package import CQL
package import DataModel

/// Column masks, as functions of the column's value.
extension MaskingFunctions {
    /// Returns a mask as a function of one argument, the column's value.
    package static func function(of mask: MaskDefinition, for type: CQLType) throws(CQLError) -> ScalarFunction {
        let types: [CQLType] = [type] + mask.argumentTypes(for: type)
        let name: String = mask.function.rawValue
        let arguments: [FunctionArgument] = types.map { FunctionArgument(text: $0.cqlName, type: $0) }
        guard let function = try function(name, arguments, type) else {
            throw .invalid(message: "There is no function \(name)")
        }
        let constants: [[UInt8]?] = mask.arguments
        return ScalarFunction(function.name, [type.frozen], returns: type.frozen) { values, bindings throws(CQLError) in
            try function.body(values + constants, bindings)
        }
    }

    /// Like `function(of:for:)`, for a mask that is already in the schema.
    ///
    /// - Parameter user: the user-defined function that the mask names.
    static func storedMask(_ mask: MaskDefinition, for type: CQLType, _ user: UserFunction?) -> ScalarFunction {
        if let user { return calling(user, mask.arguments, for: type) }
        // The mask was validated before it entered the schema. If it fails anyway, return null rather than the value.
        return (try? function(of: mask, for: type))
            ?? ScalarFunction("system.mask_null", [type.frozen], returns: type.frozen) { _, _ throws(CQLError) in nil }
    }

    /// Combines two masks, so that a weak declared mask cannot replace that of a copied key.
    static func applying(_ declared: ScalarFunction, after implicit: ScalarFunction?) -> ScalarFunction {
        guard let implicit else { return declared }
        let body: ScalarFunction.Body = { values, bindings throws(CQLError) in
            try declared.call([implicit.call(values, bindings)], bindings)
        }
        if let user = declared.user { return ScalarFunction(user, argumentTypes: declared.argumentTypes, body: body) }
        return ScalarFunction(declared.name, declared.argumentTypes, returns: declared.returnType, body: body)
    }

    private static func calling(_ user: UserFunction, _ constants: [[UInt8]?], for type: CQLType) -> ScalarFunction {
        let function: ScalarFunction = user.normalizing
        return ScalarFunction(user, argumentTypes: [type.frozen]) { values, bindings throws(CQLError) in
            do throws(CQLError) { return try function.body(values + constants, bindings) } catch {
                guard case .functionFailure = error else { throw error }
                // The message of an exception can quote the masked value.
                throw user.failure(
                    "The masking function \(user.name) failed. A role with UNMASK can call it on the column to see why."
                )
            }
        }
    }
}

extension CompiledColumn {
    /// Applies the column's mask, if it has one.
    func masked(_ value: [UInt8]?, _ bindings: Bindings) throws(CQLError) -> [UInt8]? {
        guard let mask else { return value }
        return try mask.call([value], bindings)
    }
}
