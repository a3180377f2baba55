internal import DataModel

/// Keeps the SSTables of each level disjoint, so that a read consults about one per level. About 90% of the table is in
/// the last level.
///
/// This is the unified strategy with a fan factor of `fanout_size`, a threshold of two, and SSTables of
/// `sstable_size_in_mb`. The lowest level receives flushes and waits for `min_threshold` SSTables, as in Cassandra.
package struct LeveledStrategy: CompactionStrategy, Equatable {
    package var unified = UnifiedStrategy()

    init(_ common: CompactionOptions, reading reader: inout OptionReader) {
        func positive(_ name: String) -> Int? {
            guard let value = reader.integer(name, as: Int32.self),
                reader.require(value >= 1, "\(name) must be larger than 0, but was \(value)")
            else { return nil }
            return min(value, 1 << 30)
        }
        unified.common = common
        unified.targetByteCount = Double(positive("sstable_size_in_mb") ?? 160) * 1_048_576
        let fanout: Int = max(2, positive("fanout_size") ?? 10)
        _ = reader.text("single_sstable_uplevel")
        let threshold: Int = SizeTieredStrategy(common, reading: &reader, for: .leveled).minimumThreshold
        unified.scalings = [
            UnifiedStrategy.Scaling(fanFactor: fanout, threshold: min(threshold, 1 << 30)),
            UnifiedStrategy.Scaling(fanFactor: fanout, threshold: 2),
        ]
        unified.minimumByteCount = unified.targetByteCount / 2
        unified.baseShardCount = 1
        unified.growth = 0
    }

    package var common: CompactionOptions { unified.common }
    package var mergeDepthLimit: Int? { unified.mergeDepthLimit }

    package func plans(_ files: [CompactionCandidate], _ context: CompactionContext) -> [CompactionPlan] {
        unified.plans(files, context)
    }

    package func pieceCount(density: Double, _ context: CompactionContext) -> Int {
        unified.pieceCount(density: density, context)
    }
}
