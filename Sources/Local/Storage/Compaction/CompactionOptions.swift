internal import DataModel

/// The reason that a table's compaction options were rejected.
package struct CompactionOptionsError: Error, Equatable, Sendable {
    package var reason: String
}

/// The options common to all compaction strategies.
package struct CompactionOptions: Sendable, Equatable {
    package var isEnabled = true
    /// The droppable tombstone ratio above which a single-SSTable compaction is worthwhile.
    package var tombstoneThreshold: Double = 0.2
    /// The minimum SSTable age for a tombstone compaction, or nil if the table does not set it.
    package var tombstoneIntervalSeconds: Int64?
    /// Whether to run tombstone compactions without checking for overlapping SSTables.
    package var isUncheckedTombstoneCompaction = false

    package init() {}

    init(reading reader: inout OptionReader) {
        _ = reader.text("only_purge_repaired_tombstones")
        if let text = reader.text("provide_overlapping_tombstones")?.uppercased() {
            reader.require(
                ["NONE", "ROW", "CELL"].contains(text),
                "Invalid value \(text) for 'provide_overlapping_tombstones' compaction sub-option - "
                    + "must be one of the following [NONE, ROW, CELL].")
        }
        let threshold: Double? = reader.value(
            "tombstone_threshold", { Double($0).flatMap { $0.isNaN ? nil : $0 } },
            invalid: { "\($0) is not a parsable int (base10) for tombstone_threshold" })
        if let threshold,
            reader.require(
                threshold >= 0,
                "tombstone_threshold must be greater than 0, but was \(JavaText.thousandths(threshold))"
                    + (threshold > -9e15 ? "000" : ""))
        {
            tombstoneThreshold = threshold
        }
        if let seconds = reader.integer("tombstone_compaction_interval", as: Int64.self),
            reader.require(seconds >= 0, "tombstone_compaction_interval must be greater than 0, but was \(seconds)")
        {
            tombstoneIntervalSeconds = Int64(seconds)
        }
        let unchecked: String = "unchecked_tombstone_compaction"
        isUncheckedTombstoneCompaction =
            reader.boolean(unchecked) { "'\(unchecked)' should be either 'true' or 'false', not '\($0)'" } ?? false
        _ = reader.boolean("log_all") { "'log_all' should either be 'true' or 'false', not \($0)" }
        isEnabled = reader.boolean("enabled") { "enabled should either be 'true' or 'false', not \($0)" } ?? true
    }

    /// Returns the single-SSTable tombstone compactions of the SSTables that are in none of `plans`.
    func tombstonePlans(
        _ files: [CompactionCandidate], excluding plans: [CompactionPlan], _ context: CompactionContext
    ) -> [CompactionPlan] {
        let planned: Set<UInt64> = Set(plans.flatMap(\.generations))
        let rest: [CompactionCandidate] = files.filter { !planned.contains($0.generation) }
        return tombstoneCandidates(rest, among: files, context).map { CompactionPlan([$0], .tombstones) }
    }

    /// Returns the SSTables that merit a tombstone compaction, highest droppable tombstone ratio first.
    ///
    /// - Parameter all: every live SSTable, including those that are not eligible.
    package func tombstoneCandidates(
        _ files: [CompactionCandidate], among all: [CompactionCandidate], _ context: CompactionContext
    ) -> [CompactionCandidate] {
        var picks: [(ratio: Double, file: CompactionCandidate)] = []
        let graceStart: Int64 = context.grace.start(at: context.nowSeconds)
        let unexpired: [CompactionCandidate] = all.filter { !$0.isFullyExpired(context) }
        for file in files where file.statistics.tombstoneCount > 0 {
            guard file.createdSeconds &+ minimumAgeSeconds <= context.nowSeconds else { continue }
            let ratio: Double = file.statistics.droppableTombstoneRatio(before: file.graceStart ?? graceStart)
            if ratio > tombstoneThreshold, shadowsNoOtherSSTable(file, among: unexpired) { picks.append((ratio, file)) }
        }
        return picks.sorted { ($1.ratio, $0.file.generation) < ($0.ratio, $1.file.generation) }.map(\.file)
    }

    /// The minimum SSTable age. The default is short when the overlap check guarantees that the SSTable will shrink.
    private var minimumAgeSeconds: Int64 {
        tombstoneIntervalSeconds ?? (isUncheckedTombstoneCompaction ? 86_400 : 600)
    }

    /// Whether no other SSTable can contain data that this one's tombstones still shadow.
    private func shadowsNoOtherSSTable(_ file: CompactionCandidate, among all: [CompactionCandidate]) -> Bool {
        if isUncheckedTombstoneCompaction { return true }
        return !all.contains { other in
            other.generation != file.generation && other.tokens.overlaps(file.tokens)
                && other.statistics.minTimestamp <= file.statistics.maxTimestamp
        }
    }
}
