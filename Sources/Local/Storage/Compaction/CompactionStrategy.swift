internal import DataModel

/// What a strategy is told beside the files.
package struct CompactionScene: Sendable, Equatable {
    /// Seconds since 1970.
    package var nowSeconds: Int64 = 0
    /// How long the table keeps tombstones.
    package var graceSeconds: Int64 = 0
    /// How large the files are that memtables become, about.
    package var flushByteCount: Int = 1 << 20
    /// How many shards a node has.
    package var shardCount: Int = 1
    /// Whether the shard has written nothing to files for a while, so that merges are in nobody's way.
    package var isQuiet: Bool = false

    package init() {}
}

/// Decides what to merge next. A pure value: files in, plans out; no clock, no disk.
///
/// Strategies look at nothing but where files lie on the ring, how dense they are and what their statistics say. So a table
/// can go from one to another at any time, and a merge that was broken off is gone on with: what is left of it looks like
/// any other files.
package protocol CompactionStrategy: Sendable {
    var common: CompactionOptions { get }

    /// The merges that are worth it now, the most useful first. No file is in two of them.
    ///
    /// - Parameter files: the live files that no merge has, in any order.
    func plans(_ files: [CompactionCandidate], _ scene: CompactionScene) -> [CompactionPlan]

    /// Into how many files, of equal runs of the shard's tokens, the result of a merge goes. A power of two.
    ///
    /// - Parameter density: how many bytes the result has, or would have if it were of all tokens of the shard.
    func pieceCount(density: Double, _ scene: CompactionScene) -> Int
}

extension CompactionStrategy {
    /// Files of more than about this many bytes are written in pieces.
    static var standardPieceByteCount: Double { Double(1 << 30) }

    package func pieceCount(density: Double, _ scene: CompactionScene) -> Int {
        PieceCount.nearest(density / Self.standardPieceByteCount)
    }
}

enum PieceCount {
    /// More than these are never made of one result.
    private static let limit = 16_384

    /// The power of two that is nearest to a ratio; at least 1.
    static func nearest(_ ratio: Double) -> Int {
        guard ratio > 1, ratio.isFinite else { return 1 }
        // From 1.41 times a power of two on the next one is nearer.
        let up: Int = ratio.significand > 1.414_213_56 ? 1 : 0
        return min(limit, 1 << min(62, Int(ratio.exponent) + up))
    }

    /// A power of two for a ratio to the power of `exponent`, which is between 0 and 1.
    static func nearest(_ ratio: Double, exponent: Double) -> Int {
        guard ratio > 1, ratio.isFinite else { return 1 }
        let bits: Double = naturalLogarithm(ratio) / 0.693_147_180_559_945_3 * exponent
        return min(limit, 1 << min(62, Int(bits.rounded())))
    }
}

/// The strategies that a table can name, alone or behind their Java package.
package enum CompactionClass: String, CaseIterable {
    case sizeTiered = "SizeTieredCompactionStrategy"
    case leveled = "LeveledCompactionStrategy"
    case timeWindow = "TimeWindowCompactionStrategy"
    case unified = "UnifiedCompactionStrategy"

    package static let prefix: String = "org.apache.cassandra.db.compaction."

    package var className: String { CompactionClass.prefix + rawValue }

    func refuseUnread(in reader: inout OptionReader) {
        let names: [String] = reader.unread.keys.sorted()
        reader.require(names.isEmpty, "Properties specified \(JavaText.list(names)) are not understood by \(rawValue)")
    }
}

/// Makes the strategy that a table's options ask for.
package enum CompactionStrategies {
    /// - Throws: Cassandra's message for the first invalid option.
    package static func make(_ options: [String: String]) throws(CompactionOptionsError) -> any CompactionStrategy {
        var reader: OptionReader = OptionReader(options)
        let strategy: any CompactionStrategy = read(&reader)
        if let problem = reader.problem { throw CompactionOptionsError(reason: problem) }
        return strategy
    }

    /// Makes the strategy of a stored table, whose options another release may have accepted.
    ///
    /// An option that cannot be used is left out; the class and the other options hold.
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
