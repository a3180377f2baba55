import Environment

/// The settings of streaming.
package struct StreamSettings: Sendable, Hashable {
    /// The outbound throughput limits to the local datacenter and to remote ones, or 0 for no limit
    /// (`stream_throughput_outbound`, `inter_dc_stream_throughput_outbound`).
    package var bytesPerSecond: Int = 24 << 20
    package var interDatacenterBytesPerSecond: Int = 24 << 20
    /// Whether `bytesPerSecond` is only the least rate, above which streams use what client requests leave free.
    package var isAdaptive: Bool = false
    /// The timeout of one request, after which it is retried.
    package var requestTimeout: Duration = .seconds(10)
    /// How long requests to an unresponsive node are retried before the pull fails.
    package var retryTimeout: Duration = .seconds(60)
    /// The delay after the first failed request. It doubles up to 16 times this value.
    package var retryDelay: Duration = .milliseconds(100)
    /// The idle timeout of a session.
    package var lease: Duration = .seconds(300)
    /// The maximum number of sessions that this node serves concurrently.
    package var sessionCount: Int = 16
    /// The approximate size of a chunk of rows, and the size of a piece of an SSTable.
    package var chunkByteCount: Int = 1 << 20
    /// The number of units that are compared at once.
    package var pageUnitCount: Int = internalLimit(1 << 15, small: 50)
    /// The maximum number of outstanding requests per stream.
    package var windowCount: Int = 4
    /// Smaller parts of SSTables are merged into the row stream instead of being copied. `Int.max` disables
    /// `stream_entire_sstables`.
    package var entireSSTableByteCount: Int = internalLimit(256 << 10, small: 1)
    /// The number of parts of one pull that are fetched concurrently.
    package var partCount: Int = 4
    /// The least size of a piece of a resumable pull, for each shard of the receiver.
    package var pieceByteCount: Int = internalLimit(256 << 10, small: 1 << 10)
    /// How long a source remembers which nodes fetched a table, so that a concurrent truncation reaches them. It must
    /// be longer than a truncation may take (`truncate_request_timeout`).
    package var truncationMemory: Duration = .seconds(180)

    package init() {}
}
