package import Cluster
package import DataModel

/// The write type reported with a failure. Drivers use it to decide whether to retry.
public enum WriteKind: Sendable, Hashable {
    case simple
    case batch
    case unloggedBatch
    case counter
    case batchLog
    case compareAndSet
}

/// Why a replica failed a request.
package enum ReplicaFailure: UInt16, Sendable, Hashable {
    case unknown = 0
    case tooManyTombstones = 1
    case timedOut = 2
    case incompatibleSchema = 3
    case nodeDown = 5
    /// The replica's placement of the partition differs from the coordinator's, which retries. Never sent to clients.
    case placementMismatch = 0x4001

    /// An overloaded replica counts as a slow one.
    package init(refusal code: UInt16) {
        self = code == TransportFailure.overloaded ? .timedOut : ReplicaFailure(rawValue: code) ?? .unknown
    }
}

extension [NodeID: ReplicaFailure] {
    /// Whether every failed replica was merely down or slow, and none reported an error.
    ///
    /// Such a request is reported as a timeout without waiting for the deadline. Its outcome on those replicas is
    /// unknown, and drivers retry after timeouts but not after failures.
    package var areAllUnresponsive: Bool { values.allSatisfy { $0 == .nodeDown || $0 == .timedOut } }
}

/// Why a request could not meet its consistency level.
package enum CoordinationFailure: Error, Sendable, Equatable {
    /// Nothing was done: too few replicas are alive.
    case unavailable(Consistency, required: Int, alive: Int)
    /// Nothing was done: an earlier transaction in the partition waits for `reason`.
    case blocked(Consistency, required: Int, alive: Int, reason: String)
    /// Too few replicas responded in time or can still respond. The write may have been applied, or may be later.
    case writeTimedOut(WriteKind, Consistency, received: Int, required: Int)
    case writeFailed(WriteKind, Consistency, received: Int, required: Int, failures: [NodeID: ReplicaFailure])
    case readTimedOut(Consistency, received: Int, required: Int, hasData: Bool)
    case readFailed(
        Consistency, received: Int, required: Int, hasData: Bool, failures: [NodeID: ReplicaFailure])
    /// A lightweight transaction may or may not have been applied.
    case outcomeUnknown(Consistency, received: Int, required: Int)
    /// Competing proposers kept changing the partition.
    case contended(Consistency, received: Int, required: Int, contentionCount: Int)
    /// Too many requests are queued.
    case overloaded
    case noReadMemory
}
