internal import DataModel
internal import Environment

/// Compacts the SSTables of a level once enough of them overlap. Levels are defined by density, so one rule serves
/// write-heavy, read-heavy and mixed tables.
///
/// The rules are those of Cassandra's UnifiedCompactionStrategy (CEP-26). With fan factor *f*, each level is up to *f*
/// times as dense as the one below, starting at the flush size. `Tf` waits for *f* overlapping SSTables: each row is
/// written about once per level, and a read consults up to *f* − 1 SSTables per level. `Lf` compacts as soon as two
/// overlap: a read consults one SSTable per level, and rows are written up to *f* times per level. `N` is where both
/// coincide. While the shard is idle, small SSTables of similar size are compacted across levels, so that reads consult fewer.
/// Output is split into equal token ranges, so that large tables are compacted in parts.
package struct UnifiedStrategy: CompactionStrategy, Equatable {
    /// The compaction parameters of one level.
    struct Scaling: Equatable {
        /// How much denser the next level is.
        var fanFactor: Int
        /// The number of overlapping SSTables that triggers a compaction.
        var threshold: Int
    }

    package var common = CompactionOptions()
    /// The parameters of the lowest levels. The last entry applies to all higher levels.
    var scalings: [Scaling] = [Scaling(fanFactor: 4, threshold: 4)]
    var targetByteCount: Double = 1_073_741_824
    var minimumByteCount: Double = 104_857_600
    var baseShardCount = 4
    /// Between 0 and 1: the share of a table's growth that goes into larger SSTables instead of more SSTables.
    var growth: Double = 1.0 / 3
    var flushByteCount: Double = 0
    /// The maximum number of SSTables per compaction; 0 for no limit.
    var maximumInputCount = 0

    /// The overlap depth to which an idle shard compacts.
    package static let quietDepth = 5

    package init() {}

    package var mergeDepthLimit: Int? { maximumInputCount >= 2 ? maximumInputCount : .max }

    /// Returns the parameters of a 0-based level.
    private func scaling(of level: Int) -> Scaling { scalings[min(level, scalings.count - 1)] }

    /// Returns the 0-based level of a density.
    package func level(density: Double, _ context: CompactionContext) -> Int {
        let flushed: Double = flushByteCount > 0 ? flushByteCount : Double(max(1, context.flushByteCount))
        // The boundary is slightly below *f* flushes, so that the output of *f* flushes moves up a level even if one of
        // them was smaller. The output of *f* − 1 flushes must not.
        var end: Double = flushed * (Double(scaling(of: 0).fanFactor) - 0.9)
        var level = 0
        while density >= end, level < 63 {
            level += 1
            end *= Double(scaling(of: level).fanFactor)
        }
        return level
    }

    package func plans(_ files: [CompactionCandidate], _ context: CompactionContext) -> [CompactionPlan] {
        guard common.isEnabled else { return [] }
        var levels: [Int: [CompactionCandidate]] = [:]
        for file in files { levels[level(density: file.density, context), default: []].append(file) }
        var plans: [CompactionPlan] = []
        for (level, members) in levels.sorted(by: { $0.key < $1.key }) {
            for set in OverlapSet.sets(members) where set.depth >= scaling(of: level).threshold {
                plans.append(CompactionPlan(limited(set.files), .similarSizes))
            }
        }
        if plans.isEmpty, context.isQuiet, let plan = quietPlan(files, context) { plans = [plan] }
        // Deepest overlap first, because it hurts reads most. Ties go to the smallest compaction.
        plans.sort { ($1.depth, $0.byteCount, $0.generations[0]) < ($0.depth, $1.byteCount, $1.generations[0]) }
        return plans + common.tombstonePlans(files, excluding: plans, context)
    }

    /// Picks the smallest overlapping SSTables, as many as reduce the overlap toward `quietDepth` at a fair price.
    ///
    /// A large SSTable is not rewritten to absorb a much smaller one. The credit bounds the total, whatever the pace of writes.
    private func quietPlan(_ files: [CompactionCandidate], _ context: CompactionContext) -> CompactionPlan? {
        let overlapping: [CompactionCandidate] = OverlapSet.deepest(files).sorted(by: CompactionCandidate.isSparser)
        var chosen: [CompactionCandidate] = limited(
            Array(overlapping.prefix(max(0, overlapping.count - UnifiedStrategy.quietDepth + 1)))
        ).sorted(by: CompactionCandidate.isSparser)
        #if PLANTS
        if InjectedBug.isEnabled(.idleIgnoresCost) { return chosen.count > 1 ? CompactionPlan(chosen, .quiet) : nil }
        #endif
        while chosen.count > 1, let largest = chosen.last {
            if largest.density <= 2 * chosen.dropLast().reduce(0, { $0 + $1.density }),
                chosen.byteCount <= context.idleCreditByteCount
            {
                return CompactionPlan(chosen, .quiet)
            }
            chosen.removeLast()
        }
        return nil
    }

    /// Applies `maximumInputCount`, preferring the lowest generations because they hold the oldest data.
    private func limited(_ files: [CompactionCandidate]) -> [CompactionCandidate] {
        guard maximumInputCount >= 2, files.count > maximumInputCount else { return files }
        return Array(files.sorted { $0.generation < $1.generation }.prefix(maximumInputCount))
    }

    package func pieceCount(density: Double, _ context: CompactionContext) -> Int {
        // The ring is already split among the node's shards.
        let base: Int = max(1, baseShardCount / max(1, context.shardCount))
        let maximumPieceCount: Int = PieceCount.nearest(density / max(1, minimumByteCount * 1.414))
        let grown: Double = density / (targetByteCount * Double(base))
        return min(maximumPieceCount, base * PieceCount.nearest(grown, exponent: 1 - growth))
    }
}
