import CQL
package import DataModel
import Environment

/// The user-defined functions and aggregates of a schema.
///
/// A function keeps its identity from one catalog to the next until it, a function that it uses or a type of its
/// keyspace changes. Prepared statements and masks compare identities to see whether they are outdated.
package struct FunctionCatalog: Sendable {
    private let isEnabled: Bool
    /// Later catalogs inherit it.
    let aggregateMemory: AggregateMemory = AggregateMemory()
    private var byName: [QualifiedName: [UserFunction]] = [:]

    /// - Parameter isEnabled: `user_defined_functions_enabled`, which later catalogs inherit.
    package init(isEnabled: Bool = true) { self.isEnabled = isEnabled }

    /// Returns the catalog for the next schema.
    package func following(_ schema: Schema) -> FunctionCatalog {
        var next: FunctionCatalog = self
        next.byName = [:]
        for keyspace in schema.keyspaces.values {
            for definition in keyspace.sortedFunctions {
                let used: [UserFunction] = definition.dependencies.compactMap { next.function($0, in: keyspace.name) }
                let function: UserFunction =
                    unchanged(definition, in: keyspace, used)
                    ?? UserFunction(definition, in: keyspace, dependencies: used, isEnabled: isEnabled)
                let name: QualifiedName = QualifiedName(keyspace: keyspace.name, name: definition.signature.name)
                next.byName[name, default: []].append(function)
            }
        }
        return next
    }

    /// - Parameter name: must include the keyspace.
    func overloads(of name: QualifiedName) -> [UserFunction] { byName[name] ?? [] }

    func function(_ signature: FunctionSignature, in keyspace: String) -> UserFunction? {
        overloads(of: QualifiedName(keyspace: keyspace, name: signature.name))
            .first { $0.definition.signature == signature }
    }

    /// The user-defined function that masks a column.
    func maskFunction(of column: ColumnDefinition, in keyspace: String) -> UserFunction? {
        column.mask?.userFunction.flatMap { function($0, in: keyspace) }
    }

    /// Whether the masks of a table call the functions of this catalog.
    func hasMaskFunctions(of table: CompiledTable) -> Bool {
        !table.hasMasks
            || table.columns.allSatisfy { $0.mask?.user === maskFunction(of: $0.definition, in: table.keyspace) }
    }

    private func unchanged(
        _ definition: FunctionDefinition, in keyspace: KeyspaceDefinition, _ dependencies: [UserFunction]
    ) -> UserFunction? {
        guard let existing = function(definition.signature, in: keyspace.name) else { return nil }
        #if PLANTS
        if InjectedBug.isEnabled(.keepReplacedFunction) { return existing }
        #endif
        let isSame: Bool = existing.definition == definition && existing.userTypes == keyspace.types
        return isSame && existing.dependencies.elementsEqual(dependencies, by: ===) ? existing : nil
    }
}
