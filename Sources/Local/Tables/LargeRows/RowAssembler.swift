internal import CommitLog
internal import DataModel
internal import Primitives

/// A large row that was put together from its head and chunks. It does not retain their SSTable.
final class AssembledRow {
    fileprivate var output = ByteWriter.unallocated()
    /// Nil if it has all elements.
    fileprivate(set) var gap: RowGap?

    var bytes: UnsafeRawBufferPointer { output.unsafeBytes }
}

/// Puts together the large rows of an SSTable, one at a time, from the chunks that a read wants.
///
/// Without a selection, the result is the row that was written. With one, an unwanted value is empty, and unwanted
/// elements leave a gap. Confined to its shard's event loop.
final class RowAssembler {
    private enum Piece {
        /// Bytes of the head's rest.
        case stored(Range<Int>)
        case emptyValue
        case chunk(UInt64, byteCount: Int)
    }

    /// What it appends between two calls of `load`, which yield the event loop, and what one of those reads.
    private static var stepByteCount: Int { 1 << 20 }

    let row: AssembledRow = AssembledRow()
    private let table: SSTable
    private let selection: CellSelection?
    private var fetcher: BlockFetcher
    private var head: RowHead?
    private var partition: (ordinal: UInt64, key: UnsafeRawBufferPointer) = (0, .init(start: nil, count: 0))
    /// What has yet to be appended to the row.
    private var pieces: ArraySlice<Piece> = []
    /// The size of the chunks among `pieces`.
    private var missingByteCount: Int = 0
    /// The value of `missingByteCount` at which it pauses.
    private var pauseByteCount: Int = -1
    private let isScan: Bool
    /// Whether the row needs all of its chunks.
    private var isWhole: Bool = true
    /// How many unwanted extents of elements are included, because the row's liveness depends on them.
    private var extraCount: Int = 0

    /// - Parameter isScan: whether the chunks of the following rows are likely to be read too.
    init(_ table: SSTable, selecting selection: CellSelection?, cache: BlockCache?, isScan: Bool) {
        self.table = table
        self.selection = selection
        self.isScan = isScan
        self.fetcher = BlockFetcher(table, cache: cache, isScan: false)
        if selection != nil { fetcher.disableReadAhead() }
    }

    /// Starts a row. Its head and key must stay valid until the next one starts.
    func begin(_ body: UnsafeRawBufferPointer, of ordinal: UInt64, _ key: UnsafeRawBufferPointer) throws(StorageError) {
        do throws(DecodingError) {
            head = try RowHead(body)
        } catch {
            throw table.reportCorruption(BlockCorruption(offset: 0, reason: "the head of a large row is invalid"))
        }
        (partition, extraCount) = ((ordinal, key), 0)
        plan()
    }

    /// Starts the same row again, with four times as many unwanted elements.
    func widen() {
        extraCount = max(1, 4 * extraCount)
        plan()
    }

    /// Completes the row. Returns false if `load` must be called first, as it must for any very large row.
    func resume() throws(StorageError) -> Bool {
        while let piece = pieces.first, let head {
            switch piece {
            case .stored(let range): row.output.write(UnsafeRawBufferPointer(rebasing: head.rest[range]))
            case .emptyValue: row.output.writeLength(0)
            case .chunk(let number, let byteCount):
                guard missingByteCount > pauseByteCount, try append(chunk: number, byteCount: byteCount) else {
                    return false
                }
                missingByteCount -= byteCount
            }
            pieces.removeFirst()
        }
        return true
    }

    func load() async throws(StorageError) {
        guard missingByteCount > pauseByteCount else {
            pauseByteCount = missingByteCount - RowAssembler.stepByteCount
            return await Task.yield()
        }
        let byteCount: Int = lacksOneChunk ? 0 : min(missingByteCount, RowAssembler.stepByteCount)
        try await fetcher.load(atLeast: isScan && isWhole ? max(byteCount, BlockFetcher.largestReadAhead) : byteCount)
    }

    /// Whether only one chunk has yet to be read.
    var lacksOneChunk: Bool {
        if case .chunk(_, missingByteCount)? = pieces.first { true } else { false }
    }

    /// Whether loading the missing chunks one by one costs less than a read of the whole row.
    var lacksFewChunks: Bool {
        lacksOneChunk || !isWhole && pieces.count { if case .chunk = $0 { true } else { false } } <= 4
    }

    private func plan() {
        guard let head else { return }
        var planned: [Piece] = []
        var (offset, number, extraLeft): (Int, UInt64, Int) = (0, head.firstChunk, extraCount)
        (row.gap, missingByteCount, isWhole) = (nil, 0, true)
        for (index, extent) in head.extents.enumerated() {
            if extent.offset > offset { planned.append(.stored(offset..<extent.offset)) }
            offset = extent.offset
            defer { number &+= UInt64(head.chunkCount(of: extent)) }
            if !isWanted(index, of: head) {
                isWhole = false
                guard let path = extent.firstPath else {
                    planned.append(.emptyValue)
                    continue
                }
                guard extraLeft > 0 else {
                    row.gap =
                        row.gap
                        ?? RowGap(column: extent.column, path: [UInt8](path), maximumTimestamp: head.maximumTimestamp)
                    continue
                }
                extraLeft -= 1
            }
            missingByteCount += extent.byteCount
            for chunk in 0..<head.chunkCount(of: extent) {
                let byteCount: Int = min(head.chunkByteCount, extent.byteCount - chunk * head.chunkByteCount)
                planned.append(.chunk(number &+ UInt64(chunk), byteCount: byteCount))
            }
        }
        planned.append(.stored(offset..<head.rest.count))
        pieces = planned[...]
        pauseByteCount = missingByteCount > RowAssembler.stepByteCount ? missingByteCount : -1
        row.output.removeAll(keepingAtMost: 1 << 20)
    }

    private func isWanted(_ index: Int, of head: RowHead) -> Bool {
        let extent: RowHead.Extent = head.extents[index]
        guard let part = selection?.part(of: extent.column) else { return true }
        let next: RowHead.Extent? = head.extents.dropFirst(index + 1).first
        return part.intersects(
            from: extent.firstPath ?? UnsafeRawBufferPointer(start: nil, count: 0),
            to: next?.column == extent.column ? next?.firstPath : nil)
    }

    /// Returns false if blocked.
    private func append(chunk number: UInt64, byteCount: Int) throws(StorageError) -> Bool {
        guard let tree = table.chunks else { throw missingChunkError(at: 0) }
        let key: [UInt8] = RowHead.key(ofChunk: number)
        var index = BlockIndexCursor(tree)
        let movement: BlockIndexCursor.Movement = try key.span.bytes.withUnsafeBytes { (key) throws(StorageError) in
            try index.seek(partition.ordinal, partition.key, key, &fetcher)
        }
        if case .blocked = movement { return false }
        guard case .moved(let location) = movement else { throw missingChunkError(at: 0) }
        guard let block = try fetcher.block(location) else { return false }
        defer { extendLifetime(block) }
        guard let segment = block.find(partition.ordinal, partition.key),
            let body = key.withUnsafeBytes({ block.segment(segment).exact($0) }), body.count == byteCount + 1
        else { throw missingChunkError(at: location.offset) }
        row.output.reserve(missingByteCount + (head?.rest.count ?? 0))
        row.output.write(UnsafeRawBufferPointer(rebasing: body.dropFirst()))
        return true
    }

    private func missingChunkError(at offset: Int) -> StorageError {
        table.reportCorruption(BlockCorruption(offset: offset, reason: "a part of a large row is missing"))
    }
}
