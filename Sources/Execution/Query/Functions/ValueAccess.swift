package import CQL
package import DataModel
import Primitives

/// Accessor functions that implement `u.f`, `m[k]`, `s[v]` and `m[a..b]`.
extension ScalarFunction {
    /// The field of a tuple or user-defined type.
    package static func field(_ index: Int, of type: CQLType, named name: String) -> ScalarFunction {
        let fieldType: CQLType
        switch type {
        case .tuple(let types) where index < types.count: fieldType = types[index]
        case .userDefined(let definition, _) where index < definition.fieldTypes.count:
            fieldType = definition.fieldTypes[index]
        default: fieldType = type
        }
        return ScalarFunction("field", [type], returns: fieldType, isAccessor: true) { arguments, _ throws(CQLError) in
            guard let bytes = arguments[0] else { return nil }
            do throws(DecodingError) {
                var reader = TupleReader(bytes.span.bytes)
                for _ in 0..<index { _ = try reader.next() }
                guard let field = try reader.next() else { return nil }
                return [UInt8](copying: field)
            } catch { throw .invalid(message: "Not enough bytes to read field \(name)") }
        }
    }

    /// The element of a map, set or list.
    package static func element(of type: CQLType, named name: String) throws(CQLError) -> ScalarFunction {
        switch type {
        case .map(let key, let value, _): return mapEntry(type, key, value, name)
        case .set(let element, _): return setElement(type, element, name)
        case .list(let element, _): return listElement(type, element)
        default:
            throw .invalid(
                message: "Invalid element selection: \(name) is of type \(type.cqlName) is not a collection")
        }
    }

    private static func mapEntry(
        _ type: CQLType, _ key: CQLType, _ value: CQLType, _ name: String
    ) -> ScalarFunction {
        let form = ByteComparableEncoding(key)
        return ScalarFunction("element", [type, key], returns: value, isAccessor: true, selectsElements: true) {
            arguments, _ throws(CQLError) in
            guard let lookupKey = arguments[1] else { throw nullKeyError("element", name) }
            guard let bytes = arguments[0] else { return nil }
            return try entries(bytes).first { form.order($0.key.span.bytes, lookupKey.span.bytes) == 0 }?.value
        }
    }

    private static func setElement(_ type: CQLType, _ element: CQLType, _ name: String) -> ScalarFunction {
        let form = ByteComparableEncoding(element)
        return ScalarFunction("element", [type, element], returns: element, isAccessor: true, selectsElements: true) {
            arguments, _ throws(CQLError) in
            guard let lookupKey = arguments[1] else { throw nullKeyError("element", name) }
            guard let bytes = arguments[0] else { return nil }
            return try Membership.elements(bytes).first { form.order($0.span.bytes, lookupKey.span.bytes) == 0 }
        }
    }

    private static func nullKeyError(_ part: String, _ name: String) -> CQLError {
        .invalid(message: "Invalid null value for \(part) selection on \(name)")
    }

    private static func listElement(_ type: CQLType, _ element: CQLType) -> ScalarFunction {
        ScalarFunction("element", [type, .int], returns: element, isAccessor: true) { arguments, _ throws(CQLError) in
            guard let bytes = arguments[0], let indexBytes = arguments[1], indexBytes.count == 4 else { return nil }
            let index = Int(indexBytes.reduce(Int32(0)) { $0 << 8 | Int32($1) })
            let elements = try Membership.elements(bytes)
            return elements.indices.contains(index) ? elements[index] : nil
        }
    }

    /// The slice of a map or set between two inclusive keys. A missing bound is passed as null. An empty slice is null,
    /// except for frozen collections, which can be empty.
    package static func slice(
        of type: CQLType, named name: String, hasLower: Bool, hasUpper: Bool
    ) throws(CQLError) -> ScalarFunction {
        let hasNullBound = { @Sendable (arguments: [[UInt8]?]) -> Bool in
            hasLower && arguments[1] == nil || hasUpper && arguments[2] == nil
        }
        switch type {
        case .map(let key, _, _):
            let form = ByteComparableEncoding(key)
            return ScalarFunction(
                "slice", [type, key, key], returns: type.frozen, isAccessor: true, selectsElements: true
            ) {
                arguments, _ throws(CQLError) in
                if hasNullBound(arguments) { throw nullKeyError("slice", name) }
                guard let bytes = arguments[0] else { return nil }
                let kept = try entries(bytes).filter { isBetween($0.key, arguments[1], arguments[2], form) }
                return kept.isEmpty && type.isMultiCell ? nil : CollectionValue.map(kept, keyType: key)
            }
        case .set(let element, _):
            let form = ByteComparableEncoding(element)
            return ScalarFunction(
                "slice", [type, element, element], returns: type.frozen, isAccessor: true, selectsElements: true
            ) {
                arguments, _ throws(CQLError) in
                if hasNullBound(arguments) { throw nullKeyError("slice", name) }
                guard let bytes = arguments[0] else { return nil }
                let kept = try Membership.elements(bytes).filter { isBetween($0, arguments[1], arguments[2], form) }
                return kept.isEmpty && type.isMultiCell ? nil : CollectionValue.set(kept, of: element)
            }
        default:
            throw .invalid(
                message: "Slice selection is only allowed on sets and maps, but \(name) is of type \(type.cqlName)")
        }
    }

    static func isBetween(_ value: [UInt8], _ from: [UInt8]?, _ to: [UInt8]?, _ form: ByteComparableEncoding) -> Bool {
        if let from, form.order(value.span.bytes, from.span.bytes) < 0 { return false }
        if let to, form.order(value.span.bytes, to.span.bytes) > 0 { return false }
        return true
    }

    static func entries(_ bytes: [UInt8]) throws(CQLError) -> [(key: [UInt8], value: [UInt8])] {
        do throws(DecodingError) {
            var reader = try CollectionReader(bytes.span.bytes, isMap: true)
            var entries: [(key: [UInt8], value: [UInt8])] = []
            while let key = try reader.next() {
                let keyBytes = [UInt8](copying: key)
                guard let value = try reader.next() else { break }
                entries.append((keyBytes, [UInt8](copying: value)))
            }
            return entries
        } catch { throw .invalid(message: "Not enough bytes to read a map") }
    }

    /// Constructs a collection, tuple, vector or user-defined type value from its parts.
    package static func construction(of type: CQLType, partCount: Int) -> ScalarFunction {
        var types: [CQLType] = []
        for index in 0..<partCount {
            switch type {
            case .tuple, .userDefined: types.append(index < type.parts.count ? type.parts[index] : .blob)
            case .map: types.append(type.parts[index % 2])
            default: types.append(type.parts[0])
            }
        }
        return ScalarFunction("construct", types, returns: type.frozen, isAccessor: true) {
            arguments, _ throws(CQLError) in
            switch type {
            case .tuple, .userDefined: return CollectionValue.tuple(arguments)
            default: break
            }
            let values: [[UInt8]] = arguments.compactMap { $0 }
            guard values.count == arguments.count else {
                throw .invalid(message: "null is not supported inside collections")
            }
            switch type {
            case .set(let element, _): return CollectionValue.set(values, of: element)
            case .map(let key, _, _):
                let entries = stride(from: 0, to: values.count - 1, by: 2).map {
                    (key: values[$0], value: values[$0 + 1])
                }
                return CollectionValue.map(entries, keyType: key)
            case .vector(let element, _):
                do throws(InvalidValue) {
                    return try CollectionValue.vector(values, of: element)
                } catch { throw .invalid(message: error.description) }
            default: return CollectionValue.list(values)
            }
        }
    }

    /// The token of a partition key.
    package static func token(of table: CompiledTable) -> ScalarFunction {
        ScalarFunction("system.token", table.partitionKey.map(\.type), returns: .bigint) {
            arguments, _ throws(CQLError) in
            var components: [[UInt8]] = []
            for argument in arguments {
                guard let argument else { return nil }
                components.append(argument)
            }
            let key = try Restrictions.partitionKey(components, table)
            return SelectorEvaluation.bigint(Token(ofKey: key.span.bytes).value)
        }
    }

    /// Formats an entire row as one JSON object.
    package static func jsonRow(_ columns: [(name: String, type: CQLType)]) -> ScalarFunction {
        let types: [CQLType] = columns.map(\.type)
        let limits: [Int] = types.map(\.jsonByteLimit)
        let prefixes: [[UInt8]] = columns.enumerated().map { index, column in
            let name: String = column.name.lowercased() == column.name ? column.name : "\"\(column.name)\""
            return Array(((index == 0 ? "" : ", ") + JSONValue.quoted(name) + ": ").utf8)
        }
        return ScalarFunction("json", types, returns: .text) { arguments, bindings throws(CQLError) in
            var output: ByteWriter = ByteWriter()
            output.write(UInt8(ascii: "{"))
            for index in arguments.indices {
                try JSONFunctions.checkSize(arguments[index], limit: limits[index])
                output.write(prefixes[index])
                if let value = arguments[index] {
                    types[index].writeJSON(of: value.span.bytes, to: &output)
                } else {
                    output.writeUTF8("null")
                }
                // Escapes can make the text six times as large as the values.
                if output.count > ResultMemory.unclaimedByteCount {
                    try bindings.resultMemory?.claim(valueByteCount: output.count)
                }
            }
            output.write(UInt8(ascii: "}"))
            return output.array()
        }
    }
}
