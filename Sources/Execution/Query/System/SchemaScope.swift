import DataModel
import Primitives
import Storage

/// The part of a schema that a read of `system_schema` or of size estimates asks about.
///
/// Drivers read a few rows of it for each table that somebody makes, so the rows of all other tables are not made then.
/// More than is asked for may be left: the rows are still compared with the read.
enum SchemaScope {
    static func of(_ commands: [ReadCommand], in schema: Schema, table: CompiledTable) -> Schema {
        guard table.keyspace == SystemKeyspaceNames.schema || SystemKeyspaceTables.holdsEstimates(table.definition)
        else { return schema }
        var slices: [String: [ClusteringSlice]] = [:]
        for command in commands {
            guard case .one(_, let key) = command.partitions else { return schema }
            slices[String(decoding: key, as: UTF8.self), default: []] += command.slices
        }
        var scope: Schema = schema
        scope.keyspaces = [:]
        let namesTables: Bool = table.clustering.first?.name == "table_name"
        for (name, wanted) in slices {
            guard var keyspace = schema.keyspaces[name] else { continue }
            if namesTables {
                // Change logs have no rows here, but decide the column `cdc` of their tables.
                keyspace.tables = keyspace.tables.filter { name, each in
                    each.isChangeLog || wanted.contains { mayHold($0, name) }
                }
            }
            scope.keyspaces[name] = keyspace
        }
        return scope
    }

    /// Whether rows whose clustering key starts with a table's name may be in a slice.
    private static func mayHold(_ slice: ClusteringSlice, _ name: String) -> Bool {
        if slice == .everything { return true }
        var writer = ByteWriter()
        do throws(InvalidValue) {
            try ComparableEncoder.append(
                Array(name.utf8).span.bytes, form: ComparableForm(.text), descending: false, to: &writer)
        } catch { return true }
        let prefix: [UInt8] = writer.array()
        return prefix.lexicographicallyPrecedes(slice.end)
            && slice.start.lexicographicallyPrecedes(ClusteringBound.after(prefix))
    }
}
