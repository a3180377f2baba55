public import DataModel

/// Options for reading a change feed.
public struct ChangeFeedOptions: Sendable {
    /// Whether to wait for new changes. Otherwise reading ends when it has caught up.
    public var follows: Bool = true
    /// The partitions to read; nil for all that the position covers.
    public var tokens: ClosedRange<Int64>?
    /// `.quorum`, `.localQuorum`, `.eachQuorum` or `.all`.
    public var consistency: Consistency = .quorum
    /// The maximum number of changes per request.
    public var pageSize: Int32 = 5_000
    /// How long a request is retried after timeouts and node failures; nil for no limit.
    public var retryTimeout: Duration? = .seconds(300)
    /// Called with each error that is retried.
    public var onRetry: (@Sendable (any Error) -> Void)?

    /// Creates options that follow the entire table at `QUORUM`.
    public init() {}
}
