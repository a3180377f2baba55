import Environment
import Storage

/// Divides the work of a top-k query between its filter's indexes and the check of its candidates. A pure value.
///
/// A condition with *m* matches among *n* rows costs *m* index entries as a filter, and *kn/m* rows otherwise. It is a filter
/// while that is cheaper, so the cost has no jump. Estimates can be wrong, so each further round allows more of both.
struct CandidateRounds {
    /// Reading a row costs about as much as this many index entries (Benchmarks/filters.py).
    static var entriesPerRow: Int { internalLimit(256, small: 4) }
    /// Beyond this many candidates, the rows that match the restrictions are read instead.
    static var maximumCount: Int { internalLimit(20_000, small: 50) }

    /// The number of candidates to ask for, and the filter that they must pass.
    private(set) var count: Int = 0
    private(set) var combination: IndexCombination = IndexCombination()
    private let choices: IndexChoices
    /// The number of shards that together have one replica of the table.
    let shardCount: Int
    /// The highest `entryLimit`. Zero if the replicas cannot filter.
    private let capacity: Int
    private var wantedCount: Int
    /// The most matches on a shard for which a condition is a filter.
    private var entryLimit: Int

    init(_ choices: IndexChoices, wantedCount: Int, shardCount: Int, capacity: Int) {
        (self.choices, self.wantedCount, self.shardCount, self.capacity) = (choices, wantedCount, shardCount, capacity)
        let total: Int = choices.flatMap(\.leaves).reduce(1) { max($0, $1.estimate.total) }
        let balance: Double =
            Double(2 * wantedCount * CandidateRounds.entriesPerRow) * Double(total) / Double(shardCount)
        entryLimit = min(capacity, max(4 * CandidateRounds.entriesPerRow, Int(balance.squareRoot())))
    }

    /// Plans the next round. Returns false if the rows that match the restrictions should be read instead.
    mutating func advance() -> Bool {
        guard count < CandidateRounds.maximumCount else { return false }
        var (kept, skipped): (IndexChoices, Double) = ([], 1)
        // Several frequent conditions can be rare together.
        for attempt in 0... {
            if count > 0 || attempt > 0 { entryLimit = min(capacity, entryLimit * (attempt == 0 ? 8 : 2)) }
            kept = choices.keeping { capacity > 0 && $0.estimate.count <= entryLimit }
            skipped = max(1e-9, choices.share / kept.share)
            let cost: Double = Double(wantedCount * CandidateRounds.entriesPerRow) * (1 / skipped - 1)
            if cost <= Double(entryLimit * shardCount) || entryLimit == capacity { break }
        }
        if count > 0, kept.indexFilter == combination.filter { wantedCount *= 4 }
        combination.filter = kept.indexFilter
        if !kept.isEmpty {
            combination.filterLimit = min(RowSet.maximumCount, max(2 * entryLimit, 8 * combination.filterLimit))
        }
        // Two standard deviations make a second round unlikely.
        let needed: Double =
            (Double(wantedCount) + 2 * (Double(wantedCount) * max(0, 1 - skipped)).squareRoot()) / skipped
        count = max(1, Int(min(needed, Double(CandidateRounds.maximumCount))))
        return capacity > 0 || choices.first?.leaf.map { count < $0.estimate.count * shardCount } ?? true
    }
}
