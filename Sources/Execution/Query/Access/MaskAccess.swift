import CQL
import DataModel

/// How much a client may see of masked columns, from the most to the least.
package enum MaskAccess: Comparable, Sendable {
    /// Unmasked values. The role has UNMASK, or authentication is disabled.
    case clear
    /// Masked values, but conditions may use the unmasked ones. The role has SELECT_MASKED.
    case filtering
    /// Masked values only.
    case masked

    init(_ permissions: PermissionSet) {
        self = permissions.contains(.unmask) ? .clear : permissions.contains(.selectMasked) ? .filtering : .masked
    }
}

extension RequestContext {
    /// The access to the masks that the table declares.
    func maskAccess(on table: CompiledTable) -> MaskAccess {
        guard table.declaresMasks, let principal = login?.principal else { return .clear }
        return MaskAccess(principal.permissions(on: table.accessResource))
    }

    /// The access to the masks that the table declares, and to the keys of other tables in it.
    ///
    /// - Parameter partitions: returns the partition keys that are read, or nil for a scan.
    func maskAccess(
        on table: CompiledTable, in catalog: Catalog, partitions: () throws(CQLError) -> [[UInt8]]?
    ) throws(CQLError) -> MaskAccess {
        guard let keys = table.copiedKeys, let principal = login?.principal else { return maskAccess(on: table) }
        return max(
            maskAccess(on: table),
            try keys.access(of: principal, keyspace: table.keyspace, partitions: partitions(), in: catalog.schema))
    }

    /// Returns the variant of a SELECT that masks what the client may not see.
    ///
    /// - Throws: `unauthorized` if its restrictions would reveal masked values.
    func visible(_ plan: SelectPlan, _ bindings: Bindings, in catalog: Catalog) throws(CQLError) -> SelectPlan {
        let access: MaskAccess = try maskAccess(on: plan.table, in: catalog) { () throws(CQLError) in
            plan.restrictions.namesPartitions ? try plan.restrictions.partitionKeys(plan.table, bindings) : nil
        }
        let ended = EndedFeedMask(on: plan.table, self, in: catalog)
        try check(plan.restrictedMasks, of: plan.table, max(access, ended?.access ?? .clear))
        if access == .clear { return ended?.applied(to: plan) ?? plan }
        return plan.masked ?? plan
    }

    /// Returns conditional writes whose result masks what the client may not see.
    ///
    /// - Throws: `unauthorized` if the outcome of a condition would reveal a masked value.
    func visible(_ work: PartitionWork, in catalog: Catalog) throws(CQLError) -> PartitionWork {
        let access: MaskAccess = try maskAccess(on: work.table, in: catalog) { [work.key] }
        let ended = EndedFeedMask(on: work.table, self, in: catalog)
        if access == .clear, ended == nil { return work }
        let computed: [CompiledColumn] = work.steps.flatMap { step in
            (step.plan.staticChanges + step.plan.regularChanges).filter(\.isComputed).map(\.column)
        }
        // A position with appended text would no longer be recognized, and so lose its mask.
        if let position = computed.first(where: { work.table.copiedKeys?.mask(of: $0.definition) != nil }) {
            throw needsUnmask(toUse: position, of: work.table)
        }
        // A constraint on the result of arithmetic reveals as much as a condition.
        var compared: [CompiledColumn] = computed
        for case .columns(let conditions) in work.steps.map(\.plan.condition) {
            compared += conditions.filter(\.canRevealMaskedValue).map(\.column)
        }
        let masked: [CompiledColumn] = work.table.columns.filter { column in
            column.mask != nil && compared.contains { $0 === column }
        }
        try check(masked, of: work.table, max(access, ended?.access ?? .clear))
        var maskedWork: PartitionWork = work
        maskedWork.showsMasks = access != .clear
        maskedWork.endedFeedMask = ended
        return maskedWork
    }

    func needsUnmask(toUse column: CompiledColumn, of table: CompiledTable) -> CQLError {
        .unauthorized(
            message: "User \(login?.principal.role ?? "anonymous") has no UNMASK permission on table "
                + "\(table.keyspace).\(table.name), cannot use the masked column \(column.name) in a condition or write"
        )
    }

    func check(
        _ columns: [CompiledColumn], of table: CompiledTable, _ access: MaskAccess
    ) throws(CQLError) {
        guard access == .masked, !columns.isEmpty else { return }
        throw .unauthorized(
            message:
                "User \(login?.principal.role ?? "anonymous") has no UNMASK nor SELECT_MASKED permission on table "
                + "\(table.keyspace).\(table.name), cannot query masked columns "
                + "[\(columns.map(\.name).joined(separator: ", "))]")
    }
}

extension ColumnCondition {
    /// Any consumer may replace its position on the condition that it is unchanged. Unlike a range, that condition
    /// cannot narrow down the key in a position.
    fileprivate var canRevealMaskedValue: Bool {
        switch check {
        case .compare(.equal, _), .compare(.notEqual, _), .isIn: column.definition.mask != nil
        default: true
        }
    }
}

extension Restrictions {
    /// Returns the restricted columns in table order, without duplicates.
    func columns(of table: CompiledTable) -> [CompiledColumn] {
        var restricted: [CompiledColumn] = filters.map(\.column)
        if namesPartitions || hasTokenRange { restricted += table.partitionKey }
        restricted += table.clustering.prefix(exactClusteringCount)
        if let range = clusteringRange {
            let count: Int = max(range.lower?.values.count ?? 0, range.upper?.values.count ?? 0)
            restricted += table.clustering.dropFirst(range.position).prefix(count)
        }
        return table.columns(among: restricted)
    }
}

extension CompiledSelector {
    /// This selector with column masks applied.
    var masked: CompiledSelector {
        switch self {
        case .column(let column): column.mask.map { .call($0, [self]) } ?? self
        case .cellTimes(let times): .cellTimes(times.masked)
        case .call(let function, let arguments): .call(function, arguments.map(\.masked))
        case .term, .aggregate: self
        }
    }
}
