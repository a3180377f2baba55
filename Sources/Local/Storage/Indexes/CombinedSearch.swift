import DataModel
import Primitives

/// One search on one shard: evaluates its filter, and then searches its indexes for the rows that the filter admits.
struct CombinedSearch {
    let table: TableStore
    let pacer: SearchPacer

    func run(_ requested: IndexCommand) async throws(StorageError) -> IndexResponse {
        var command: IndexCommand = requested
        if let filter = command.combination.filter {
            let rows: RowSet
            do { rows = try await filter.evaluate { try await self.rows(of: $0, requested) } } catch {
                throw error as? StorageError ?? .closed
            }
            if command.combination.goal == .numbers { return .rows(rows) }
            if rows.isEmpty {
                return command.isInOrder || command.nearestTo != nil ? .places([], isComplete: true) : .ranked([])
            }
            command.combination.filter = .rows(rows)
        }
        let wantsPartitions: Bool = command.combination.goal == .partitions
        if wantsPartitions { command.after?.clustering = ClusteringBound.afterEverything }
        var response: IndexResponse = try await table.searchOneIndex(command, pacer)
        if case .places = response, !command.combination.alternatives.isEmpty {
            response = try await uniting(response, withAlternativesOf: command)
        }
        guard wantsPartitions, case .places(let rowKeys, let isComplete, _) = response else { return response }
        let keys: [IndexedRowKey] = rowKeys.map { IndexedRowKey(token: $0.token, key: $0.key, clustering: []) }
        return IndexResponse(inOrder: [.places(keys, isComplete: isComplete)])
    }

    /// Merges only when the matches exceed the limit, so that the work grows linearly with the number of alternatives.
    private func uniting(_ first: IndexResponse, withAlternativesOf command: IndexCommand) async throws(StorageError)
        -> IndexResponse
    {
        let limit: Int = max(1, command.placeLimit)
        var responses: [IndexResponse] = [first]
        var unmergedCount: Int = 0
        for lookup in command.combination.alternatives {
            await pacer.yield()
            let response: IndexResponse = try await table.searchOneIndex(command.searching(lookup), pacer)
            guard case .places(let rowKeys, _, _) = response else { return response }
            responses.append(response)
            unmergedCount += rowKeys.count
            guard unmergedCount >= limit else { continue }
            responses = [IndexResponse(inOrder: responses, limit: limit)]
            unmergedCount = 0
        }
        return IndexResponse(inOrder: responses, limit: limit)
    }

    /// Returns all rows if a lookup is beyond the limit, or if its index is not ready.
    func rows(of lookups: [IndexLookup], _ command: IndexCommand) async throws(StorageError) -> RowSet {
        let limit: Int = min(max(1, command.combination.filterLimit), RowSet.maximumCount)
        var sets: [RowSet] = []
        var rowCount: Int = 0
        for lookup in lookups {
            var search: IndexCommand = command.searching(lookup)
            (search.combination, search.placeLimit, search.entryLimit) = (IndexCombination(), limit, limit)
            search.combination.goal = .numbers
            // The entry of a partition precedes the row after which the search continues.
            if let after = search.after,
                table.indexes.contains(where: { $0.id == lookup.index && $0.target.namesPartitions })
            {
                search.after = nil
                if case .range(_, let end) = search.partitions {
                    search.partitions = .range(start: .before(after.token, after.key), end: end)
                }
            }
            if !sets.isEmpty { await pacer.yield() }
            guard case .rows(let rows) = try await table.searchOneIndex(search, pacer) else { return .all }
            sets.append(rows)
            rowCount += rows.count
            guard rowCount > 2 * limit else { continue }
            sets = [RowSet(uniting: sets, limit: limit)]
            rowCount = sets[0].count
        }
        return RowSet(uniting: sets, limit: limit)
    }
}

extension IndexResponse {
    /// Unites matches in ring order, up to the point that all searches have reached.
    package init(inOrder responses: [IndexResponse], limit: Int = .max) {
        var found: [(bytes: [UInt8], rowKey: IndexedRowKey)] = []
        var end: [UInt8]?
        for response in responses {
            guard case .places(let rowKeys, let isComplete, _) = response else {
                self = response
                return
            }
            found += rowKeys.map { ($0.bytes, $0) }
            if !isComplete, let last = rowKeys.last?.bytes, end.map({ ByteOrder.precedes(last, $0) }) ?? true {
                end = last
            }
        }
        found.sort { ByteOrder.precedes($0.bytes, $1.bytes) }
        var rowKeys: [IndexedRowKey] = []
        for (bytes, rowKey) in found where rowKey != rowKeys.last {
            if let end, ByteOrder.precedes(end, bytes) { break }
            rowKeys.append(rowKey)
        }
        self = .places(Array(rowKeys.prefix(limit)), isComplete: end == nil && rowKeys.count <= limit)
    }
}
