public import Primitives

/// The startup options of the commit log. Configuration keys are given in parentheses.
public struct CommitLogOptions: Sendable {
    /// When a write may be acknowledged (`commitlog_sync`).
    public enum Sync: Sendable, Hashable {
        /// Once its commit log record is durable. Pending records are written together.
        case batch
        /// Like `batch`, but records accumulate for a time window first (`commitlog_sync_group_window`).
        case group(windowMilliseconds: Int)
        /// Immediately. The commit log is synced at this interval (`commitlog_sync_period`).
        case periodic(milliseconds: Int)
    }

    /// The response to a failed write or sync (`commit_failure_policy`, with Cassandra's names and meanings). A full
    /// disk is not fatal under any policy: the failed writes are retried once there is space.
    public enum FailurePolicy: String, Sendable, Hashable, CaseIterable {
        /// Like `stopCommit`, and the node also disconnects from clients and peers. Operators can still query it.
        case stop
        /// Like `stopCommit`, and the process also exits.
        case die
        /// Writes are rejected until the next start, but reads continue. Startup fails if the commit log is corrupt.
        case stopCommit = "stop_commit"
        /// Pending writes are reported as failed and rewritten to another segment, where the commit log continues.
        /// Startup skips corrupt records.
        case ignore
    }

    /// The directory that holds the segments (`commitlog_directory`).
    public var directory: String
    /// When appended records are made durable (`commitlog_sync`).
    public var sync: Sync
    /// The size of one segment file (`commitlog_segment_size`).
    public var segmentByteCount: Int
    /// The total size of the segments above which flushes are requested (`commitlog_total_space`).
    public var totalByteCount: Int
    public var failurePolicy: FailurePolicy

    public static let smallestSegmentByteCount: Int = 64 << 10
    public static let largestSegmentByteCount: Int = 1 << 30

    public init(
        directory: String, sync: Sync = .batch, segmentByteCount: Int = 32 << 20,
        totalByteCount: Int = 1 << 30, failurePolicy: FailurePolicy = .stop
    ) {
        self.directory = directory
        self.sync = sync
        let bounded: Int = min(
            max(segmentByteCount, CommitLogOptions.smallestSegmentByteCount), CommitLogOptions.largestSegmentByteCount)
        self.segmentByteCount = bounded / LogFormat.pageByteCount * LogFormat.pageByteCount
        self.totalByteCount = totalByteCount
        self.failurePolicy = failurePolicy
    }

    /// The maximum size of a mutation: half a segment, as in Cassandra.
    public var mutationLimit: Int { segmentByteCount / 2 - LogFormat.pageByteCount }

    package var isPeriodic: Bool {
        if case .periodic = sync { return true }
        return false
    }
}

/// A table on a shard that has unflushed mutations in the commit log.
public struct DirtyTable: Hashable, Sendable {
    public var shard: Int
    public var table: UUID

    public init(shard: Int, table: UUID) {
        self.shard = shard
        self.table = table
    }
}
