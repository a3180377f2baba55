import DataModel

extension SelectPlan {
    /// Whether the table's mode forces a serial read, regardless of the request's consistency level.
    var isSerialByMode: Bool { table.transactionalMode == .full && restrictions.namesPartitions }

    /// Makes the read serial if the table's mode demands it.
    func applyMode(to context: inout RequestContext) {
        let requested: Consistency = context.consistency
        guard isSerialByMode, !requested.isSerial, requested != .any, requested != .nodeLocal else { return }
        context.consistency = context.serialConsistency == .localSerial ? .localSerial : .serial
        if requested != .one, requested != .localOne { context.plainConsistency = requested }
    }
}
