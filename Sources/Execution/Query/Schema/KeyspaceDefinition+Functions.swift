package import CQL
package import DataModel

/// Finds the functions that schema and permission statements name, and what depends on them.
extension KeyspaceDefinition {
    /// - Parameter role: the subject of the error for a frozen type.
    package func functionType(_ name: TypeName, role: String) throws(CQLError) -> CQLType {
        let type: CQLType = try TypeResolver(keyspace: self).resolve(name)
        guard type.isCollection || type.kind == .userDefined, !type.isMultiCell else { return type }
        let text: String = name.writtenText
        throw .invalid(message: "\(role) '\(text)' cannot be frozen; remove frozen<> modifier from '\(text)'")
    }

    package func signature(_ name: String, _ types: [TypeName]) throws(CQLError) -> FunctionSignature {
        FunctionSignature(
            name: name,
            argumentTypes: try types.map { type throws(CQLError) in try functionType(type, role: "Argument") })
    }

    func overloads(named name: String) -> [FunctionDefinition] { sortedFunctions.filter { $0.signature.name == name } }

    /// Returns the target of DROP FUNCTION or DROP AGGREGATE, or nil if it does not exist.
    package func target(of drop: DropFunctionStatement, isAggregate: Bool) throws(CQLError) -> FunctionDefinition? {
        let name: String = drop.function.name
        var found: [FunctionDefinition] = overloads(named: name)
        if found.isEmpty, drop.ifExists { return nil }
        if let types = drop.argumentTypes {
            let requested: FunctionSignature = try signature(name, types)
            found.removeAll { $0.signature != requested }
        }
        guard found.count > 1 else { return found.first { $0.isAggregate == isAggregate } }
        let subject: String = "\(isAggregate ? "AGGREGATE" : "FUNCTION") \(name)"
        throw .invalid(
            message: "'DROP \(subject)' matches multiple function definitions; specify the argument types by issuing a "
                + "statement like 'DROP \(subject) (type, type, ...)'. You can use cqlsh 'DESCRIBE \(subject)' command "
                + "to find all overloads")
    }

    /// The qualified names of some functions, for an error; nil if there are none.
    package func functionNames(where isIncluded: (FunctionDefinition) -> Bool) -> String? {
        let names: [String] = sortedFunctions.filter(isIncluded).map { "\(name).\($0.signature.name)" }
        return names.isEmpty ? nil : names.joined(separator: ", ")
    }

    /// The aggregates or masks that use a function, for an error; nil if there are none.
    package func dependents(of function: FunctionDefinition) -> String? {
        if let names = functionNames(where: { $0.dependencies.contains(function.signature) }) {
            return "aggregates \(names)"
        }
        let masked: [TableDefinition] = sortedTables.filter { table in
            table.columns.contains { $0.mask?.userFunction == function.signature }
        }
        return masked.isEmpty ? nil : "column masks in tables " + masked.map(\.name).joined(separator: ", ")
    }
}

extension FunctionDefinition {
    package func event(_ change: SchemaChange.Change, in keyspace: String) -> SchemaChange {
        let (name, types): (String, [String]) = (signature.name, signature.typeNames)
        return SchemaChange(
            change, keyspace: keyspace,
            target: isAggregate ? .aggregate(name, argumentTypes: types) : .function(name, argumentTypes: types))
    }
}
