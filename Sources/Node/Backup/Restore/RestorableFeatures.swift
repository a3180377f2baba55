import DataModel

/// What a node's settings allow its restores to create. Existing views and functions are not affected.
package struct RestorableFeatures: Sendable {
    private let areViewsEnabled: Bool
    private let areFunctionsEnabled: Bool

    package init(areViewsEnabled: Bool = true, areFunctionsEnabled: Bool = true) {
        self.areViewsEnabled = areViewsEnabled
        self.areFunctionsEnabled = areFunctionsEnabled
    }

    /// - Throws: if the restored schema has a view or function that CREATE would reject.
    func check(_ restored: Schema, after live: Schema) throws(BackupError) {
        for keyspace in restored.sortedKeyspaces {
            let old: KeyspaceDefinition? = live.keyspace(keyspace.name)
            if !areViewsEnabled,
                let view = keyspace.sortedTables.first(where: { $0.isView && old?.tables[$0.name]?.isView != true })
            {
                throw .invalid(
                    "The restore would create the materialized view \(keyspace.name).\(view.name). Set "
                        + "materialized_views_enabled to true.")
            }
            if !areFunctionsEnabled,
                let function = keyspace.sortedFunctions.first(where: { old?[function: $0.signature] != $0 })
            {
                throw .invalid(
                    "The restore would create or replace the function \(keyspace.name).\(function.signature). Set "
                        + "user_defined_functions_enabled to true.")
            }
        }
    }
}
