internal import DataModel
internal import Environment

/// Decides when the SSTables of a table are compacted together because they hold overwritten, deleted or expired
/// data (docs/decisions/compaction.md). A pure value.
///
///     the table has grown, or has new tombstones ─▶ survey ─▶ garbage above the limit ─▶ compaction
struct GarbagePolicy {
    /// With a third as garbage, a table takes 1.5 times its live size, and a compaction writes two bytes for each that it frees.
    static let largestLimit: Double = 1.0 / 3
    /// Below this share, a compaction would write more than 15 bytes for each that it frees.
    static let smallestLimit: Double = 1.0 / 16
    /// Smaller tables are left to their strategy, unless the disk is nearly full.
    static var smallestByteCount: Int { internalLimit(1 << 20, small: 1_024) }
    private static let backlogDepth: Int = 8
    private static let defaultIntervalSeconds: Int64 = 600

    /// How many of those intervals a survey waits if nothing suggests garbage.
    private static let routineIntervalCount: Int64 = 6

    let strategy: any CompactionStrategy
    let context: CompactionContext

    /// Returns the share of each table that may be garbage.
    ///
    /// A tenth of the disk is needed for flushes and for the pieces of compactions. Garbage may take two thirds of what the live
    /// data leaves of the rest, which is twice the space that then stays free.
    ///
    /// - Parameter usedByteCount: the size of all SSTables of the node.
    static func limit(freeByteCount: Int, usedByteCount: Int) -> Double {
        let (free, used): (Double, Double) = (Double(freeByteCount), Double(max(1, usedByteCount)))
        return min(largestLimit, max(smallestLimit, 2 * (free - (free + used) / 10) / used))
    }

    /// Returns the survey or compaction that is due, followed by the strategy's plans. Starting one outdates the others.
    ///
    /// - Parameter files: the live SSTables that are not being compacted.
    /// - Parameter spared: generations that no plan may contain.
    func plans(_ files: [CompactionCandidate], sparing spared: Set<UInt64> = []) -> [CompactionPlan] {
        guard spared.isEmpty else {
            // A tombstone compaction must see all SSTables that the tombstones may shadow.
            return self.plans(files.filter { !spared.contains($0.generation) }).filter { $0.reason != .tombstones }
        }
        let plans: [CompactionPlan] = strategy.plans(files, context)
        // A backlog that is cleared in seconds must not wait for a compaction of the whole table, unless writes need its space.
        guard
            plans.allSatisfy({ $0.depth < GarbagePolicy.backlogDepth })
                || context.garbageLimit < GarbagePolicy.largestLimit / 2, let plan = garbagePlan(files)
        else { return plans }
        // The strategy's plans need not wait until a survey can start.
        if plan.reason == .survey { return [plan] + plans }
        let taken: Set<UInt64> = Set(plan.generations)
        // A tombstone compaction must see all SSTables that the tombstones may shadow.
        let others: [CompactionPlan] = strategy.plans(files.filter { !taken.contains($0.generation) }, context)
        return [plan] + others.filter { $0.reason != .tombstones }
    }

    private func garbagePlan(_ files: [CompactionCandidate]) -> CompactionPlan? {
        #if PLANTS
        if InjectedBug.isEnabled(.keepGarbage) { return nil }
        #endif
        // Many small tables on many shards can fill a disk too.
        let isTight: Bool = context.garbageLimit < GarbagePolicy.largestLimit
        let leastByteCount: Int = GarbagePolicy.smallestByteCount / (isTight ? 64 : 1)
        guard strategy.common.isEnabled, let depthLimit = strategy.mergeDepthLimit, files.byteCount >= leastByteCount
        else { return nil }
        if let estimate = context.garbage, isWorthCompacting(estimate) {
            let surveyed: Set<UInt64> = Set(estimate.generations)
            let inputs: [CompactionCandidate] = files.filter { surveyed.contains($0.generation) }
            if inputs.count == surveyed.count, inputs.byteCount == estimate.byteCount {
                return CompactionPlan(inputs, .garbage)
            }
        }
        let sets: [OverlapSet] = OverlapSet.sets(files).filter { $0.depth <= depthLimit }
        let mergeable: [CompactionCandidate] = sets.flatMap(\.files)
        guard mergeable.byteCount >= leastByteCount, needsSurvey(mergeable) else { return nil }
        return CompactionPlan(mergeable, .survey)
    }

    private func isWorthCompacting(_ estimate: GarbageEstimate) -> Bool {
        !estimate.isPostponed && Double(estimate.garbageByteCount) >= context.garbageLimit * Double(estimate.byteCount)
    }

    private func needsSurvey(_ files: [CompactionCandidate]) -> Bool {
        guard let estimate = context.garbage else { return true }
        let byteCount: Int = files.byteCount
        let allowed: Int = Int(context.garbageLimit * Double(byteCount))
        // After a truncation or cleanup, the estimate describes another table.
        if byteCount < estimate.liveByteCount / 4 * 3 { return true }
        // Every byte that has arrived since the last survey may have overwritten another.
        if byteCount - estimate.liveByteCount > allowed,
            byteCount - estimate.byteCount > allowed / 8 || isWorthCompacting(estimate)
        {
            return true
        }
        // A tombstone can make garbage of any size, so only time limits these surveys.
        let interval: Int64 = max(1, strategy.common.tombstoneIntervalSeconds ?? GarbagePolicy.defaultIntervalSeconds)
        // The wall clock may have been set back.
        let elapsed: Int64 = abs(context.nowSeconds - estimate.seconds)
        // Writes may be waiting for the space.
        let isFull: Bool = context.garbageLimit == GarbagePolicy.smallestLimit
        if estimate.isPostponed { return elapsed >= max(60, isFull ? 0 : interval) }
        if elapsed < (isFull ? min(interval, 10) : interval) { return false }
        let surveyed: Set<UInt64> = Set(estimate.generations)
        let added: [SSTableStatistics] = files.filter { !surveyed.contains($0.generation) }.map(\.statistics)
        // Cells that have yet to expire count as tombstones too, but free nothing now.
        if elapsed < interval { return added.contains { $0.minLocalDeletionSeconds <= $0.createdSeconds } }
        if added.contains(where: { $0.tombstoneCount > 0 }) { return true }
        let cellCount: Int = files.reduce(0) { $0 + max($1.statistics.cellCount, $1.statistics.tombstoneCount) }
        let agedCount: Int = GarbageEstimate.agedCount(of: files, context) - estimate.agedCount
        if Double(agedCount) > context.garbageLimit * Double(cellCount) / 8 { return true }
        // Small values can overwrite large ones, and a few expired cells can hold most of the bytes.
        return elapsed / interval >= GarbagePolicy.routineIntervalCount && (agedCount != 0 || !added.isEmpty)
    }
}
