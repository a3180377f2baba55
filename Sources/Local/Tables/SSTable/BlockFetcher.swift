package import CommitLog
internal import Environment
internal import Primitives

/// Fetches an SSTable's blocks for one cursor from the block cache, the read-ahead buffer or the OS page cache. Any
/// other block is recorded as missing until `load` reads it.
package struct BlockFetcher {
    private static let firstReadAhead: Int = 32 * 1_024
    static let largestReadAhead: Int = 256 * 1_024

    let table: SSTable
    let cache: BlockCache?
    private var missing: BlockLocation?
    /// The Bloom filter part that must be read, and the one that was read last, whose filter is nil if corrupt.
    private var missingPart: BlockLocation?
    private var loadedPart: (offset: Int, filter: PartitionFilter?)?
    /// The last block that could not be read, and the error.
    private var failedBlock: (offset: Int, error: StorageError)?
    /// The last block read from disk. It is kept here so that the retried call finds it even if the cache had no space
    /// for it.
    private var loaded: (offset: Int, block: Block)?
    /// The last index block used at each depth below the root. A descent restarts after each `load`, and terminates
    /// only if the blocks that it has already passed are still available.
    private var indexPath: [(offset: Int, block: Block)] = []
    private var readAheadBuffer: [UInt8] = []
    private var readAheadOffset = 0
    private var readAheadByteCount: Int
    /// The end of the last block that was not in the block cache, and how many such blocks were consecutive.
    private var sequence: (end: Int, count: Int) = (-1, 0)
    private let decompressor: BlockDecompressor

    /// - Parameter isScan: whether consecutive blocks are likely to be read. This is assumed if there is no cache.
    package init(_ table: SSTable, cache: BlockCache?, isScan: Bool) {
        self.table = table
        self.cache = cache
        self.decompressor = cache?.decompressor ?? BlockDecompressor()
        self.readAheadByteCount =
            cache == nil ? BlockFetcher.largestReadAhead : (isScan ? BlockFetcher.firstReadAhead : 0)
    }

    /// From now on, `load` reads only what it is asked for.
    mutating func disableReadAhead() { readAheadByteCount = 0 }

    /// Returns the block at a location, or nil if `load` must read it first.
    package mutating func block(_ location: BlockLocation) throws(StorageError) -> Block? {
        if let loaded, loaded.offset == location.offset { return loaded.block }
        if let cache {
            if let block = cache.find(table.id, location.offset) { return block }
            if let block = try blockFromReadAhead(location) { return block }
            if readAheadFromPageCache(location), let block = try blockFromReadAhead(location) { return block }
            if let block = try table.readCachedBlock(location, cache) { return block }
        } else if let block = try blockFromReadAhead(location) {
            return block
        }
        try table.check(location)
        if let failedBlock, failedBlock.offset == location.offset { throw failedBlock.error }
        missing = location
        return nil
    }

    /// Saves a scan a system call for each block. Returns whether it has filled the buffer.
    private mutating func readAheadFromPageCache(_ location: BlockLocation) -> Bool {
        let isNext: Bool = location.offset >= sequence.end && location.offset &- sequence.end <= readAheadBuffer.count
        sequence = (location.offset &+ location.storedByteCount, isNext ? sequence.count + 1 : 0)
        let count: Int = BlockFetcher.firstReadAhead
        guard readAheadByteCount > 0, sequence.count >= 2, location.storedByteCount < count / 4 else { return false }
        readAheadBuffer = [UInt8](unsafeUninitializedCapacity: count) { [file = table.file] buffer, filledCount in
            filledCount = file.readIfCached(into: UnsafeMutableRawBufferPointer(buffer), at: location.offset) ?? 0
        }
        readAheadOffset = location.offset
        return !readAheadBuffer.isEmpty
    }

    /// Like `block`, for an index block. The root's children have depth 0.
    mutating func indexBlock(_ location: BlockLocation, depth: Int) throws(StorageError) -> Block? {
        if depth < indexPath.count, indexPath[depth].offset == location.offset { return indexPath[depth].block }
        guard let block = try block(location) else { return nil }
        while indexPath.count <= depth { indexPath.append((location.offset, block)) }
        indexPath[depth] = (location.offset, block)
        return block
    }

    /// Whether the SSTable may contain a token. Returns nil if `load` must first read a part of the Bloom filter.
    mutating func mayContain(_ ordinal: UInt64) -> Bool? {
        guard let cache, let parts = table.filterParts else { return true }
        if let answer = table.partMayContain(ordinal, cache) { return answer }
        let location: BlockLocation = parts[parts.index(of: ordinal)]
        if let loadedPart, loadedPart.offset == location.offset {
            return loadedPart.filter?.mayContain(ordinal) ?? true
        }
        missingPart = location
        return nil
    }

    private mutating func load(part location: BlockLocation) async throws(StorageError) {
        let bytes: [UInt8]
        do throws(DiskError) {
            cache?.beginDiskRead()
            defer { cache?.endDiskRead() }
            bytes = try await table.file.read(location.storedByteCount, at: location.offset)
        } catch {
            guard error.isUnreadable else { throw StorageError(error) }
            // Without its filter part, any partition may be in the SSTable.
            (loadedPart, missingPart) = ((location.offset, nil), nil)
            return
        }
        let part: PartitionFilter? = bytes.withUnsafeBytes { table.decodeFilterPart($0, at: location.offset, cache) }
        loadedPart = (location.offset, part)
        missingPart = nil
    }

    /// Reads the missing block, with read-ahead.
    ///
    /// - Parameter wantedByteCount: how much the caller is going to need from there on.
    package mutating func load(atLeast wantedByteCount: Int = 0) async throws(StorageError) {
        cache?.missing = nil
        if let missingPart { return try await load(part: missingPart) }
        guard let location = missing else { return }
        // Blocks of heads lie far apart, with chunks between them.
        let isFar: Bool = table.chunks != nil && location.offset - readAheadOffset > 2 * readAheadByteCount
        if isFar, readAheadByteCount > 0 { readAheadByteCount = BlockFetcher.firstReadAhead / 4 }
        let count: Int = min(
            max(location.storedByteCount, readAheadByteCount, wantedByteCount), table.byteCount - location.offset)
        let bytes: [UInt8] = try await read(count, at: location)
        guard bytes.count >= location.storedByteCount else {
            let corruption = BlockCorruption(offset: location.offset, reason: "the file ends inside a block")
            let error: StorageError = table.reportCorruption(corruption)
            failedBlock = (location.offset, error)
            throw error
        }
        missing = nil
        readAheadBuffer = bytes
        readAheadOffset = location.offset
        if readAheadByteCount > 0 { readAheadByteCount = min(readAheadByteCount * 2, BlockFetcher.largestReadAhead) }
        _ = try blockFromReadAhead(location)
    }

    /// Reads a block and the bytes after it. An unreadable sector counts as corruption of the block that contains it.
    private mutating func read(_ count: Int, at location: BlockLocation) async throws(StorageError) -> [UInt8] {
        do throws(DiskError) {
            cache?.beginDiskRead()
            defer { cache?.endDiskRead() }
            return try await table.file.read(count, at: location.offset)
        } catch {
            guard error.isUnreadable else { throw StorageError(error) }
            if count > location.storedByteCount { return try await read(location.storedByteCount, at: location) }
            let reason = "the disk cannot read a block (\(error))"
            let corruption: StorageError = table.reportCorruption(
                BlockCorruption(offset: location.offset, reason: reason))
            failedBlock = (location.offset, corruption)
            throw corruption
        }
    }

    /// Decodes a block from the read-ahead buffer, if it is there.
    private mutating func blockFromReadAhead(_ location: BlockLocation) throws(StorageError) -> Block? {
        let start: Int = location.offset &- readAheadOffset
        guard start >= 0, location.storedByteCount > 0, start <= readAheadBuffer.count,
            location.storedByteCount <= readAheadBuffer.count - start
        else { return nil }
        let table: SSTable = self.table
        let decompressor: BlockDecompressor = self.decompressor
        let block: Block = try readAheadBuffer.span.bytes.withUnsafeBytes { (bytes) throws(StorageError) in
            try table.decode(
                UnsafeRawBufferPointer(rebasing: bytes[start..<(start + location.storedByteCount)]),
                at: location.offset, decompressor)
        }
        cache?.insert(block, table.id, location.offset)
        loaded = (location.offset, block)
        return block
    }
}
