package import DataModel
import Primitives

/// How many entries a lookup has on one shard. It guides a search, and never changes its result.
package struct MatchEstimate: Sendable {
    package var count: Int = 0
    /// The part of `count` for which there is evidence. The rest stands for what could not be counted.
    package var supportedCount: Int = 0
    package var isExact: Bool = false
    /// The number of rows on the shard, or of partitions if the index refers to those.
    package var total: Int = 1

    package init() {}

    package var share: Double { min(1, Double(max(1, count)) / Double(total)) }
}

extension TableStore {
    /// Counts matches up to the limit of the command's filter, and extrapolates beyond it.
    package func estimate(_ lookup: IndexLookup, _ command: IndexCommand, owned: TokenRanges) async throws(StorageError)
        -> MatchEstimate
    {
        var estimate: MatchEstimate = MatchEstimate()
        guard let index = indexes.first(where: { $0.id == lookup.index }) else { return estimate }
        let stored: Int = sstables.reduce(0) { sum, file in
            sum
                + file.table.scale(
                    index.target.namesPartitions ? file.table.statistics.partitionCount : file.table.statistics.rowCount
                )
        }
        estimate.total = max(
            1,
            memtables.reduce(stored) {
                $0 + (index.target.namesPartitions ? $1.statistics.partitionCount : $1.statistics.rowCount)
            })
        let search: CombinedSearch = CombinedSearch(table: self, pacer: SearchPacer(shard, shares: command.shares))
        let rows: RowSet = try await search.rows(of: [lookup], command)
        let (limit, tokens): (Int, ClosedRange<Token>) = (command.combination.filterLimit, command.partitions.tokens)
        (estimate.count, estimate.supportedCount, estimate.isExact) = (rows.count, rows.count, rows.isComplete)
        guard let end = rows.end else { return estimate }
        var count: Double = Double(estimate.total)
        var supported: Double = Double(rows.count)
        if !lookup.isInRingOrder {
            let entries: (all: Double, certain: Double) = try await entryCount(of: lookup.terms, index)
            if unindexedSSTables(index).isEmpty { count = entries.all }
            supported = entries.certain
        } else if end > tokens.lowerBound.ordinal {
            let counted: Double = size(of: owned.clamped(to: tokens.lowerBound...Token(ordinal: end)))
            count = Double(limit) * size(of: owned.clamped(to: tokens)) / max(1, counted)
            supported = count
        } else if end > 0 {
            // All counted matches are in the first partition.
            count = Double(8 * limit)
        }
        estimate.count = max(limit + 1, Int(min(count, Double(estimate.total))))
        estimate.supportedCount = Int(min(supported, Double(estimate.count)))
        return estimate
    }

    /// The number of this shard's tokens in some ranges.
    private func size(of ranges: TokenRanges) -> Double {
        let (offsets, shift): (ClosedRange<UInt64>, UInt64) = (shard.stripe.offsets, 64 - TokenStripe.periodBitCount)
        func rank(_ token: Token) -> Double {
            Double(token.ordinal >> shift) * Double(offsets.count)
                + Double(min(max(token.ordinal & (1 << shift - 1), offsets.lowerBound), offsets.upperBound))
        }
        return ranges.runs.reduce(0) { $0 + rank($1.upperBound) - rank($1.lowerBound) }
    }

    /// An index file tells only how many entries begin with the same eight bytes, so those at a bound may not match.
    private func entryCount(of terms: [IndexTerms], _ index: TableIndex) async throws(StorageError) -> (
        all: Double, certain: Double
    ) {
        var (all, certain): (Double, Double) = (0, 0)
        for case .range(let start, let end, let pattern) in terms.prefix(8) {
            var inside: Double = 0
            for run in memtables.flatMap({ $0.index(index.id)?.runs ?? [] }) {
                inside += Double(max(0, (end.map { run.lowerBound($0) } ?? run.count) - run.lowerBound(start)))
            }
            all += inside
            let (first, last): (Token, Token) = (
                IndexTerms.token(of: start), end.map { IndexTerms.token(of: $0) } ?? .maximum
            )
            // A bound that excludes a term has a zero byte appended, which the terms of int and bigint cannot be mistaken for.
            let includesFirst: Bool = start.count <= 8 && (start.last != 0 || start.count.isMultiple(of: 4))
            for file in sstables.compactMap({ index.files[$0.generation] }) where first <= last {
                let entriesPerByte: Double = Double(file.statistics.rowCount) / Double(file.byteCount)
                all += Double(try await file.byteCount(in: first...last, shard.cache)) * entriesPerByte
                guard last.ordinal - first.ordinal >= 2 else { continue }
                let inner: ClosedRange<Token> =
                    Token(ordinal: first.ordinal + (includesFirst ? 0 : 1))...Token(ordinal: last.ordinal - 1)
                inside += Double(try await file.byteCount(in: inner, shard.cache)) * entriesPerByte
            }
            if pattern == nil { certain += inside }
        }
        return (all, certain)
    }
}
