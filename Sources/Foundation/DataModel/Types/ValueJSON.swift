package import Primitives

/// Converts values to and from JSON, with the mapping that CQL documents for `SELECT JSON` and `toJson`.
extension CQLType {
    /// Returns the value as JSON text. Nil becomes `null`.
    ///
    /// `NaN` and the infinities become `null`, and empty values become empty strings. A malformed value becomes a
    /// hexadecimal string.
    public func json(of bytes: RawSpan?) -> String { json(of: bytes, isLossless: false) }

    /// Appends the same text as `json(of:)`. Text that needs no escapes is copied.
    package func writeJSON(of bytes: RawSpan, to output: inout ByteWriter) {
        let quote: UInt8 = UInt8(ascii: "\"")
        guard kind == .text || kind == .ascii,
            bytes.unsafeBytes.allSatisfy({ (0x20..<0x7F).contains($0) && $0 != quote && $0 != UInt8(ascii: "\\") })
        else { return output.writeUTF8(json(of: bytes)) }
        output.write(quote)
        output.write(bytes)
        output.write(quote)
    }

    /// - Parameter isLossless: whether `NaN` and the infinities become strings, and a zero duration `0s`.
    package func json(of bytes: RawSpan?, isLossless: Bool) -> String {
        guard let bytes else { return "null" }
        switch kind {
        case .text, .ascii: return JSONValue.quoted(String(decoding: [UInt8](copying: bytes), as: UTF8.self))
        case .blob, .custom: return "\"0x\(bytes.hexadecimal)\""
        case .list, .set, .map, .tuple, .userDefined, .vector:
            return (try? jsonOfParts(bytes, isLossless)) ?? "\"0x\(bytes.hexadecimal)\""
        case .timestamp where bytes.byteCount == 8:
            return "\"\(TimestampText.text(Int64(bitPattern: bytes.uint64(at: 0)), separator: " "))\""
        default: break
        }
        if bytes.byteCount == 0 { return "\"\"" }
        guard let text = scalarText(of: bytes) else { return "\"0x\(bytes.hexadecimal)\"" }
        switch kind {
        case .duration where isLossless && text.isEmpty: return "\"0s\""
        case .date, .duration, .inet, .time, .timeuuid, .timestamp, .uuid: return "\"\(text)\""
        case .float, .double:
            guard text.hasSuffix("N") || text.hasSuffix("y") else { return text }
            return isLossless ? "\"\(text)\"" : "null"
        default: return text
        }
    }

    /// The size limit for conversion to JSON. Each level of compound map keys is quoted again, which can double the
    /// size.
    package var jsonByteLimit: Int {
        let depth: Int = quotedKeyDepth
        return depth == 0 ? .max : (128 << 20) >> depth
    }

    private var quotedKeyDepth: Int {
        guard case .map(let key, let value, _) = self else { return parts.reduce(0) { max($0, $1.quotedKeyDepth) } }
        return max(key.parts.isEmpty ? 0 : key.quotedKeyDepth + 1, value.quotedKeyDepth)
    }

    private func jsonOfParts(_ bytes: RawSpan, _ isLossless: Bool) throws -> String {
        var texts: [String] = []
        switch self {
        case .list(let element, _):
            // The lists that `ttl` and `writetime` return can have null elements, which are encoded as in a tuple.
            let count: Int = try CollectionReader(bytes).count
            var reader = TupleReader(bytes.extracting(4..<bytes.byteCount))
            for _ in 0..<count {
                if reader.isAtEnd { throw DecodingError.invalid(offset: bytes.byteCount, what: "too few elements") }
                texts.append(element.json(of: try reader.next(), isLossless: isLossless))
            }
            return "[\(texts.joined(separator: ", "))]"
        case .set(let element, _):
            var reader = try CollectionReader(bytes)
            while let part = try reader.next() { texts.append(element.json(of: part, isLossless: isLossless)) }
            return "[\(texts.joined(separator: ", "))]"
        case .map(let key, let value, _):
            guard key.parts.isEmpty || bytes.byteCount <= jsonByteLimit else {
                throw DecodingError.invalid(offset: 0, what: "map keys that are nested too deeply")
            }
            var reader = try CollectionReader(bytes, isMap: true)
            while let keyBytes = try reader.next(), let valueBytes = try reader.next() {
                let name: String = key.json(of: keyBytes, isLossless: isLossless)
                let isString: Bool = name.utf8.first == UInt8(ascii: "\"")
                texts.append(
                    "\(isString ? name : JSONValue.quoted(name)): \(value.json(of: valueBytes, isLossless: isLossless))"
                )
            }
            return "{\(texts.joined(separator: ", "))}"
        case .tuple(let fields):
            var reader = TupleReader(bytes)
            for field in fields where !reader.isAtEnd {
                texts.append(field.json(of: try reader.next(), isLossless: isLossless))
            }
            return "[\(texts.joined(separator: ", "))]"
        case .userDefined(let type, _):
            var reader = TupleReader(bytes)
            for (name, field) in zip(type.fieldNames, type.fieldTypes) {
                let quotedName: String = name == name.lowercased() ? name : "\"\(name)\""
                texts.append(
                    "\(JSONValue.quoted(quotedName)): \(field.json(of: try reader.next(), isLossless: isLossless))")
            }
            return "{\(texts.joined(separator: ", "))}"
        case .vector(let element, let dimension):
            var reader = VectorReader(
                bytes, elementByteCount: element.vectorElementByteCount ?? 0, dimension: dimension)
            while let part = try reader.next() { texts.append(element.json(of: part, isLossless: isLossless)) }
            return "[\(texts.joined(separator: ", "))]"
        default: return "null"
        }
    }

    /// Converts JSON to a serialized value. Returns nil for JSON `null`.
    ///
    /// Numbers, lists and objects may also be given as strings, as they are in the keys of a JSON object.
    ///
    /// - Throws: `InvalidValue` with Cassandra's message if the JSON does not match the type.
    public func valueBytes(ofJSON json: JSONValue) throws(InvalidValue) -> [UInt8]? {
        if json == .null { return nil }
        switch self {
        case .list(let element, _):
            return CollectionValue.list(try element.elements(of: json, "a list", "list"))
        case .set(let element, _):
            return CollectionValue.set(
                try element.elements(of: json, "a list (representing a set)", "set"), of: element)
        case .map(let key, let value, _):
            return try CQLType.map(of: json, key, value)
        case .tuple(let fields):
            return try CQLType.tuple(of: json, fields)
        case .userDefined(let type, _):
            return try CQLType.userDefined(of: json, type)
        case .vector(let element, let dimension):
            let elements: [[UInt8]] = try element.elements(of: json, "a list", "list")
            guard elements.count == dimension else {
                throw InvalidValue(
                    "List had incorrect size: expected \(dimension) but given \(elements.count); \(json.abbreviatedText)"
                )
            }
            return try CollectionValue.vector(elements, of: element)
        default: return try scalarBytes(ofJSON: json)
        }
    }

    private func scalarBytes(ofJSON json: JSONValue) throws(InvalidValue) -> [UInt8] {
        switch (kind, json) {
        case (.blob, .string(let text)), (.custom, .string(let text)):
            guard text.hasPrefix("0x") || text.hasPrefix("0X") else {
                throw InvalidValue(
                    "Value '\(json.abbreviatedText)' is not a valid blob representation: String representation of blob is missing 0x "
                        + "prefix: \(json.abbreviatedText)"
                )
            }
            return try valueBytes(ofText: text)
        case (.boolean, .string("")):
            return [0]
        case (.varint, .string("")):
            throw InvalidValue("Value '' is not a valid representation of a \(scalarName) value")
        case (_, .string(let text)):
            return try valueBytes(ofText: text)
        case (.boolean, .boolean(let value)):
            return [value ? 1 : 0]
        case (.int, .number(let text)):
            guard Int32(text) != nil else { throw mismatch("an int value", json) }
            return try valueBytes(ofText: text)
        case (.bigint, .number(let text)), (.counter, .number(let text)), (.timestamp, .number(let text)):
            guard Int64(text) != nil else { throw mismatch(expectation, json) }
            return try valueBytes(ofText: text)
        case (.tinyint, .number(let text)), (.smallint, .number(let text)), (.varint, .number(let text)),
            (.decimal, .number(let text)), (.float, .number(let text)), (.double, .number(let text)):
            return try valueBytes(ofText: text)
        default: throw mismatch(expectation, json)
        }
    }

    /// Describes the expected JSON in error messages.
    private var expectation: String {
        switch kind {
        case .ascii: "an ASCII string"
        case .text: "a UTF-8 string"
        case .blob, .custom: "a string representation of a blob"
        case .boolean: "a boolean value"
        case .date, .time, .duration, .inet, .uuid, .timeuuid:
            "a string representation of \(kind == .inet ? "an" : "a") \(scalarName) value"
        case .timestamp: "a long or a datestring representation of a date value"
        case .int: "an int value"
        default: "a \(scalarName) value"
        }
    }

    private func mismatch(_ expected: String, _ json: JSONValue) -> InvalidValue {
        InvalidValue("Expected \(expected), but got a \(json.className): \(json.abbreviatedText)")
    }

    /// Parses JSON nested in a string, which is how an object holds a compound key.
    private static func unwrapped(_ json: JSONValue) throws(InvalidValue) -> JSONValue {
        guard case .string(let text) = json else { return json }
        return try JSONValue(parsing: text)
    }

    private func elements(
        of json: JSONValue, _ expected: String, _ name: String
    ) throws(InvalidValue) -> [[UInt8]] {
        let plain: JSONValue = try CQLType.unwrapped(json)
        guard case .array(let values) = plain else { throw mismatch(expected, plain) }
        var elements: [[UInt8]] = []
        for value in values {
            guard let bytes = try valueBytes(ofJSON: value) else {
                throw InvalidValue("Invalid null element in \(name)")
            }
            elements.append(bytes)
        }
        return elements
    }

    private static func map(of json: JSONValue, _ key: CQLType, _ value: CQLType) throws(InvalidValue) -> [UInt8] {
        let plain: JSONValue = try unwrapped(json)
        guard case .object(let members) = plain else { throw key.mismatch("a map", plain) }
        var entries: [(key: [UInt8], value: [UInt8])] = []
        for member in members {
            guard let keyBytes = try key.valueBytes(ofJSON: .string(member.name)) else {
                throw InvalidValue("Invalid null key in map")
            }
            guard let valueBytes = try value.valueBytes(ofJSON: member.value) else {
                throw InvalidValue("Invalid null value in map")
            }
            entries.append((key: keyBytes, value: valueBytes))
        }
        return CollectionValue.map(entries, keyType: key)
    }

    private static func tuple(of json: JSONValue, _ fields: [CQLType]) throws(InvalidValue) -> [UInt8] {
        let plain: JSONValue = try unwrapped(json)
        guard case .array(let values) = plain else {
            throw CQLType.tuple(fields).mismatch("a list representation of a tuple", plain)
        }
        guard values.count <= fields.count else {
            throw InvalidValue("Tuple contains extra items (expected \(fields.count)): \(plain.abbreviatedText)")
        }
        guard values.count == fields.count else {
            throw InvalidValue("Tuple is missing items (expected \(fields.count)): \(plain.abbreviatedText)")
        }
        var parts: [[UInt8]?] = []
        for (field, value) in zip(fields, values) { parts.append(try field.valueBytes(ofJSON: value)) }
        return CollectionValue.tuple(parts)
    }

    private static func userDefined(of json: JSONValue, _ type: UserDefinedType) throws(InvalidValue) -> [UInt8] {
        let plain: JSONValue = try unwrapped(json)
        guard case .object(let members) = plain else { throw CQLType.blob.mismatch("a map", plain) }
        var parts: [[UInt8]?] = [[UInt8]?](repeating: nil, count: type.fieldNames.count)
        for member in members {
            let name: String = jsonName(member.name)
            guard let index = type.fieldNames.firstIndex(of: name), index < type.fieldTypes.count else {
                throw InvalidValue("Unknown field '\(name.prefix(128))' in value of user defined type \(type.name)")
            }
            parts[index] = try type.fieldTypes[index].valueBytes(ofJSON: member.value)
        }
        return CollectionValue.tuple(parts)
    }

    /// Returns the column or field that a JSON key names. It is lowercased unless it is in double quotes.
    public static func jsonName(_ written: String) -> String {
        let bytes: String.UTF8View = written.utf8
        if bytes.count >= 2, bytes.first == UInt8(ascii: "\""), bytes.last == UInt8(ascii: "\"") {
            return String(decoding: bytes.dropFirst().dropLast(), as: UTF8.self)
        }
        return written.lowercased()
    }
}
