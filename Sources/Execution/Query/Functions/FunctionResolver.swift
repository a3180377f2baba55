package import CQL
package import DataModel
import Synchronization

/// The user-defined functions that a statement depends on.
package struct FunctionUses: Sendable {
    /// The overloads of every name that it calls. Native names count too, since a new function can hide a native one.
    fileprivate var overloads: [QualifiedName: [UserFunction]] = [:]
    /// The functions for which it needs EXECUTE, including those of its aggregates.
    fileprivate(set) var called: [UserFunction] = []

    package init() {}

    /// Returns whether all calls still resolve to the same functions.
    func isValid(in catalog: FunctionCatalog) -> Bool {
        overloads.allSatisfy { catalog.overloads(of: $0.key).elementsEqual($0.value, by: ===) }
    }
}

/// Resolves the calls of one statement to user-defined functions, and records them.
package final class FunctionResolver: Sendable {
    private let catalog: FunctionCatalog
    private let recorded: Mutex<FunctionUses> = Mutex(FunctionUses())

    package init(_ catalog: FunctionCatalog) { self.catalog = catalog }

    var aggregateMemory: AggregateMemory { catalog.aggregateMemory }
    var uses: FunctionUses { recorded.withLock { $0 } }

    /// - Parameter keyspace: the keyspace of the statement's table, for an unqualified name.
    package func overloads(of name: QualifiedName, in keyspace: String) -> [UserFunction] {
        let qualified: QualifiedName = QualifiedName(keyspace: name.keyspace ?? keyspace, name: name.name)
        let found: [UserFunction] = catalog.overloads(of: qualified)
        recorded.withLock { $0.overloads[qualified] = found }
        return found
    }

    /// Chooses among user-defined overloads and the native functions of their name. The former win an exact tie.
    ///
    /// - Parameter others: native candidates that only the caller knows.
    package func choose(
        _ name: QualifiedName, among overloads: [UserFunction], others: [ScalarFunction] = [],
        _ arguments: [FunctionArgument], receiver: CQLType?
    ) throws(CQLError) -> ScalarFunction {
        var candidates: [ScalarFunction] = overloads.map(\.callable)
        // A user-defined function of this name may predate the native one.
        let hidesNative: Bool =
            name.name == "sai_analyze" && candidates.contains { $0.argumentTypes.count == arguments.count }
        if name.keyspace == nil, !hidesNative {
            // A generic native function that rejects these arguments is not a candidate.
            candidates += others + ((try? ScalarFunctions.candidates(name.name, arguments, receiver)) ?? [])
        }
        let chosen: ScalarFunction = try ScalarFunctions.pick(name.displayName, among: candidates, arguments, receiver)
        guard let user = chosen.user else { return chosen }
        recorded.withLock { uses in
            for function in [user] + user.dependencies where !uses.called.contains(where: { $0 === function }) {
                uses.called.append(function)
            }
        }
        return chosen
    }
}

extension QualifiedName {
    /// The unquoted name, as used in errors about functions.
    package var displayName: String { keyspace.map { "\($0).\(name)" } ?? name }
}
