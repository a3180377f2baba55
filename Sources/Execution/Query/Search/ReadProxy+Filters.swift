import Cluster
import Coordination
import DataModel
import Environment
import Storage

extension ReadProxy {
    /// Evaluates the filter of a search if the read combines several replicas. Each may have only one of a row's columns,
    /// so that none of them would find the row by itself.
    ///
    /// - Returns: nil if `send` does.
    func unitingReplicas(
        _ search: IndexCommand, _ plans: [ReplicaPlan], _ context: RequestContext,
        _ send: (IndexCommand) async throws -> IndexResponse?
    ) async throws -> IndexCommand? {
        #if PLANTS
        if InjectedBug.isEnabled(.replicasIntersectAlone) { return search }
        #endif
        guard case .all? = search.combination.filter,
            plans.lazy.map({ $0.readRule(context.consistency) }).contains(where: { $0.needed > 1 || !$0.others.isEmpty }
            )
        else { return search }
        var united: IndexCommand = search
        united.combination.filter = try await rows(of: search, context, send).map {
            .rows($0.isComplete || search.isInOrder ? $0 : .all)
        }
        return united.combination.filter == nil ? nil : united
    }

    /// Evaluates the filter of a search on the coordinator, from the row numbers that replicas have for each lookup.
    func rows(of search: IndexCommand, _ context: RequestContext, _ send: (IndexCommand) async throws -> IndexResponse?)
        async throws -> RowSet?
    {
        var hasFailed: Bool = false
        let rows: RowSet? = try await search.combination.filter?.evaluate { lookups in
            var request: IndexCommand = IndexCommand(
                index: 0, terms: [], partitions: search.partitions, after: search.after, placeLimit: RowSet.maximumCount
            )
            (request.combination.goal, request.combination.filter) = (.numbers, .lookups(lookups))
            request.combination.filterLimit = search.combination.filterLimit
            let response: IndexResponse? = hasFailed ? nil : try await send(request)
            hasFailed = response == nil
            guard case .rows(let rows)? = response else { return .all }
            return rows
        }
        guard let rows, !hasFailed else { return nil }
        context.trace?.add("The filter's indexes matched \(rows.count) rows\(rows.isComplete ? "" : " and more")")
        return rows
    }
}
