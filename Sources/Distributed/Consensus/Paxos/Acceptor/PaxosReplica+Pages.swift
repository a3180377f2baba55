import Cluster
import Coordination
import DataModel
import Environment
import Storage

/// The rows that a replica reads for a ballot.
extension PaxosReplica {
    /// Reads a page inline. Returns nil unless it is in memory, and so small that it needs no reservation.
    ///
    /// - Parameter position: is raised to cover the rows, which may not be durable yet.
    func readSmallPage(_ request: PageRequest, until deadline: UInt64, raising position: inout LogPosition)
        throws(ReplicaError) -> ReadPage?
    {
        guard let store = shard.store.table(request.table) else { throw .unknownTable(request.table) }
        guard request.command.slices.isEmpty || store.readReservation <= ReadMemory.smallReadByteCount,
            shard.store.reads.replicas.hasSmallSlot(forBusyClient: true),
            shard.host.time.monotonicNanoseconds < deadline
        else { return nil }
        let writer: PageWriter = pageWriter ?? PageWriter(request)
        writer.restart(request)
        // A writer that has stopped in the middle of a large page would keep its buffers.
        pageWriter = nil
        let last: LogPosition?
        do { last = try shard.readInline(request.command, of: store, into: writer) } catch {
            throw ReplicaError(reading: error)
        }
        guard let last, writer.storedByteCount <= ReadMemory.smallReadByteCount / 2 else { return nil }
        guard !writer.hasTooManyTombstones else { throw .tooManyTombstones }
        (pageWriter, position) = (writer, max(position, last))
        return writer.page()
    }

    /// The caller releases the permit when it no longer holds the pages.
    func admitRead(until deadline: UInt64, while isNeeded: () -> Bool) async throws(ReplicaError) -> ReplicaAdmission {
        let reads: ReadScheduler = shard.store.reads
        guard isNeeded(), let permit = await reads.admit(to: reads.replicas, on: loop, until: deadline, while: isNeeded)
        else { throw .storage(.overloaded) }
        return ReplicaAdmission(permit: permit, deadline: deadline, time: shard.host.time)
    }

    func readPage(_ request: PageRequest, _ admission: ReplicaAdmission) async throws(ReplicaError) -> ReadPage {
        let writer: PageWriter = PageWriter(request)
        writer.admission = admission
        if !request.command.slices.isEmpty, admission.permit.reservedByteCount == 0 {
            do { try await admission.expect(shard.store.table(request.table)?.readReservation ?? 0) } catch {
                throw .storage(error)
            }
        }
        do {
            try await shard.read(request.command, of: request.table, into: writer)
        } catch { throw ReplicaError(reading: error) }
        guard !writer.hasTooManyTombstones else { throw .tooManyTombstones }
        return writer.page()
    }
}
