import DataModel

extension SelectPlan {
    /// Whether the table's mode forces a serial read, regardless of the request's consistency level.
    var isSerialByMode: Bool { table.transactionalMode == .full && restrictions.namesPartitions }

    /// Returns the effective consistency level of the read.
    func level(for context: RequestContext) -> Consistency {
        let requested: Consistency = context.consistency
        guard isSerialByMode, !requested.isSerial, requested != .any, requested != .nodeLocal else { return requested }
        return context.serialConsistency == .localSerial ? .localSerial : .serial
    }
}
