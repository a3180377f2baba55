internal import DataModel

/// Compacts SSTables of similar size into one, so that each row is rewritten about once per factor of four in size.
///
/// The rules and defaults are those of Cassandra's SizeTieredCompactionStrategy. An SSTable joins a bucket if its size
/// is between `bucket_low` and `bucket_high` times the bucket's average. SSTables below `min_sstable_size` share one
/// bucket. A bucket needs `min_threshold` SSTables, and up to `max_threshold` of its smallest are compacted. Cassandra
/// prefers the most frequently read bucket. Reads are not counted here, so the bucket with the most SSTables is chosen.
/// Ties go to the smallest SSTables, which help reads most per byte.
///
/// Size here means density, the size scaled to the shard's entire token range. A large output is split into pieces by
/// token range, and each piece is compacted with those that overlap it.
package struct SizeTieredStrategy: CompactionStrategy, Equatable {
    package var common = CompactionOptions()
    package var minimumThreshold = 4
    package var maximumThreshold = 32
    package var minimumByteCount = 50 * 1_024 * 1_024
    package var bucketLow: Double = 0.5
    package var bucketHigh: Double = 1.5

    package init() {}

    package var mergeDepthLimit: Int? { maximumThreshold }

    /// Reads the remaining options. A strategy that wraps this one reads its own options first.
    init(_ common: CompactionOptions, reading reader: inout OptionReader, for owner: CompactionClass) {
        self.common = common
        if let size = reader.integer("min_sstable_size", as: Int64.self),
            reader.require(size >= 0, "min_sstable_size must be non negative: \(size)")
        {
            minimumByteCount = size
        }
        func fraction(_ name: String) -> Double? {
            reader.value(name, { Double($0) }, invalid: { "\($0) is not a parsable float for \(name)" })
        }
        let low: Double = fraction("bucket_low") ?? bucketLow
        let high: Double = fraction("bucket_high") ?? bucketHigh
        if high > low {
            (bucketLow, bucketHigh) = (low, high)
        } else {
            reader.reject(
                "bucket_high value (\(JavaText.double(high))) is less than or equal to the bucket_low value "
                    + "(\(JavaText.double(low)))")
        }
        readThresholds(&reader, for: owner)
    }

    private mutating func readThresholds(_ reader: inout OptionReader, for owner: CompactionClass) {
        // Cassandra reports unknown options before invalid thresholds.
        let texts: (minimum: String?, maximum: String?) = (reader.text("min_threshold"), reader.text("max_threshold"))
        owner.rejectUnknownOptions(in: &reader)
        func threshold(_ name: String, _ text: String?) -> Int? {
            guard let text else { return nil }
            if let value = Int32(text), !text.hasPrefix("+"), !text.hasPrefix("-") { return Int(value) }
            reader.reject("Invalid value \(text) for '\(name)' compaction sub-option - must be an integer")
            return nil
        }
        let minimum: Int = threshold("min_threshold", texts.minimum) ?? minimumThreshold
        let maximum: Int = threshold("max_threshold", texts.maximum) ?? maximumThreshold
        if minimum == 0 || maximum == 0 {
            reader.reject(
                "Disabling compaction by setting compaction thresholds to 0 has been removed, "
                    + "set the compaction option 'enabled' to false instead.")
        } else if minimum < 2 {
            reader.reject("Min compaction threshold cannot be less than 2 (got \(minimum))")
        } else if minimum > maximum {
            reader.reject(
                "Min compaction threshold (got \(minimum)) cannot be greater than max compaction threshold "
                    + "(got \(maximum))")
        } else {
            (minimumThreshold, maximumThreshold) = (minimum, maximum)
        }
    }

    package func plans(_ files: [CompactionCandidate], _ context: CompactionContext) -> [CompactionPlan] {
        guard common.isEnabled else { return [] }
        let plans: [CompactionPlan] = sizePlans(files)
        return plans + common.tombstonePlans(files, excluding: plans, context)
    }

    /// Returns the compactions of similarly sized SSTables.
    func sizePlans(_ files: [CompactionCandidate]) -> [CompactionPlan] {
        var plans: [CompactionPlan] = []
        for bucket in buckets(files) where bucket.count >= minimumThreshold {
            for set in OverlapSet.sets(bucket) where set.depth >= minimumThreshold {
                let smallest: [CompactionCandidate] = set.files.sorted(by: CompactionCandidate.isSparser)
                plans.append(CompactionPlan(Array(smallest.prefix(maximumThreshold)), .similarSizes))
            }
        }
        return plans.sorted {
            ($1.generations.count, $0.byteCount, $0.generations[0])
                < ($0.generations.count, $1.byteCount, $1.generations[0])
        }
    }

    /// Groups the SSTables by size. Both the buckets and their contents are in ascending order.
    func buckets(_ candidates: [CompactionCandidate]) -> [[CompactionCandidate]] {
        let sorted: [CompactionCandidate] = candidates.sorted(by: CompactionCandidate.isSparser)
        var buckets: [(average: Double, files: [CompactionCandidate])] = []
        for candidate in sorted {
            let size: Double = candidate.density
            let isSmall: Bool = size < Double(minimumByteCount)
            // Sizes ascend, so only the last bucket can match.
            if let last = buckets.last {
                let isNear: Bool = size > last.average * bucketLow && size < last.average * bucketHigh
                let areBothSmall: Bool = isSmall && last.average < Double(minimumByteCount)
                if isNear || areBothSmall {
                    let sum: Double = last.average * Double(last.files.count) + size
                    buckets[buckets.count - 1].files.append(candidate)
                    buckets[buckets.count - 1].average = sum / Double(last.files.count + 1)
                    continue
                }
            }
            buckets.append((size, [candidate]))
        }
        return buckets.map(\.files)
    }
}
