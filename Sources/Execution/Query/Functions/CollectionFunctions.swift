import CQL
import DataModel

/// Functions on entire collections: `map_keys`, `map_values`, `collection_count`, `_min`, `_max`, `_sum` and `_avg`.
enum CollectionFunctions {
    private enum ParameterKind: String {
        case map
        case collection
        case setOrList = "set or list"
        case numbers = "numeric set/list"

        func accepts(_ type: CQLType) -> Bool {
            switch (self, type) {
            case (.map, .map), (.collection, .list), (.collection, .set), (.collection, .map), (.setOrList, .list),
                (.setOrList, .set):
                true
            case (.numbers, .list(let element, _)), (.numbers, .set(let element, _)): Number.types.contains(element)
            default: false
            }
        }

        /// The parameter's name in the function signature.
        var parameter: String {
            switch self {
            case .map, .collection: rawValue
            case .setOrList, .numbers: "numeric_set_or_list"
            }
        }
    }

    private static let parameterKinds: [String: ParameterKind] = [
        "map_keys": .map, "map_values": .map, "collection_count": .collection, "collection_min": .setOrList,
        "collection_max": .setOrList, "collection_sum": .numbers, "collection_avg": .numbers,
    ]

    /// Returns nil if the name is not a collection function.
    static func function(
        _ name: String, _ arguments: [FunctionArgument], _ receiver: CQLType?
    ) throws(CQLError) -> ScalarFunction? {
        guard let expected = parameterKinds[name] else { return nil }
        let signature = "system.\(name)(\(expected.parameter))"
        guard arguments.count == 1, let argument = arguments.first else {
            throw .invalid(message: "Invalid number of arguments for function \(signature)")
        }
        guard let argumentType = argument.inferredType else {
            throw .invalid(
                message:
                    "Cannot infer type of argument \(argument.text) in call to function \(signature): use type casts to "
                    + "disambiguate")
        }
        let type: CQLType = argumentType.frozen
        guard expected.accepts(type) else {
            throw .invalid(
                message: "Function system.\(name) requires a \(expected.rawValue) argument, but found argument "
                    + "\(argument.text) of type \(argumentType.cqlName)")
        }
        switch type {
        case .map(let key, let value, _) where expected == .map: return mapPart(name, type, key, value)
        case .map where name == "collection_count": return count(name, type)
        case .list, .set: return name == "collection_count" ? count(name, type) : try fold(name, type, type.parts[0])
        default: return nil
        }
    }

    private static func mapPart(_ name: String, _ type: CQLType, _ key: CQLType, _ value: CQLType) -> ScalarFunction {
        let isKeys: Bool = name == "map_keys"
        let result: CQLType = isKeys ? .set(key, isMultiCell: false) : .list(value, isMultiCell: false)
        return ScalarFunction("system.\(name)", [type], returns: result) { arguments, _ throws(CQLError) in
            guard let bytes = arguments[0] else { return nil }
            let entries = try ScalarFunction.entries(bytes)
            return CollectionValue.list(isKeys ? entries.map(\.key) : entries.map(\.value))
        }
    }

    private static func count(_ name: String, _ type: CQLType) -> ScalarFunction {
        ScalarFunction("system.\(name)", [type], returns: .int) { arguments, _ throws(CQLError) in
            guard let bytes = arguments[0] else { return nil }
            return bytes.count >= 4 ? Array(bytes[..<4]) : SelectorEvaluation.int(0)
        }
    }

    /// Applies the aggregate of the same name to the elements.
    private static func fold(_ name: String, _ type: CQLType, _ element: CQLType) throws(CQLError) -> ScalarFunction {
        let aggregate = try AggregateFunctions.resolve(
            QualifiedName(name: String(name.dropFirst("collection_".count))), argument: element, displayName: name)
        return ScalarFunction("system.\(name)", [type], returns: aggregate.returnType) {
            arguments, bindings throws(CQLError) in
            guard let bytes = arguments[0] else { return nil }
            let state = aggregate.makeState(bindings)
            for value in try Membership.elements(bytes) { try state.add(value) }
            return try state.result()
        }
    }
}
