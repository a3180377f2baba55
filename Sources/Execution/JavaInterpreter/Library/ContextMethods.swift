import DataModel

/// `udfContext`, which creates empty tuples and values of user-defined types.
enum ContextMethods {
    static let context: [Native] = [
        Native("UDTValue newReturnUDTValue(); TupleValue newReturnTupleValue()") {
            try record(signature($0).result, $0)
        },
        Native("UDTValue newArgUDTValue(P); TupleValue newArgTupleValue(P)", for: "int String") { call in
            let signature: FunctionSignature = try signature(call)
            let name: String? = call.method.parameters[0].isReference ? try call.text(0, stepsEach: 2).string : nil
            guard let index = name.map(signature.parameterNames.firstIndex) ?? call[0],
                signature.parameters.indices.contains(index)
            else {
                let which: String = name.map { "named '\($0)'" } ?? "with index \(call[0])"
                throw Raised(.illegalArgument, "Function does not declare an argument \(which)")
            }
            return try record(signature.parameters[index], call)
        },
        Native("UDTValue newUDTValue(String)") {
            try record(codec(userType($0.text(0, stepsEach: 2).string, $0), $0), $0)
        },
        Native("TupleValue newTupleValue(String)") { call in
            let text: Text = try call.text(0, stepsEach: 20).filter { $0 > 32 }
            var index: Int = 0
            guard let type = try parseType(text, &index, call), index == text.count else {
                throw Raised(.illegalArgument, "Invalid CQL type \(text.string)")
            }
            return try record(codec(type, call), call)
        },
    ]

    /// A name in double quotes keeps its case.
    static func identifier(_ name: String) -> String {
        name.utf8.count > 1 && name.hasPrefix("\"") && name.hasSuffix("\"")
            ? String(name.dropFirst().dropLast()) : name.lowercased()
    }

    private static func signature(_ call: Call) throws -> FunctionSignature {
        guard let signature = call.machine.signature else { throw Raised(.illegalState) }
        return signature
    }

    private static func record(_ codec: ValueCodec, _ call: Call) throws -> Value {
        guard codec.javaClass == call.method.result.javaClass else {
            let expectedKind: String = call.method.result.javaClass == .udtValue ? "UDT" : "tuple type"
            throw Raised(.illegalState, "Function argument is not a \(expectedKind) but a \(codec.type.cqlName)")
        }
        return try call.new(RecordObject(codec))
    }

    private static func codec(_ type: CQLType, _ call: Call) throws -> ValueCodec {
        var pending: [CQLType] = [type]
        while let next = pending.popLast() {
            try call.spend(40)
            pending += ValueCodec.mapping(next).parts
        }
        return ValueCodec(type, isTemporary: true)
    }

    private static func userType(_ name: String, _ call: Call) throws -> CQLType {
        let signature: FunctionSignature = try signature(call)
        try call.spend(signature.userTypes.count)
        guard let type = signature.userTypes.first(where: { $0.name == name }) else {
            throw Raised(.illegalArgument, "No UDT named \(name) in keyspace \(signature.keyspace)")
        }
        return .userDefined(type, isMultiCell: false)
    }

    /// Parses a CQL type from text without spaces. Returns nil if it is malformed.
    private static func parseType(_ text: Text, _ index: inout Int, _ call: Call) throws -> CQLType? {
        try call.machine.descend()
        defer { call.machine.ascend() }
        let start: Int = index
        while index < text.count, !text.scalar(index).isAny(of: "<,>") { index += 1 }
        let name: String = identifier(Text(text[start..<index]).string)
        guard text.scalar(index) == "<" else { return try CQLType.scalar(named: name) ?? userType(name, call) }
        var (parts, dimension): ([CQLType], Int?) = ([], nil)
        repeat {
            index += 1
            dimension = name == "vector" ? text.number(at: &index) : nil
            if dimension != nil { break }
            guard let part = try parseType(text, &index, call) else { return nil }
            parts.append(part)
        } while text.scalar(index) == ","
        guard text.scalar(index) == ">" else { return nil }
        index += 1
        switch (name, parts.count) {
        case ("tuple", _): return .tuple(parts)
        case ("frozen", 1): return parts[0]
        case ("list", 1): return .list(parts[0], isMultiCell: false)
        case ("set", 1): return .set(parts[0], isMultiCell: false)
        case ("map", 2): return .map(parts[0], parts[1], isMultiCell: false)
        case ("vector", 1): return dimension.map { .vector(parts[0], dimension: $0) }
        default: return nil
        }
    }
}
