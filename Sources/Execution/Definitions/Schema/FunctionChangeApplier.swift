internal import CQL
internal import Cluster
internal import DataModel
internal import Primitives
internal import Query

/// CREATE and DROP of functions and aggregates.
struct FunctionChangeApplier {
    typealias Outcome = SchemaChangeApplier.Outcome

    let applier: SchemaChangeApplier
    private var schema: Schema { applier.schema }
    private var context: SchemaContext { applier.context }

    /// The signature is part of the metadata key of the function's permissions, which has at most 1,024 bytes.
    private static let maximumResourceByteCount: Int = 1_000

    func createFunction(_ statement: CreateFunctionStatement) throws(CQLError) -> Outcome {
        let keyspace: KeyspaceDefinition = try keyspace(
            creating: "Function", statement.function, orReplace: statement.orReplace, ifNotExists: statement.ifNotExists
        )
        let name: String = statement.function.name
        let names: [String] = statement.arguments.map(\.name)
        guard Set(names).count == names.count else {
            throw .invalid(
                message: "Duplicate argument names for given function \(name) with argument names "
                    + "[\(names.joined(separator: ", "))]")
        }
        let scalar: FunctionDefinition.Scalar = FunctionDefinition.Scalar(
            argumentNames: names, isCalledOnNullInput: statement.isCalledOnNullInput, language: statement.language,
            body: statement.body)
        let function: FunctionDefinition = FunctionDefinition(
            signature: try keyspace.signature(name, statement.arguments.map(\.type)),
            returnType: try keyspace.functionType(statement.returnType, role: "Return type"), kind: .scalar(scalar))
        try checkResource(of: function, in: keyspace)
        try UserFunction(function, in: keyspace, isEnabled: context.areFunctionsEnabled).checkBody()
        guard let existing = keyspace[function: function.signature] else { return try storing(function, in: keyspace) }
        if existing.isAggregate { throw .invalid(message: "Function '\(name)' cannot replace an aggregate") }
        if statement.ifNotExists { return applier.noChange(keyspace.name) }
        guard statement.orReplace else { throw .invalid(message: "Function '\(name)' already exists") }
        guard existing.scalar?.isCalledOnNullInput == scalar.isCalledOnNullInput else {
            throw .invalid(message: "Function '\(name)' must have \(scalar.nullDirective) directive")
        }
        guard function.returnType.canReplace(existing.returnType) else {
            throw .invalid(
                message: "Cannot replace function '\(name)', the new return type \(function.returnType.cqlName) is not "
                    + "compatible with the return type \(existing.returnType.cqlName) of existing function")
        }
        if function.returnType != existing.returnType, let dependents = keyspace.dependents(of: existing) {
            throw .invalid(
                message: "Cannot change the return type of function '\(name)', which is used by \(dependents)")
        }
        return try storing(function, in: keyspace)
    }

    func createAggregate(_ statement: CreateAggregateStatement) throws(CQLError) -> Outcome {
        let keyspace: KeyspaceDefinition = try keyspace(
            creating: "Aggregate", statement.aggregate, orReplace: statement.orReplace,
            ifNotExists: statement.ifNotExists)
        let name: String = statement.aggregate.name
        let function: FunctionDefinition = try aggregate(statement, in: keyspace)
        try checkResource(of: function, in: keyspace)
        guard let existing = keyspace[function: function.signature] else { return try storing(function, in: keyspace) }
        guard existing.isAggregate else { throw .invalid(message: "Aggregate '\(name)' cannot replace a function") }
        if statement.ifNotExists { return applier.noChange(keyspace.name) }
        guard statement.orReplace else { throw .invalid(message: "Aggregate '\(name)' already exists") }
        guard function.returnType.canReplace(existing.returnType) else {
            throw .invalid(
                message: "Cannot replace aggregate '\(name)', the new return type \(function.returnType.cqlName) isn't "
                    + "compatible with the return type \(existing.returnType.cqlName) of existing function")
        }
        return try storing(function, in: keyspace)
    }

    func dropFunction(_ statement: DropFunctionStatement, isAggregate: Bool) throws(CQLError) -> Outcome {
        let keyspaceName: String = try changeableKeyspaceName(of: statement.function)
        let displayName: String = displayName(statement.function.name, statement.argumentTypes, in: keyspaceName)
        guard var keyspace = schema.keyspaces[keyspaceName],
            let function = try keyspace.target(of: statement, isAggregate: isAggregate)
        else {
            if statement.ifExists { return applier.noChange(keyspaceName) }
            throw .invalid(message: "\(isAggregate ? "Aggregate" : "Function") '\(displayName)' doesn't exist")
        }
        if let dependents = keyspace.dependents(of: function) {
            throw .invalid(message: "Function '\(displayName)' is still referenced by \(dependents)")
        }
        keyspace[function: function.signature] = nil
        return Outcome(keyspace: keyspace, event: function.event(.dropped, in: keyspaceName))
    }

    private func changeableKeyspaceName(of function: QualifiedName) throws(CQLError) -> String {
        let name: String = try applier.keyspaceName(of: function)
        guard SystemKeyspaceNames.isSystem(name) else { return name }
        let kind: String = schema.keyspaces[name]?.isVirtual == true ? "Virtual" : "System"
        throw .invalid(message: "\(kind) keyspace '\(name)' is not user-modifiable")
    }

    /// Runs the checks common to creating functions and aggregates, and returns the keyspace.
    private func keyspace(
        creating kind: String, _ function: QualifiedName, orReplace: Bool, ifNotExists: Bool
    ) throws(CQLError) -> KeyspaceDefinition {
        let name: String = try changeableKeyspaceName(of: function)
        if orReplace, ifNotExists {
            throw .invalid(message: "Cannot use both 'OR REPLACE' and 'IF NOT EXISTS' directives")
        }
        guard context.areFunctionsEnabled else { throw UserFunction.disabled }
        guard context.formats >= .userFunctions else {
            throw .invalid(
                message: "User-defined functions need formats \(FormatVersion.userFunctions), and the cluster writes "
                    + "\(context.formats): see nodetool upgrade")
        }
        if function.name.isEmpty || function.name.utf8.contains(where: "/[]".utf8.contains) {
            throw .invalid(message: "\(kind) name '\(function.name)' is invalid")
        }
        return try applier.existingKeyspace(name)
    }

    private func aggregate(
        _ statement: CreateAggregateStatement, in keyspace: KeyspaceDefinition
    ) throws(CQLError) -> FunctionDefinition {
        let signature: FunctionSignature = try keyspace.signature(statement.aggregate.name, statement.argumentTypes)
        let stateType: CQLType = try keyspace.functionType(statement.stateType, role: "State type")
        let types: [TypeName] = [statement.stateType] + statement.argumentTypes
        let state: FunctionDefinition = try scalar("State", statement.stateFunction, types, in: keyspace)
        guard state.returnType == stateType else {
            throw .invalid(
                message:
                    "State function \(displayName(statement.stateFunction, types, in: keyspace.name)) return type must "
                    + "be the same as the first argument type - check STYPE, argument and return types")
        }
        var returnType: CQLType = stateType
        if let name = statement.finalFunction {
            returnType = try scalar("Final", name, [statement.stateType], in: keyspace).returnType
        }
        let initial: [UInt8]? = try initialState(statement.initialState ?? .literal(.null), stateType, in: keyspace)
        if initial == nil, state.scalar?.isCalledOnNullInput == false {
            throw .invalid(
                message: "Cannot create aggregate '\(signature.name)' without INITCOND because state function "
                    + "\(keyspace.name).\(statement.stateFunction) does not accept 'null' arguments")
        }
        let aggregate: FunctionDefinition.Aggregate = FunctionDefinition.Aggregate(
            stateFunction: statement.stateFunction, stateType: stateType, finalFunction: statement.finalFunction,
            initialState: initial)
        return FunctionDefinition(signature: signature, returnType: returnType, kind: .aggregate(aggregate))
    }

    private func scalar(
        _ role: String, _ name: String, _ types: [TypeName], in keyspace: KeyspaceDefinition
    ) throws(CQLError) -> FunctionDefinition {
        let subject: String = "\(role) function \(displayName(name, types, in: keyspace.name))"
        guard let function = keyspace[function: try keyspace.signature(name, types)] else {
            throw .invalid(message: "\(subject) doesn't exist")
        }
        if function.isAggregate { throw .invalid(message: "\(subject) isn't a scalar function") }
        return function
    }

    private func initialState(
        _ term: Term, _ type: CQLType, in keyspace: KeyspaceDefinition
    ) throws(CQLError) -> [UInt8]? {
        if term == .literal(.null) { return nil }
        var binder: TermBinder = TermBinder(
            markers: MarkerSpecifications([]), table: SchemaChangeApplier.placeholderTable, keyspace: keyspace)
        let bindings: Bindings = Bindings(values: [], nowMicroseconds: context.nowMicroseconds, timeUUIDs: nil)
        guard let value = try binder.bind(term, to: type, named: "(dummy)").evaluate(bindings).bytes,
            !value.isEmpty || [.text, .ascii, .blob].contains(type)
        else { throw .invalid(message: "INITCOND must not be empty for all types except TEXT, ASCII, BLOB") }
        return value
    }

    /// Rejects a signature whose permissions could not be read back from the metadata. This also bounds its parameters.
    private func checkResource(of function: FunctionDefinition, in keyspace: KeyspaceDefinition) throws(CQLError) {
        let resource: AccessResource = function.signature.resource(in: keyspace.name)
        let limit: Int = FunctionChangeApplier.maximumResourceByteCount
        guard resource.path.utf8.count <= limit, AccessResource(path: resource.path[...]) == resource else {
            throw .invalid(
                message: "The keyspace, name and argument types of a function must fit in \(limit) bytes, and the "
                    + "names of the types cannot contain '^'")
        }
    }

    /// Adds or replaces a function, provided that it can be read back from the metadata.
    private func storing(_ function: FunctionDefinition, in keyspace: KeyspaceDefinition) throws(CQLError) -> Outcome {
        let encoded: [UInt8] = SchemaCodec.encode(function)
        guard (try? SchemaCodec.decodeFunction(encoded.span.bytes, types: keyspace.types)) == function else {
            throw .invalid(
                message: "A type of '\(function.signature.name)' is nested too deeply, or is not a type of its keyspace"
            )
        }
        var changed: KeyspaceDefinition = keyspace
        changed[function: function.signature] = function
        let isNew: Bool = keyspace[function: function.signature] == nil
        return Outcome(keyspace: changed, event: function.event(isNew ? .created : .updated, in: keyspace.name))
    }

    private func displayName(_ name: String, _ types: [TypeName]?, in keyspace: String) -> String {
        guard let types else { return "\(keyspace).\(name)" }
        return "\(keyspace).\(name)(\(types.map(\.writtenText).joined(separator: ", ")))"
    }
}

extension CQLType {
    /// Whether OR REPLACE may change a return type to this one: all former values are valid and keep their order.
    fileprivate func canReplace(_ former: CQLType) -> Bool {
        switch (self, former) {
        case (.text, .ascii), (.blob, .ascii), (.blob, .text): true
        case (.list, .list), (.set, .set), (.map, .map), (.tuple, .tuple):
            parts.count >= former.parts.count && zip(parts, former.parts).allSatisfy { $0.canReplace($1) }
        default: self == former
        }
    }
}
