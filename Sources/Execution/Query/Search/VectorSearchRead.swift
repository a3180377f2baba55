import Cluster
import Coordination
import DataModel
import Storage

/// Executes an ANN query: reads the rows nearest to a query vector among those that match all restrictions.
struct VectorSearchRead {
    let search: CandidateSearch
    let command: ReadCommand

    /// Reads index candidates until there are enough rows. Returns false if the caller must read all matches instead.
    func run(_ rowCount: Int) async throws -> Bool {
        guard let ordering = search.plan.annOrdering,
            let vector = try ordering.vector.evaluate(search.read.run.bindings).bytes
        else { return true }
        let target: IndexTarget = ordering.index.target
        // The index holds only vectors that are cells, and its files store the dimension in 16 bits.
        guard target.column != nil, vector.count / 4 <= Int(UInt16.max) else { return false }
        var rounds: CandidateRounds = search.rounds(rowCount)
        var seen: Set<IndexedRowKey> = []
        var divisor: Int = rounds.shardCount
        while rounds.advance() {
            // Every shard returns this many, and some are stale. A failed round suggests that few shards have the nearest.
            let share: Int = max(min(rowCount, 100), rounds.count / divisor)
            // One margin serves for stale entries and for an uneven spread over the shards.
            let margin: Int = max(share / 4, min(24, rounds.count - rowCount)) + 4
            let count: Int = min(CandidateRounds.maximumCount, share + margin)
            divisor = max(1, divisor / 4)
            var request: IndexCommand = IndexCommand(
                index: target.id, terms: [], partitions: command.partitions, placeLimit: count)
            (request.nearestTo, request.combination) = (vector, rounds.combination)
            guard
                case .places(let rowKeys, let isComplete, let horizon) = IndexResponse(
                    joining: try await search.responses(to: request, command))
            else { return false }
            let new: [IndexedRowKey] = rowKeys.filter { seen.insert($0).inserted }
            search.context.trace?.add(
                "The index returned \(seen.count) candidate vectors\(isComplete ? "" : ", and more")")
            try await search.readCandidates(command.rows(at: new, namesPartitions: target.namesPartitions))
            // Beyond the horizon, a shard may have omitted rows that are nearer than those from other shards.
            if isComplete || search.read.run.bufferedRowCount(within: horizon) >= rowCount { return true }
        }
        return false
    }
}
