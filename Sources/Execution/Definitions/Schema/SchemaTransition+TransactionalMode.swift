import CQL
import Cluster
import DataModel

extension SchemaTransition {
    /// Rejects a `transactional_mode` that some writes or some nodes would ignore.
    func checkTransactionalModes(_ formats: FormatVersion) throws(CQLError) {
        for table in createdTables + alteredTables.map(\.after) where table.options.transactionalMode != .off {
            if table.isCounter || table.isView {
                throw .invalid(
                    message: "transactional_mode must be 'off' for the "
                        + "\(table.isView ? "materialized view" : "counter table") \(table.keyspace).\(table.name)")
            }
            guard formats >= .transactionalModes else {
                throw .invalid(
                    message:
                        "transactional_mode needs format version \(FormatVersion.transactionalModes), to which the "
                        + "cluster switches after all nodes are upgraded; see nodetool upgrade")
            }
        }
    }
}
