internal import Environment
internal import Primitives

/// Reads a file of blocks from one to the next, front to back, and says where what is between them is damaged.
///
/// It needs no index, looks at every byte in front of the footer, and decompresses nothing. What the disk cannot read
/// is damage as well.
struct BlockChain {
    enum Part: Equatable {
        /// A whole block.
        case block(BlockLocation)
        /// Bytes of which no whole block is found.
        case damage(BlockLocation)
    }

    /// How much of the file is looked at first; more only where a block does not end in it.
    private static let leastByteCount: Int = 256 * 1_024
    /// No block is found that takes more of the file than this.
    private static let largestByteCount: Int = 64 << 20
    /// Bytes that are looked at between two moments in which others have the loop.
    private static let stepsPerTurn: Int = 200_000

    private let file: any DiskFile
    /// Bytes at the end that may belong to the footer.
    private let unsureByteCount: Int
    /// Where the footer begins.
    let end: Int
    /// Where the next part begins.
    private(set) var offset: Int
    private var window: BlockSearch

    /// - Parameters:
    ///   - offset: where a block begins.
    ///   - form: that of the file, which says how long its footer is; nil when nobody knows.
    init(_ file: any DiskFile, from offset: Int = 0, form: SSTableForm? = nil) {
        self.file = file
        self.end = max(0, file.byteCount - SSTableFooter.byteCount(form ?? .first))
        self.unsureByteCount =
            form == nil ? SSTableFooter.largestByteCount - SSTableFooter.byteCount(.first) : 0
        self.offset = offset
        self.window = BlockSearch([], at: 0)
    }

    /// The next part; nil at the end of the file.
    mutating func next() async throws(StorageError) -> Part? {
        guard offset < end - unsureByteCount else { return nil }
        let start: Int = offset
        if let known = block(at: start) { return .block(known) }
        var wanted: Int = min(BlockChain.leastByteCount, end - start)
        while true {
            window = BlockSearch(try await read(wanted, at: start), at: start)
            if let found = block(at: start) { return .block(found) }
            if let found = await firstBlock() {
                offset = window.offset + found
                break
            }
            if start + wanted >= end {
                offset = end
                break
            }
            if wanted >= BlockChain.largestByteCount {
                offset = start + wanted / 2
                break
            }
            wanted = min(wanted * 4, end - start)
        }
        return .damage(BlockLocation(offset: start, storedByteCount: offset - start))
    }

    /// As `next`, for a block whose size the index knows, which saves the search for its end.
    mutating func next(ofSize count: Int) async throws(StorageError) -> Part {
        let location: BlockLocation = BlockLocation(offset: offset, storedByteCount: count)
        if offset < window.offset || offset + count > window.offset + window.bytes.count {
            let wanted: Int = min(max(count, BlockChain.leastByteCount), end - offset)
            window = BlockSearch(try await read(wanted, at: offset), at: offset)
        }
        let stored: ArraySlice<UInt8> = window.bytes.dropFirst(offset - window.offset).prefix(count)
        offset += count
        return stored.withUnsafeBytes { BlockEnvelope.isIntact($0, at: location.offset) }
            ? .block(location) : .damage(location)
    }

    /// Goes on behind the block at `start` when the window has all of it.
    private mutating func block(at start: Int) -> BlockLocation? {
        guard start >= window.offset, let last = window.end(from: start - window.offset) else { return nil }
        offset = window.offset + last
        return BlockLocation(offset: start, storedByteCount: offset - start)
    }

    /// Has `body` look at the stored bytes of the block that `next` has just given.
    func withStored<Value>(
        _ location: BlockLocation, _ body: (UnsafeRawBufferPointer) throws(BlockDamage) -> Value
    ) throws(BlockDamage) -> Value {
        let start: Int = location.offset - window.offset
        guard start >= 0, start + location.storedByteCount <= window.bytes.count else {
            throw BlockDamage(offset: location.offset, reason: "a block is not in memory any more")
        }
        return try window.bytes.span.bytes.withUnsafeBytes { (bytes) throws(BlockDamage) in
            try body(UnsafeRawBufferPointer(rebasing: bytes[start..<(start + location.storedByteCount)]))
        }
    }

    /// The bytes behind the last block.
    func footer() async throws(StorageError) -> [UInt8] {
        try await read(file.byteCount - end, at: end)
    }

    /// Where in the window the first whole block begins behind the damaged one that it begins with.
    private mutating func firstBlock() async -> Int? {
        var steps = 0
        var trailer = 0
        while trailer + BlockEnvelope.trailerByteCount <= window.bytes.count {
            if let found = window.block(endingWithTrailerAt: trailer, from: 1, &steps) { return found.lowerBound }
            steps += 1
            trailer += 1
            guard steps >= BlockChain.stepsPerTurn else { continue }
            steps = 0
            await Task.yield()
        }
        return nil
    }

    private func read(_ count: Int, at offset: Int) async throws(StorageError) -> [UInt8] {
        do throws(DiskError) { return try await file.readWhatIsReadable(count, at: offset) } catch {
            throw StorageError(error)
        }
    }
}
