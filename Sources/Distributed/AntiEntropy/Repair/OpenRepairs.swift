import Cluster
import DataModel
import Primitives
import Synchronization

/// The range repairs that this process has taken part in since their cut (the initial flush), and so may vouch for.
///
/// This is deliberately not persisted. A replica that restarts during a repair may have lost rows and tombstones that
/// the repair found in its memtables or wrote to them.
final class OpenRepairs: Sendable {
    struct Repair {
        /// The generation of the table's purge holds at the cut; nil if the table was held.
        let holdGeneration: Int?
        let startedAtNanoseconds: UInt64
        /// The start time on the wall clock, for comparison with watermarks.
        var startedAtSeconds: Int64 = .min
        /// Whether rows were compared one by one, which includes memtables. Leaf hashes cover only SSTables.
        var hasComparedRows = false
        /// Whether the table had no SSTables at the cut.
        var wasEmpty: Bool = false
    }

    private struct Owner: Hashable {
        let coordinator: NodeID
        let table: UUID
    }

    private struct Key: Hashable {
        let tokens: ClosedRange<Token>
        let session: UInt64?
    }

    private struct State {
        var repairs: [Owner: [Key: Repair]] = [:]
        var count: Int = 0
    }

    /// Partial and failed repairs are never removed by `end`. At this count, the older half is evicted.
    static let countLimit = 131_072

    private let state = Mutex(State())

    func begin(_ scope: RepairScope, of coordinator: NodeID, session: UInt64?, _ repair: Repair) {
        state.withLock { state in
            if state.count >= OpenRepairs.countLimit { OpenRepairs.evict(&state) }
            let (owner, key) = (
                Owner(coordinator: coordinator, table: scope.table), Key(tokens: scope.tokens, session: session)
            )
            // Older releases send no session, so this may replace a repair that is still running.
            var repair: Repair = repair
            repair.hasComparedRows = state.repairs[owner]?[key]?.hasComparedRows ?? false
            if state.repairs[owner, default: [:]].updateValue(repair, forKey: key) == nil { state.count += 1 }
        }
    }

    private static func evict(_ state: inout State) {
        let starts: [UInt64] = state.repairs.values.flatMap { $0.values.map(\.startedAtNanoseconds) }.sorted()
        let middle: UInt64 = starts[starts.count / 2]
        state.repairs = state.repairs.mapValues { $0.filter { $0.value.startedAtNanoseconds > middle } }
            .filter { !$0.value.isEmpty }
        state.count = state.repairs.values.reduce(0) { $0 + $1.count }
    }

    /// Records that rows are compared in a subrange.
    func noteRows(in part: RepairScope, of coordinator: NodeID) {
        let owner = Owner(coordinator: coordinator, table: part.table)
        state.withLock { state in
            let keys: [Key] = state.repairs[owner]?.keys.filter { $0.tokens.overlaps(part.tokens) } ?? []
            for key in keys { state.repairs[owner]?[key]?.hasComparedRows = true }
        }
    }

    func repair(_ scope: RepairScope, of coordinator: NodeID, session: UInt64?) -> Repair? {
        let owner = Owner(coordinator: coordinator, table: scope.table)
        return state.withLock { $0.repairs[owner]?[Key(tokens: scope.tokens, session: session)] }
    }

    /// Returns when a coordinator last started a repair that covers a token, or nil if none is open.
    func latestStartSeconds(at token: Token, in table: UUID, of coordinator: NodeID) -> Int64? {
        state.withLock { state in
            state.repairs[Owner(coordinator: coordinator, table: table)]?.lazy.filter { $0.key.tokens.contains(token) }
                .map(\.value.startedAtSeconds).max()
        }
    }

    func end(_ scope: RepairScope, of coordinator: NodeID, session: UInt64?) {
        let owner = Owner(coordinator: coordinator, table: scope.table)
        state.withLock { state in
            guard state.repairs[owner]?.removeValue(forKey: Key(tokens: scope.tokens, session: session)) != nil else {
                return
            }
            state.count -= 1
            if state.repairs[owner]?.isEmpty == true { state.repairs[owner] = nil }
        }
    }
}
