package import DataModel

/// The context that a strategy receives in addition to the SSTables.
package struct CompactionContext: Sendable, Equatable {
    /// Smaller flushes count as this size. Further levels would save little, and cost a file each.
    static let smallestFlushByteCount: Int = 64 << 10

    /// Seconds since 1970.
    package var nowSeconds: Int64 = 0
    package var grace: GracePeriod = GracePeriod(seconds: 0)
    /// The approximate size of a flushed SSTable.
    package var flushByteCount: Int = 1 << 20
    /// The number of shards of the node.
    package var shardCount: Int = 1
    /// Whether the shard has not flushed for a while. Compactions then do not compete with writes.
    package var isQuiet: Bool = false
    /// The bytes that compactions of an idle shard may still write. Each byte that enters the table earns one.
    package var idleCreditByteCount: Int = .max
    /// The share of a table's bytes that may be garbage.
    package var garbageLimit: Double = GarbagePolicy.largestLimit
    /// The result of the table's last survey.
    package var garbage: GarbageEstimate?

    package init() {}
}

/// Decides what to compact next. A pure value: SSTables in, plans out, with no clock and no I/O.
///
/// Strategies use only the token ranges, densities and statistics of SSTables. A table can therefore switch strategies
/// at any time, and an interrupted compaction resumes naturally, because its remaining inputs look like any other
/// SSTables.
package protocol CompactionStrategy: Sendable {
    var common: CompactionOptions { get }

    /// The most overlapping SSTables that one compaction may merge to remove garbage, or nil if SSTables that the strategy
    /// keeps apart must stay apart.
    var mergeDepthLimit: Int? { get }

    /// Returns the compactions that are worthwhile now, the most useful first. No SSTable is in two plans.
    ///
    /// - Parameter files: the live SSTables that are not being compacted, in any order.
    func plans(_ files: [CompactionCandidate], _ context: CompactionContext) -> [CompactionPlan]

    /// Returns the number of equal token ranges into which a compaction's output is split. A power of two.
    ///
    /// - Parameter density: the size of the output, scaled to the shard's entire token range.
    func pieceCount(density: Double, _ context: CompactionContext) -> Int
}

extension CompactionStrategy {
    /// Output larger than about this many bytes is split into pieces.
    static var defaultPieceByteCount: Double { Double(1 << 30) }

    package func pieceCount(density: Double, _ context: CompactionContext) -> Int {
        PieceCount.nearest(density / Self.defaultPieceByteCount)
    }
}

enum PieceCount {
    /// The maximum number of pieces per compaction.
    private static let limit = 16_384

    /// The power of two that is nearest to a ratio; at least 1.
    static func nearest(_ ratio: Double) -> Int {
        guard ratio > 1, ratio.isFinite else { return 1 }
        // From √2 times a power of two, the next power is nearer.
        let up: Int = ratio.significand > 1.414_213_56 ? 1 : 0
        return min(limit, 1 << min(62, Int(ratio.exponent) + up))
    }

    /// Returns the power of two nearest to `ratio` raised to `exponent`, which is between 0 and 1.
    static func nearest(_ ratio: Double, exponent: Double) -> Int {
        guard ratio > 1, ratio.isFinite else { return 1 }
        let bits: Double = naturalLogarithm(ratio) / 0.693_147_180_559_945_3 * exponent
        return min(limit, 1 << min(62, Int(bits.rounded())))
    }
}

/// The strategy classes that a table can specify, with or without the Java package prefix.
package enum CompactionClass: String, CaseIterable {
    case sizeTiered = "SizeTieredCompactionStrategy"
    case leveled = "LeveledCompactionStrategy"
    case timeWindow = "TimeWindowCompactionStrategy"
    case unified = "UnifiedCompactionStrategy"

    package static let prefix: String = "org.apache.cassandra.db.compaction."

    package var className: String { CompactionClass.prefix + rawValue }

    func rejectUnknownOptions(in reader: inout OptionReader) {
        let names: [String] = reader.unread.keys.sorted()
        reader.require(names.isEmpty, "Properties specified \(JavaText.list(names)) are not understood by \(rawValue)")
    }
}

/// Creates the strategy that a table's options specify.
package enum CompactionStrategies {
    /// - Throws: Cassandra's message for the first invalid option.
    package static func make(_ options: [String: String]) throws(CompactionOptionsError) -> any CompactionStrategy {
        var reader: OptionReader = OptionReader(options)
        let strategy: any CompactionStrategy = read(&reader)
        if let problem = reader.problem { throw CompactionOptionsError(reason: problem) }
        return strategy
    }

    /// Creates the strategy of a stored table, whose options another release may have accepted.
    ///
    /// Invalid options are ignored. The class and the other options still apply.
    static func makeLeniently(_ options: [String: String]) -> any CompactionStrategy {
        var reader: OptionReader = OptionReader(options)
        return read(&reader)
    }

    private static func read(_ reader: inout OptionReader) -> any CompactionStrategy {
        let name: Substring = reader.text("class")?.split(separator: ".").last ?? ""
        let common: CompactionOptions = CompactionOptions(reading: &reader)
        switch CompactionClass(rawValue: String(name)) ?? .sizeTiered {
        case .unified: return UnifiedStrategy(common, reading: &reader)
        case .leveled: return LeveledStrategy(common, reading: &reader)
        case .timeWindow: return TimeWindowStrategy(common, reading: &reader)
        case .sizeTiered: return SizeTieredStrategy(common, reading: &reader, for: .sizeTiered)
        }
    }
}
