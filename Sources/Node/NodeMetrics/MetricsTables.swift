package import DataModel
package import Primitives
package import Storage

/// The storage metrics for `/metrics`, gathered with one visit to each shard.
package struct StorageMetricsSnapshot: Sendable {
    package let statistics: [TableStatistics]
    // The histograms are in separate arrays, so that writing one metric family does not touch the others' memory.
    let readNanoseconds: [LogHistogram]
    let rangeNanoseconds: [LogHistogram]
    let writeNanoseconds: [LogHistogram]
    let filesPerRead: [LogHistogram]
    let pending: [UUID: Int]
    package let work: [ShardWork]

    package init(
        _ tables: (statistics: [TableStatistics], meters: [TableMeters]), pending: [UUID: Int], work: [ShardWork]
    ) {
        self.statistics = tables.statistics
        self.readNanoseconds = tables.meters.map { $0.readNanoseconds }
        self.rangeNanoseconds = tables.meters.map { $0.rangeNanoseconds }
        self.writeNanoseconds = tables.meters.map { $0.writeNanoseconds }
        self.filesPerRead = tables.meters.map { $0.filesPerRead }
        self.pending = pending
        self.work = work
    }
}

/// The metric labels of the tables in one schema epoch. Cached between scrapes, because sorting and quoting the names
/// of a thousand tables takes longer than everything else.
package struct MetricsLabels: Sendable {
    package let epoch: UInt64
    package let ids: [UUID]
    let labels: [MetricsWriter.Labels]

    package init(_ tables: [TableDefinition], epoch: UInt64) {
        self.epoch = epoch
        ids = tables.map(\.id)
        labels = tables.map { MetricsWriter.Labels(["keyspace": $0.keyspace, "table": $0.name]) }
    }
}

/// Writes the per-table metrics of `/metrics`.
package enum MetricsTables {
    private typealias Value = @Sendable (TableStatistics) -> Int

    private static let gauges: [(StaticString, StaticString, Value)] = [
        ("martlet_table_sstables", "SSTables.", { $0.sstableCount }),
        ("martlet_table_read_depth", "Maximum number of SSTables that overlap at one token.", { $0.readDepth }),
        ("martlet_table_disk_bytes", "SSTable size on disk.", { $0.diskByteCount }),
        ("martlet_table_reclaimable_bytes", "Estimated space that compaction can free.", { $0.reclaimableByteCount }),
        ("martlet_table_uncompressed_bytes", "SSTable data size before compression.", { $0.rawByteCount }),
        ("martlet_table_memtable_bytes", "Memtable data not yet flushed.", { $0.memtableByteCount }),
        ("martlet_table_partitions", "Estimated number of partitions.", { $0.estimatedPartitionCount }),
        ("martlet_table_tombstones", "Tombstones and expiring cells in SSTables.", { $0.tombstoneCount }),
        ("martlet_table_largest_sstable_bytes", "Size of the largest SSTable.", { $0.largestFileByteCount }),
        ("martlet_table_file_memory_bytes", "Memory used by Bloom filters and indexes.", { $0.residentByteCount }),
        ("martlet_table_filter_bytes", "Memory used by Bloom filters.", { $0.filterByteCount }),
    ]
    private static let counters: [(StaticString, StaticString, Value)] = [
        ("martlet_table_reads_total", "Local single-partition reads.", { $0.readCount }),
        (
            "martlet_table_filter_passes_total", "SSTables that passed the Bloom filter in single-partition reads.",
            { $0.filterPassCount }
        ),
        (
            "martlet_table_filter_false_positives_total", "Bloom filter false positives.",
            { $0.filterFalsePositiveCount }
        ),
        ("martlet_table_range_reads_total", "Local range reads.", { $0.rangeCount }),
        ("martlet_table_writes_total", "Local writes.", { $0.writeCount }),
        ("martlet_table_flushes_total", "Memtable flushes.", { $0.flushCount }),
        ("martlet_table_flushed_bytes_total", "Bytes written by flushes.", { $0.flushedByteCount }),
        ("martlet_table_compactions_total", "Completed compactions.", { $0.compactionCount }),
        ("martlet_table_compacted_bytes_total", "Bytes written by compactions.", { $0.compactedByteCount }),
    ]
    private static let latencies: [(StaticString, StaticString, @Sendable (StorageMetricsSnapshot) -> [LogHistogram])] =
        [
            ("martlet_table_read_latency_seconds", "Local single-partition read latency.", { $0.readNanoseconds }),
            ("martlet_table_range_latency_seconds", "Local range read latency.", { $0.rangeNanoseconds }),
            ("martlet_table_write_latency_seconds", "Local write latency.", { $0.writeNanoseconds }),
        ]

    /// Writes the metrics, calling `pause` after each family so that client requests can run.
    package static func write(
        _ writer: inout MetricsWriter, _ tables: MetricsLabels, _ snapshot: StorageMetricsSnapshot,
        pause: () async -> Void
    ) async {
        let families: [(name: StaticString, help: StaticString, kind: MetricsWriter.Kind, value: Value)] =
            gauges.map { ($0, $1, .gauge, $2) } + counters.map { ($0, $1, .counter, $2) }
        let values: [Int] = values(families.map(\.value), snapshot.statistics)
        for (family, entry) in families.enumerated() {
            writer.family(entry.name, entry.kind, entry.help)
            let first: Int = family * tables.labels.count
            writer.samples(tables.labels, values[first..<first + tables.labels.count])
            await pause()
        }
        writer.family("martlet_table_pending_compactions", .gauge, "Pending compactions.")
        for (id, labels) in zip(tables.ids, tables.labels) { writer.sample(labels, snapshot.pending[id] ?? 0) }
        for (name, help, histograms) in latencies {
            writer.family(name, .histogram, help)
            // Empty histograms are omitted.
            writer.histograms(tables.labels, histograms(snapshot), bounds: .coarseTimes, isTime: true)
            await pause()
        }
        writer.family("martlet_table_sstables_per_read", .histogram, "SSTables accessed per read.")
        writer.histograms(tables.labels, snapshot.filesPerRead, bounds: .counts, isTime: false)
    }

    /// Returns the values ordered by family, then table. Each table is visited once, since its statistics are large.
    private static func values(_ families: [Value], _ statistics: [TableStatistics]) -> [Int] {
        var values = [Int](repeating: 0, count: families.count * statistics.count)
        for (position, table) in statistics.enumerated() {
            for (family, value) in families.enumerated() { values[family * statistics.count + position] = value(table) }
        }
        return values
    }

    package static func writeCache(_ writer: inout MetricsWriter, _ work: [ShardWork]) {
        func sum(_ value: (ShardWork) -> Int) -> Int { work.reduce(0) { $0 + value($1) } }
        writer.family("martlet_block_cache_bytes", .gauge, "Block cache size.")
        writer.sample(.none, sum(\.cacheByteCount))
        writer.family("martlet_block_cache_limit_bytes", .gauge, "Block cache capacity.")
        writer.sample(.none, sum(\.cacheByteLimit))
        writer.family("martlet_block_cache_blocks", .gauge, "Blocks in the block cache.")
        writer.sample(.none, sum(\.cacheEntryCount))
        writer.family("martlet_block_cache_hits_total", .counter, "Block cache hits.")
        writer.sample(.none, sum(\.cache.hitCount))
        writer.family("martlet_block_cache_misses_total", .counter, "Block cache misses.")
        writer.sample(.none, sum(\.cache.missCount))
        writer.family("martlet_compaction_backlog_files", .gauge, "SSTables awaiting compaction.")
        writer.sample(.none, sum(\.compactionBacklog.fileCount))
        writer.family("martlet_compaction_backlog_bytes", .gauge, "Bytes awaiting compaction.")
        writer.sample(.none, sum(\.compactionBacklog.byteCount))
        writer.family("martlet_memtable_bytes", .gauge, "Memory used by memtables.")
        writer.sample(MetricsWriter.Labels(["state": "active"]), sum(\.activeByteCount))
        writer.sample(MetricsWriter.Labels(["state": "flushing"]), sum(\.frozenByteCount))
    }
}
