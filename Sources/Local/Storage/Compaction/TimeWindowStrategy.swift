internal import DataModel

/// Keeps data from different time windows in separate SSTables, so that data that expires together is dropped together.
///
/// The rules are those of Cassandra's TimeWindowCompactionStrategy. An SSTable belongs to the window of its newest
/// timestamp. The newest window is size-tiered, and each past window is compacted into one SSTable.
package struct TimeWindowStrategy: CompactionStrategy, Equatable {
    package var common: CompactionOptions { sizes.common }
    package var mergeDepthLimit: Int? { nil }
    /// The strategy for the newest window.
    package var sizes: SizeTieredStrategy
    package var windowSeconds: Int64 = 86_400
    /// The number of timestamp units per second.
    package var unitsPerSecond: Int64 = 1_000_000

    init(_ common: CompactionOptions, reading reader: inout OptionReader) {
        func choice(_ name: String, _ choices: [String: Int64]) -> Int64? {
            reader.value(name, { choices[$0] }, invalid: { "\($0) is not valid for \(name)" })
        }
        let resolutions: [String: Int64] = [
            "SECONDS": 1, "MILLISECONDS": 1_000, "MICROSECONDS": 1_000_000, "NANOSECONDS": 1_000_000_000,
        ]
        if let units = choice("timestamp_resolution", resolutions) { unitsPerSecond = units }
        if let unit = choice("compaction_window_unit", ["MINUTES": 60, "HOURS": 3_600, "DAYS": 86_400]) {
            windowSeconds = unit
        }
        if let count = reader.integer("compaction_window_size", as: Int32.self),
            reader.require(count >= 1, "\(count) must be greater than 1 for compaction_window_size")
        {
            windowSeconds *= Int64(count)
        }
        let frequency: String = "expired_sstable_check_frequency_seconds"
        if let seconds = reader.integer(frequency, as: Int64.self) {
            reader.require(seconds >= 0, "\(frequency) must not be negative, but was \(seconds)")
        }
        let aggressive: String = "unsafe_aggressive_sstable_expiration"
        if reader.boolean(aggressive, invalid: { "\(aggressive) is not 'true' or 'false' (\($0))" }) == true {
            reader.reject("\(aggressive) is requested but not allowed")
        }
        sizes = SizeTieredStrategy(common, reading: &reader, for: .timeWindow)
    }

    /// Returns the number of the window that an SSTable belongs to.
    package func window(of file: CompactionCandidate) -> Int64 {
        let seconds: Int64 = file.statistics.maxTimestamp / unitsPerSecond
        return seconds / windowSeconds - (seconds % windowSeconds < 0 ? 1 : 0)
    }

    package func plans(_ files: [CompactionCandidate], _ context: CompactionContext) -> [CompactionPlan] {
        guard common.isEnabled else { return [] }
        var windows: [Int64: [CompactionCandidate]] = [:]
        for file in files { windows[window(of: file), default: []].append(file) }
        var plans: [CompactionPlan] = []
        for (index, entry) in windows.sorted(by: { $0.key > $1.key }).enumerated() {
            plans += index == 0 ? sizes.sizePlans(entry.value) : pastWindowPlans(entry.value)
        }
        return plans + common.tombstonePlans(files, excluding: plans, context)
    }

    /// Returns the compactions for a past window: one for each set of overlapping SSTables.
    private func pastWindowPlans(_ files: [CompactionCandidate]) -> [CompactionPlan] {
        OverlapSet.sets(files).filter { $0.depth > 1 }.map { set in
            let smallest: [CompactionCandidate] = set.files.sorted {
                ($0.byteCount, $0.generation) < ($1.byteCount, $1.generation)
            }
            return CompactionPlan(Array(smallest.prefix(sizes.maximumThreshold)), .window)
        }
    }
}
