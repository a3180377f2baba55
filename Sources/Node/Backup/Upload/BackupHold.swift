import AntiEntropy
import DataModel
import Primitives
import Synchronization

/// Prevents this node from purging tombstones until it has captured its tables.
///
/// A faster replica may capture rows whose deletion it has missed. If a repair then let this node purge the tombstones
/// before its own capture, a restore would resurrect the rows. So all replicas acquire a hold before any of them
/// captures.
final class BackupHold: Sendable {
    /// The input of a task that only acquires the hold, and passes it to the job's next task.
    static let input: JSONValue = .string("hold")

    private let holds: PurgeHolds
    private let tables: Mutex<[UUID]>

    init(_ scope: BackupScope, _ context: BackupContext) throws(BackupError) {
        let tables: [UUID] = BackupCatalog(of: try context.current(), scope: scope).tables.map(\.id)
        self.holds = context.watermarks.holds
        self.tables = Mutex(tables)
        for table in tables { holds.begin(table) }
    }

    /// May be called more than once.
    func release() {
        tables.withLock { tables in
            while let table = tables.popLast() { holds.end(table) }
        }
    }
}
