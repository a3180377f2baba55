package import CQL
package import DataModel
import Primitives

/// Resolves native functions by name and arguments.
package enum ScalarFunctions {
    /// Where a function is called, which affects error messages.
    package enum CallSite: Sendable { case selection, term }

    /// - Parameter receiver: the expected result type, or nil if any type is accepted.
    package static func resolve(
        _ name: QualifiedName, _ arguments: [FunctionArgument], receiver: CQLType?, in callSite: CallSite
    ) throws(CQLError) -> ScalarFunction {
        guard let function = try find(name, arguments, receiver: receiver) else {
            throw unknownFunctionError(name, callSite)
        }
        return function
    }

    /// Like `resolve`, but returns nil if no function has the name.
    package static func find(
        _ name: QualifiedName, _ arguments: [FunctionArgument], receiver: CQLType?
    ) throws(CQLError) -> ScalarFunction? {
        guard name.keyspace == nil || name.keyspace == "system" else { return nil }
        let candidates: [ScalarFunction] = try self.candidates(name.name, arguments, receiver)
        return candidates.isEmpty ? nil : try pick(name.name, among: candidates, arguments, receiver)
    }

    /// Like `choose`, with a more precise error if there is only one candidate.
    static func pick(
        _ name: String, among candidates: [ScalarFunction], _ arguments: [FunctionArgument], _ receiver: CQLType?
    ) throws(CQLError) -> ScalarFunction {
        guard candidates.count == 1 else { return try choose(name, among: candidates, arguments, receiver) }
        try check(candidates[0], arguments)
        return candidates[0]
    }

    /// Chooses the overload that matches the arguments.
    static func choose(
        _ name: String, among candidates: [ScalarFunction], _ arguments: [FunctionArgument], _ receiver: CQLType?
    ) throws(CQLError) -> ScalarFunction {
        let (exact, compatible) = matches(candidates, arguments, receiver)
        if let exact { return exact }
        guard let found = compatible.first else {
            throw .invalid(
                message: "Invalid call to function \(name), none of its type signatures match (known type "
                    + "signatures: \(signatures(candidates)))")
        }
        guard compatible.count == 1 else {
            throw .invalid(
                message: "Ambiguous call to function \(name) (can be matched by following signatures: "
                    + "\(signatures(compatible))): use type casts to disambiguate")
        }
        return found
    }

    /// Returns the exact match, or else all compatible candidates.
    static func matches(
        _ candidates: [ScalarFunction], _ arguments: [FunctionArgument], _ receiver: CQLType?
    ) -> (exact: ScalarFunction?, compatible: [ScalarFunction]) {
        var compatible: [ScalarFunction] = []
        for candidate in candidates where candidate.argumentTypes.count == arguments.count {
            if let receiver, !isAssignable(candidate.returnType, to: receiver) { continue }
            let fits = zip(arguments, candidate.argumentTypes).map { $0.fit(to: $1) }
            switch fits.min() ?? .exact {
            case .exact: return (candidate, [])
            case .weak: compatible.append(candidate)
            case .none: break
            }
        }
        return (nil, compatible)
    }

    /// Checks the arguments of a function without overloads, and reports exactly which one does not match.
    static func check(_ function: ScalarFunction, _ arguments: [FunctionArgument]) throws(CQLError) {
        let types: [CQLType] = function.argumentTypes
        guard types.count == arguments.count else {
            throw .invalid(
                message: "Invalid number of arguments in call to function \(function.name): \(types.count) required "
                    + "but \(arguments.count) provided")
        }
        for (index, argument) in arguments.enumerated() where argument.fit(to: types[index]) == .none {
            throw .invalid(
                message: "Type error: \(argument.text) cannot be passed as argument \(index) of function "
                    + "\(function.name) of type \(types[index].cqlName)")
        }
    }

    static func signatures(_ functions: [ScalarFunction]) -> String {
        functions.map { function in
            let types: String = function.argumentTypes.map(\.cqlName).joined(separator: ", ")
            return "\(function.name) : (\(types)) -> \(function.returnType.cqlName)"
        }
        .joined(separator: ", ")
    }

    private static func unknownFunctionError(_ name: QualifiedName, _ callSite: CallSite) -> CQLError {
        let displayName: String = name.displayName
        return .invalid(
            message: callSite == .selection
                ? "Unknown function '\(displayName)'" : "Unknown function \(displayName) called")
    }

    /// Returns whether a value of `type` can be used as `target`: the types are equal or binary compatible.
    package static func isAssignable(_ type: CQLType, to target: CQLType) -> Bool {
        if type.frozen == target.frozen { return true }
        switch (type, target) {
        case (_, .blob), (.ascii, .text), (.timeuuid, .uuid), (.timestamp, .bigint), (.bigint, .timestamp),
            (.bigint, .time), (.int, .date), (.int, .varint),
            (.bigint, .varint), (.timestamp, .varint):
            return true
        default: return false
        }
    }

    static func candidates(
        _ name: String, _ arguments: [FunctionArgument], _ receiver: CQLType?
    ) throws(CQLError) -> [ScalarFunction] {
        switch name {
        case "uuid": return [uuidFunction("system.uuid", .uuid)]
        case "now", "current_timeuuid", "currenttimeuuid": return [uuidFunction("system.\(name)", .timeuuid)]
        case "current_timestamp", "currenttimestamp":
            return [clockFunction("system.\(name)", .timestamp) { SelectorEvaluation.bigint($0 / 1000) }]
        case "current_date", "currentdate":
            return [clockFunction("system.\(name)", .date) { TimeConversion.date(milliseconds: $0 / 1000) }]
        case "current_time", "currenttime":
            return [
                clockFunction("system.\(name)", .time) {
                    SelectorEvaluation.bigint(TimeConversion.floorModulo($0, 86_400_000_000) * 1000)
                }
            ]
        case "min_timeuuid", "mintimeuuid": return [TimeConversion.bound("system.\(name)", isUpper: false)]
        case "max_timeuuid", "maxtimeuuid": return [TimeConversion.bound("system.\(name)", isUpper: true)]
        case "to_date", "todate": return TimeConversion.toDate("system.\(name)")
        case "to_timestamp", "totimestamp": return TimeConversion.toTimestamp("system.\(name)")
        case "to_unix_timestamp", "tounixtimestamp": return TimeConversion.toUnixTimestamp("system.\(name)")
        case "sai_analyze": return [.analyze]
        case "floor": return FloorFunctions.all
        case "abs", "exp", "log", "log10", "round": return MathFunctions.functions(name)
        case "to_json", "tojson", "from_json", "fromjson":
            return [try JSONFunctions.function(name, arguments, receiver)]
        default: break
        }
        if let function = try CollectionFunctions.function(name, arguments, receiver) { return [function] }
        if let function = try MaskingFunctions.function(name, arguments, receiver) { return [function] }
        if let function = try VectorFunctions.function(name, arguments, receiver) { return [function] }
        let casts: [ScalarFunction] = Casts.functions(name)
        return casts.isEmpty ? blobConversion(name) : casts
    }

    private static func uuidFunction(_ name: String, _ type: CQLType) -> ScalarFunction {
        ScalarFunction(name, [], returns: type) { _, bindings throws(CQLError) in
            guard let source = bindings.timeUUIDs else { return nil }
            return type == .timeuuid ? source.next().bytes : source.random().bytes
        }
    }

    private static func clockFunction(
        _ name: String, _ type: CQLType, _ convert: @escaping @Sendable (Int64) -> [UInt8]
    ) -> ScalarFunction {
        ScalarFunction(name, [], returns: type) { _, bindings throws(CQLError) in convert(bindings.nowMicroseconds) }
    }

    /// `<type>_as_blob` and `blob_as_<type>`, also in their older spellings `<type>asblob` and `blobas<type>`.
    private static func blobConversion(_ name: String) -> [ScalarFunction] {
        for spelling in ["_as_", "as"] {
            if name.hasPrefix("blob" + spelling),
                let type = CQLType.scalar(named: String(name.dropFirst(4 + spelling.count))), type != .blob
            {
                let validator = ValueValidator(type)
                return [
                    ScalarFunction("system.\(name)", [.blob], returns: type) { arguments, _ throws(CQLError) in
                        guard let bytes = arguments[0] else { return nil }
                        do throws(InvalidValue) { try validator.check(bytes.span.bytes) } catch {
                            throw .invalid(
                                message:
                                    "In call to function system.\(name), value 0x\(bytes.span.bytes.hexadecimal) is not a valid "
                                    + "binary representation for type \(type.cqlName)"
                            )
                        }
                        return bytes
                    }
                ]
            }
            if name.hasSuffix(spelling + "blob"),
                let type = CQLType.scalar(named: String(name.dropLast(4 + spelling.count))), type != .blob
            {
                return [
                    ScalarFunction("system.\(name)", [type], returns: .blob) { arguments, _ throws(CQLError) in
                        arguments[0]
                    }
                ]
            }
        }
        return []
    }
}

extension CQLError {
    /// Returns the error for a native function that fails during execution.
    static func functionFailure(_ name: String, _ types: [CQLType], _ detail: String) -> CQLError {
        let texts: [String] = types.map(\.cqlName)
        let short = String(name.drop { $0 != "." }.dropFirst())
        return .functionFailure(
            message: "execution of '\(name)[\(texts.joined(separator: ", "))]' failed: \(detail)", keyspace: "system",
            function: short, argumentTypes: texts)
    }
}
