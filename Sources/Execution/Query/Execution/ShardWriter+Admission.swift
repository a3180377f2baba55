package import CQL
import Cluster
import Coordination
package import DataModel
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
            guard let table = store.table(work.table.definition.id) else { continue }
            byteCount += table.readReservation + 4 * max(0, work.rowCount - 1) * table.expectedRowByteCount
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

    func admitsLargeWrite(at level: Consistency) -> Bool {
        group.writeMemory.admits(isDistant: coordination.writes.isDistant(level), limit: writeMemoryLimit)
    }

    /// Counts the memory of a write, after waiting for it if necessary. The caller must `release` the result.
    func charge(
        _ byteCount: Int, for workItems: [PartitionWork], at level: Consistency, timeout: Duration?,
        isTimed: Bool = true
    ) async throws -> WriteMemory.Charge {
        let counted: Int
        do {
            counted = try group.writeMemory.take(byteCount, limit: writeMemoryLimit)
        } catch {
            let taken: Int? = try await group.waitingWrites.wait(
                holding: workItems.reduce(0) { $0 + 512 * max(1, $1.steps.count) }, limit: writeMemoryLimit,
                until: Deadline(configuration.timeouts.write, requested: timeout, host.time), host.time
            ) { try? group.writeMemory.take(byteCount, limit: writeMemoryLimit) }
            guard let taken else { throw error }
            counted = taken
        }
        return makeCharge(counted, at: level, isTimed: isTimed)
    }

    func makeCharge(_ counted: Int, at level: Consistency, isTimed: Bool) -> WriteMemory.Charge {
        group.writeMemory.charge(
            counted, slowAfter: isTimed && counted > 0 ? slowDeadline : nil,
            isDistant: counted > 0 && coordination.writes.isDistant(level))
    }

    /// After this time, a write that starts now counts as slow.
    private var slowDeadline: Deadline {
        Deadline(.nanoseconds(Int64(configuration.timeouts.write.clampedNanoseconds / 4)), host.time)
    }

    func release(_ charge: WriteMemory.Charge?, _ hasEnded: Bool = true) {
        guard let charge else { return }
        if hasEnded { noteEnd(of: charge) }
        group.writeMemory.release(charge)
    }

    func noteEnd(of charge: WriteMemory.Charge) {
        var wasSlow: Bool = charge.deadline?.hasPassed(host.time) == true
        // A smaller window would not speed up a slow batchlog endpoint.
        if wasSlow, let deadline = charge.deadline {
            let excused: UInt64 = min(
                coordination.batches.stragglerNanoseconds, configuration.timeouts.write.clampedNanoseconds / 2)
            wasSlow = host.time.monotonicNanoseconds >= deadline.nanoseconds &+ excused
        }
        group.writeMemory.noteEnd(of: charge, wasSlow: wasSlow, limit: writeMemoryLimit)
    }

    func waitForWindow(_ byteCount: Int, _ level: Consistency, _ deadline: Deadline) async throws(CQLError) {
        if await coordination.writes.gate(for: level).wait(byteCount: byteCount, until: deadline.nanoseconds) { return }
        throw coordination.view.cqlError(.overloaded)
    }
}

extension ShardExecutor {
    package var hasWriteMemory: Bool { group.writeMemory.isBelow(writer.writeMemoryLimit) }

    package var hasSeveralDatacenters: Bool { coordination.view.topology.datacenters.count > 1 }

    package func admitsLargeWrite(at level: Consistency) -> Bool { writer.admitsLargeWrite(at: level) }

    /// Counts the statements of a BATCH message before they are parsed. The caller passes the result to `releaseWriteMemory`.
    package func takeWriteMemory(statementCount: Int, isCounter: Bool, at level: Consistency) async throws
        -> WriteMemory.Charge
    {
        try await writer.charge(statementCount * (isCounter ? 9 << 10 : 2 << 10), for: [], at: level, timeout: nil)
    }

    /// - Parameter hasEnded: false if the write goes on under another charge.
    package func releaseWriteMemory(_ charge: WriteMemory.Charge?, hasEnded: Bool) { writer.release(charge, hasEnded) }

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
