import Environment
import Primitives
import Synchronization

/// The tables for which this node has lately sent writes to ranges of other nodes, or kept hints. They are stored with
/// the hint inventory, so that a crash makes repair urgent only where it can have lost something.
package final class CoordinatedTables: Sendable {
    private struct State {
        var current: Set<UUID> = []
        var former: Set<UUID> = []
        var added: (@Sendable () -> Void)?
    }

    private let state = Mutex(State())
    private let generation = Atomic<Int>(0)

    var all: Set<UUID> { state.withLock { $0.current.union($0.former) } }

    /// Sets what is called, on any loop, when a table is added.
    func onAdded(_ added: (@Sendable () -> Void)?) { state.withLock { $0.added = added } }

    func note(_ table: UUID) {
        let added: (@Sendable () -> Void)? = state.withLock { state in
            state.current.insert(table).inserted && !state.former.contains(table) ? state.added : nil
        }
        added?()
    }

    /// Begins the next period. Returns whether a table was forgotten.
    func rotate() -> Bool {
        state.withLock { state in
            defer { (state.former, state.current) = (state.current, []) }
            generation.add(1, ordering: .relaxed)
            return !state.former.isSubset(of: state.current)
        }
    }

    /// What one loop has noted in this period, so that a write takes no lock.
    struct Cache {
        private let tables: CoordinatedTables
        private var generation: Int = 0
        private var last: UUID?
        private var noted: Set<UUID> = []

        init(_ tables: CoordinatedTables) { self.tables = tables }

        /// Hot: once per write of which this node is no replica.
        mutating func note(_ mutation: RawSpan) {
            let present: Int = tables.generation.load(ordering: .relaxed)
            guard let table = UUID(mutation), table != last || present != generation else { return }
            if present != generation { (generation, noted) = (present, []) }
            last = table
            if noted.insert(table).inserted { tables.note(table) }
        }
    }
}
