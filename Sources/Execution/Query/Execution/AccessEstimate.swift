import DataModel
import Environment
import Storage

/// Compares reading the matches of indexes with scanning for them (docs/decisions/reads.md). It never changes a result.
///
/// It extrapolates from the entries on the coordinator's shard. Costs are in instructions.
struct AccessEstimate {
    /// The rows of the table, and those that match, in the whole ring.
    let rowCount: Double
    let matchCount: Double
    let indexCost: Double
    let scanCost: Double
    /// Whether there are enough matches for an estimate, and for the choice to matter.
    let isSignificant: Bool

    var prefersScan: Bool { isSignificant && scanCost < indexCost }

    /// Returns the fraction of the ring that has so many matches.
    func share(ofMatches count: Int) -> Double { Double(count) / max(1, matchCount) }

    private static var partitionCost: Double { Double(internalLimit(7_000, small: 0)) }
    private static var matchCost: Double { Double(internalLimit(3_000, small: 300)) }
    private static var entryCost: Double { 300 }
    /// A row that a `RowPrefilter` rejects, and one that is decoded.
    private static var rowCosts: (prefiltered: Double, decoded: Double) { (250, 1_200) }
    /// A search that finds little, with the task that it needs.
    private static var searchCost: Double { Double(internalLimit(120_000, small: 4_000)) }

    /// Whether the hot path should stop filtering a partition, because the rows that an index would skip have cost more
    /// than a search in each turn.
    static func prefersSearch(to run: SelectRun, afterTurn turn: Int) -> Bool {
        guard !run.plan.indexes.isEmpty else { return false }
        let cost: Double = Double(run.rejectedRowCount) * rowCost(run.hasPrefilter) + Double(run.rejectedByteCount)
        return cost > Double(turn) * searchCost
    }

    /// Whether a table's rows are so large that a single turn of filtering would cost more than a search.
    static func prefersSearch(in table: TableStore) -> Bool {
        Double(table.expectedRowByteCount * SelectRun.stepsPerYield) > searchCost
    }

    private static func rowCost(_ hasPrefilter: Bool) -> Double {
        hasPrefilter ? rowCosts.prefiltered : rowCosts.decoded
    }

    /// - Parameters:
    ///   - choices: with estimates whose totals cover the same tokens as their counts.
    ///   - rangeShare: the fraction of the ring that remains to be read.
    ///   - ownedShare: the fraction that a node stores.
    ///   - wantedCount: how many matches are needed; nil for all.
    init(
        _ choices: IndexChoices, _ density: TableDensity, rangeShare: Double, ownedShare: Double, wantedCount: Int?,
        hasPrefilter: Bool
    ) {
        let drivers: [IndexChoice] = choices[0].drivers
        let namesPartitions: Bool = drivers.contains { $0.index.target.namesPartitions }
        (rowCount, matchCount) = (density.rowCount, density.rowCount * choices.share)
        let readShare: Double = min(
            rangeShare, wantedCount.map { [matchCount] in Double($0) / max(1, matchCount) } ?? 1)
        let byteCost: Double = density.byteCount / max(1, density.rowCount)
        scanCost = readShare * rowCount * (AccessEstimate.rowCost(hasPrefilter) + byteCost)
        let entryCount: Double = namesPartitions ? density.partitionCount : density.rowCount
        let lookupCount: Double = entryCount * choices.share
        let readCost: Double =
            min(lookupCount, density.partitionCount) * AccessEstimate.partitionCost
            + lookupCount * AccessEstimate.matchCost + matchCount * byteCost
        // A search for a range of values reads all of a node's entries for them, however few it returns.
        let searchedShare: Double = drivers.reduce(0) {
            $0 + $1.estimate.share * ($1.lookup.isInRingOrder ? readShare : max(readShare, ownedShare))
        }
        indexCost = readShare * readCost + searchedShare * entryCount * AccessEstimate.entryCost
        isSignificant =
            drivers.reduce(0) { $0 + $1.estimate.count } >= internalLimit(8, small: 2)
            && drivers.reduce(0) { $0 + $1.estimate.share } * entryCount >= Double(internalLimit(200, small: 6))
    }
}

extension ShardReader {
    /// Estimates the matches that follow a position. Returns nil if a scan is no option, or if this shard has no rows.
    /// The size of a single partition is unknown, so its matches are always looked up.
    ///
    /// - Parameter wantedCount: how many matches are needed; nil for all.
    func estimateAccess(to command: ReadCommand, by choices: IndexChoices, _ run: SelectRun, wantedCount: Int?) async
        -> AccessEstimate?
    {
        let plan: SelectPlan = run.plan
        let usable: IndexChoices = combinesIndexes ? choices : Array(choices.prefix(1))
        let leaves: [IndexChoice] = usable.flatMap(\.leaves)
        // Analyzing a text costs more than looking it up.
        guard case .range = command.partitions, leaves.count <= ShardReader.choiceLimit,
            !plan.restrictions.filters.contains(where: \.analyzesText),
            let table = store.table(plan.table.definition.id), case let density = TableDensity(table),
            density.rowCount > 0
        else { return nil }
        let owned: TokenRanges = ownedTokens(of: plan.table)
        var sampled: PartitionRange = .range(start: command.partitions.start, end: .afterEverything)
        var sampledShare: Double = owned.clamped(to: sampled.tokens).share / owned.share
        if sampledShare < 0.01 { (sampled, sampledShare) = (.all, 1) }
        var estimates: [MatchEstimate] = await estimate(leaves, in: sampled, of: table, owned: owned)
        for index in estimates.indices {
            // An index that cannot count its entries here, as while it is being built, must not cause a scan.
            estimates[index].count = estimates[index].supportedCount
            if !leaves[index].lookup.isInRingOrder, !leaves[index].index.target.namesPartitions {
                // The entries of one or two partitions, such as a day's events, tell nothing about other shards.
                let partitionRowCount: Int = Int(density.rowCount / max(1, density.partitionCount))
                estimates[index].count -= min(estimates[index].count, 2 * partitionRowCount)
            }
            guard estimates[index].isExact || leaves[index].lookup.isInRingOrder else { continue }
            estimates[index].total = max(1, Int(Double(estimates[index].total) * sampledShare))
        }
        var remaining: ArraySlice<MatchEstimate> = estimates[...]
        let estimated: IndexChoices = usable.compactMap { conjunct in
            conjunct.relaxed { IndexChoice(index: $0.index, lookup: $0.lookup, estimate: remaining.removeFirst()) }
        }
        return AccessEstimate(
            estimated, density, rangeShare: command.shareOfRing, ownedShare: owned.share, wantedCount: wantedCount,
            hasPrefilter: run.hasPrefilter)
    }
}

extension SelectRun {
    fileprivate var hasPrefilter: Bool { batchRowLimit > 0 && prefilter != nil }
}
