package import CQL
package import DataModel

/// The conversions of CAST, which are also functions: `cast_as_int` and, in older spelling, `castasint`.
package enum Casts {
    /// - Parameter operandText: the operand's text in error messages.
    package static func function(
        from source: CQLType, to target: CQLType, operandText: String
    ) throws(CQLError) -> ScalarFunction {
        let name = "cast_as_\(target.cqlName)"
        if source == target {
            return ScalarFunction("system.\(name)", [source], returns: target) { arguments, _ throws(CQLError) in
                arguments[0]
            }
        }
        let candidates: [ScalarFunction] = functions(name)
        if candidates.isEmpty { throw .invalid(message: "\(operandText) cannot be cast to \(target.cqlName)") }
        return try ScalarFunctions.choose(
            "system.\(name)", among: candidates, [FunctionArgument(text: operandText, type: source)], nil)
    }

    /// Returns the result column name for a call to a cast function, or nil for any other function.
    static func columnName(_ function: ScalarFunction, _ arguments: [String]) -> String? {
        guard ["system.cast_as_", "system.castas"].contains(where: function.name.hasPrefix),
            let argument = arguments.first
        else { return nil }
        return "cast(\(argument) as \(function.returnType.cqlName))"
    }

    /// Returns all overloads of a name.
    static func functions(_ name: String) -> [ScalarFunction] {
        for prefix in ["cast_as_", "castas"] where name.hasPrefix(prefix) {
            guard let target = CQLType.scalar(named: String(name.dropFirst(prefix.count))) else { continue }
            return CQLType.scalars.filter { $0 != target }.compactMap { conversion("system.\(name)", $0, target) }
        }
        return []
    }

    private static func conversion(_ name: String, _ source: CQLType, _ target: CQLType) -> ScalarFunction? {
        switch target {
        case .counter: return nil
        case .text, .ascii: return text(name, source, target)
        case .date: return TimeConversion.toDate(name).first { $0.argumentTypes == [source] }
        case .timestamp: return TimeConversion.toTimestamp(name).first { $0.argumentTypes == [source] }
        default:
            guard Number.types.contains(source), Number.types.contains(target) else { return nil }
            return ScalarFunction(name, [source], returns: target) { arguments, _ throws(CQLError) in
                guard let bytes = arguments[0] else { return nil }
                do throws(ArithmeticFailure) {
                    guard let number = try Number(bytes, source) else { return nil }
                    return try converted(number, source, target).bytes(of: target)
                } catch { throw .functionFailure(name, [source], error.description) }
            }
        }
    }

    private static func converted(
        _ number: Number, _ source: CQLType, _ target: CQLType
    ) throws(ArithmeticFailure) -> Number {
        switch (number, target) {
        case (.integer(let value), .decimal): return .decimal(DecimalValue(BigInteger(value), scale: 0))
        case (.float(let value), .decimal):
            // Do not widen the float first, which would add spurious digits.
            guard value.isFinite, let decimal = DecimalValue(text: "\(value)") else {
                return .decimal(try DecimalValue(Double(value)))
            }
            return .decimal(decimal)
        case (.float, .varint), (.double, .varint), (.decimal, .varint): return .integer(try number.int64Value())
        default: return number
        }
    }

    /// Only some types that have a text representation can be cast to text.
    private static func text(_ name: String, _ source: CQLType, _ target: CQLType) -> ScalarFunction? {
        let isCastable: Bool =
            switch source {
            case .inet, .boolean, .timeuuid, .timestamp, .date, .time, .uuid: true
            case .ascii: target == .text
            default: Number.types.contains(source)
            }
        guard isCastable else { return nil }
        return ScalarFunction(name, [source], returns: target) { arguments, _ throws(CQLError) in
            guard let bytes = arguments[0], !bytes.isEmpty || !source.isEmptyMeaningless else { return nil }
            return source.plainText(of: bytes.span.bytes).map { Array($0.utf8) }
        }
    }
}
