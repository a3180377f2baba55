import DataModel
import Environment
import Primitives
import Storage

/// Reads the rows with the highest BM25 scores among those that match all restrictions.
///
/// Each column's index returns its best rows. A row that one of them lacks scores at most as high there as its last entry, as
/// in the threshold algorithm (Fagin, Lotem and Naor, 2001). So the columns of a row can be in different SSTables or replicas.
struct RankedTextRead {
    let search: CandidateSearch
    let ranking: TextRanking
    let command: ReadCommand

    /// Returns false if an index cannot be searched, or if too many entries are needed.
    func run(_ rowCount: Int) async throws -> Bool {
        let (first, isSingle): (CompiledIndex, Bool) = (ranking.scorers[0].index, ranking.scorers.count == 1)
        var rounds: CandidateRounds = search.rounds(rowCount)
        var reader: CandidateReader = CandidateReader(
            search: search, command: command, namesPartitions: first.target.namesPartitions, rowCount: rowCount)
        while rounds.advance() {
            // Entries are cheaper than rows, and more of them give tighter bounds for a sum.
            let count: Int = min(
                CandidateRounds.maximumCount, rounds.count * (isSingle ? 1 : internalLimit(16, small: 2)))
            var lists: [[RankedRowKey]] = []
            for scorer in ranking.scorers {
                var request: IndexCommand = IndexCommand(
                    index: scorer.index.target.id, terms: [], partitions: command.partitions, placeLimit: count)
                (request.text, request.combination) = (
                    TextSearch(
                        .best(scorer.scoring),
                        clauses: (search.applied?.lookup.clauses ?? []) + scorer.query.scoredClauses),
                    rounds.combination
                )
                guard
                    let entries = scorer.scoring.terms.isEmpty
                        ? [] : try await search.entries(request, of: scorer.index, command)
                else { return false }
                lists.append(entries)
            }
            let lasts: [RankedRowKey?] = lists.map { $0.count == count ? $0.last : nil }
            let floors: [Float] = lasts.map { $0?.score ?? 0 }
            let horizon: [UInt8]? = lasts.compactMap { $0?.rowKey }.min(by: ByteOrder.precedes).map {
                bound(floors, $0)
            }
            let limit: Int = isSingle || horizon == nil ? .max : 6 * rounds.count
            if try await reader.read(candidates(lists, floors), horizon: horizon, limit: limit) { return true }
        }
        return false
    }

    private func candidates(_ lists: [[RankedRowKey]], _ floors: [Float]) -> [CandidateReader.Candidate] {
        if lists.count == 1 { return lists[0].map { (bound([$0.score], $0.rowKey), $0.rowKey) } }
        var scores: [[UInt8]: [Float]] = [:]
        for (part, entries) in lists.enumerated() {
            for entry in entries { scores[entry.rowKey, default: floors][part] = entry.score }
        }
        return scores.map { (bound($1, $0), $0) }.sorted { ByteOrder.precedes($0.bound, $1.bound) }
    }

    private func bound(_ scores: [Float], _ rowKey: [UInt8]) -> [UInt8] {
        NearVector.order(-ranking.sum { scores[$0] }) + rowKey
    }
}

extension TextRanking {
    /// The condition that a row has a score.
    var scoredRows: Conjunct<IndexChoice> {
        .any(
            scorers.flatMap { (scorer: TextScorer) -> [IndexChoices] in
                ([TextClause(terms: scorer.query.terms)]
                    + scorer.query.prefixes.map { TextClause(terms: [], prefix: $0) }).map {
                        [
                            .one(
                                IndexChoice(
                                    index: scorer.index,
                                    lookup: IndexLookup(index: scorer.index.target.id, clauses: [$0])))
                        ]
                    }
            })
    }
}
