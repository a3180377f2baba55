package import DataModel

/// A live SSTable as seen by a compaction strategy.
package struct CompactionCandidate: Sendable, Equatable {
    package var generation: UInt64
    /// For an SSTable that is only partly live, the approximate size of the live part.
    package var byteCount: Int
    package var createdSeconds: Int64
    /// The token range that the SSTable covers. A read of any token in it may have to consult the SSTable.
    package var tokens: ClosedRange<Token>
    /// The fraction of the shard's token range that `tokens` covers: above 0, at most 1.
    package var coverage: Double = 1
    package var statistics: SSTableStatistics
    /// Tombstones created before this second are purgeable. Nil means that the table's `gc_grace_seconds` applies.
    package var graceStart: Int64?

    package init(_ description: SSTableDescription) {
        let statistics: SSTableStatistics = description.statistics
        self.generation = statistics.generation
        self.byteCount = description.byteCount
        self.createdSeconds = statistics.createdSeconds
        self.tokens = statistics.tokens
        self.statistics = statistics
    }

    /// Describes a live SSTable of the shard that owns the token range `shard`.
    init(_ file: LiveSSTable, shard: ClosedRange<Token>) {
        let table: SSTable = file.table
        self.generation = file.generation
        self.createdSeconds = table.statistics.createdSeconds
        self.tokens = file.entry.tokens
        self.statistics = table.statistics
        self.coverage = min(1, max(0x1p-40, file.entry.tokens.width / shard.width))
        self.byteCount = table.byteCount
        let allTokens: ClosedRange<Token> = table.statistics.tokens
        if let liveTokens = table.tokens, liveTokens != allTokens {
            byteCount = Int(Double(byteCount) * min(1, liveTokens.width / allTokens.width))
        }
    }

    /// The size scaled to the shard's entire token range. Strategies compare SSTables by density: one that covers a
    /// quarter of the tokens is equivalent to one four times its size that covers them all.
    package var density: Double { Double(byteCount) / coverage }

    static func isSparser(_ left: CompactionCandidate, _ right: CompactionCandidate) -> Bool {
        (left.density, left.generation) < (right.density, right.generation)
    }

    /// Whether everything in the SSTable is purgeable, as far as its age is concerned.
    func isFullyExpired(_ context: CompactionContext) -> Bool {
        statistics.isFullyExpired(before: graceStart ?? context.grace.start(at: context.nowSeconds))
    }
}

extension [CompactionCandidate] {
    var byteCount: Int { reduce(0) { $0 + $1.byteCount } }

    /// Returns the fully expired SSTables that shadow no unexpired data in these. Each can be dropped without the others.
    func droppable(_ context: CompactionContext) -> [CompactionCandidate] {
        let expired: [CompactionCandidate] = filter { $0.isFullyExpired(context) }
        if expired.isEmpty { return [] }
        let others: [CompactionCandidate] = filter { !$0.isFullyExpired(context) }
        return expired.filter { (file: CompactionCandidate) in
            !others.contains {
                $0.tokens.overlaps(file.tokens) && $0.statistics.minTimestamp <= file.statistics.maxTimestamp
            }
        }
    }
}

extension SSTableStatistics {
    /// The range from the SSTable's first token to its last.
    fileprivate var tokens: ClosedRange<Token> { min(firstToken, lastToken)...max(firstToken, lastToken) }
}

extension ClosedRange<Token> {
    /// The approximate number of tokens in the range.
    var width: Double { Double(upperBound.ordinal &- lowerBound.ordinal) + 1 }
}

/// Which SSTables to compact, and why.
package struct CompactionPlan: Sendable, Equatable {
    package enum Reason: String, Sendable, Equatable {
        /// Enough SSTables of similar size overlap.
        case similarSizes
        /// One SSTable has many droppable tombstones.
        case tombstones
        /// The SSTables belong to a past time window.
        case window
        /// There is no other work, and reads have to consult many SSTables.
        case quiet
        /// The SSTables may hold much garbage. They are sampled, and not compacted.
        case survey
        /// A survey has found much garbage in the SSTables.
        case garbage
    }

    /// Ascending.
    package var generations: [UInt64]
    package var reason: Reason
    package var byteCount: Int
    /// The maximum number of these SSTables that a read of one token has to consult.
    package var depth: Int

    package init(_ files: [CompactionCandidate], _ reason: Reason) {
        self.generations = files.map(\.generation).sorted()
        self.reason = reason
        self.byteCount = files.byteCount
        self.depth = OverlapSet.depth(files.map(\.tokens))
    }
}

/// SSTables whose token ranges overlap, directly or transitively.
struct OverlapSet {
    /// Ascending by their first tokens.
    var files: [CompactionCandidate]
    /// The maximum number of them that cover any one token.
    var depth: Int

    /// Groups SSTables into disjoint overlap sets.
    static func sets(_ files: [CompactionCandidate]) -> [OverlapSet] {
        let sorted: [CompactionCandidate] = files.sorted {
            ($0.tokens.lowerBound, $0.generation) < ($1.tokens.lowerBound, $1.generation)
        }
        var groups: [[CompactionCandidate]] = []
        var end: Token = .minimum
        for file in sorted {
            if groups.isEmpty || file.tokens.lowerBound > end { groups.append([]) }
            end = max(end, file.tokens.upperBound)
            groups[groups.count - 1].append(file)
        }
        return groups.map { OverlapSet(files: $0, depth: depth($0.map(\.tokens))) }
    }

    /// Returns the maximum number of ranges that cover any one token.
    static func depth(_ files: [ClosedRange<Token>]) -> Int { deepest(files).depth }

    /// Returns a token that is covered by the most ranges, and their number.
    private static func deepest(_ files: [ClosedRange<Token>]) -> (token: Token, depth: Int) {
        let firstTokens: [Token] = files.map(\.lowerBound).sorted()
        let lastTokens: [Token] = files.map(\.upperBound).sorted()
        var peak: (token: Token, depth: Int) = (.minimum, 0)
        var ended = 0
        for (index, first) in firstTokens.enumerated() {
            while lastTokens[ended] < first { ended += 1 }
            if index + 1 - ended > peak.depth { peak = (first, index + 1 - ended) }
        }
        return peak
    }

    /// Returns the largest group of SSTables that cover a common token.
    static func deepest(_ files: [CompactionCandidate]) -> [CompactionCandidate] {
        let token: Token = deepest(files.map(\.tokens)).token
        return files.filter { $0.tokens.contains(token) }
    }
}
