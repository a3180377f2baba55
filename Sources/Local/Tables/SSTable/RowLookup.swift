public import CommitLog
public import DataModel
internal import Primitives

/// The result of a point read in one SSTable: the row and the tombstones that cover it.
///
/// A reader reuses one value. It retains the blocks that its pointers refer to until the next lookup.
public struct RowLookup {
    public enum Outcome: Sendable {
        /// The SSTable does not contain the partition.
        case absent
        /// The SSTable contains the partition, and the fields hold what was found.
        case present
        /// A block is not in memory, so the caller must read with a cursor.
        case blocked
    }

    public fileprivate(set) var partitionDeletion: Deletion = .none
    /// The range tombstone that covers the requested clustering key.
    public fileprivate(set) var rangeDeletion: Deletion = .none
    /// Empty if the SSTable does not contain the row.
    public fileprivate(set) var row = UnsafeRawBufferPointer(start: nil, count: 0)
    /// Empty if there is none or it was not requested.
    public fileprivate(set) var staticRow = UnsafeRawBufferPointer(start: nil, count: 0)
    package fileprivate(set) var rowBlock: Block?
    fileprivate var staticBlock: Block?
    /// Backs the row or the static row, if that is large.
    fileprivate var assembled: AssembledRow?

    /// Where the row lacks elements of columns that were not requested.
    package var gap: RowGap? { assembled?.gap }

    public init() {}

    /// Clears the result and releases its blocks.
    public mutating func reset() {
        partitionDeletion = .none
        rangeDeletion = .none
        row = UnsafeRawBufferPointer(start: nil, count: 0)
        staticRow = UnsafeRawBufferPointer(start: nil, count: 0)
        rowBlock = nil
        staticBlock = nil
        if assembled != nil { assembled = nil }
    }
}

extension SSTable {
    /// Looks up one row and the tombstones that cover it.
    ///
    /// Hot: once per SSTable per point read, unless `mightContain` ruled it out. It does not allocate if the blocks are
    /// cached and the row is not large.
    public func find(
        token: Token, key: UnsafeRawBufferPointer, clustering: UnsafeRawBufferPointer, cache: BlockCache,
        into lookup: inout RowLookup
    ) throws(StorageError) -> RowLookup.Outcome {
        try find(token: token, key: key, clustering: clustering, columns: nil, cache: cache, into: &lookup)
    }

    /// - Parameter columns: those whose values are needed, as in a `CellSelection`, or nil for all.
    package func find(
        token: Token, key: UnsafeRawBufferPointer, clustering: UnsafeRawBufferPointer, columns: [UInt16]?,
        cache: BlockCache, into lookup: inout RowLookup
    ) throws(StorageError) -> RowLookup.Outcome {
        lookup.reset()
        let ordinal: UInt64 = token.ordinal
        guard let block = try leaf(of: rows, ordinal, key, clustering, cache) else { return .blocked }
        guard let index = block.find(ordinal, key) else { return .absent }
        let segment: BlockSegment = block.segment(index)
        if let body = segment.exact(clustering) {
            lookup.row = body
            lookup.rowBlock = block
            if RowHead.isHead(body) {
                guard let row = try assemble(body, of: ordinal, key, columns, cache) else { return .blocked }
                (lookup.row, lookup.assembled) = (row.bytes, row)
            }
        }
        guard segment.flags.contains(.hasDeletions) else { return .present }
        return try findDeletions(ordinal, key, clustering, cache, &lookup)
    }

    /// Looks up a partition's static row and tombstone.
    public func findHeader(
        token: Token, key: UnsafeRawBufferPointer, cache: BlockCache, into lookup: inout RowLookup
    ) throws(StorageError) -> RowLookup.Outcome {
        lookup.reset()
        let ordinal: UInt64 = token.ordinal
        let start = UnsafeRawBufferPointer(start: nil, count: 0)
        guard let block = try leaf(of: rows, ordinal, key, start, cache) else { return .blocked }
        guard let index = block.find(ordinal, key) else { return .absent }
        let segment: BlockSegment = block.segment(index)
        lookup.staticRow = segment.staticRow
        lookup.staticBlock = block
        if RowHead.isHead(segment.staticRow) {
            guard let row = try assemble(segment.staticRow, of: ordinal, key, nil, cache) else { return .blocked }
            (lookup.staticRow, lookup.assembled) = (row.bytes, row)
        }
        guard segment.flags.contains(.hasDeletions) else { return .present }
        return try findDeletions(ordinal, key, start, cache, &lookup)
    }

    /// Returns nil if a chunk is not in memory, or the row is so large that a cursor has to count its memory.
    @inline(never)
    private func assemble(
        _ head: UnsafeRawBufferPointer, of ordinal: UInt64, _ key: UnsafeRawBufferPointer, _ columns: [UInt16]?,
        _ cache: BlockCache
    ) throws(StorageError) -> AssembledRow? {
        let assembler = RowAssembler(
            self, selecting: columns.map { CellSelection(wholeColumns: $0) }, cache: cache, isScan: false)
        try assembler.begin(head, of: ordinal, key)
        if try assembler.resume() { return assembler.row }
        // A cursor reads several chunks at once.
        if !assembler.lacksFewChunks { cache.missing = nil }
        return nil
    }

    @inline(never)
    private func findDeletions(
        _ ordinal: UInt64, _ key: UnsafeRawBufferPointer, _ clustering: UnsafeRawBufferPointer, _ cache: BlockCache,
        _ lookup: inout RowLookup
    ) throws(StorageError) -> RowLookup.Outcome {
        guard let deletions else {
            throw .damaged(file: path, offset: byteCount, reason: "the deletions of a partition are missing")
        }
        guard let block = try leaf(of: deletions, ordinal, key, clustering, cache) else { return .blocked }
        guard let index = block.find(ordinal, key) else {
            throw .damaged(file: path, offset: byteCount, reason: "the deletions of a partition are missing")
        }
        let segment: BlockSegment = block.segment(index)
        lookup.partitionDeletion = segment.deletion
        if let (_, body) = segment.floor(clustering) {
            let range: StoredRange = try StoredRange(body, self)
            if ByteOrder.compare(clustering, range.end) < 0 { lookup.rangeDeletion = range.deletion }
        }
        return .present
    }

    /// Returns the data block of a tree that would contain a key, or nil if a block is not in memory.
    @inline(__always)
    private func leaf(
        of tree: BlockTree, _ ordinal: UInt64, _ key: UnsafeRawBufferPointer, _ clustering: UnsafeRawBufferPointer,
        _ cache: BlockCache
    ) throws(StorageError) -> Block? {
        var location: BlockLocation
        if let only = tree.only {
            location = only
        } else {
            guard let position = tree.root.floor(ordinal, key, clustering) ?? tree.root.firstPosition else {
                throw .damaged(file: path, offset: byteCount, reason: "an index is empty")
            }
            location = BlockLocation(position.body)
        }
        var level: UInt8 = tree.height
        while level > 1 {
            guard let index = try block(location, cache) else { return nil }
            guard let position = index.floor(ordinal, key, clustering) ?? index.firstPosition else {
                throw .damaged(file: path, offset: location.offset, reason: "an index block is empty")
            }
            location = BlockLocation(position.body)
            level &-= 1
        }
        return try block(location, cache)
    }
}

/// The body of a row in the deletions tree: the end and the deletion of a range tombstone.
struct StoredRange {
    var end: UnsafeRawBufferPointer
    var deletion: Deletion

    init(_ body: UnsafeRawBufferPointer, _ table: SSTable) throws(StorageError) {
        guard let start = body.baseAddress, let (count, bytes) = loadCheckedVint(start, end: start + body.count),
            start + body.count - bytes >= Deletion.byteCount, start + body.count - bytes - Deletion.byteCount == count
        else {
            throw .damaged(file: table.path, offset: 0, reason: "a range tombstone is invalid")
        }
        self.end = UnsafeRawBufferPointer(start: bytes, count: count)
        let timestamp = Int64(bigEndian: (bytes + count).loadUnaligned(as: Int64.self))
        let seconds = Int64(bigEndian: (bytes + count).loadUnaligned(fromByteOffset: 8, as: Int64.self))
        self.deletion = Deletion(timestamp: timestamp, localSeconds: seconds)
    }
}
