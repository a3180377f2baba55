package import DataModel

/// Functions and aggregates as DESCRIBE shows them.
extension FunctionDefinition {
    /// For example `(int, text)`.
    package var argumentList: String { "(\(signature.argumentTypes.map(Self.text).joined(separator: ", ")))" }

    package func createStatement(in keyspace: String) -> String {
        let quoted: (String) -> String = CQLIdentifier.quotedIfNeeded
        let name: String = "\(quoted(keyspace)).\(quoted(signature.name))"
        var lines: [String]
        switch kind {
        case .scalar(let scalar):
            let arguments: [String] = zip(scalar.argumentNames, signature.argumentTypes)
                .map { "\(quoted($0)) \(Self.text($1))" }
            lines = [
                "CREATE FUNCTION \(name)(\(arguments.joined(separator: ", ")))", scalar.nullDirective,
                "RETURNS \(Self.text(returnType))", "LANGUAGE \(scalar.language)", "AS $$\(scalar.body)$$",
            ]
        case .aggregate(let aggregate):
            lines = [
                "CREATE AGGREGATE \(name)\(argumentList)", "SFUNC \(quoted(aggregate.stateFunction))",
                "STYPE \(Self.text(aggregate.stateType))",
            ]
            if let function = aggregate.finalFunction { lines.append("FINALFUNC \(quoted(function))") }
            if let literal = aggregate.initialLiteral { lines.append("INITCOND \(literal)") }
        }
        return lines.joined(separator: "\n    ") + ";"
    }

    /// A tuple is not marked as frozen at the top level.
    private static func text(_ type: CQLType) -> String {
        type.kind == .tuple ? "tuple<\(type.parts.map(\.cqlName).joined(separator: ", "))>" : type.cqlName
    }
}

extension FunctionDefinition.Scalar {
    package var nullDirective: String { isCalledOnNullInput ? "CALLED ON NULL INPUT" : "RETURNS NULL ON NULL INPUT" }
}

extension FunctionDefinition.Aggregate {
    var initialLiteral: String? { initialState.map { stateType.cqlLiteral(of: $0.span.bytes) } }
}

extension MaskDefinition {
    package var functionName: String { userFunction?.name ?? function.rawValue }

    package func functionKeyspace(for table: TableDefinition) -> String {
        userFunction == nil ? "system" : table.keyspace
    }
}
