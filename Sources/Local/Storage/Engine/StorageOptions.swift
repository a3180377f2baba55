package import Primitives

/// The startup options of a storage engine. Configuration keys are given in parentheses.
public struct StorageOptions: Sendable, Hashable {
    public typealias Sync = CommitLogOptions.Sync

    /// The directory for everything except the commit log (`data_file_directories`).
    public var dataDirectory: String
    /// The directory of the commit log (`commitlog_directory`).
    public var commitLogDirectory: String
    public var sync: Sync = .batch
    /// The size of a commit log segment (`commitlog_segment_size`).
    public var segmentByteCount: Int = 32 << 20
    /// When the commit log exceeds this size, the tables in its oldest segment are flushed (`commitlog_total_space`).
    public var logSpaceByteCount: Int = 1 << 30
    /// The memory for memtables, across all shards (`memtable_heap_space`).
    public var memtableByteCount: Int = 256 << 20
    /// The share of the memtable memory at which the largest memtable is flushed (`memtable_cleanup_threshold`).
    public var flushThreshold: Double = 0.4
    /// The size of the block cache, across all shards (`file_cache_size`).
    public var blockCacheByteCount: Int = 64 << 20
    /// The memory for running reads and their responses, across all shards.
    package var readByteCount: Int = 192 << 20
    /// The memory for compaction and index builds, across all shards.
    package var backgroundByteCount: Int = 256 << 20
    /// Whether the compaction rate is only a minimum, and rises with the backlog.
    package var adaptsCompactionRate: Bool = false
    /// If set, the hashing rate is only a minimum, and rises so that repair covers all data within this many seconds.
    package var repairWindowSeconds: Int?
    /// The combined compaction output of all shards, in bytes per second; 0 for no limit (`compaction_throughput`).
    public var compactionByteCountPerSecond: Int = 64 << 20
    /// The row bytes that all shards hash per second for repair; 0 for no limit (`repair_throughput`).
    public var hashByteCountPerSecond: Int = 16 << 20
    /// The period in seconds within which every SSTable is verified; 0 to disable (`sstable_verify_window`).
    public var verifyWindowSeconds: Int64 = 0
    /// Whether tables are compacted in the background after flushes.
    public var isCompactionEnabled: Bool = true
    /// Whether a snapshot is taken before a table is truncated or dropped (`auto_snapshot`).
    public var isAutoSnapshotEnabled: Bool = true
    /// The TTL of automatic snapshots, or nil if they do not expire (`auto_snapshot_ttl`).
    public var autoSnapshotMilliseconds: Int64?
    /// What happens when the commit log cannot be written or is corrupt at startup (`commit_failure_policy`).
    public var commitFailurePolicy: CommitLogOptions.FailurePolicy = .stop

    /// The format of newly written SSTables. Every node that may read them must support it.
    public var sstableFormat: SSTableFormat = .newest

    package var manifestFormat: ShardManifest.Format = .first
    /// Whether the shards get interleaved stripes of the ring. That cannot be undone.
    package var interleavesShards: Bool = false
    /// Whether manifests may include the fields added in format 5.
    public var writesRecords: Bool {
        get { manifestFormat >= .records }
        set { manifestFormat = newValue ? max(manifestFormat, .records) : .first }
    }
    /// Whether new SSTables are linked into the `backups` directory (`incremental_backups`).
    public var hasIncrementalBackups: Bool = false
    /// When each table was last truncated, in microseconds. A shard that has lost its manifest replays nothing older.
    package var truncationTimes: [UUID: Int64] = [:]

    public init(dataDirectory: String, commitLogDirectory: String) {
        self.dataDirectory = dataDirectory
        self.commitLogDirectory = commitLogDirectory
    }
}
