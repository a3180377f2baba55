import DataModel
import Environment
import Primitives

/// The plan: the joins, decommissions and moves that lead to one ring together (docs/decisions/range-states.md).
///
/// Changes enter and leave it only while nothing is handed over. The old replicas then own every range, and every
/// version of the plan writes to a quorum of them.
extension ClusterMetadata {
    /// Returns the changes that take their steps together with one, including itself, oldest first.
    package func companions(of change: RingChange) -> [RingChange] {
        change.isPlanned ? changes.filter(\.isPlanned) : [change]
    }

    /// Returns the change whose driver takes the steps of another. Aborted changes keep their own drivers.
    package func leader(of change: RingChange) -> RingChange {
        companions(of: change).first {
            change.isAborting ? $0.isAborting && $0.driver == change.driver : !$0.isAborting
        } ?? change
    }

    /// The changes that run by themselves, and the oldest of the plan.
    package var leadingChanges: [RingChange] {
        let first: UUID? = changes.first(where: \.isPlanned)?.id
        return changes.filter { !$0.isPlanned || $0.id == first }
    }

    /// Returns a change that will enter the plan when it begins, if the formats have plans.
    package func planned(_ change: RingChange) -> RingChange {
        var planned: RingChange = change
        if formats >= .rangeStates { planned.planEpoch = epoch &+ 1 }
        return planned
    }

    /// A change because of which no other can enter the plan now.
    var planObstacle: RingChange? {
        changes.first { $0.isPlanned && $0.isAborting }
            ?? changes.first {
                $0.isPlanned && ($0.phase != .streaming || $0.mode != .strict || !$0.handedOver.isEmpty)
            }
    }

    mutating func updateCompanions(of change: RingChange, _ edit: (inout RingChange) -> Void) {
        for var companion in companions(of: change) {
            edit(&companion)
            set(companion)
        }
    }

    /// Starts a new version of the plan, after a change has entered or left it.
    ///
    /// A node keeps what it has fetched of the ranges that it gains in both versions. It has missed the writes to its
    /// other ranges, of which it may have rows from a still earlier version.
    ///
    /// It also starts again where the range's other new replicas change, because its fetch may be older than a write that
    /// it has missed. It may go on only if it was the one new replica, and further exchanges are merely added
    /// (Tests/Models/quorums.pml). For example:
    ///
    /// 1. The plan exchanges A, B, C for A, D, E. D fetches from C, and E from B.
    /// 2. A, C and E acknowledge a write. They include a quorum of the old and of the new replicas.
    /// 3. The join of E is aborted, so the new replicas are A, B, D. Only A has the write, unless D fetches again.
    mutating func revisePlan(since before: ClusterMetadata) {
        guard let change = changes.first(where: \.isPlanned) else { return }
        let next: UInt64 = epoch &+ 1
        updateCompanions(of: change) { ($0.planEpoch, $0.stepEpoch) = (next, next) }
        guard let former = before.changes.first(where: \.isPlanned), former.beganEpoch < next else { return }
        #if PLANTS
        if InjectedBug.isEnabled(.keepStaleRows) { return }
        #endif
        let (old, new): (Topology, Topology) = (Topology(before, local: .none), Topology(self, local: .none))
        for (strategy, keyspaces) in keyspacesByStrategy {
            let names: [String] = keyspacesWithData(among: keyspaces)
            if names.isEmpty { continue }
            let earlier: [RangeMove] = old.moves(of: former.id, strategy)
            let later: [RangeMove] = new.moves(of: change.id, strategy)
            let known: [NodeID: TokenRanges] = ClusterMetadata.gains(in: earlier)
            let regrouped: TokenRanges = formats < .jointQuorums ? .none : ClusterMetadata.regrouped(earlier, as: later)
            for (node, ranges) in ClusterMetadata.gains(in: later) {
                let added: TokenRanges = ranges.subtracting((known[node] ?? TokenRanges.none).subtracting(regrouped))
                for name in names { handovers[name, node].update(added) { $0.gain(at: next, hasSource: false) } }
            }
        }
    }

    /// Returns the ranges in which the later moves undo an exchange, or add one to several.
    private static func regrouped(_ earlier: [RangeMove], as later: [RangeMove]) -> TokenRanges {
        let several = TokenRanges(earlier.filter { $0.gainers.count > 1 }.map(\.range))
        return exchanged(by: earlier, notBy: later).union(exchanged(by: later, notBy: earlier).intersection(several))
    }

    /// Returns the ranges that a node gains or loses by some moves, but not by others.
    private static func exchanged(by moves: [RangeMove], notBy others: [RangeMove]) -> TokenRanges {
        let common: [NodeID: TokenRanges] = ranges(in: others) { $0.gainers + $0.losers }
        return ranges(in: moves) { $0.gainers + $0.losers }.reduce(TokenRanges.none) { found, entry in
            found.union(entry.value.subtracting(common[entry.key] ?? TokenRanges.none))
        }
    }

    private static func gains(in moves: [RangeMove]) -> [NodeID: TokenRanges] { ranges(in: moves, of: \.gainers) }

    private static func ranges(in moves: [RangeMove], of nodes: (RangeMove) -> [NodeID]) -> [NodeID: TokenRanges] {
        var ranges: [NodeID: [RingRange]] = [:]
        for move in moves {
            for node in nodes(move) { ranges[node, default: []].append(move.range) }
        }
        return ranges.mapValues { TokenRanges($0) }
    }
}
