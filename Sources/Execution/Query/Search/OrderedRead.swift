import Coordination
import DataModel
import Storage

/// Reads the rows with the lowest or highest values of an indexed column, among those that match all restrictions.
struct OrderedRead {
    let search: CandidateSearch
    let ordering: ValueOrdering
    let command: ReadCommand

    /// Returns false if the index cannot be searched, or if reading all rows of the filter costs less.
    func run(_ rowCount: Int) async throws -> Bool {
        guard search.reader.combinesIndexes else { return false }
        var rounds: CandidateRounds = search.rounds(rowCount)
        var reader: CandidateReader = CandidateReader(
            search: search, command: command, namesPartitions: ordering.index.target.namesPartitions, rowCount: rowCount
        )
        var terms: [IndexTerms] = search.applied?.lookup.terms ?? [.range(start: [], end: nil)]
        var skipsStale: Bool = false
        while rounds.advance() || skipsStale {
            var request: IndexCommand = IndexCommand(
                index: ordering.index.target.id, terms: terms,
                partitions: command.partitions, placeLimit: rounds.count)
            request.combination = rounds.combination
            request.combination.goal = ordering.isDescending ? .descending : .ascending
            // The size of the filter decides how far the index is worth reading.
            let rows: RowSet? = try await search.reader.proxy.rows(of: request, search.context) {
                IndexResponse(joining: try await search.responses(to: $0, command))
            }
            request.combination.filter = nil
            if let rows, rows.isComplete {
                request.combination.filter = .rows(rows)
                let listsPartitions: Bool = search.choices.flatMap(\.leaves).contains {
                    $0.index.target.namesPartitions
                }
                request.entryLimit = max(
                    listsPartitions ? request.entryLimit : 0,
                    rows.count * CandidateRounds.entriesPerRow / rounds.shardCount)
                if !listsPartitions, rows.count <= 2 * rowCount { return rows.count == 0 }
            }
            guard let entries = try await search.entries(request, of: ordering.index, command) else { return false }
            // The index has only the beginning of a long value.
            let candidates: [CandidateReader.Candidate] = entries.map {
                (Array($0.order.prefix(IndexTerm.byteLimit)), $0.rowKey)
            }
            if try await reader.read(candidates, horizon: entries.count == rounds.count ? candidates.last?.bound : nil)
            {
                return true
            }
            // The old values of a queue gather at the end that is read. Passing them costs less than reading the table.
            guard search.plan.restrictions.filters.allSatisfy({ $0.column === ordering.index.column }),
                let last = entries.last
            else { continue }
            let rest: [IndexTerms] = terms.compactMap { $0.rest(from: last, isDescending: ordering.isDescending) }
            (terms, skipsStale) = (rest, rest != terms)
        }
        return false
    }
}
