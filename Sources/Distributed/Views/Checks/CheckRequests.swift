import Primitives
import Synchronization

/// Collects requests for checks from all loops, by the ID of a base table or a view.
final class CheckRequests: Sendable {
    private let reasons: Mutex<[UUID: String]> = Mutex([:])
    private let corruptTables: Mutex<[UUID]> = Mutex([])

    func add(_ table: UUID, _ reason: String) { reasons.withLock { $0[table] = reason } }

    /// Requests checks for the tables that have corrupt or missing SSTables, and for those that had some until now.
    func noteCorrupt(_ tables: [UUID]) {
        let former: [UUID] = corruptTables.withLock { exchange(&$0, with: tables) }
        for table in former + tables { add(table, "a replica has lost data") }
    }

    func drain() -> [UUID: String] { reasons.withLock { exchange(&$0, with: [:]) } }
}
