import DataModel
import Primitives
import Synchronization

/// Collects from all loops the events that change a base table or a view without view updates.
final class CheckRequests: Sendable {
    enum Event: String, CaseIterable, Sendable {
        case stream = "SSTables were streamed"
        case `import` = "rows were imported"
        case loss = "a replica has lost data"
    }

    private let tables: Mutex<[Event: Set<UUID>]> = Mutex([:])
    private let corruptTables: Mutex<[UUID]> = Mutex([])

    func add(_ event: Event, in table: UUID) { tables.withLock { _ = $0[event, default: []].insert(table) } }

    /// Requests checks for the tables that have corrupt or missing SSTables, and for those that had some until now.
    func noteCorrupt(_ tables: [UUID]) {
        let former: [UUID] = corruptTables.withLock { exchange(&$0, with: tables) }
        for table in former + tables { add(.loss, in: table) }
    }

    func drain() -> [Event: Set<UUID>] { tables.withLock { exchange(&$0, with: [:]) } }
}
