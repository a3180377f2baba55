import Cluster
import Coordination
import DataModel
import Primitives

/// Materialized views are restored as definitions with new IDs, and then built from their base tables like any new view.
/// Like indexes, they belong to their table: replacing it replaces them.
extension RestoredSchema {
    /// Adds the views of a backed-up keyspace, whose tables have been added under the keyspace name `name`.
    mutating func addViews(
        of saved: KeyspaceDefinition, as name: String, scope: BackupScope, in metadata: ClusterMetadata,
        makeID: () -> UUID
    ) throws {
        guard saved.tables.values.contains(where: \.isView), var keyspace = schema.keyspace(name) else { return }
        var usedNames: Set<String> = Set(keyspace.tables.keys)
        // A cluster restore maps permissions by name, so views keep their names, and an existing name is a conflict.
        if scope != .cluster, let live = metadata.schema.keyspace(name) {
            usedNames.formUnion(Set(live.tables.keys).subtracting(live.views(replacedBy: keyspace).map(\.name)))
        }
        for base in keyspace.sortedTables {
            guard let original = saved.tables.values.first(where: { $0.id == source(of: base) }) else { continue }
            // A renamed view must not take the name of one that comes later.
            let reserved: Set<String> = base.name == original.name ? Set(saved.tables.keys) : []
            for var view in saved.views(of: original) {
                if let definition = view.view, metadata.formats < .needed(for: definition, of: original) {
                    throw BackupError.invalid(
                        "The backup of \(saved.name) has materialized views. Finish the upgrade of this cluster first.")
                }
                if base.name != original.name || usedNames.contains(view.name) {
                    // Leave space for the number that makes the name unique.
                    let preferredName: Substring = "\(base.name)_\(view.name)".prefix(
                        SchemaNames.maximumTableNameLength - 8)
                    view.name = SchemaNames.freeName(String(preferredName), usedNames.union(reserved))
                }
                usedNames.insert(view.name)
                view.id = makeID()
                view.view?.baseID = base.id
                for hidden in TableOptions.historyExtensionNames { view.options.extensions[hidden] = nil }
                keyspace.tables[view.name] = view
            }
        }
        try set(keyspace)
    }

    /// Names the views that the restore drops, and those that it creates.
    func viewWarnings(in live: Schema) -> [String] {
        schema.sortedKeyspaces.flatMap { saved -> [String] in
            let replaced: [TableDefinition] = live.keyspace(saved.name)?.views(replacedBy: saved) ?? []
            let dropped: [String] = replaced.filter { saved.tables[$0.name]?.isView != true }.map {
                "The materialized view \(saved.name).\($0.name) was dropped with the table that was replaced."
            }
            let created: [String] = saved.sortedTables.filter(\.isView).map {
                "The materialized view \(saved.name).\($0.name) is being built; see nodetool viewbuildstatus."
            }
            return dropped + created
        }
    }
}

extension KeyspaceDefinition {
    /// The tables whose rows are backed up, in ascending order of name: all but materialized views.
    var backedUpTables: [TableDefinition] { sortedTables.filter { !$0.isView } }

    fileprivate func views(replacedBy restored: KeyspaceDefinition) -> [TableDefinition] {
        let baseIDs: Set<UUID> = Set(restored.backedUpTables.compactMap { tables[$0.name]?.id })
        return sortedTables.filter { $0.view.map { baseIDs.contains($0.baseID) } ?? false }
    }

    /// Drops the views of the tables that a restore replaces.
    ///
    /// - Throws: if the restore would replace another table's view, or replace anything else with a view.
    mutating func dropViews(replacedBy restored: KeyspaceDefinition) throws(BackupError) {
        for view in views(replacedBy: restored) { tables[view.name] = nil }
        for table in restored.sortedTables {
            guard let existing = tables[table.name], existing.isView || table.isView else { continue }
            throw .invalid(
                "The name \(name).\(table.name) is taken by a \(existing.isView ? "materialized view" : "table") that "
                    + "the restore does not replace. Drop it, or restore under another name with AS.")
        }
    }
}
