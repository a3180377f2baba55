internal import DataModel

/// Merges files of one level once enough of them hold the same tokens. Levels are made of densities, so one rule serves
/// tables that are written much, read much, and both.
///
/// The rules are those of Cassandra's UnifiedCompactionStrategy (CEP-26). With a fan factor *f* a level holds what is up to
/// *f* times as dense as the one below; the lowest begins with what a flush makes. `Tf` waits for *f* files over a token
/// before it merges them: each row is written about once a level, and a read looks into up to *f* − 1 files of each. `Lf`
/// merges as soon as there are two: a read looks into one file of each level, and rows are written up to *f* times in it.
/// `N` is where both meet. While nothing is written, the smallest files are merged across levels until a read looks into few,
/// whatever their number. Results are cut at equal runs of the ring, so that large tables are merged in parts.
package struct UnifiedStrategy: CompactionStrategy, Equatable {
    /// How one level is merged.
    struct Scaling: Equatable {
        /// How much denser the next level is.
        var fanFactor: Int
        /// How many files over one token are merged.
        var threshold: Int
    }

    package var common = CompactionOptions()
    /// Those of the lowest levels; the last one holds for all above.
    var scalings: [Scaling] = [Scaling(fanFactor: 4, threshold: 4)]
    var targetByteCount: Double = 1_073_741_824
    var minimumByteCount: Double = 104_857_600
    var baseShardCount = 4
    /// Between 0 and 1: how much of a table's growth goes into larger files instead of more.
    var growth: Double = 1.0 / 3
    var flushByteCount: Double = 0
    /// No merge takes more files; 0 for no limit.
    var mergeLimit = 0

    /// How many files over one token are left while nothing is written.
    package static let quietDepth = 5

    package init() {}

    // MARK: Levels

    /// How a level is merged, counted from 0.
    private func scaling(of level: Int) -> Scaling { scalings[min(level, scalings.count - 1)] }

    /// The level of a density, from 0 on.
    package func level(density: Double, _ scene: CompactionScene) -> Int {
        let flushed: Double = flushByteCount > 0 ? flushByteCount : Double(max(1, scene.flushByteCount))
        // A little less than as many times a flush, so that what is merged of so many, one of them smaller, is above it. One file
        // less must not be.
        var end: Double = flushed * (Double(scaling(of: 0).fanFactor) - 0.9)
        var level = 0
        while density >= end, level < 63 {
            level += 1
            end *= Double(scaling(of: level).fanFactor)
        }
        return level
    }

    package func plans(_ files: [CompactionCandidate], _ scene: CompactionScene) -> [CompactionPlan] {
        guard common.isEnabled else { return [] }
        var levels: [Int: [CompactionCandidate]] = [:]
        for file in files { levels[level(density: file.density, scene), default: []].append(file) }
        var plans: [CompactionPlan] = []
        var picked: Set<UInt64> = []
        for (level, members) in levels.sorted(by: { $0.key < $1.key }) {
            for set in OverlapSet.sets(members) where set.depth >= scaling(of: level).threshold {
                let plan = CompactionPlan(limited(set.files), .similarSizes)
                plans.append(plan)
                picked.formUnion(plan.generations)
            }
        }
        if plans.isEmpty, scene.isQuiet, let plan = quietPlan(files) {
            plans = [plan]
            picked = Set(plan.generations)
        }
        // Where reads suffer most first; of equals what is done soonest.
        plans.sort { ($1.depth, $0.byteCount, $0.generations[0]) < ($0.depth, $1.byteCount, $1.generations[0]) }
        let rest: [CompactionCandidate] = files.filter { !picked.contains($0.generation) }
        return plans + common.tombstonePicks(rest, among: files, scene).map { CompactionPlan([$0], .tombstones) }
    }

    /// Of files that have a token in common, as many of the smallest as it takes.
    private func quietPlan(_ files: [CompactionCandidate]) -> CompactionPlan? {
        let crowd: [CompactionCandidate] = OverlapSet.deepest(files)
        let excess: Int = crowd.count - UnifiedStrategy.quietDepth
        guard excess > 0 else { return nil }
        let smallest: [CompactionCandidate] = crowd.sorted {
            ($0.density, $0.generation) < ($1.density, $1.generation)
        }
        return CompactionPlan(limited(Array(smallest.prefix(excess + 1))), .quiet)
    }

    /// Oldest data first, as it is in the files that were made first.
    private func limited(_ files: [CompactionCandidate]) -> [CompactionCandidate] {
        guard mergeLimit >= 2, files.count > mergeLimit else { return files }
        return Array(files.sorted { $0.generation < $1.generation }.prefix(mergeLimit))
    }

    package func pieceCount(density: Double, _ scene: CompactionScene) -> Int {
        // The ring is cut for the shards of the node already.
        let base: Int = max(1, baseShardCount / max(1, scene.shardCount))
        let most: Int = PieceCount.nearest(density / max(1, minimumByteCount * 1.414))
        let grown: Double = density / (targetByteCount * Double(base))
        return min(most, base * PieceCount.nearest(grown, exponent: 1 - growth))
    }
}
