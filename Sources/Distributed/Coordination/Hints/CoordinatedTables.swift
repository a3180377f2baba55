import Environment
import Primitives
import Synchronization

/// The tables for which this node has lately sent writes to ranges of other nodes, or kept hints. They are stored with
/// the hint inventory, so that a crash makes repair urgent only where it can have lost something.
package final class CoordinatedTables: Sendable {
    private struct State {
        var current: Set<UUID> = []
        var former: Set<UUID> = []
        var added: (@Sendable (UUID) -> Void)?
        /// The tables that are not on disk yet, with the writes that wait for that.
        var unlisted: [UUID: [@Sendable () -> Void]] = [:]
    }

    private let state = Mutex(State())
    private let generation = Atomic<Int>(0)

    var all: Set<UUID> { state.withLock { $0.current.union($0.former) } }

    /// Sets what is called, on any loop, when a table is added.
    func onAdded(_ added: @escaping @Sendable (UUID) -> Void) { state.withLock { $0.added = added } }

    /// Returns whether the table is still being listed on disk.
    @discardableResult
    func note(_ table: UUID) -> Bool {
        let (added, isUnlisted): ((@Sendable (UUID) -> Void)?, Bool) = state.withLock { state in
            let isNew: Bool = state.current.insert(table).inserted && !state.former.contains(table)
            if isNew, state.added != nil { state.unlisted[table] = state.unlisted[table] ?? [] }
            return (isNew ? state.added : nil, state.unlisted[table] != nil)
        }
        added?(table)
        return isUnlisted
    }

    func whenListed(_ table: UUID, _ listed: @escaping @Sendable () -> Void) {
        if state.withLock({ $0.unlisted[table]?.append(listed) == nil }) { listed() }
    }

    /// Ends the waits for some tables, whether or not the disk has stored them.
    func endListing(of tables: Set<UUID>) {
        let waiting: [@Sendable () -> Void] = state.withLock { state in
            tables.intersection(state.unlisted.keys).sorted { ($0.high, $0.low) < ($1.high, $1.low) }
                .flatMap { state.unlisted.removeValue(forKey: $0) ?? [] }
        }
        for listed in waiting { listed() }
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

        /// Returns whether the mutation's table is still being listed on disk.
        ///
        /// Hot: once per write of which this node is no replica.
        @discardableResult
        mutating func note(_ mutation: RawSpan) -> Bool {
            let present: Int = tables.generation.load(ordering: .relaxed)
            guard let table = UUID(mutation), table != last || present != generation else { return false }
            if present != generation { (generation, noted, last) = (present, [], nil) }
            if !noted.contains(table), tables.note(table) { return true }
            noted.insert(table)
            last = table
            return false
        }
    }
}
