package import Primitives
import Synchronization

/// Maps table IDs to their replication, for mutations that come from other nodes or from disk without a statement.
///
/// Read on any loop, and updated with each new schema.
package final class TableDirectory: Sendable {
    private let tables = Mutex<[UUID: TableReplication]>([:])

    package init() {}

    package func replaceAll(_ tables: [UUID: TableReplication]) {
        self.tables.withLock { $0 = tables }
    }

    package func find(_ table: UUID) -> TableReplication? {
        tables.withLock { $0[table] }
    }
}
