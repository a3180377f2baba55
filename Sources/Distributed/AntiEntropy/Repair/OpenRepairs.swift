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
    }

    private struct Key: Hashable {
        let coordinator: NodeID
        let scope: RepairScope
        let session: UInt64?
    }

    /// Partial and failed repairs are never removed by `end`. At this count, the older half is evicted.
    static let countLimit = 4_096

    private let repairs = Mutex<[Key: Repair]>([:])

    func begin(_ scope: RepairScope, of coordinator: NodeID, session: UInt64?, _ repair: Repair) {
        repairs.withLock { repairs in
            if repairs.count >= OpenRepairs.countLimit {
                let middle: UInt64 = repairs.values.map(\.startedAtNanoseconds).sorted()[repairs.count / 2]
                repairs = repairs.filter { $0.value.startedAtNanoseconds > middle }
            }
            let key = Key(coordinator: coordinator, scope: scope, session: session)
            // Older releases send no session, so this may replace a repair that is still running.
            let hasComparedRows: Bool = repairs[key]?.hasComparedRows ?? false
            repairs[key] = repair
            repairs[key]?.hasComparedRows = hasComparedRows
        }
    }

    /// Records that rows are compared in a subrange.
    func noteRows(in part: RepairScope, of coordinator: NodeID) {
        repairs.withLock { repairs in
            let keys: [Key] = repairs.keys.filter { key in
                key.coordinator == coordinator && key.scope.table == part.table
                    && key.scope.tokens.overlaps(part.tokens)
            }
            for key in keys { repairs[key]?.hasComparedRows = true }
        }
    }

    func repair(_ scope: RepairScope, of coordinator: NodeID, session: UInt64?) -> Repair? {
        repairs.withLock { $0[Key(coordinator: coordinator, scope: scope, session: session)] }
    }

    /// Returns when a coordinator last started a repair that covers a token, or nil if none is open.
    func latestStartSeconds(at token: Token, in table: UUID, of coordinator: NodeID) -> Int64? {
        repairs.withLock { repairs in
            repairs.filter { key, _ in
                key.coordinator == coordinator && key.scope.table == table && key.scope.tokens.contains(token)
            }.values.map(\.startedAtSeconds).max()
        }
    }

    func end(_ scope: RepairScope, of coordinator: NodeID, session: UInt64?) {
        repairs.withLock { $0[Key(coordinator: coordinator, scope: scope, session: session)] = nil }
    }
}
