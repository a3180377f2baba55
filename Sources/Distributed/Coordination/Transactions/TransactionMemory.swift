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
        let share: Int = max(64 << 10, permit.reservedByteCount / 6) / partitionCount
        limited.byteLimit = min(request.byteLimit, max(1 << 10, share))
        return limited
    }

    /// Waits until a read that has received `byteCount` bytes may request another page.
    func waitToContinue(after byteCount: Int, until deadline: UInt64) async throws {
        try TransactionMemory.check(permit, byteCount: byteCount * partitionCount / 4)
        if permit.reservedByteCount > 0, await !permit.waitForMemory(until: deadline) {
            throw CoordinationFailure.noReadMemory
        }
    }
}
