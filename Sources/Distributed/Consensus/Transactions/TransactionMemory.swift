import Coordination
package import Storage

/// Keeps the pages that a transaction requests from all its partitions within its permit (docs/decisions/admission.md).
package struct TransactionMemory: Sendable {
    /// The transaction must give up its partitions, wait for a reservation, and start again. If it waited while it held them,
    /// it could block the transactions that have the memory.
    package struct Shortage: Error {}

    let permit: ReadPermit
    let partitionCount: Int

    /// Reserves memory if `byteCount` is more than a small read may hold.
    package static func check(_ permit: ReadPermit?, byteCount: Int) throws(Shortage) {
        if permit?.mayKeep(byteCount: byteCount) == false { throw Shortage() }
    }

    /// Pages grow with the reservation. Those of one ballot are consistent, whatever their size.
    func limited(_ request: PageRequest) -> PageRequest {
        var limited: PageRequest = request
        let share: Int = max(24 << 10, permit.reservedByteCount / 6) / partitionCount
        limited.byteLimit = min(request.byteLimit, max(1 << 10, share))
        return limited
    }

    /// Fetches a further page of a read that has received `byteCount` bytes, once there is memory for the copies of all replicas.
    /// Pages double in size, so that a large partition among many small ones takes few round trips.
    func fetch<Value>(
        _ request: PageRequest, of read: PartitionRead, after byteCount: Int, until deadline: UInt64,
        _ body: (PageRequest) async throws -> Value
    ) async throws -> Value {
        var page: PageRequest = limited(request)
        if byteCount == 0 { return try await body(page) }
        page.byteLimit = max(
            page.byteLimit, min(request.byteLimit, byteCount, read.keepsPages ? .max : (8 << 20) / partitionCount))
        let mustWait: Bool = permit.use(3 * page.byteLimit)
        defer { permit.use(-3 * page.byteLimit) }
        if mustWait {
            if permit.reservedByteCount == 0 { throw Shortage() }
            guard await permit.waitForMemory(until: deadline) else { throw CoordinationFailure.noReadMemory }
        }
        return try await body(page)
    }
}
