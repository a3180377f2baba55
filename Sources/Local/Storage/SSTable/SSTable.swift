public import DataModel
internal import Environment
internal import Primitives
internal import Synchronization

/// One immutable, sorted file of rows (docs/formats/sstable.md), open for reading.
///
/// In memory it holds its statistics, the roots of its trees and a small filter; everything else comes through the block
/// cache of the shard that reads, parts of a large filter too. A cursor keeps its file alive, and a file that was retired
/// goes only when the last reference to it has gone.
public final class SSTable: Sendable {
    /// The key of this file in block caches: never the same for two opened files of one process.
    let id: UInt64
    package let path: String
    /// The tokens that are seen: a shard's slice of a file that it may share with others.
    package let clip: ClosedRange<Token>
    package let statistics: SSTableStatistics
    package let byteCount: Int
    let file: any DiskFile
    let rows: BlockTree
    /// Nil when nothing in the file deletes a partition or a range.
    let deletions: BlockTree?
    package let form: SSTableForm
    /// What zstd begins blocks with; nil when the file has none.
    let dictionary: BlockDictionary?
    private let filter: PartitionFilter?
    /// Where the parts of a filter are that is too large to stay in memory.
    let filterParts: FilterParts?
    /// The ordinals between which the file has partitions that are seen; low > high when there are none.
    private let lowOrdinal: UInt64
    private let highOrdinal: UInt64
    private let whenUnused = Hook<@Sendable (String) -> Void>()
    private let whenDamaged = Hook<@Sendable (StorageError) -> Void>()
    /// What was damaged when the file was opened and can be done without: writing the file anew mends it.
    package let flaw: StorageError?
    /// The tokens that a salvage found incomplete. The rebuilt trees do not show which partitions lost their deletions.
    let lostInSalvage: TokenRanges

    private static let nextID = Atomic<UInt64>(1)

    init(
        path: String, file: any DiskFile, form: SSTableForm, clip: ClosedRange<Token>, statistics: SSTableStatistics,
        rows: BlockTree, deletions: BlockTree?, filter: StoredFilter, dictionary: BlockDictionary?,
        flaw: StorageError? = nil, lostInSalvage: TokenRanges = .none
    ) {
        self.form = form
        self.dictionary = dictionary
        self.flaw = flaw
        self.lostInSalvage = lostInSalvage
        self.id = SSTable.nextID.wrappingAdd(1, ordering: .relaxed).oldValue
        self.path = path
        self.clip = clip
        self.statistics = statistics
        self.byteCount = file.byteCount
        self.file = file
        self.rows = rows
        self.deletions = deletions
        switch filter {
        case .none: (self.filter, self.filterParts) = (nil, nil)
        case .whole(let filter): (self.filter, self.filterParts) = (filter, nil)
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

    /// Whether writing the file anew would bring it into a newer form.
    func isOlder(than form: SSTableForm) -> Bool {
        self.form < form || self.form == .first && statistics.formVersion != SSTableStatistics.currentForm
    }

    /// The tokens between which the file has partitions that are seen; nil when there are none.
    package var tokens: ClosedRange<Token>? {
        lowOrdinal <= highOrdinal ? Token(ordinal: lowOrdinal)...Token(ordinal: highOrdinal) : nil
    }

    /// Memory that the open file holds, without blocks in caches.
    package var residentByteCount: Int {
        filterByteCount + rows.root.byteCount + (deletions?.root.byteCount ?? 0) + (dictionary?.byteCount ?? 0)
    }

    /// The part of that which the filter takes.
    package var filterByteCount: Int { filter?.byteCount ?? filterParts?.byteCount ?? 0 }

    /// False only when the file has no partition with this token, as far as that is known without the cache.
    @inline(__always)
    public func mightContain(_ token: Token) -> Bool {
        let ordinal: UInt64 = token.ordinal
        guard ordinal >= lowOrdinal, ordinal <= highOrdinal else { return false }
        return filter?.mayContain(ordinal) ?? true
    }

    /// False only when the file has no partition with this token. What must be waited for is taken for a yes: a cursor
    /// asks again and waits.
    ///
    /// Hot: once per file per point read. Of a small file at most one cache line is touched beyond the object.
    @inline(__always)
    public func mightContain(_ token: Token, _ cache: BlockCache) -> Bool {
        let ordinal: UInt64 = token.ordinal
        guard ordinal >= lowOrdinal, ordinal <= highOrdinal else { return false }
        if let filter { return filter.mayContain(ordinal) }
        return filterParts == nil || partMayContain(ordinal, cache) ?? true
    }

    /// What the filter's part for a token says; nil when it must be waited for, or is damaged.
    func partMayContain(_ ordinal: UInt64, _ cache: BlockCache) -> Bool? {
        guard let filterParts else { return nil }
        let location: BlockLocation = filterParts[filterParts.index(of: ordinal)]
        if let answer = cache.mayContain(ordinal, id, location.offset) { return answer }
        return readCachedPart(location, cache)?.mayContain(ordinal)
    }

    @inline(never)
    private func readCachedPart(_ location: BlockLocation, _ cache: BlockCache) -> PartitionFilter? {
        guard let scratch = cache.scratch(location.storedByteCount),
            let count = file.readIfCached(into: scratch, at: location.offset), count == location.storedByteCount
        else { return nil }
        return takeFilterPart(UnsafeRawBufferPointer(scratch), at: location.offset, cache)
    }

    /// Checks a part of the filter; nil when it is damaged, which whoever watches the file hears of. Reads do without it.
    func takeFilterPart(
        _ stored: UnsafeRawBufferPointer, at offset: Int, _ cache: BlockCache?
    ) -> PartitionFilter? {
        let decompressor: BlockDecompressor = cache?.decompressor ?? BlockDecompressor()
        do throws(BlockDamage) {
            let raw = try BlockEnvelope.open(stored, at: offset, decompressor: decompressor)
            defer { raw.deallocate() }
            guard let part = PartitionFilter(UnsafeRawBufferPointer(raw)) else {
                throw BlockDamage(offset: offset, reason: "a part of the filter is invalid")
            }
            cache?.insert(part, id, offset)
            return part
        } catch {
            _ = damaged(error)
            return nil
        }
    }

    /// A cursor over what a command wants of this file. Without a cache, blocks are read ahead in large pieces and
    /// leave no trace: for compactions and streams.
    ///
    /// - Parameter avoided: tokens that are passed over, with whatever is damaged of them; only for reads of everything.
    package func makeCursor(
        _ command: ReadCommand, cache: BlockCache?, avoiding avoided: TokenRanges? = nil
    ) -> SSTableCursor {
        SSTableCursor(self, command, cache: cache, avoiding: avoided)
    }

    /// Has `hear` told of the first damage that a read finds, on any thread.
    func watch(_ hear: @escaping @Sendable (StorageError) -> Void) {
        whenDamaged.set(hear)
    }

    /// Says that the file is in no set of live files any more. Once the last reference has gone, `whenUnused` is called
    /// with the path, from wherever that was; it should remove the file.
    package func retire(_ whenUnused: @escaping @Sendable (_ path: String) -> Void) {
        self.whenUnused.set(whenUnused)
    }

    /// Lets the file go. Cursors that still read fail with `.closed`.
    package func close() async {
        await file.close()
    }

    /// The error for damage that a read has found; whoever watches the file hears of it.
    func damaged(_ damage: BlockDamage) -> StorageError {
        let error: StorageError = .damaged(file: path, offset: damage.offset, reason: damage.reason)
        let hear: (@Sendable (StorageError) -> Void)? = whenDamaged.take()
        hear?(error)
        return error
    }

    /// Whether a location from an index lies in the file.
    func check(_ location: BlockLocation) throws(StorageError) {
        guard location.offset >= 0, location.storedByteCount >= BlockEnvelope.trailerByteCount,
            location.storedByteCount <= byteCount, location.offset <= byteCount - location.storedByteCount
        else {
            throw damaged(BlockDamage(offset: max(0, location.offset), reason: "an index points outside the file"))
        }
    }

    /// Checks and decompresses a stored block.
    func decode(
        _ stored: UnsafeRawBufferPointer, at offset: Int, _ decompressor: BlockDecompressor
    ) throws(StorageError) -> Block {
        do throws(BlockDamage) {
            return try BlockEnvelope.openBlock(
                stored, at: offset, decompressor: decompressor, dictionary: dictionary)
        } catch {
            throw damaged(error)
        }
    }

    /// The block at a location, from the cache or from the page cache of the system; nil when it must be waited for.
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
        guard let scratch = cache.scratch(location.storedByteCount),
            let count = file.readIfCached(into: scratch, at: location.offset), count == location.storedByteCount
        else { return nil }
        let block: Block = try decode(UnsafeRawBufferPointer(scratch), at: location.offset, cache.decompressor)
        cache.insert(block, id, location.offset)
        return block
    }
}

/// What a file has of a filter in memory.
enum StoredFilter {
    case none
    case whole(PartitionFilter)
    case parts(FilterParts)
}

/// A sorted tree of a file: its root, which stays in memory, and how many levels of index it has, the root included.
struct BlockTree: Sendable {
    let root: Block
    let height: UInt8
    /// The block that the root leads to, when it is only one; nil otherwise.
    let only: BlockLocation?

    init(root: Block, height: UInt8) {
        self.root = root
        self.height = height
        only = root.firstPlace.flatMap { root.place(after: $0) == nil ? BlockLocation($0.body) : nil }
    }
}
