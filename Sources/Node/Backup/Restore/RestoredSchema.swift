import Cluster
import Coordination
import DataModel
import Primitives

/// The keyspaces, types, functions and tables that a restore creates, under their new names and IDs. A pure value.
struct RestoredSchema: Sendable, Equatable {
    var schema: Schema = Schema()
    /// The ID of each table in the backup, by its new ID.
    var sources: [UUID: UUID] = [:]

    /// Without materialized views, for which nothing is loaded.
    var tables: [TableDefinition] { schema.sortedKeyspaces.flatMap(\.backedUpTables) }

    func source(of table: TableDefinition) -> UUID { sources[table.id] ?? table.id }

    /// Adds a keyspace of a backup.
    ///
    /// - Parameters:
    ///   - saved: the keyspace under its new name, with its tables keyed by their new names.
    ///   - live: the keyspace of that name in the cluster.
    mutating func add(_ saved: KeyspaceDefinition, live: KeyspaceDefinition?, makeID: () -> UUID) throws {
        var keyspace: KeyspaceDefinition = saved
        let untouchedTables: [TableDefinition] = live?.sortedTables.filter { saved.tables[$0.name] == nil } ?? []
        var usedNames: Set<String> = Set(untouchedTables.flatMap { $0.indexes.map(\.index.name) })
        // A renamed index must not take the name of one that comes later.
        let reserved: [String] = saved.tables.filter { $0.key == $0.value.name }.values.flatMap(\.indexes).map(
            \.index.name)
        for (name, source) in saved.tables.sorted(by: { $0.key < $1.key }) {
            var columns: [ColumnDefinition] = source.columns
            for (columnIndex, column) in columns.enumerated() {
                for (position, index) in column.indexes.enumerated() {
                    let isKept: Bool = name == source.name && !usedNames.contains(index.name)
                    let chosen: String =
                        isKept
                        ? index.name : SchemaNames.freeName("\(name)_\(column.name)_idx", usedNames.union(reserved))
                    columns[columnIndex].indexes[position].name = chosen
                    usedNames.insert(chosen)
                }
            }
            var table: TableDefinition = source.replacingColumns(columns)
            table.name = name
            table.id = makeID()
            for hidden in TableOptions.historyExtensionNames { table.options.extensions[hidden] = nil }
            table.options.extensions[TableOptions.restoredName] = []
            keyspace.tables[name] = table
            sources[table.id] = source.id
        }
        try set(keyspace)
    }

    mutating func set(_ keyspace: KeyspaceDefinition) throws {
        var single: Schema = Schema()
        single.keyspaces[keyspace.name] = keyspace
        // The encoding names the keyspace once, so decoding gives its new name to every table and nested type.
        let encoded: [UInt8] = SchemaCodec.encode(single)
        schema.keyspaces[keyspace.name] = try SchemaCodec.decode(encoded.span.bytes).keyspace(keyspace.name)
    }

    /// Returns the cluster's schema with these tables added. An existing keyspace keeps its options and its other
    /// tables.
    ///
    /// - Throws: at the first conflict.
    func merged(into live: Schema, overwrites: Bool, functions: FunctionConflict = .refuse) throws -> Schema {
        var merged: Schema = live
        for saved in schema.sortedKeyspaces {
            guard var keyspace = live.keyspace(saved.name) else {
                merged.keyspaces[saved.name] = saved
                continue
            }
            try keyspace.dropViews(replacedBy: saved)
            if !overwrites, let table = saved.sortedTables.first(where: { keyspace.tables[$0.name] != nil }) {
                throw BackupError.invalid(
                    "The table \(saved.name).\(table.name) already exists. Restore it under another name with AS, or "
                        + "replace it with overwrite = true.")
            }
            let adapted: KeyspaceDefinition = try RestoredSchema.adoptingTypes(
                of: &keyspace, saved, overwrites: overwrites, functions)
            keyspace.types.merge(adapted.types) { $1 }
            try RestoredSchema.mergeFunctions(of: adapted, into: &keyspace, functions)
            for table in adapted.sortedTables { keyspace.tables[table.changeLogName] = nil }
            keyspace.tables.merge(adapted.tables) { $1 }
            var names: Set<String> = []
            for index in keyspace.sortedTables.flatMap(\.indexes).map(\.index) where !names.insert(index.name).inserted
            {
                throw BackupError.invalid(
                    "The index \(saved.name).\(index.name) was created during the restore. Run the restore again.")
            }
            merged.keyspaces[saved.name] = keyspace
        }
        return merged
    }

    /// Uses the live version of each type, which may have gained fields as ALTER TYPE allows. An overwrite replaces a type
    /// that differs otherwise, if it replaces all its users.
    private static func adoptingTypes(
        of live: inout KeyspaceDefinition, _ saved: KeyspaceDefinition, overwrites: Bool, _ functions: FunctionConflict
    ) throws -> KeyspaceDefinition {
        var adapted: KeyspaceDefinition = saved
        for name in saved.typesInDependencyOrder.map(\.name) {
            guard let old = adapted.types[name], let new = live.types[name], old != new else { continue }
            let isInKey: Bool = saved.sortedTables.flatMap(\.partitionKey).contains { $0.type.refersToUserType(name) }
            guard new.fieldNames.starts(with: old.fieldNames), new.fieldTypes.starts(with: old.fieldTypes), !isInKey
            else {
                let changed: KeyspaceDefinition = live.replacingUserType(old)
                var users: [String] = live.sortedTables.filter {
                    saved.tables[$0.name] == nil && changed.tables[$0.name] != $0
                }.map(\.name)
                users += live.types.filter { saved.types[$0.key] == nil && changed.types[$0.key] != $0.value }.keys
                    .sorted()
                users += live.functions.filter {
                    changed.functions[$0.key] != $0.value && (functions != .replace || saved.functions[$0.key] == nil)
                }.map(\.value.signature.name).sorted()
                guard overwrites, users.isEmpty else {
                    let advice: String =
                        users.isEmpty
                        ? "Replace it with overwrite = true"
                        : "It is used by \(users.prefix(5).joined(separator: ", ")), which stay. Drop those"
                    throw BackupError.invalid(
                        "The type \(live.name).\(name) differs from the one in the backup. \(advice), "
                            + "or restore into another keyspace with AS."
                    )
                }
                live.functions = changed.functions
                continue
            }
            adapted = adapted.replacingUserType(new)
        }
        return adapted
    }
}
