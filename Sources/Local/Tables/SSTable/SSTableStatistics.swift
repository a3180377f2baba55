package import DataModel
package import Primitives

/// Metadata about an SSTable's contents. Reads use it to skip SSTables, and compaction uses it to select them.
package struct SSTableStatistics: Sendable, Equatable {
    package var tableID: UUID
    package var generation: UInt64
    /// All of the table's writes up to this position in the writing shard's commit log are in this SSTable or in older
    /// ones. It is 0 unless the SSTable was flushed from a memtable.
    package var logPosition: UInt64 = 0
    package var createdSeconds: Int64 = 0
    /// The level, for leveled compaction strategies.
    package var level: UInt32 = 0
    /// When the data was last repaired, or 0 if never.
    package var repairedAtSeconds: Int64 = 0

    /// The minimum and maximum timestamps in microseconds. `minTimestamp > maxTimestamp` only if the SSTable is empty.
    package var minTimestamp: Int64 = .max
    package var maxTimestamp: Int64 = .min
    /// The range of local deletion and expiration times in seconds. `.max` and `.min` if there are none.
    package var minLocalDeletionSeconds: Int64 = .max
    package var maxLocalDeletionSeconds: Int64 = .min
    /// Whether all data is deleted or expires by `maxLocalDeletionSeconds`.
    package var isAllDeletedOrExpiring = true

    package var firstToken: Token = .maximum
    package var lastToken: Token = .minimum
    /// Contains all partitions. It is that of the shard which wrote the SSTable.
    package var stripe: TokenStripe = .all
    /// The number of data blocks, if the SSTable was copied from part of another. Its other counts are then estimates.
    package var extractedBlockCount: Int?
    package var firstKey: [UInt8] = []
    package var lastKey: [UInt8] = []
    /// Bounds on the clustering keys of rows and range tombstones. Min is greater than max if there are none.
    package var minClustering: [UInt8] = ClusteringBound.afterEverything
    package var maxClustering: [UInt8] = []

    package var partitionCount = 0
    package var rowCount = 0
    package var cellCount = 0
    /// Counts all kinds of tombstones, and values with a TTL.
    package var tombstoneCount = 0
    package var partitionDeletionCount = 0
    package var rangeDeletionCount = 0
    package var staticRowCount = 0
    package var tombstoneDropTimes = TombstoneHistogram()
    package var keySketch = KeySketch()
    /// The uncompressed size of the data blocks.
    package var rawByteCount = 0
    /// The uncompressed size of the largest partition.
    package var largestPartitionByteCount = 0
    /// In descending order. Empty in the first format, and in SSTables of releases before 1.21.
    package var largestPartitions: [LargePartition] = []
    /// Histograms of uncompressed bytes and of cells per partition. Empty in version 1 of the statistics.
    package var partitionByteCounts = LogHistogram()
    package var partitionCellCounts = LogHistogram()
    /// The version of the statistics encoding.
    package var encodingVersion: UInt8 = SSTableStatistics.currentVersion

    package init(tableID: UUID, generation: UInt64) {
        self.tableID = tableID
        self.generation = generation
    }

    /// Whether a slice may intersect a row or range tombstone of the SSTable. It ignores partition tombstones and
    /// static rows, so the caller must check their counts.
    package func mayIntersect(_ start: [UInt8], _ end: [UInt8]) -> Bool {
        ByteOrder.compare(start, maxClustering) <= 0 && ByteOrder.compare(minClustering, end) < 0
    }

    /// The ratio of tombstones created before `seconds` to all cells.
    package func droppableTombstoneRatio(before seconds: Int64) -> Double {
        let all: Int = max(cellCount + rangeDeletionCount + partitionDeletionCount, rowCount)
        return all == 0 ? 0 : Double(tombstoneDropTimes.count(before: seconds)) / Double(all)
    }

    // MARK: Collecting

    mutating func addTimestamp(_ timestamp: Int64) {
        if timestamp < minTimestamp { minTimestamp = timestamp }
        if timestamp > maxTimestamp { maxTimestamp = timestamp }
    }

    mutating func addDeletionTime(at seconds: Int64) {
        if seconds < minLocalDeletionSeconds { minLocalDeletionSeconds = seconds }
        if seconds > maxLocalDeletionSeconds { maxLocalDeletionSeconds = seconds }
        tombstoneCount &+= 1
        tombstoneDropTimes.insert(seconds: seconds)
    }

    mutating func add(_ deletion: Deletion) {
        addTimestamp(deletion.timestamp)
        addDeletionTime(at: deletion.localSeconds)
    }

    mutating func addClustering(_ clustering: UnsafeRawBufferPointer) {
        if minClustering.withUnsafeBytes({ ByteOrder.compare(clustering, $0) < 0 }) {
            minClustering = [UInt8](clustering)
        }
        if maxClustering.withUnsafeBytes({ ByteOrder.compare(clustering, $0) > 0 }) {
            maxClustering = [UInt8](clustering)
        }
    }

    /// Counts a row. Hot: once per row written.
    mutating func addRow(_ row: RawSpan) throws(DecodingError) {
        if var uniform = UniformRow(row.unsafeBytes), let count = uniform.countCells() {
            addTimestamp(uniform.timestamp)
            cellCount &+= count
            isAllDeletedOrExpiring = false
            return
        }
        var reader: RowReader = try RowReader(row)
        if let marker = reader.marker {
            addTimestamp(marker.timestamp)
            if marker.isExpiring { addDeletionTime(at: marker.expiresSeconds) } else { isAllDeletedOrExpiring = false }
        }
        if !reader.deletion.isNone { add(reader.deletion) }
        while let cell = try reader.next() {
            addTimestamp(cell.timestamp)
            cellCount &+= 1
            if cell.flags.rawValue & 0x03 != 0 {
                addDeletionTime(at: cell.seconds)
            } else {
                isAllDeletedOrExpiring = false
            }
        }
    }
}

extension SSTableStatistics {
    /// Whether everything in the SSTable was deleted or had expired before a second.
    ///
    /// Such an SSTable has nothing that could reappear, so it keeps no tombstone in another SSTable from being purged.
    package func isFullyExpired(before seconds: @autoclosure () -> Int64) -> Bool {
        isAllDeletedOrExpiring && tombstoneCount > 0 && maxLocalDeletionSeconds < seconds()
    }
}
