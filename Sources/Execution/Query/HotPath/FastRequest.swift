public import CQL
public import Coordination
package import Environment
public import Storage

/// A request on the hot path: plain numbers, and bytes that the caller owns.
public struct FastRequest {
    public var parameters: QueryParameters
    /// Contains the bound values.
    public var body: UnsafeRawBufferPointer
    public var version: ProtocolVersion
    /// Whether the response must resend the result metadata.
    public var hasOwnMetadata: Bool
    /// Identifies the request to the observer.
    public var tag: UInt64
    /// For one partition of an IN, its key and the number of partitions.
    public var partitionKey: UnsafeRawBufferPointer
    /// Zero if the request has not been split.
    public var partCount: Int
    /// When a request with a timeout of its own ends, on the monotonic clock; `.max` for the configured timeouts.
    public var deadlineNanoseconds: UInt64

    @inlinable
    public init(
        _ parameters: QueryParameters, body: UnsafeRawBufferPointer, version: ProtocolVersion,
        hasOwnMetadata: Bool = false,
        tag: UInt64 = 0
    ) {
        self.parameters = parameters
        self.body = body
        self.version = version
        self.hasOwnMetadata = hasOwnMetadata
        self.tag = tag
        self.partitionKey = UnsafeRawBufferPointer(start: nil, count: 0)
        self.partCount = 0
        self.deadlineNanoseconds = .max
    }

    @inlinable package var hasDeadline: Bool { deadlineNanoseconds != .max }

    package var deadline: Deadline? { hasDeadline ? Deadline(.zero, after: deadlineNanoseconds) : nil }

    /// Whether the request uses only features that the hot path supports.
    @inline(__always) var isSupported: Bool { !parameters.flags.contains(.nowInSeconds) }
}

/// The outcome of a request on the hot path.
public enum FastOutcome {
    /// The body of the response was appended.
    case replied
    /// The write is applied. A Void result may be sent once the commit log has reached the position.
    case written(LogPosition)
    /// The request waits for replicas, or for the data read to become durable. The observer is or has been notified.
    case pending
    /// Another shard owns the partition.
    case elsewhere(Int)
    /// The store is applying backpressure, so the write must wait. Nothing was done.
    case noRoom
    /// A block is not in memory. Nothing was done; call `HotPath.loadMissingBlock`, and then try again.
    case blocked
    /// The request needs the general path. Nothing was done.
    case notFast
}

/// Receives the outcome of hot-path requests that wait for other nodes or for the commit log.
public protocol FastObserver: WriteObserver, RowReadObserver {}
