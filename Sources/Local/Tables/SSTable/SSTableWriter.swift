package import CommitLog
package import DataModel
package import Environment
package import Primitives

/// The path, size and statistics of a complete SSTable.
package struct SSTableDescription: Sendable, Equatable {
    package var path: String
    package var byteCount: Int
    package var statistics: SSTableStatistics

    package init(path: String, byteCount: Int, statistics: SSTableStatistics) {
        self.path = path
        self.byteCount = byteCount
        self.statistics = statistics
    }

    package var generation: UInt64 { statistics.generation }
}

/// Writes one SSTable sequentially, with memory bounded by a few blocks.
///
/// For each partition in ascending (token, key) order, its single owner calls `beginPartition`, `setStaticRow`,
/// `addRangeDeletion`, `addRow` and `endPartition`, with ranges and rows ascending. It calls `drain` whenever
/// `needsDrain` is true, and finally `finish` or `abort`. The file gets its final name only once it is complete and
/// durable.
package final class SSTableWriter {
    package struct Options: Sendable {
        package var tableID: UUID
        package var generation: UInt64
        /// Overrides the file name, which is otherwise derived from the generation.
        package var name: String?
        package var compression: BlockCompression
        /// The uncompressed size of a data block.
        package var blockByteCount: Int
        /// See `CompressionOptions.storedByteTarget`.
        package var storedByteTarget: Int?
        /// The minimum compression ratio for a block to be stored compressed.
        package var minimumRatio: Double
        /// The amount of data after which a zstd dictionary is trained. The first format has no dictionary.
        package var trainingByteCount: Int = DictionaryTraining.startByteCount
        package var format: SSTableFormat
        /// Contains all partitions.
        package var stripe: TokenStripe
        package var filterChance: Double
        /// The estimated number of partitions, which sizes the Bloom filter in the first format.
        package var expectedPartitionCount: Int
        package var logPosition: UInt64 = 0
        package var createdSeconds: Int64 = 0
        package var level: UInt32 = 0
        package var repairedAtSeconds: Int64 = 0

        package init(
            table: TableDefinition, format: SSTableFormat = .newest, stripe: TokenStripe = .all, generation: UInt64,
            expectedPartitionCount: Int,
            logPosition: UInt64 = 0, createdSeconds: Int64 = 0
        ) {
            self.format = format
            self.stripe = stripe
            self.tableID = table.id
            self.generation = generation
            let parsed: CompressionOptions = CompressionOptions(table.options.compression)
            self.compression = parsed.compression
            self.blockByteCount = parsed.blockByteCount
            self.storedByteTarget = format == .first ? nil : parsed.storedByteTarget
            self.minimumRatio = parsed.minimumRatio
            self.filterChance = table.options.bloomFilterFalsePositiveChance
            self.expectedPartitionCount = expectedPartitionCount
            self.logPosition = logPosition
            self.createdSeconds = createdSeconds
        }
    }

    static let rowByteCountLimit: Int = 1 << 28
    private static let drainByteCount: Int = 256 * 1_024

    private let directory: String
    private let disk: any Disk
    private let file: any DiskFile
    /// The final path.
    private let path: String
    private let format: SSTableFormat
    private let output: BlockOutput
    private let rows: BlockTreeWriter
    private let deletions: BlockTreeWriter
    /// Created for the first large row.
    private var largeRows: LargeRowWriter?
    /// The size from which rows are split, or `.max` if the format does not allow it.
    private let largeRowByteCount: Int
    private let blockByteCount: Int
    private let filter: FilterWriter?
    /// The unpartitioned Bloom filter of the first format.
    private let unpartitionedFilter: PartitionFilter?
    private var statistics: SSTableStatistics
    private var isFinished = false

    // The state of the current partition.
    private var token: Token = .minimum
    private var key: [UInt8] = []
    private var partitionDeletion: Deletion = .none
    private var staticRow: [UInt8] = []
    /// What was cut from the static row.
    private var staticChunksByteCount: Int = 0
    private var isInPartition = false
    private var hasRowsSegment = false
    private var hasRangeDeletions = false
    private var partitionByteCount = 0
    /// The number of cells in the preceding partitions.
    private var earlierCellCount = 0
    private var body = ByteWriter(capacity: 64)

    package static func create(
        in directory: String, disk: any Disk, options: Options
    ) async throws(StorageError) -> SSTableWriter {
        let path: String =
            directory + "/" + (options.name ?? SSTableName.file(options.generation)) + FileSuffix.temporary
        do throws(DiskError) {
            let file: any DiskFile = try await disk.open(path, .create)
            return SSTableWriter(directory: directory, disk: disk, file: file, options: options)
        } catch {
            throw StorageError(error)
        }
    }

    private init(directory: String, disk: any Disk, file: any DiskFile, options: Options) {
        self.directory = directory
        self.disk = disk
        self.file = file
        self.path = directory + "/" + (options.name ?? SSTableName.file(options.generation))
        self.format = min(options.format, .packed)
        self.largeRowByteCount = options.format >= .split ? LargeRowWriter.rowByteCount : .max
        self.blockByteCount = options.blockByteCount
        var training: DictionaryTraining?
        if options.format != .first, case .zstd(let level) = options.compression {
            training = DictionaryTraining(level: level, startingAt: options.trainingByteCount)
        }
        let output = BlockOutput(options.compression, minimumRatio: options.minimumRatio, training: training)
        self.output = output
        self.rows = BlockTreeWriter(
            output: output, format: options.format, blockByteCount: options.blockByteCount,
            storedByteTarget: options.storedByteTarget, hasRows: true)
        self.deletions = BlockTreeWriter(
            output: output, format: options.format, blockByteCount: options.blockByteCount, hasRows: false)
        let isFirstFormat: Bool = options.format == .first
        self.filter = isFirstFormat ? nil : FilterWriter(falsePositiveChance: options.filterChance)
        self.unpartitionedFilter =
            isFirstFormat
            ? PartitionFilter(
                partitionCount: options.expectedPartitionCount, falsePositiveChance: options.filterChance) : nil
        var statistics = SSTableStatistics(tableID: options.tableID, generation: options.generation)
        statistics.logPosition = options.logPosition
        statistics.createdSeconds = options.createdSeconds
        statistics.level = options.level
        if !isFirstFormat { statistics.stripe = options.stripe }
        statistics.repairedAtSeconds = options.repairedAtSeconds
        statistics.encodingVersion = isFirstFormat ? SSTableStatistics.currentVersion : SSTableStatistics.packedVersion
        self.statistics = statistics
    }

    /// The bytes written so far, including buffered ones.
    package var byteCount: Int { output.offset }
    package var partitionCount: Int { statistics.partitionCount }

    // MARK: Adding

    package func beginPartition(token: Token, key: UnsafeRawBufferPointer, deletion: Deletion) {
        require(!isInPartition, "a partition is ended before the next begins")
        if statistics.partitionCount > 0 {
            let order: Int = self.key.withUnsafeBytes { ByteOrder.compare($0, key) }
            require(self.token < token || (self.token == token && order < 0), "partitions are written in order")
        }
        self.token = token
        self.key = [UInt8](key)
        partitionDeletion = deletion
        staticRow = []
        isInPartition = true
        hasRowsSegment = false
        hasRangeDeletions = false
        partitionByteCount = key.count
        earlierCellCount = statistics.cellCount
    }

    package func setStaticRow(_ row: UnsafeRawBufferPointer) throws(StorageError) {
        require(isInPartition && !hasRowsSegment, "a static row comes before the rows of its partition")
        guard row.count <= SSTableWriter.rowByteCountLimit else {
            throw .tooLarge(byteCount: row.count, limit: SSTableWriter.rowByteCountLimit)
        }
        try count(row)
        staticRow = [UInt8](row.count >= largeRowByteCount ? try split(row) : row)
        staticChunksByteCount = row.count - staticRow.count
        statistics.staticRowCount += 1
        partitionByteCount += row.count
    }

    package func addRangeDeletion(_ range: RangeDeletion) {
        require(isInPartition && !hasRowsSegment, "range deletions come before the rows of their partition")
        if !hasRangeDeletions { beginDeletions() }
        hasRangeDeletions = true
        body.removeAll()
        body.writeLength(range.end.count)
        body.write(range.end)
        range.deletion.write(to: &body)
        range.start.withUnsafeBytes { start in
            body.withUnsafeBytes { deletions.addRow(start, $0) }
            statistics.addClustering(start)
        }
        range.end.withUnsafeBytes { statistics.addClustering($0) }
        statistics.add(range.deletion)
        statistics.rangeDeletionCount += 1
        partitionByteCount += range.start.count + body.count
    }

    /// Hot: once per flushed or compacted row.
    package func addRow(clustering: UnsafeRawBufferPointer, row: UnsafeRawBufferPointer) throws(StorageError) {
        require(isInPartition, "rows belong to a partition")
        guard row.count <= SSTableWriter.rowByteCountLimit, clustering.count <= SSTableWriter.rowByteCountLimit else {
            throw .tooLarge(byteCount: row.count + clustering.count, limit: SSTableWriter.rowByteCountLimit)
        }
        try count(row)
        if !hasRowsSegment { beginRows() }
        if row.count >= largeRowByteCount {
            let head: UnsafeRawBufferPointer = try split(row)
            rows.addRow(clustering, head)
            rows.countChunks(byteCount: row.count - head.count)
        } else {
            rows.addRow(clustering, row)
        }
        statistics.addClustering(clustering)
        statistics.rowCount &+= 1
        partitionByteCount &+= clustering.count &+ row.count
    }

    /// Writes the chunks of a large row, and returns what the rows tree stores for it.
    @inline(never)
    private func split(_ row: UnsafeRawBufferPointer) throws(StorageError) -> UnsafeRawBufferPointer {
        let writer: LargeRowWriter = largeRows ?? LargeRowWriter(output: output, blockByteCount: blockByteCount)
        largeRows = writer
        do throws(DecodingError) {
            return try writer.split(row, of: token.ordinal, key)
        } catch {
            throw .decoding(error)
        }
    }

    package func endPartition() {
        require(isInPartition, "a partition is begun before it is ended")
        if !hasRowsSegment { beginRows() }
        rows.endPartition()
        largeRows?.endPartition()
        if hasRangeDeletions || !partitionDeletion.isNone { deletions.endPartition() }
        isInPartition = false
        filter?.insert(token.ordinal, output)
        unpartitionedFilter?.insert(token.ordinal)
        if statistics.partitionCount == 0 {
            statistics.firstToken = token
            statistics.firstKey = key
        }
        statistics.lastToken = token
        statistics.partitionCount += 1
        // The sketch sizes Bloom filters in the first format. Later formats size them from the data written.
        if format == .first { statistics.keySketch.insert(token) }
        statistics.largestPartitionByteCount = max(statistics.largestPartitionByteCount, partitionByteCount)
        if partitionByteCount >= LargePartition.minimumByteCount, format != .first { recordLargePartition() }
        statistics.partitionByteCounts.record(UInt64(partitionByteCount))
        statistics.partitionCellCounts.record(UInt64(statistics.cellCount - earlierCellCount))
        if !partitionDeletion.isNone {
            statistics.add(partitionDeletion)
            statistics.partitionDeletionCount += 1
        }
    }

    @inline(never)
    private func recordLargePartition() {
        let added: LargePartition = LargePartition(
            label: PartitionLabel(token: token, key: key), byteCount: partitionByteCount)
        statistics.largestPartitions = LargePartition.largest(of: statistics.largestPartitions + [added])
    }

    private func beginRows() {
        hasRowsSegment = true
        var flags: SegmentFlags = []
        if !staticRow.isEmpty { flags.formUnion(.hasStaticRow) }
        if hasRangeDeletions {
            flags.formUnion(.hasDeletions)
        } else if !partitionDeletion.isNone {
            beginDeletions()
            flags.formUnion(.hasDeletions)
        }
        staticRow.withUnsafeBytes {
            rows.beginPartition(token.ordinal, key, flags: flags, deletion: .none, staticRow: $0)
        }
        if !staticRow.isEmpty { rows.countChunks(byteCount: staticChunksByteCount) }
    }

    private func beginDeletions() {
        deletions.beginPartition(
            token.ordinal, key, flags: [], deletion: partitionDeletion,
            staticRow: UnsafeRawBufferPointer(start: nil, count: 0))
    }

    private func count(_ row: UnsafeRawBufferPointer) throws(StorageError) {
        do throws(DecodingError) {
            try statistics.addRow(unsafe RawSpan(_unsafeBytes: row))
        } catch {
            throw .decoding(error)
        }
    }

    // MARK: Disk output

    /// Whether the buffer is large enough that `drain` should be called before adding more.
    @inline(__always)
    package var needsDrain: Bool { output.pending.count >= SSTableWriter.drainByteCount }

    /// Writes the buffered bytes to disk.
    package func drain() async throws(StorageError) {
        guard !output.pending.isEmpty else { return }
        let (bytes, offset) = output.removePending()
        do throws(DiskError) {
            try await file.write(bytes, at: offset)
        } catch {
            throw StorageError(error)
        }
    }

    /// Completes the SSTable, syncs it and renames it to its final name.
    ///
    /// - Returns: nil if nothing was added, in which case no file remains.
    ///
    /// - Parameter syncsDirectory: false if the caller makes the name durable.
    package func finish(syncsDirectory: Bool = true) async throws(StorageError) -> SSTableDescription? {
        require(!isInPartition && !isFinished, "a file is finished once, between partitions")
        guard statistics.partitionCount > 0 else {
            await abort()
            return nil
        }
        isFinished = true
        writeTail()
        try await drain()
        do throws(DiskError) {
            try await file.sync()
            await file.close()
            try await disk.rename(path + FileSuffix.temporary, to: path)
            if syncsDirectory { try await disk.syncDirectory(directory) }
        } catch {
            throw StorageError(error)
        }
        return SSTableDescription(path: path, byteCount: output.offset, statistics: statistics)
    }

    /// Abandons and deletes the file. Errors are ignored, because a leftover file is deleted at the next startup.
    package func abort() async {
        isFinished = true
        await file.close()
        // Temporary files are never read, and the engine deletes leftovers when it opens.
        try? await disk.remove(path + FileSuffix.temporary)
    }

    private func writeTail() {
        statistics.lastKey = key
        let dataTree: (root: BlockLocation, height: UInt8) = rows.finish()
        let deletionsTree: (root: BlockLocation, height: UInt8)? = deletions.isEmpty ? nil : deletions.finish()
        let chunksTree: (root: BlockLocation, height: UInt8)? =
            largeRows?.tree.isEmpty == false ? largeRows?.tree.finish() : nil
        let dictionary: BlockLocation? = output.appendDictionary()
        statistics.rawByteCount = rows.rawByteCount + (largeRows?.tree.rawByteCount ?? 0)
        var section = ByteWriter(capacity: 8_192)
        var filterLocation: BlockLocation? = filter?.finish(into: output)
        if let unpartitionedFilter {
            unpartitionedFilter.write(to: &section)
            filterLocation = section.withUnsafeBytes { output.appendPlain($0) }
            section.removeAll()
        }
        if format == .first { statistics.write(to: &section) } else { statistics.writePacked(to: &section) }
        let statisticsLocation: BlockLocation = section.withUnsafeBytes { output.appendPlain($0) }
        var footer = SSTableFooter(
            format: format, dictionary: dictionary, dataRoot: dataTree.root, deletionsRoot: deletionsTree?.root,
            filter: filterLocation, statistics: statisticsLocation, dataHeight: dataTree.height,
            deletionsHeight: deletionsTree?.height ?? 0)
        if let chunksTree { footer.addChunks(chunksTree) }
        footer.write(to: &output.pending, at: output.offset)
    }
}
