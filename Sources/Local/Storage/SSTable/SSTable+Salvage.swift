internal import DataModel
internal import Environment
internal import Primitives

/// A file to which no index leads any more, opened by what was found of it.
struct SalvagedTable: Sendable {
    let table: SSTable
    /// The tokens of which something is missing, or may be: reads of them fail.
    let lost: TokenRanges
}

extension SSTable {
    /// Opens a file whose footer, root or index is damaged: finds its blocks by themselves, tells rows from deletions,
    /// and makes new indexes over them in memory.
    ///
    /// Takes memory of about a hundredth of the file, and as long as reading it does; about half a second more for each
    /// damaged MiB.
    ///
    /// - Returns: nil when no row of it is found.
    static func salvage(
        path: String, disk: any Disk, clip: ClosedRange<Token>, of owner: UUID
    ) async throws(StorageError) -> SalvagedTable? {
        let file: any DiskFile
        do throws(DiskError) {
            file = try await disk.open(path, .read)
        } catch {
            throw StorageError(error)
        }
        do throws(StorageError) {
            if let found = try await salvage(path, file, clip, owner) { return found }
        } catch {
            await file.close()
            throw error
        }
        await file.close()
        return nil
    }

    private static func salvage(
        _ path: String, _ file: any DiskFile, _ clip: ClosedRange<Token>, _ owner: UUID
    ) async throws(StorageError) -> SalvagedTable? {
        var finds: SalvageFinds = try await find(in: file, of: owner, dictionary: nil)
        // What was compressed with a dictionary can be read once that is found, and it stands behind all of it.
        if finds.hasUnreadBlocks, let dictionary = finds.dictionary {
            finds = try await find(in: file, of: owner, dictionary: dictionary)
        }
        guard let trees = finds.makeTrees() else { return nil }
        let statistics: SSTableStatistics =
            finds.statistics ?? SSTableStatistics(unknownOf: owner, byteCount: file.byteCount)
        let table = SSTable(
            path: path, file: file,
            form: finds.statistics?.formVersion == SSTableStatistics.packedForm ? .packed : .first,
            clip: clip, statistics: statistics, rows: trees.rows, deletions: trees.deletions, filter: .none,
            dictionary: finds.dictionary, lostInSalvage: trees.lost)
        return SalvagedTable(table: table, lost: trees.lost.clamped(to: clip))
    }

    /// Looks at every part of a file in front of its footer.
    private static func find(
        in file: any DiskFile, of owner: UUID, dictionary: BlockDictionary?
    ) async throws(StorageError) -> SalvageFinds {
        let decompressor = BlockDecompressor()
        var chain = BlockChain(file)
        var finds = SalvageFinds(owner: owner, dictionary: dictionary)
        while let part = try await chain.next() {
            switch part {
            case .damage(let hole): finds.addHole(hole)
            case .block(let location):
                do throws(BlockDamage) {
                    try chain.withStored(location) { (stored) throws(BlockDamage) in
                        try finds.add(stored, at: location, decompressor)
                    }
                } catch {
                    finds.addUnread(location)
                }
            }
            await Task.yield()
        }
        // Unless the tail was found, what looks like a footer may be the start of a block in a file that was cut short.
        finds.addHole(BlockLocation(offset: chain.offset, storedByteCount: file.byteCount - chain.offset))
        return finds
    }
}

/// A data block that was found by itself.
struct FoundBlock {
    let location: BlockLocation
    var contents: BlockContents
    /// Where it begins and ends in the order of its tree; the clustering of the beginning is empty where a partition
    /// begins.
    let first: Separator
    let last: Separator
    let continuesBefore: Bool
    let continuesAfter: Bool
    /// Partitions that begin in it, and rows.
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

/// What is found of a file while it is read from front to back, and what can be made of it.
struct SalvageFinds {
    private let owner: UUID
    private(set) var statistics: SSTableStatistics?
    private(set) var dictionary: BlockDictionary?
    /// Whether there are whole blocks that cannot be decompressed.
    private(set) var hasUnreadBlocks = false
    private var blocks: [FoundBlock] = []
    /// By the place in `blocks` of one that may hold rows or deletions: the ordinals of its partitions.
    private var undecided: [(place: Int, ordinals: [UInt64])] = []
    private var holes: [BlockLocation] = []
    /// Whether the part behind the blocks has begun.
    private var isInTail = false
    /// The ordinals of partitions that have deletions, as their rows say; and of those whose deletions were found.
    private var deletedOrdinals: [UInt64] = []
    private var foundOrdinals: [UInt64] = []

    /// - Parameter dictionary: that of the file, when it is known.
    init(owner: UUID, dictionary: BlockDictionary?) {
        self.owner = owner
        self.dictionary = dictionary
    }

    /// Takes note of bytes of which nothing is known.
    mutating func addHole(_ hole: BlockLocation) {
        if !isInTail { holes.append(hole) }
    }

    /// Takes note of a whole block that cannot be read by itself.
    mutating func addUnread(_ location: BlockLocation) {
        hasUnreadBlocks = true
        addHole(location)
    }

    /// Takes a whole part of the file.
    mutating func add(
        _ stored: UnsafeRawBufferPointer, at location: BlockLocation, _ decompressor: BlockDecompressor
    ) throws(BlockDamage) {
        let block: Block
        do throws(BlockDamage) {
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

    /// Takes what is no block: a dictionary, the filter, the statistics.
    private mutating func addOther(_ bytes: UnsafeRawBufferPointer) {
        if let found = BlockDictionary(bytes) {
            dictionary = found
        } else if let found = SalvageFinds.statistics([UInt8](bytes.prefix(64 * 1_024))), found.tableID == owner {
            statistics = found
        } else {
            // Parts of the filter stand between the blocks.
            return
        }
        // Nothing behind it is a block of rows.
        isInTail = true
    }

    private mutating func add(_ block: Block, at location: BlockLocation) {
        let contents = BlockContents(block, at: location.offset)
        switch contents {
        case .index: return
        case .nothingKnown: return addHole(location)
        case .undecided: undecided.append((blocks.count, (0..<block.segmentCount).map { block.ordinal($0) }))
        case .rows:
            for index in 0..<block.segmentCount where block.segment(index).flags.contains(.hasDeletions) {
                deletedOrdinals.append(block.ordinal(index))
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

    /// Nil when there are no rows.
    mutating func makeTrees() -> (rows: BlockTree, deletions: BlockTree?, lost: TokenRanges)? {
        let guesses: [Int] = decide()
        if isAllThere {
            holes = []
        } else if !holes.isEmpty {
            // What would tell may be among what is damaged: better rows are missing than that deletions are read as
            // rows.
            for place in guesses { blocks[place].contents = .nothingKnown }
            holes = (holes + guesses.map { blocks[$0].location }).sorted { $0.offset < $1.offset }
        }
        let rows: [FoundBlock] = blocks.filter { $0.contents == .rows }
        let deletions: [FoundBlock] = blocks.filter { $0.contents == .deletions }
        var rowsTree = RebuiltTree(holes: holes, isEveryHoleLoss: true)
        for block in rows { rowsTree.add(block) }
        var deletionsTree = RebuiltTree(holes: holes, isEveryHoleLoss: false)
        for block in deletions { deletionsTree.add(block) }
        var lost: [ClosedRange<Token>] = []
        let found: Set<UInt64> = Set(foundOrdinals)
        for ordinal in deletedOrdinals where !found.contains(ordinal) {
            lost.append(Token(ordinal: ordinal)...Token(ordinal: ordinal))
        }
        guard let rowsRoot = rowsTree.finish() else { return nil }
        let deletionsRoot: BlockTree? = deletionsTree.finish()
        return (rowsRoot, deletionsRoot, TokenRanges(lost + rowsTree.lost + deletionsTree.lost))
    }

    /// Tells rows from deletions where the bytes of both could be the other: deletions are of partitions whose rows say
    /// that there are some.
    ///
    /// - Returns: the places in `blocks` of those that are taken for rows, since nothing says that they are deletions.
    private mutating func decide() -> [Int] {
        let deleted: Set<UInt64> = Set(deletedOrdinals)
        var guesses: [Int] = []
        for (place, ordinals) in undecided {
            let areDeletions: Bool = ordinals.allSatisfy { deleted.contains($0) }
            blocks[place].contents = areDeletions ? .deletions : .rows
            if areDeletions { foundOrdinals += ordinals } else { guesses.append(place) }
        }
        undecided = []
        return guesses
    }

    /// Whether the statistics count as much as was found: then no hole held anything but indexes.
    private var isAllThere: Bool {
        guard let statistics else { return false }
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
