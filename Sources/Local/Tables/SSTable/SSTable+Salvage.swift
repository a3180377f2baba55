package import CommitLog
package import DataModel
package import Environment
package import Primitives

/// An SSTable with an unusable index, opened from the blocks that a scan found.
package struct SalvagedTable: Sendable {
    package let table: SSTable
    /// The tokens whose data may be incomplete. Reads of them fail.
    package let lost: TokenRanges
}

extension SSTable {
    /// Opens an SSTable whose footer, root or index is corrupt. It scans for blocks, classifies them by their
    /// contents, and builds new indexes in memory.
    ///
    /// It needs memory of about 1% of the file size. It takes as long as reading the file, plus about half a second per
    /// corrupt MiB.
    ///
    /// - Returns: nil if no rows are found.
    package static func salvage(
        path: String, disk: any Disk, clip: ClosedRange<Token>, of tableID: UUID
    ) async throws(StorageError) -> SalvagedTable? {
        let file: any DiskFile
        do throws(DiskError) {
            file = try await disk.open(path, .read)
        } catch {
            throw StorageError(error)
        }
        do throws(StorageError) {
            if let found = try await salvage(path, file, clip, tableID) { return found }
        } catch {
            await file.close()
            throw error
        }
        await file.close()
        return nil
    }

    private static func salvage(
        _ path: String, _ file: any DiskFile, _ clip: ClosedRange<Token>, _ tableID: UUID
    ) async throws(StorageError) -> SalvagedTable? {
        var scan: SalvageScan = try await find(in: file, of: tableID, dictionary: nil)
        // The dictionary follows all blocks that were compressed with it, so those need a second pass.
        if scan.hasUnreadBlocks, let dictionary = scan.dictionary {
            scan = try await find(in: file, of: tableID, dictionary: dictionary)
        }
        guard let trees = scan.makeTrees() else { return nil }
        let statistics: SSTableStatistics =
            scan.statistics ?? SSTableStatistics(unknownOf: tableID, byteCount: file.byteCount)
        let isPacked: Bool = scan.statistics?.encodingVersion == SSTableStatistics.packedVersion
        let table = SSTable(
            path: path, file: file, format: scan.hasLargeRows ? .split : isPacked ? .packed : .first,
            clip: clip, statistics: statistics, rows: trees.rows, deletions: trees.deletions, chunks: trees.chunks,
            filter: .none,
            dictionary: scan.dictionary, lostInSalvage: trees.lost)
        return SalvagedTable(table: table, lost: trees.lost.clamped(to: clip))
    }

    /// Scans every part of the file before its footer.
    private static func find(
        in file: any DiskFile, of tableID: UUID, dictionary: BlockDictionary?
    ) async throws(StorageError) -> SalvageScan {
        let decompressor = BlockDecompressor()
        var scanner = BlockScanner(file)
        var scan = SalvageScan(tableID: tableID, dictionary: dictionary)
        while let part = try await scanner.next() {
            switch part {
            case .corrupt(let hole): scan.addHole(hole)
            case .block(let location):
                do throws(BlockCorruption) {
                    try scanner.withStored(location) { (stored) throws(BlockCorruption) in
                        try scan.add(stored, at: location, decompressor)
                    }
                } catch {
                    scan.addUnread(location)
                }
            }
            await Task.yield()
        }
        // Unless the metadata was found, the presumed footer may be the start of a block in a truncated file.
        scan.addHole(BlockLocation(offset: scanner.offset, storedByteCount: file.byteCount - scanner.offset))
        return scan
    }
}

/// A data block that was found by scanning.
struct FoundBlock {
    let location: BlockLocation
    var contents: BlockContents
    /// The block's first and last keys in its tree. `first` has an empty clustering key if a partition starts there.
    let first: Separator
    let last: Separator
    let continuesBefore: Bool
    let continuesAfter: Bool
    /// The number of partitions that start in the block.
    let partitionCount: Int
    let rowCount: Int

    init(_ block: Block, _ contents: BlockContents, at location: BlockLocation) {
        self.location = location
        self.contents = contents
        let head: BlockSegment = block.segment(0)
        let tail: BlockSegment = block.segment(block.segmentCount - 1)
        continuesBefore = head.flags.contains(.continuesBefore)
        continuesAfter = tail.flags.contains(.continuesAfter)
        var rows = SegmentRows()
        rows.begin(head)
        let start: [UInt8] = continuesBefore && rows.next() ? [UInt8](rows.clustering) : []
        first = Separator(ordinal: block.ordinal(0), key: [UInt8](head.key), clustering: start)
        rows.beginBackwards(tail)
        let end: [UInt8] = rows.previous() ? [UInt8](rows.clustering) : []
        last = Separator(ordinal: block.ordinal(block.segmentCount - 1), key: [UInt8](tail.key), clustering: end)
        var rowCount = 0
        for index in 0..<block.segmentCount { rowCount += block.segment(index).rowCount }
        self.rowCount = rowCount
        partitionCount = block.segmentCount - (continuesBefore ? 1 : 0)
    }
}

/// Collects the results of a sequential salvage scan and rebuilds the SSTable's trees from them.
struct SalvageScan {
    private let tableID: UUID
    private(set) var statistics: SSTableStatistics?
    private(set) var dictionary: BlockDictionary?
    /// Whether any intact block could not be decompressed.
    private(set) var hasUnreadBlocks = false
    private var blocks: [FoundBlock] = []
    /// The blocks that may hold either rows or tombstones: their index in `blocks` and their partitions' ordinals.
    private var undecided: [(index: Int, ordinals: [UInt64])] = []
    private var holes: [BlockLocation] = []
    /// Whether the scan has reached the metadata after the data blocks.
    private var isInTail = false
    /// The ordinals of partitions whose rows are flagged as having tombstones, and of those whose tombstones were
    /// found.
    private var deletedOrdinals: [UInt64] = []
    private var foundOrdinals: [UInt64] = []
    /// For each ordinal with large rows, how many more chunks their heads list than were found.
    private var missingChunkCounts: [UInt64: Int] = [:]

    var hasLargeRows: Bool { !missingChunkCounts.isEmpty }

    /// - Parameter dictionary: the SSTable's compression dictionary, if known.
    init(tableID: UUID, dictionary: BlockDictionary?) {
        self.tableID = tableID
        self.dictionary = dictionary
    }

    /// Records a byte range with unknown contents.
    mutating func addHole(_ hole: BlockLocation) {
        if !isInTail { holes.append(hole) }
    }

    /// Records an intact block that could not be decoded.
    mutating func addUnread(_ location: BlockLocation) {
        hasUnreadBlocks = true
        addHole(location)
    }

    /// Adds an intact part of the file.
    mutating func add(
        _ stored: UnsafeRawBufferPointer, at location: BlockLocation, _ decompressor: BlockDecompressor
    ) throws(BlockCorruption) {
        let block: Block
        do throws(BlockCorruption) {
            block = try BlockEnvelope.openBlock(
                stored, at: location.offset, decompressor: decompressor, dictionary: dictionary)
        } catch {
            let memory: UnsafeMutableRawBufferPointer = try BlockEnvelope.open(
                stored, at: location.offset, decompressor: decompressor)
            defer { memory.deallocate() }
            return addOther(UnsafeRawBufferPointer(memory))
        }
        add(block, at: location)
    }

    /// Adds a part that is not a tree block: the dictionary, the Bloom filter or the statistics.
    private mutating func addOther(_ bytes: UnsafeRawBufferPointer) {
        if let found = BlockDictionary(bytes) {
            dictionary = found
        } else if let found = SalvageScan.statistics([UInt8](bytes.prefix(64 * 1_024))), found.tableID == tableID {
            statistics = found
        } else {
            // Bloom filter parts are interleaved with the data blocks.
            return
        }
        // No data blocks follow the dictionary or the statistics.
        isInTail = true
    }

    private mutating func add(_ block: Block, at location: BlockLocation) {
        let contents = BlockContents(block, at: location.offset)
        switch contents {
        case .index: return
        case .unknown: return addHole(location)
        case .undecided: undecided.append((blocks.count, (0..<block.segmentCount).map { block.ordinal($0) }))
        case .rows:
            for index in 0..<block.segmentCount where block.segment(index).flags.contains(.hasDeletions) {
                deletedOrdinals.append(block.ordinal(index))
            }
            for index in 0..<block.segmentCount {
                let count: Int = block.segment(index).chunkCount
                if count > 0 { missingChunkCounts[block.ordinal(index), default: 0] += count }
            }
        case .chunks:
            for index in 0..<block.segmentCount {
                missingChunkCounts[block.ordinal(index), default: 0] -= block.segment(index).rowCount
            }
        case .deletions: foundOrdinals += (0..<block.segmentCount).map { block.ordinal($0) }
        }
        blocks.append(FoundBlock(block, contents, at: location))
    }

    private static func statistics(_ bytes: [UInt8]) -> SSTableStatistics? {
        do throws(DecodingError) {
            return try SSTableStatistics(bytes.span.bytes)
        } catch {
            return nil
        }
    }

    // MARK: Trees

    /// Returns nil if there are no rows.
    mutating func makeTrees() -> (rows: BlockTree, deletions: BlockTree?, chunks: BlockTree?, lost: TokenRanges)? {
        let guesses: [Int] = classifyUndecided()
        if isComplete {
            holes = []
        } else if !holes.isEmpty {
            // The deciding evidence may be in a hole. Losing rows is better than reading tombstones as rows.
            for index in guesses { blocks[index].contents = .unknown }
            holes = (holes + guesses.map { blocks[$0].location }).sorted { $0.offset < $1.offset }
        }
        let rows: [FoundBlock] = blocks.filter { $0.contents == .rows }
        let deletions: [FoundBlock] = blocks.filter { $0.contents == .deletions }
        var rowsTree = RebuiltTree(holes: holes, isEveryHoleLoss: true)
        for block in rows { rowsTree.add(block) }
        var deletionsTree = RebuiltTree(holes: holes, isEveryHoleLoss: false)
        for block in deletions { deletionsTree.add(block) }
        var chunksTree = RebuiltTree(holes: holes, isEveryHoleLoss: false)
        for block in blocks where block.contents == .chunks { chunksTree.add(block) }
        var lost: [ClosedRange<Token>] = missingChunkCounts.filter { $0.value != 0 }.keys.sorted().map {
            Token(ordinal: $0)...Token(ordinal: $0)
        }
        let found: Set<UInt64> = Set(foundOrdinals)
        for ordinal in deletedOrdinals where !found.contains(ordinal) {
            lost.append(Token(ordinal: ordinal)...Token(ordinal: ordinal))
        }
        guard let rowsRoot = rowsTree.finish() else { return nil }
        let deletionsRoot: BlockTree? = deletionsTree.finish()
        let chunksRoot: BlockTree? = chunksTree.finish()
        return (
            rowsRoot, deletionsRoot, chunksRoot,
            TokenRanges(lost + rowsTree.lost + deletionsTree.lost + chunksTree.lost)
        )
    }

    /// Classifies the ambiguous blocks. A block holds tombstones if all its partitions are flagged as having some.
    ///
    /// - Returns: the indexes in `blocks` of those that are assumed to hold rows for lack of other evidence.
    private mutating func classifyUndecided() -> [Int] {
        let deleted: Set<UInt64> = Set(deletedOrdinals)
        var guesses: [Int] = []
        for (index, ordinals) in undecided {
            let areDeletions: Bool = ordinals.allSatisfy { deleted.contains($0) }
            blocks[index].contents = areDeletions ? .deletions : .rows
            if areDeletions { foundOrdinals += ordinals } else { guesses.append(index) }
        }
        undecided = []
        return guesses
    }

    /// Whether the counts found match the statistics, which means that the holes contained no rows or tombstones.
    private var isComplete: Bool {
        guard let statistics else { return false }
        if let count = statistics.extractedBlockCount {
            return blocks.count { $0.contents == .rows || $0.contents == .deletions } == count
        }
        var (partitionCount, rowCount, rangeCount): (Int, Int, Int) = (0, 0, 0)
        for block in blocks where block.contents == .rows {
            partitionCount += block.partitionCount
            rowCount += block.rowCount
        }
        for block in blocks where block.contents == .deletions { rangeCount += block.rowCount }
        return partitionCount == statistics.partitionCount && rowCount == statistics.rowCount
            && rangeCount == statistics.rangeDeletionCount
    }
}
