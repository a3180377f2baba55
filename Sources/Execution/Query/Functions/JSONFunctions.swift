import CQL
import DataModel

/// `to_json` and `from_json`, also in their older spellings.
enum JSONFunctions {
    static func function(
        _ name: String, _ arguments: [FunctionArgument], _ receiver: CQLType?
    ) throws(CQLError) -> ScalarFunction {
        let isFromJSON: Bool = name.hasPrefix("from")
        guard arguments.count == 1 else {
            throw .invalid(
                message: "Invalid number of arguments for function system.\(name)(\(isFromJSON ? "text" : "any"))")
        }
        if isFromJSON {
            guard let receiver else {
                throw .invalid(message: "\(name)() cannot be used in the selection clause of a SELECT statement")
            }
            return fromJSON("system.\(name)", receiver)
        }
        guard let type = arguments[0].inferredType else {
            throw .invalid(
                message: "Cannot infer type of argument \(arguments[0].text) in call to function system.\(name)(any): "
                    + "use type casts to disambiguate")
        }
        let limit: Int = type.jsonByteLimit
        return ScalarFunction("system.\(name)", [type.frozen], returns: .text) { arguments, _ throws(CQLError) in
            guard let bytes = arguments[0], !bytes.isEmpty || !type.isEmptyMeaningless else {
                return Array("null".utf8)
            }
            try checkSize(bytes, limit: limit)
            return Array(type.json(of: bytes.span.bytes).utf8)
        }
    }

    /// Bounds map keys that are quoted inside map keys, which doubles their backslashes at each level of one call.
    ///
    /// - Parameter limit: the `jsonByteLimit` of the value's type.
    static func checkSize(_ value: [UInt8]?, limit: Int) throws(CQLError) {
        guard let value, value.count > limit else { return }
        throw .invalid(message: "The map keys of a value are nested too deeply to convert it to JSON")
    }

    private static func fromJSON(_ name: String, _ type: CQLType) -> ScalarFunction {
        ScalarFunction(name, [.text], returns: type.frozen) { arguments, bindings throws(CQLError) in
            guard let bytes = arguments[0] else { return nil }
            let text = String(decoding: bytes, as: UTF8.self)
            let document: JSONValue
            do throws(InvalidValue) {
                document = try JSONValue(parsing: text)
            } catch {
                throw .functionFailure(
                    name, [.text], "Could not decode JSON string '\(text.prefix(256))': \(error.description)")
            }
            try bindings.meter.add(json: document, as: type)
            do throws(InvalidValue) {
                return try type.valueBytes(ofWholeJSON: document)
            } catch {
                // Cassandra includes the exception class in this message only.
                throw .functionFailure(
                    message: "org.apache.cassandra.serializers.MarshalException: \(error.description)",
                    keyspace: "system", function: String(name.dropFirst(7)), argumentTypes: ["text"])
            }
        }
    }
}

extension CQLType {
    /// As in Cassandra, `""` is an empty value even of three types for which a client cannot bind one.
    func valueBytes(ofWholeJSON json: JSONValue) throws(InvalidValue) -> [UInt8]? {
        if kind == .tinyint || kind == .smallint || kind == .duration, json == .string("") { return [] }
        return try valueBytes(ofJSON: json)
    }

    /// Whether an empty value is meaningless for this type, so that functions treat it as null.
    var isEmptyMeaningless: Bool {
        switch kind {
        case .ascii, .text, .blob, .custom: false
        default: true
        }
    }
}
