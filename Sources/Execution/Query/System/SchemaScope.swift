import DataModel
import Primitives
import Storage

/// Narrows a schema to the part that a read of `system_schema` or of size estimates requests.
///
/// Drivers read a few rows after each CREATE TABLE, and this avoids computing the rows of all other tables. The result
/// may contain more than was requested, because the read still filters the rows.
enum SchemaScope {
    static func of(_ commands: [ReadCommand], in schema: Schema, table: CompiledTable) -> Schema {
        guard table.keyspace == SystemKeyspaceNames.schema || SystemKeyspaceTables.isEstimatesTable(table.definition)
        else { return schema }
        var slices: [String: [ClusteringSlice]] = [:]
        for command in commands {
            guard case .one(_, let key) = command.partitions else { return schema }
            slices[String(decoding: key, as: UTF8.self), default: []] += command.slices
        }
        var scope: Schema = schema
        scope.keyspaces = [:]
        let namesTables: Bool = table.clustering.first?.name == "table_name"
        for (name, keyspaceSlices) in slices {
            guard var keyspace = schema.keyspaces[name] else { continue }
            if namesTables {
                // Change logs have no rows here, but determine the `cdc` column of their tables.
                keyspace.tables = keyspace.tables.filter { name, definition in
                    definition.isChangeLog || keyspaceSlices.contains { mayContain($0, name) }
                }
            }
            scope.keyspaces[name] = keyspace
        }
        return scope
    }

    /// Whether rows whose clustering key starts with a table's name may be in a slice.
    private static func mayContain(_ slice: ClusteringSlice, _ name: String) -> Bool {
        if slice == .everything { return true }
        var writer = ByteWriter()
        do throws(InvalidValue) {
            try ComparableEncoder.append(
                Array(name.utf8).span.bytes, form: ByteComparableEncoding(.text), descending: false, to: &writer)
        } catch { return true }
        let prefix: [UInt8] = writer.array()
        return prefix.lexicographicallyPrecedes(slice.end)
            && slice.start.lexicographicallyPrecedes(ClusteringBound.after(prefix))
    }
}
