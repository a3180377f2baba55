package import CommitLog
public import DataModel
package import Environment
internal import Primitives
internal import Synchronization

/// An immutable, sorted file of rows (docs/formats/sstable.md), open for reading.
///
/// Its statistics, tree roots and Bloom filter, if small, stay in memory. Everything else, including the parts of a
/// large filter, is read through the reading shard's block cache. A cursor retains its SSTable, and a retired SSTable
/// is deleted only after the last reference is released.
public final class SSTable: Sendable {
    /// The SSTable's key in block caches. It is unique among all SSTables that the process opens.
    package let id: UInt64
    package let path: String
    /// The visible tokens: one shard's slice of a file that several shards may share.
    package let clip: ClosedRange<Token>
    package let statistics: SSTableStatistics
    package let byteCount: Int
    package let file: any DiskFile
    package let rows: BlockTree
    /// The tree of partition and range tombstones. Nil if there are none.
    package let deletions: BlockTree?
    /// The tree of the large values and collections that were cut from rows. Nil if there are none.
    package let chunks: BlockTree?
    package let format: SSTableFormat
    /// The zstd compression dictionary, if any.
    package let dictionary: BlockDictionary?
    package let filter: PartitionFilter?
    /// The directory of a Bloom filter that is too large to stay in memory.
    package let filterParts: FilterParts?
    /// The range of ordinals of the visible partitions. Low is greater than high if there are none.
    private let lowOrdinal: UInt64
    private let highOrdinal: UInt64
    private let whenUnused = Hook<@Sendable (String) -> Void>()
    private let corruptionObserver = Hook<@Sendable (StorageError) -> Void>()
    /// Non-fatal corruption found while opening. Rewriting the SSTable fixes it.
    package let toleratedCorruption: StorageError?
    /// The tokens that a salvage found incomplete. The rebuilt trees do not show which partitions lost their deletions.
    package let lostInSalvage: TokenRanges
    private let hidden: Mutex<(tokens: TokenRanges, outside: TokenStripe)> = Mutex((.none, .all))
    /// Spares readers the lock.
    private let hasHidden: Atomic<Bool> = Atomic(false)

    private static let nextID = Atomic<UInt64>(1)

    package init(
        path: String, file: any DiskFile, format: SSTableFormat, clip: ClosedRange<Token>,
        statistics: SSTableStatistics,
        rows: BlockTree, deletions: BlockTree?, chunks: BlockTree? = nil, filter: StoredFilter,
        dictionary: BlockDictionary?,
        toleratedCorruption: StorageError? = nil, lostInSalvage: TokenRanges = .none
    ) {
        self.format = format
        self.dictionary = dictionary
        self.toleratedCorruption = toleratedCorruption
        self.lostInSalvage = lostInSalvage
        self.id = SSTable.nextID.wrappingAdd(1, ordering: .relaxed).oldValue
        self.path = path
        self.clip = clip
        self.statistics = statistics
        self.byteCount = file.byteCount
        self.file = file
        self.rows = rows
        self.deletions = deletions
        self.chunks = chunks
        switch filter {
        case .none: (self.filter, self.filterParts) = (nil, nil)
        case .unpartitioned(let filter): (self.filter, self.filterParts) = (filter, nil)
        case .parts(let parts): (self.filter, self.filterParts) = (nil, parts)
        }
        self.lowOrdinal = max(clip.lowerBound.ordinal, statistics.firstToken.ordinal)
        self.highOrdinal = min(clip.upperBound.ordinal, statistics.lastToken.ordinal)
    }

    deinit {
        let handler: (@Sendable (String) -> Void)? = whenUnused.function
        handler?(path)
    }

    package var generation: UInt64 { statistics.generation }

    /// The tokens that cursors skip, or nil if there are none.
    package var hiddenTokens: TokenRanges? {
        hasHidden.load(ordering: .acquiring) ? hidden.withLock { $0.tokens.isEmpty ? nil : $0.tokens } : nil
    }

    /// The stripe to which cursors are limited, or nil if the file has no partitions outside it.
    package var restriction: TokenStripe? {
        hasHidden.load(ordering: .acquiring) ? hidden.withLock { $0.outside == .all ? nil : $0.outside } : nil
    }

    /// Hides the partitions of other shards from all later cursors.
    package func restrict(to stripe: TokenStripe) {
        if stripe.contains(statistics.stripe) { return }
        hidden.withLock { $0.outside = stripe }
        hasHidden.store(true, ordering: .releasing)
    }

    /// Returns the part of a stripe in which there may be visible partitions.
    package func visiblePart(of stripe: TokenStripe) -> TokenStripe? {
        statistics.stripe.intersection(stripe)?.intersection(restriction ?? .all)
    }

    /// Scales a count of the whole file to the visible partitions of a stripe.
    package func scale(_ count: Int, to stripe: TokenStripe = .all) -> Int {
        guard let part = visiblePart(of: stripe) else { return 0 }
        return part == statistics.stripe
            ? count : Int(min(0x1p62, Double(count) * part.share / statistics.stripe.share))
    }

    /// Hides the partitions of some tokens from all later cursors.
    package func hide(_ tokens: TokenRanges) {
        if tokens.isEmpty { return }
        hidden.withLock { $0.tokens = $0.tokens.union(tokens) }
        hasHidden.store(true, ordering: .releasing)
    }

    /// All its trees, starting with that of the rows.
    package var trees: [BlockTree] { [rows, deletions, chunks].compactMap(\.self) }

    /// Whether rewriting the SSTable is certain to upgrade its format.
    package func isOlder(than format: SSTableFormat) -> Bool {
        self.format < min(format, .packed)
            || self.format == .first && statistics.encodingVersion != SSTableStatistics.currentVersion
    }

    /// The token range of the visible partitions, or nil if there are none.
    package var tokens: ClosedRange<Token>? {
        lowOrdinal <= highOrdinal ? Token(ordinal: lowOrdinal)...Token(ordinal: highOrdinal) : nil
    }

    /// The memory held by the open SSTable, excluding cached blocks.
    package var residentByteCount: Int {
        trees.reduce(filterByteCount) { $0 + $1.root.byteCount } + (dictionary?.byteCount ?? 0)
    }

    /// The Bloom filter's share of `residentByteCount`.
    package var filterByteCount: Int { filter?.byteCount ?? filterParts?.byteCount ?? 0 }

    /// Returns false only if the SSTable has no partition with this token. It does not consult a partitioned filter.
    @inline(__always)
    public func mightContain(_ token: Token) -> Bool {
        let ordinal: UInt64 = token.ordinal
        guard ordinal >= lowOrdinal, ordinal <= highOrdinal else { return false }
        return filter?.mayContain(ordinal) ?? true
    }

    /// Returns false only if the SSTable has no partition with this token. If the filter part is not in memory, it
    /// returns true, and a cursor later loads the part and checks again.
    ///
    /// Hot: once per SSTable per point read. For a small SSTable it touches at most one cache line besides the object.
    @inline(__always)
    public func mightContain(_ token: Token, _ cache: BlockCache) -> Bool { filterResult(token, cache) ?? true }

    /// Like `mightContain`, but nil if the filter part is not in memory or is corrupt.
    @inline(__always)
    package func filterResult(_ token: Token, _ cache: BlockCache) -> Bool? {
        let ordinal: UInt64 = token.ordinal
        guard ordinal >= lowOrdinal, ordinal <= highOrdinal else { return false }
        if let filter { return filter.mayContain(ordinal) }
        return filterParts == nil ? true : partMayContain(ordinal, cache)
    }

    /// Checks a token against its filter part. Returns nil if the part is not in memory or is corrupt.
    func partMayContain(_ ordinal: UInt64, _ cache: BlockCache) -> Bool? {
        guard let filterParts else { return nil }
        let location: BlockLocation = filterParts[filterParts.index(of: ordinal)]
        if let isPossible = cache.mayContain(ordinal, id, location.offset) { return isPossible }
        return readCachedPart(location, cache)?.mayContain(ordinal)
    }

    @inline(never)
    private func readCachedPart(_ location: BlockLocation, _ cache: BlockCache) -> PartitionFilter? {
        guard let scratch = readIfCached(location, isFilter: true, cache) else { return nil }
        return decodeFilterPart(UnsafeRawBufferPointer(scratch), at: location.offset, cache)
    }

    /// Reads stored bytes from the page cache, or records that they are missing.
    private func readIfCached(_ location: BlockLocation, isFilter: Bool, _ cache: BlockCache)
        -> UnsafeMutableRawBufferPointer?
    {
        guard let scratch = cache.scratch(location.storedByteCount) else { return nil }
        let probes: Bool = cache.probesToSkip == 0
        if !probes { cache.probesToSkip -= 1 }
        if probes, file.readIfCached(into: scratch, at: location.offset) == location.storedByteCount { return scratch }
        cache.missing = MissingBlock(file: id, location: location, isFilter: isFilter, wasProbed: probes)
        return nil
    }

    /// Verifies, decodes and caches a filter part. If the part is corrupt, notifies the observer and returns nil. Reads
    /// then proceed without that part.
    package func decodeFilterPart(
        _ stored: UnsafeRawBufferPointer, at offset: Int, _ cache: BlockCache?
    ) -> PartitionFilter? {
        let decompressor: BlockDecompressor = cache?.decompressor ?? BlockDecompressor()
        do throws(BlockCorruption) {
            let raw = try BlockEnvelope.open(stored, at: offset, decompressor: decompressor)
            defer { raw.deallocate() }
            guard let part = PartitionFilter(UnsafeRawBufferPointer(raw)) else {
                throw BlockCorruption(offset: offset, reason: "a part of the filter is invalid")
            }
            cache?.insert(part, id, offset)
            return part
        } catch {
            _ = reportCorruption(error)
            return nil
        }
    }

    /// Creates a cursor for `command`. Without a cache it reads ahead in large chunks and caches nothing, which suits
    /// compaction and streaming.
    ///
    /// - Parameter avoided: tokens to skip, along with any corruption in them. Only for full scans.
    package func makeCursor(
        _ command: ReadCommand, selecting selection: CellSelection? = nil, cache: BlockCache?,
        avoiding avoided: TokenRanges? = nil, in stripe: TokenStripe? = nil
    ) -> SSTableCursor {
        SSTableCursor(self, command, selecting: selection, cache: cache, avoiding: avoided, in: stripe)
    }

    /// Registers an observer for the first corruption that a read finds. It may be called on any thread.
    package func observeCorruption(_ observer: @escaping @Sendable (StorageError) -> Void) {
        corruptionObserver.set(observer)
    }

    /// Marks the SSTable as no longer live. When the last reference is released, `whenUnused` is called on that thread
    /// with the path, and should delete the file.
    package func retire(_ whenUnused: @escaping @Sendable (_ path: String) -> Void) {
        self.whenUnused.set(whenUnused)
    }

    /// Reads raw bytes of the file.
    package func readBytes(_ count: Int, at offset: Int) async throws(StorageError) -> [UInt8] {
        do throws(DiskError) {
            return try await file.read(count, at: offset)
        } catch { throw StorageError(error) }
    }

    /// Closes the file. Cursors that are still reading fail with `.closed`.
    package func close() async {
        await file.close()
    }

    /// Returns the error for corruption that a read found, and notifies the observer.
    package func reportCorruption(_ corruption: BlockCorruption) -> StorageError {
        let error: StorageError = .damaged(file: path, offset: corruption.offset, reason: corruption.reason)
        let observer: (@Sendable (StorageError) -> Void)? = corruptionObserver.take()
        observer?(error)
        return error
    }

    /// Throws unless a location from an index is within the file.
    package func check(_ location: BlockLocation) throws(StorageError) {
        guard location.offset >= 0, location.storedByteCount >= BlockEnvelope.trailerByteCount,
            location.storedByteCount <= byteCount, location.offset <= byteCount - location.storedByteCount
        else {
            throw reportCorruption(
                BlockCorruption(offset: max(0, location.offset), reason: "an index points outside the file"))
        }
    }

    /// Verifies and decompresses a stored block.
    package func decode(
        _ stored: UnsafeRawBufferPointer, at offset: Int, _ decompressor: BlockDecompressor
    ) throws(StorageError) -> Block {
        do throws(BlockCorruption) {
            return try BlockEnvelope.openBlock(
                stored, at: offset, decompressor: decompressor, dictionary: dictionary)
        } catch {
            throw reportCorruption(error)
        }
    }

    /// Returns a block from the block cache or the OS page cache, or nil if it requires disk I/O.
    ///
    /// Hot: two or three times per point read.
    @inline(__always)
    func block(_ location: BlockLocation, _ cache: BlockCache) throws(StorageError) -> Block? {
        if let block = cache.find(id, location.offset) { return block }
        return try readCachedBlock(location, cache)
    }

    @inline(never)
    func readCachedBlock(_ location: BlockLocation, _ cache: BlockCache) throws(StorageError) -> Block? {
        try check(location)
        guard let scratch = readIfCached(location, isFilter: false, cache) else { return nil }
        let block: Block = try decode(UnsafeRawBufferPointer(scratch), at: location.offset, cache.decompressor)
        cache.insert(block, id, location.offset)
        return block
    }
}

/// The in-memory part of an SSTable's Bloom filter.
package enum StoredFilter {
    case none
    case unpartitioned(PartitionFilter)
    case parts(FilterParts)
}

/// A sorted tree of an SSTable: its root, which stays in memory, and its number of index levels including the root.
package struct BlockTree: Sendable {
    package let root: Block
    package let height: UInt8
    /// The root's only child, or nil if it has several.
    let only: BlockLocation?

    init(root: Block, height: UInt8) {
        self.root = root
        self.height = height
        only = root.firstPosition.flatMap { root.position(after: $0) == nil ? BlockLocation($0.body) : nil }
    }
}
