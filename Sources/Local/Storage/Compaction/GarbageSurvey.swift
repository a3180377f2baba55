import DataModel

/// Measures the garbage in some SSTables, by compacting short stretches of them without writing the result.
///
/// The stretches start at equal distances in the SSTables' bytes. Each row is therefore sampled in proportion to its size,
/// however unequal the partitions are. The merge is that of a real compaction, so it knows every kind of garbage and every
/// rule of purging. An estimate only decides whether to compact.
struct GarbageSurvey {
    private static let sampleCounts: ClosedRange<Int> = 8...64
    /// The uncompressed input of one sample.
    private static let sampleByteCounts: ClosedRange<Int> = 1_024...(256 << 10)

    /// What a sample reads at least from each SSTable, roughly.
    private static let blockByteCount: Int = 16 << 10

    private let files: [LiveSSTable]
    private let table: TableStore
    private let shard: ShardStore
    private let weigher: RowWeigher

    init(_ files: [LiveSSTable], of table: TableStore) {
        (self.files, self.table, self.shard) = (files, table, table.shard)
        let rawByteCount: Int = files.reduce(1) { $0 + $1.table.statistics.rawByteCount }
        self.weigher = RowWeigher(
            CompressionOptions(table.definition.options.compression).compression,
            averageRatio: Double(files.reduce(0) { $0 + $1.table.byteCount }) / Double(rawByteCount))
    }

    /// Returns the share of the SSTables' bytes that a compaction of all of them would remove.
    func garbageShare() async throws(StorageError) -> Double {
        let sizes: [Int] = files.map { CompactionCandidate($0, shard: shard.tokens).byteCount }
        let byteCount: Int = sizes.reduce(0, +)
        // The samples read at most half as much as the compaction would, unless they would become too few.
        let cost: Int = sampleByteCount + OverlapSet.depth(files.map(\.entry.tokens)) * GarbageSurvey.blockByteCount
        let count: Int = (byteCount / max(128 << 10, 2 * cost)).clamped(to: GarbageSurvey.sampleCounts)
        var purge: CompactionPurge = table.purge(compacting: files)
        // Cleanup removes the partitions of other nodes.
        purge.owned = nil
        var (index, passedByteCount, sum): (Int, Int, Double) = (0, 0, 0)
        var last: (command: ReadCommand, share: Double)?
        for number in 0..<count where byteCount > 0 {
            let offset: Int = byteCount * (2 * number + 1) / (2 * count)
            while passedByteCount + sizes[index] <= offset {
                passedByteCount += sizes[index]
                index += 1
            }
            if shard.isClosed || table.compaction.isBlocked { throw .cancelled }
            let fraction: Double = Double(offset - passedByteCount) / Double(sizes[index])
            guard let scan = try await files[index].table.scan(fromFraction: fraction, shard.cache) else { continue }
            // Several samples can fall into one large row.
            if scan.command != last?.command { last = (scan.command, try await garbageShare(in: scan, purge)) }
            sum += last?.share ?? 0
            await Task.yield()
        }
        return sum / Double(count)
    }

    /// The size of about 64 rows, and at most of a sixty-fourth of all.
    private var sampleByteCount: Int {
        let rawByteCount: Int = files.reduce(0) { $0 + $1.table.statistics.rawByteCount }
        let rowCount: Int = files.reduce(1) { $0 + $1.table.statistics.rowCount }
        return min(64 * (rawByteCount / rowCount), rawByteCount / 64).clamped(to: GarbageSurvey.sampleByteCounts)
    }

    private func garbageShare(in sample: SSTable.SampleScan, _ purge: CompactionPurge) async throws(StorageError)
        -> Double
    {
        let scan: ReadCommand = sample.command
        let cursors: [any SourceCursor] = files.filter { $0.entry.tokens.contains(scan.partitions.start.token) }
            .map { $0.table.makeCursor(scan, cache: shard.cache) }
        let merge = CompactionMerge(
            cursors, firstTokens: cursors.map { _ in .minimum }, purge: purge, inputByteLimit: sampleByteCount)
        merge.weigher = weigher
        let keptByteCount: Int = try await self.keptByteCount(of: merge, startsInPartition: sample.startsInPartition)
        try await shard.throttle.spend(merge.inputByteCount + cursors.count * GarbageSurvey.blockByteCount)
        let storedByteCount: Int = merge.inputByteCount - merge.savedByteCount
        return storedByteCount > 0 ? max(0, 1 - Double(keptByteCount) / Double(storedByteCount)) : 0
    }

    private func keptByteCount(of merge: CompactionMerge, startsInPartition: Bool) async throws(StorageError) -> Int {
        var keptByteCount: Int = 0
        var skipsHead: Bool = startsInPartition
        // The size of the current partition's key, until something of the partition is kept.
        var keyByteCount: Int = 0
        var isInPartition: Bool = false
        // A key that exceeds the limit by itself is not garbage until its rows are known to be.
        while !merge.hasReachedLimit || isInPartition && keyByteCount > 0 {
            switch (try isInPartition ? merge.nextRow() : merge.nextPartition(), isInPartition) {
            case (.blocked, _): try await merge.load()
            case (.end, false): return keptByteCount
            case (.end, true): isInPartition = false
            case (.ready, false) where skipsHead:
                // The key and the static row are stored once, and not with each stretch of rows.
                (isInPartition, skipsHead) = (true, false)
                merge.resetInputByteCount()
            case (.ready, false):
                (isInPartition, keyByteCount) = (true, merge.key.count)
                guard merge.hasHead else { continue }
                keptByteCount += exchange(&keyByteCount, with: 0)
                let staticRow: [UInt8] = merge.staticRow
                keptByteCount += try staticRow.span.bytes.withUnsafeBytes { (row) throws(StorageError) in
                    try weigher.byteCount(of: row)
                }
            case (.ready, true):
                keptByteCount += exchange(&keyByteCount, with: 0) + merge.clustering.count
                keptByteCount += try weigher.byteCount(of: merge.row)
            }
        }
        return keptByteCount
    }
}

extension Int {
    fileprivate func clamped(to range: ClosedRange<Int>) -> Int {
        Swift.min(Swift.max(self, range.lowerBound), range.upperBound)
    }
}
