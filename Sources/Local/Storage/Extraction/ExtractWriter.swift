import DataModel
import Environment
import Primitives

/// Writes one output of an `Extraction`. Its file is created with the first write.
final class ExtractWriter {
    private static let drainByteCount: Int = 512 << 10

    private let source: SSTable
    private let ranges: TokenRanges
    /// Nil if the source has no partitions in other stripes.
    private let stripe: TokenStripe?
    private let options: SSTableWriter.Options
    private let directory: String
    private let disk: any Disk
    private var file: (any DiskFile)?
    private let output: BlockOutput
    private let rows: BlockTreeWriter
    private let deletions: BlockTreeWriter
    private lazy var chunks = BlockTreeWriter(
        output: output, format: .packed, blockByteCount: options.blockByteCount, hasRows: false)
    /// Finishes the tree of the rows on first use.
    private lazy var rowsTree: (root: BlockLocation, height: UInt8) = rows.finish()
    private let filter: FilterWriter?
    /// Contains the tokens of all partitions so far.
    private var tokens: ClosedRange<Token>?
    private var copiedByteCount: Int = 0
    private var decoded: (partitionCount: Int, rowCount: Int) = (0, 0)

    private var path: String { directory + "/" + SSTableName.file(options.generation) }

    /// Takes the visible partitions in both `ranges` and `stripe`.
    init(
        _ ranges: TokenRanges, _ stripe: TokenStripe, of source: SSTable, in directory: String, disk: any Disk,
        options: SSTableWriter.Options
    ) {
        let part: TokenStripe? = source.visiblePart(of: stripe)
        let output: BlockOutput = BlockOutput(options.compression, minimumRatio: options.minimumRatio, training: nil)
        self.ranges =
            part == nil ? .none : ranges.clamped(to: source.clip).subtracting(source.hiddenTokens ?? TokenRanges.none)
        self.stripe = part == source.statistics.stripe ? nil : part
        (self.source, self.options, self.directory, self.disk, self.output) = (source, options, directory, disk, output)
        self.rows = BlockTreeWriter(
            output: output, format: .packed, blockByteCount: options.blockByteCount, hasRows: true)
        self.deletions = BlockTreeWriter(
            output: output, format: .packed, blockByteCount: options.blockByteCount, hasRows: false)
        self.filter =
            source.filter == nil && source.filterParts == nil
            ? nil : FilterWriter(falsePositiveChance: options.filterChance)
    }

    func wantsSome(_ tokens: ClosedRange<Token>) -> Bool {
        stripe?.intersects(tokens) ?? true && ranges.intersects(tokens)
    }

    func wantsAll(_ tokens: ClosedRange<Token>) -> Bool { stripe?.contains(tokens) ?? true && ranges.contains(tokens) }

    func adopt(_ part: PartitionFilter, for span: ClosedRange<UInt64>) { filter?.adopt(part, for: span, output) }

    /// Adds a verified block whose partitions are all wanted.
    func copy(_ stored: UnsafeRawBufferPointer, _ entry: Extraction.Entry, to tree: Extraction.Tree) {
        writer(of: tree).copy(stored, entry.separator)
        guard tree == .rows else { return }
        copiedByteCount += stored.count
        include(entry.tokens)
    }

    /// Adds the wanted partitions of a block.
    func add(_ block: Block, _ entry: Extraction.Entry, to tree: Extraction.Tree) {
        for index in 0..<block.segmentCount {
            let token: Token = Token(ordinal: block.ordinal(index))
            guard stripe?.contains(token) ?? true, ranges.contains(token) else { continue }
            let segment: BlockSegment = block.segment(index)
            writer(of: tree).copy(segment, token.ordinal, leading: index == 0 ? entry.separator : nil)
            guard tree == .rows else { continue }
            filter?.insert(token.ordinal, output)
            decoded.partitionCount += segment.flags.contains(.continuesBefore) ? 0 : 1
            decoded.rowCount += segment.rowCount
            include(token...token)
        }
    }

    /// Writes the last block of rows. Size estimates rely on all of them preceding the chunks.
    func finishRows() {
        if tokens != nil { _ = rowsTree }
    }

    private func writer(of tree: Extraction.Tree) -> BlockTreeWriter {
        switch tree {
        case .rows: rows
        case .deletions: deletions
        case .chunks: chunks
        }
    }

    private func include(_ added: ClosedRange<Token>) {
        let known: ClosedRange<Token> = tokens ?? added
        tokens = min(known.lowerBound, added.lowerBound)...max(known.upperBound, added.upperBound)
    }

    // MARK: Disk output

    var needsDrain: Bool { output.pending.count >= ExtractWriter.drainByteCount }

    func drain() async throws(StorageError) {
        let (bytes, offset): ([UInt8], Int) = output.removePending()
        do throws(DiskError) {
            if file == nil { file = try await disk.open(path + FileSuffix.temporary, .create) }
            try await file?.write(bytes, at: offset)
        } catch { throw StorageError(error) }
    }

    /// Completes the SSTable durably. Returns nil if it has no partitions.
    func finish(dictionary: [UInt8]?) async throws(StorageError) -> SSTableDescription? {
        guard let tokens else { return nil }
        let statistics: SSTableStatistics = statistics(in: tokens)
        writeTail(statistics, dictionary)
        try await drain()
        do throws(DiskError) {
            try await file?.sync()
            await file?.close()
            try await disk.rename(path + FileSuffix.temporary, to: path)
            try await disk.syncDirectory(directory)
        } catch { throw StorageError(error) }
        return SSTableDescription(path: path, byteCount: output.offset, statistics: statistics)
    }

    func abort() async {
        guard let file else { return }
        await file.close()
        // At most one name exists, and the next start removes a leftover.
        for name in [path + FileSuffix.temporary, path] { try? await disk.remove(name) }
    }

    private func writeTail(_ statistics: SSTableStatistics, _ dictionary: [UInt8]?) {
        finishRows()
        let deletionsTree: (root: BlockLocation, height: UInt8)? = deletions.isEmpty ? nil : deletions.finish()
        let chunksTree: (root: BlockLocation, height: UInt8)? =
            source.chunks == nil || chunks.isEmpty ? nil : chunks.finish()
        var section: ByteWriter = ByteWriter(capacity: 1_024)
        statistics.writePacked(to: &section)
        var footer: SSTableFooter = SSTableFooter(
            format: .packed, dictionary: dictionary?.withUnsafeBytes { output.append($0) }, dataRoot: rowsTree.root,
            deletionsRoot: deletionsTree?.root, filter: filter?.finish(into: output),
            statistics: section.withUnsafeBytes { output.appendPlain($0) }, dataHeight: rowsTree.height,
            deletionsHeight: deletionsTree?.height ?? 0)
        if let chunksTree { footer.addChunks(chunksTree) }
        footer.write(to: &output.pending, at: output.offset)
    }

    private func statistics(in tokens: ClosedRange<Token>) -> SSTableStatistics {
        var result: SSTableStatistics = source.statistics
        (result.tableID, result.generation) = (options.tableID, options.generation)
        (result.logPosition, result.createdSeconds) = (0, options.createdSeconds)
        if stripe == nil, ranges.contains(result.firstToken...max(result.firstToken, result.lastToken)) {
            return result
        }
        let copied: Double = Double(copiedByteCount) / Double(source.byteCount)
        let all: Double = max(1, Double(result.partitionCount) + Double(result.rowCount))
        // Chunks take most of the space of large rows, whether the blocks of their heads were copied or decoded.
        let share: Double =
            source.chunks == nil
            ? copied + Double(decoded.partitionCount + decoded.rowCount) / all
            : Double(output.offset) / Double(source.byteCount)
        result.scale(by: min(1, share))
        if copiedByteCount == 0 { (result.partitionCount, result.rowCount) = decoded }
        (result.firstToken, result.lastToken, result.firstKey, result.lastKey) = (
            tokens.lowerBound, tokens.upperBound, [], []
        )
        result.stripe = stripe ?? result.stripe
        result.largestPartitions = result.largestPartitions.filter {
            ranges.contains($0.label.token) && result.stripe.contains($0.label.token)
        }
        result.extractedBlockCount = rows.begunBlockCount + deletions.begunBlockCount
        return result
    }
}

extension SSTableStatistics {
    /// Reduces the counts. None becomes zero, because reads and compactions take that for proof.
    fileprivate mutating func scale(by share: Double) {
        func scaled(_ count: Int) -> Int { count <= 0 ? 0 : max(1, Int(min(0x1p62, Double(count) * share).rounded())) }
        func scaledBuckets(_ histogram: LogHistogram) -> LogHistogram {
            histogram.filledBuckets.reduce(into: LogHistogram()) {
                $0.record(LogHistogram.lowerBound(of: $1.bucket), times: UInt64(scaled(Int(clamping: $1.count))))
            }
        }

        (partitionCount, rowCount, cellCount) = (scaled(partitionCount), scaled(rowCount), scaled(cellCount))
        (tombstoneCount, staticRowCount, rawByteCount) = (
            scaled(tombstoneCount), scaled(staticRowCount), scaled(rawByteCount)
        )
        (partitionDeletionCount, rangeDeletionCount) = (scaled(partitionDeletionCount), scaled(rangeDeletionCount))
        (partitionByteCounts, partitionCellCounts) = (
            scaledBuckets(partitionByteCounts), scaledBuckets(partitionCellCounts)
        )
        tombstoneDropTimes = tombstoneDropTimes.points.reduce(into: TombstoneHistogram()) {
            $0.insert(seconds: $1.seconds, count: scaled($1.count))
        }
    }
}

extension TableStore {
    /// Returns the options of a new extract in this shard's directory.
    func extractOptions() async throws(StorageError) -> SSTableWriter.Options {
        try await shard.directory.ensureManifest()
        return SSTableWriter.Options(
            table: definition, format: .packed, generation: shard.directory.allocateGeneration(),
            expectedPartitionCount: 0,
            createdSeconds: shard.host.time.wallSeconds)
    }
}
