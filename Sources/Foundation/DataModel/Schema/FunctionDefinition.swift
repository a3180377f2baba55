/// Identifies one overload of a user-defined function or aggregate within its keyspace.
package struct FunctionSignature: Hashable, Sendable, CustomStringConvertible {
    package var name: String
    /// As declared: collections and user-defined types are not frozen at the top level.
    package var argumentTypes: [CQLType]

    package init(name: String, argumentTypes: [CQLType]) {
        self.name = name
        self.argumentTypes = argumentTypes
    }

    package var typeNames: [String] { argumentTypes.map(\.cqlName) }

    /// For example `plus(int, int)`. ALTER TYPE does not change it.
    package var description: String { "\(CQLIdentifier.quotedIfNeeded(name))(\(typeNames.joined(separator: ", ")))" }

    /// The resource on which permissions for this function are granted.
    package func resource(in keyspace: String) -> AccessResource {
        .function(keyspace: keyspace, name: name, types: typeNames)
    }

    func replacingUserType(_ changed: UserDefinedType) -> FunctionSignature {
        FunctionSignature(name: name, argumentTypes: argumentTypes.map { $0.replacingUserType(changed) })
    }
}

/// A user-defined function or aggregate. The two share one namespace.
package struct FunctionDefinition: Hashable, Sendable {
    package struct Scalar: Hashable, Sendable {
        package var argumentNames: [String]
        package var isCalledOnNullInput: Bool
        package var language: String
        package var body: String

        package init(argumentNames: [String], isCalledOnNullInput: Bool, language: String, body: String) {
            self.argumentNames = argumentNames
            self.isCalledOnNullInput = isCalledOnNullInput
            self.language = language
            self.body = body
        }

        /// Compares the bytes of the bodies: literals that are only canonically equivalent are different values.
        package static func == (left: Scalar, right: Scalar) -> Bool {
            left.argumentNames == right.argumentNames && left.isCalledOnNullInput == right.isCalledOnNullInput
                && left.language == right.language && left.body.utf8.elementsEqual(right.body.utf8)
        }
    }

    /// An aggregate. Its state and final functions are in the same keyspace.
    package struct Aggregate: Hashable, Sendable {
        package var stateFunction: String
        package var stateType: CQLType
        package var finalFunction: String?
        package var initialState: [UInt8]?

        package init(stateFunction: String, stateType: CQLType, finalFunction: String?, initialState: [UInt8]?) {
            self.stateFunction = stateFunction
            self.stateType = stateType
            self.finalFunction = finalFunction
            self.initialState = initialState
        }
    }

    package enum Kind: Hashable, Sendable {
        case scalar(Scalar)
        case aggregate(Aggregate)
    }

    package var signature: FunctionSignature
    package var returnType: CQLType
    package var kind: Kind

    package init(signature: FunctionSignature, returnType: CQLType, kind: Kind) {
        self.signature = signature
        self.returnType = returnType
        self.kind = kind
    }

    package var scalar: Scalar? { if case .scalar(let scalar) = kind { scalar } else { nil } }
    package var aggregate: Aggregate? { if case .aggregate(let aggregate) = kind { aggregate } else { nil } }
    package var isAggregate: Bool { aggregate != nil }

    /// An aggregate's state function, then its final function if it has one.
    package var dependencies: [FunctionSignature] {
        guard let aggregate else { return [] }
        let state: FunctionSignature = FunctionSignature(
            name: aggregate.stateFunction, argumentTypes: [aggregate.stateType] + signature.argumentTypes)
        guard let name = aggregate.finalFunction else { return [state] }
        return [state, FunctionSignature(name: name, argumentTypes: [aggregate.stateType])]
    }

    package func refersToUserType(_ name: String) -> Bool {
        signature.argumentTypes.contains { $0.refersToUserType(name) } || returnType.refersToUserType(name)
            || aggregate?.stateType.refersToUserType(name) == true
    }

    func replacingUserType(_ changed: UserDefinedType) -> FunctionDefinition {
        var copy: FunctionDefinition = self
        copy.signature = signature.replacingUserType(changed)
        copy.returnType = returnType.replacingUserType(changed)
        if var aggregate {
            aggregate.stateType = aggregate.stateType.replacingUserType(changed)
            copy.kind = .aggregate(aggregate)
        }
        return copy
    }
}

extension KeyspaceDefinition {
    package subscript(function signature: FunctionSignature) -> FunctionDefinition? {
        get { functions[signature.description] }
        set { functions[signature.description] = newValue }
    }

    /// The functions and then the aggregates, each sorted by signature.
    package var sortedFunctions: [FunctionDefinition] {
        if functions.isEmpty { return [] }
        let all: [FunctionDefinition] = functions.keys.sorted(by: precedes).compactMap { functions[$0] }
        return all.filter { !$0.isAggregate } + all.filter(\.isAggregate)
    }
}

extension Schema {
    package var hasFunctions: Bool { keyspaces.values.contains { !$0.functions.isEmpty } }
}
