import CQL
import DataModel

/// How much a client may see of masked columns.
package enum MaskRights: Sendable {
    /// Their values: who has UNMASK, and everybody where nobody is asked for a name.
    case clear
    /// Masks; but conditions may be about the values: who has SELECT_MASKED.
    case filtering
    /// Masks alone.
    case masked
}

extension RequestContext {
    /// What the client of a request may see of the masked columns of a table.
    func maskRights(on table: CompiledTable) -> MaskRights {
        guard table.hasMasks, let actor = login?.actor else { return .clear }
        let permissions: PermissionSet = actor.permissions(on: table.accessResource)
        return permissions.contains(.unmask) ? .clear : permissions.contains(.selectMasked) ? .filtering : .masked
    }

    /// The form of a SELECT that shows its client what the client may see.
    ///
    /// - Throws: a refusal when its conditions would tell the client more.
    func visible(_ plan: SelectPlan) throws(CQLError) -> SelectPlan {
        let rights: MaskRights = maskRights(on: plan.table)
        if rights == .clear { return plan }
        try check(plan.restrictedMasks, of: plan.table, rights)
        return plan.masked ?? plan
    }

    /// The form of statements with IF whose answer shows their client what the client may see.
    ///
    /// - Throws: a refusal when the answer would tell the client more by itself: whether a comparison holds.
    func visible(_ work: PartitionWork) throws(CQLError) -> PartitionWork {
        let rights: MaskRights = maskRights(on: work.table)
        if rights == .clear { return work }
        let compared: [CompiledColumn] = work.steps.flatMap { step -> [CompiledColumn] in
            guard case .columns(let conditions) = step.plan.condition else { return [] }
            return conditions.map(\.column)
        }
        let masked: [CompiledColumn] = work.table.columns.filter { column in
            column.mask != nil && compared.contains { $0 === column }
        }
        try check(masked, of: work.table, rights)
        var shown: PartitionWork = work
        shown.showsMasks = true
        return shown
    }

    func check(
        _ columns: [CompiledColumn], of table: CompiledTable, _ rights: MaskRights
    ) throws(CQLError) {
        guard rights == .masked, !columns.isEmpty else { return }
        throw .unauthorized(
            message:
                "User \(login?.actor.role ?? "anonymous") has no UNMASK nor SELECT_MASKED permission on table "
                + "\(table.keyspace).\(table.name), cannot query masked columns "
                + "[\(columns.map(\.name).joined(separator: ", "))]")
    }
}

extension Restrictions {
    /// The columns of a table that are restricted, in their order, each once.
    func columns(of table: CompiledTable) -> [CompiledColumn] {
        var restricted: [CompiledColumn] = filters.map(\.column)
        if namesPartitions || hasTokenRange { restricted += table.partitionKey }
        restricted += table.clustering.prefix(valuedClusteringCount)
        if let range = clusteringRange {
            let count: Int = max(range.lower?.values.count ?? 0, range.upper?.values.count ?? 0)
            restricted += table.clustering.dropFirst(range.position).prefix(count)
        }
        return table.columns.filter { column in restricted.contains { $0 === column } }
    }
}

extension CompiledSelector {
    /// The same for those who see masks instead of values.
    var masked: CompiledSelector {
        switch self {
        case .column(let column): column.mask.map { .call($0, [self]) } ?? self
        case .cellTimes(let times): .cellTimes(times.masked)
        case .call(let function, let arguments): .call(function, arguments.map(\.masked))
        case .term, .aggregate: self
        }
    }
}
