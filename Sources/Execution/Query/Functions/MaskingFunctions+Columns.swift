import CQL
import DataModel

/// Masks of columns, as functions of their values.
extension MaskingFunctions {
    /// What a mask makes of a column's values: a function of one argument.
    static func function(of mask: MaskDefinition, for type: CQLType) throws(CQLError) -> ScalarFunction {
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

    /// As `function(of:for:)`, for a mask that is in the schema.
    static func established(_ mask: MaskDefinition, for type: CQLType) -> ScalarFunction {
        // It was tried before it came into the schema. Should it fail nevertheless, nothing is shown rather than values.
        (try? function(of: mask, for: type))
            ?? ScalarFunction("system.mask_null", [type.frozen], returns: type.frozen) { _, _ throws(CQLError) in nil }
    }
}

extension CompiledColumn {
    /// A value as those see it who see masks.
    func masked(_ value: [UInt8]?) throws(CQLError) -> [UInt8]? {
        guard let mask else { return value }
        return try mask.call([value], Bindings(values: [], nowMicroseconds: 0, timeUUIDs: nil))
    }
}
