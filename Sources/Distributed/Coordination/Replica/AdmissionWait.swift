import Environment
import Storage

/// The waits between the attempts of one write: for the schema that it was encoded for, and for space.
struct AdmissionWait {
    private let byteCount: Int
    /// When the write stops waiting for space, on the monotonic clock.
    private let deadline: UInt64
    /// Whether backpressure has granted the next attempt its turn.
    private(set) var hasTurn: Bool = false

    init(byteCount: Int, on replica: ReplicaShard) {
        self.byteCount = byteCount
        self.deadline = replica.host.time.monotonicNanoseconds &+ ReplicaShard.admissionTimeoutNanoseconds
    }

    /// Returns when a write that was rejected with `error` should be attempted again.
    ///
    /// - Throws: `error`, if waiting does not help or has timed out.
    mutating func pause(after error: ReplicaError, on replica: ReplicaShard) async throws(ReplicaError) {
        if case .schemaBehind(let epoch) = error { return try await replica.waitForSchema(epoch) }
        guard case .storage(.overloaded) = error, replica.host.time.monotonicNanoseconds < deadline else { throw error }
        hasTurn = await withUnsafeContinuation { (waiter: UnsafeContinuation<Bool, Never>) in
            replica.store.backpressure.waitForAdmission(byteCount: byteCount, until: deadline) {
                waiter.resume(returning: $0)
            }
        }
    }
}
