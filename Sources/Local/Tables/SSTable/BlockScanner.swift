package import CommitLog
package import Environment
internal import Primitives

/// Scans the blocks of an SSTable sequentially and reports the corrupt ranges between them.
///
/// It needs no index, checks every byte before the footer, and decompresses nothing. Unreadable sectors count as
/// corruption.
package struct BlockScanner {
    package enum Part: Equatable {
        /// An intact block.
        case block(BlockLocation)
        /// A byte range that contains no intact block.
        case corrupt(BlockLocation)
    }

    /// The initial window size. The window grows only if no block ends within it.
    private static let initialWindowByteCount: Int = 256 * 1_024
    /// Blocks with a larger stored size are not found.
    private static let largestByteCount: Int = 64 << 20
    /// The number of bytes examined between yields to other tasks on the event loop.
    private static let stepsPerYield: Int = 200_000

    private let file: any DiskFile
    /// The number of bytes before `end` that may belong to the footer.
    private let possibleFooterByteCount: Int
    /// The offset of the footer.
    package let end: Int
    /// The offset of the next part.
    package private(set) var offset: Int
    private var window: BlockSearch

    /// - Parameters:
    ///   - offset: the start of a block.
    ///   - format: the file's format, which determines the footer size, or nil if unknown.
    package init(_ file: any DiskFile, from offset: Int = 0, format: SSTableFormat? = nil) {
        self.file = file
        self.end = max(0, file.byteCount - SSTableFooter.byteCount(format ?? .first))
        self.possibleFooterByteCount =
            format == nil ? SSTableFooter.largestByteCount - SSTableFooter.byteCount(.first) : 0
        self.offset = offset
        self.window = BlockSearch([], at: 0)
    }

    /// Returns the next part, or nil at the end of the file.
    package mutating func next() async throws(StorageError) -> Part? {
        guard offset < end - possibleFooterByteCount else { return nil }
        let start: Int = offset
        if let known = block(at: start) { return .block(known) }
        var windowByteCount: Int = min(BlockScanner.initialWindowByteCount, end - start)
        while true {
            window = BlockSearch(try await read(windowByteCount, at: start), at: start)
            if let found = block(at: start) { return .block(found) }
            if let found = await firstBlock() {
                offset = window.offset + found
                break
            }
            if start + windowByteCount >= end {
                offset = end
                break
            }
            if windowByteCount >= BlockScanner.largestByteCount {
                offset = start + windowByteCount / 2
                break
            }
            windowByteCount = min(windowByteCount * 4, end - start)
        }
        return .corrupt(BlockLocation(offset: start, storedByteCount: offset - start))
    }

    /// Like `next`, for a block whose size is known from the index. This avoids searching for its end.
    package mutating func next(ofSize count: Int) async throws(StorageError) -> Part {
        let location: BlockLocation = BlockLocation(offset: offset, storedByteCount: count)
        if offset < window.offset || offset + count > window.offset + window.bytes.count {
            let windowByteCount: Int = min(max(count, BlockScanner.initialWindowByteCount), end - offset)
            window = BlockSearch(try await read(windowByteCount, at: offset), at: offset)
        }
        let stored: ArraySlice<UInt8> = window.bytes.dropFirst(offset - window.offset).prefix(count)
        offset += count
        return stored.withUnsafeBytes { BlockEnvelope.isIntact($0, at: location.offset) }
            ? .block(location) : .corrupt(location)
    }

    /// Returns the block at `start` and advances past it, if it is entirely within the window.
    private mutating func block(at start: Int) -> BlockLocation? {
        guard start >= window.offset, let last = window.end(from: start - window.offset) else { return nil }
        offset = window.offset + last
        return BlockLocation(offset: start, storedByteCount: offset - start)
    }

    /// Calls `body` with the stored bytes of the block that `next` just returned.
    func withStored<Value>(
        _ location: BlockLocation, _ body: (UnsafeRawBufferPointer) throws(BlockCorruption) -> Value
    ) throws(BlockCorruption) -> Value {
        let start: Int = location.offset - window.offset
        guard start >= 0, start + location.storedByteCount <= window.bytes.count else {
            throw BlockCorruption(offset: location.offset, reason: "a block is not in memory any more")
        }
        return try window.bytes.span.bytes.withUnsafeBytes { (bytes) throws(BlockCorruption) in
            try body(UnsafeRawBufferPointer(rebasing: bytes[start..<(start + location.storedByteCount)]))
        }
    }

    /// Reads the bytes after the last block.
    package func footer() async throws(StorageError) -> [UInt8] {
        try await read(file.byteCount - end, at: end)
    }

    /// Returns the window offset of the first intact block after the corrupt one at the window's start.
    private mutating func firstBlock() async -> Int? {
        var steps = 0
        var trailer = 0
        while trailer + BlockEnvelope.trailerByteCount <= window.bytes.count {
            if let found = window.block(endingWithTrailerAt: trailer, from: 1, &steps) { return found.lowerBound }
            steps += 1
            trailer += 1
            guard steps >= BlockScanner.stepsPerYield else { continue }
            steps = 0
            await Task.yield()
        }
        return nil
    }

    private func read(_ count: Int, at offset: Int) async throws(StorageError) -> [UInt8] {
        do throws(DiskError) { return try await file.readZeroingUnreadable(count, at: offset) } catch {
            throw StorageError(error)
        }
    }
}
