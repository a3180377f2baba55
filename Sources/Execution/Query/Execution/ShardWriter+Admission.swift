package import CQL
import Coordination
import DataModel
import Environment
import Storage

/// What a write waits for before it starts (docs/decisions/admission.md).
extension ShardWriter {
    /// Reserves memory for the stored rows that a request reads, and for the values that it copies to many rows.
    ///
    /// - Returns: a permit that the caller must release, unless the request has its own or needs little.
    func reserveMemory(
        for workItems: [PartitionWork], _ kind: BatchStatement.Kind?, isConditional: Bool, _ context: RequestContext
    ) async throws -> ReadPermit? {
        var byteCount: Int = 0
        for work in workItems where isConditional || work.needsRead || work.table.transactionalMode != .off {
            byteCount += store.table(work.table.definition.id)?.readReservation ?? 0
        }
        if var sample = workItems.first,
            kind == nil && workItems.count > 1 || sample.steps.contains(where: \.plan.restrictions.listsRows)
        {
            try sample.encodeAhead()
            // Each mutation is copied again for its replicas.
            byteCount += 3 * (sample.mutation?.count ?? 0) * (kind == nil ? workItems.count : 1)
        }
        guard byteCount > 96 << 10 else { return nil }
        let deadline: UInt64 = Deadline(context.timeout ?? configuration.timeouts.write, host.time).nanoseconds
        if let own = context.permit {
            if await own.expect(byteCount, until: deadline) { return nil }
        } else if let permit = await store.reads.reserve(byteCount, until: deadline) {
            return permit
        }
        throw CQLError.noReadMemory
    }

    /// A sixteenth of the memory budget.
    var writeMemoryLimit: Int { store.reads.replicas.limit }

    func waitForWindow(_ byteCount: Int, _ deadline: Deadline) async throws(CQLError) {
        if await coordination.writes.waitForWindow(byteCount: byteCount, until: deadline.nanoseconds) { return }
        throw coordination.view.cqlError(.overloaded)
    }
}

extension ShardExecutor {
    package var hasWriteMemory: Bool { group.writeMemory.isBelow(writer.writeMemoryLimit) }

    /// Counts the statements of a BATCH message before they are parsed. The caller passes the result to `releaseWriteMemory`.
    package func takeWriteMemory(statementCount: Int) throws(CQLError) -> Int {
        try group.writeMemory.take(statementCount * (2 << 10), limit: writer.writeMemoryLimit)
    }

    package func releaseWriteMemory(_ byteCount: Int) { group.writeMemory.release(byteCount) }
}

extension CQLError {
    /// Whether clients take the error to mean that nothing was applied, and so may repeat any request.
    package var promisesNoEffect: Bool {
        switch self {
        case .overloaded, .unavailable: true
        default: false
        }
    }
}
