import DataModel
import Primitives
package import Storage

extension NodeReplica {
    /// Searches an index on all relevant shards.
    ///
    /// - Throws: `ReplicaError`.
    package func searchIndex(_ request: IndexSearchRequest) async throws -> IndexResponse {
        let shards: [Int] = slices.shards(in: request.command.partitions.tokens)
        if request.command.isInOrder, shards.count > 1 { return try await firstMatches(request, on: shards) }
        var command: IndexCommand = request.command
        if command.combination.goal == .numbers {
            command.combination.filterLimit = min(
                command.combination.filterLimit, command.placeLimit / max(1, shards.count / 2))
        }
        let response: IndexResponse = IndexResponse(joining: try await search(command, of: request.table, on: shards))
        guard case .ranked(let rowKeys) = response else { return response }
        return .ranked(RankedRowKey.best(rowKeys, limit: request.command.placeLimit))
    }

    /// Asks each shard for its share of the matches, and those that may have earlier ones for twice as many more.
    private func firstMatches(_ request: IndexSearchRequest, on shards: [Int]) async throws -> IndexResponse {
        let limit: Int = max(1, request.command.placeLimit)
        var (command, asked): (IndexCommand, [Int]) = (request.command, shards)
        command.placeLimit = min(limit, limit / shards.count + 2 * Int(Double(limit / shards.count).squareRoot()) + 2)
        var found: [IndexedRowKey] = []
        var unfinished: [Int: IndexedRowKey] = [:]
        while true {
            for (shard, response) in zip(
                asked, try await search(command, of: request.table, on: asked, after: unfinished))
            {
                guard case .places(let rowKeys, let isComplete, _) = response else { return response }
                guard isComplete || !rowKeys.isEmpty else { return .tooMany }
                // Shards that share an SSTable also share its index files.
                found += rowKeys.filter { slices.shard(of: $0.token) == shard }
                unfinished[shard] = isComplete ? nil : rowKeys.last
            }
            found.sort(by: NodeReplica.precedes)
            found.removeLast(max(0, found.count - limit - 1))
            asked = unfinished.filter { found.count < limit || NodeReplica.precedes($0.value, found[limit - 1]) }.keys
                .sorted()
            if asked.isEmpty {
                return .places(Array(found.prefix(limit)), isComplete: unfinished.isEmpty && found.count <= limit)
            }
            command.placeLimit = min(limit, 2 * command.placeLimit)
        }
    }

    private static func precedes(_ left: IndexedRowKey, _ right: IndexedRowKey) -> Bool {
        if left.token != right.token { return left.token < right.token }
        return left.key == right.key
            ? ByteOrder.precedes(left.clustering, right.clustering) : ByteOrder.precedes(left.bytes, right.bytes)
    }

    private func search(_ command: IndexCommand, of table: UUID, on shards: [Int], after: [Int: IndexedRowKey] = [:])
        async throws -> [IndexResponse]
    {
        try await run(onEach: shards) { replica in
            var command: IndexCommand = command
            command.after = after[replica.store.index] ?? command.after
            do throws(StorageError) {
                return try await replica.store.table(table)?.searchIndex(command) ?? .tooMany
            } catch { throw ReplicaError.storage(error) }
        }
    }
}
