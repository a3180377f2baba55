package import CommitLog
package import DataModel
internal import Primitives

extension SSTable {
    /// Estimates how many of the SSTable's bytes belong to `tokens`, from the block offsets in the index.
    package func byteCount(in tokens: ClosedRange<Token>, _ cache: BlockCache) async throws(StorageError) -> Int {
        let (first, last): (Token, Token) = (statistics.firstToken, statistics.lastToken)
        if tokens.contains(first), tokens.contains(last) { return byteCount }
        if tokens.upperBound < first || tokens.lowerBound > last { return 0 }
        var fetcher: BlockFetcher = BlockFetcher(self, cache: cache, isScan: false)
        do throws(StorageError) {
            var wantedByteCount: Int = try await distance(across: tokens, in: rows, &fetcher)
            var dataByteCount: Int = try await offset(after: .maximum, in: rows, &fetcher)
            // Chunks lie between the blocks of rows, unless they were copied from another SSTable.
            if let chunks, try await offset(before: 0, in: chunks, &fetcher) >= dataByteCount {
                wantedByteCount += try await distance(across: tokens, in: chunks, &fetcher)
                dataByteCount = try await offset(after: .maximum, in: chunks, &fetcher)
            }
            return dataByteCount > 0
                ? Int(Double(byteCount) * min(1, Double(wantedByteCount) / Double(dataByteCount))) : byteCount
        } catch .damaged {
            // The corruption is reported or skipped when the rows are read.
            return byteCount
        }
    }

    package func byteCount(in ranges: TokenRanges, _ cache: BlockCache) async throws(StorageError) -> Int {
        var sum: Int = 0
        for run in ranges.runs { sum += try await byteCount(in: run, cache) }
        return min(sum, byteCount)
    }

    package typealias SampleScan = (command: ReadCommand, startsInPartition: Bool)

    /// Returns a scan that starts with the data block at a fraction of the visible bytes, or nil if there is no block.
    package func scan(fromFraction fraction: Double, _ cache: BlockCache) async throws(StorageError) -> SampleScan? {
        var fetcher = BlockFetcher(self, cache: cache, isScan: false)
        let start: Int = try await offset(before: clip.lowerBound.ordinal, in: rows, &fetcher)
        let end: Int = try await offset(after: clip.upperBound, in: rows, &fetcher)
        var indexCursor = BlockIndexCursor(rows)
        while true {
            switch try indexCursor.seek(offset: start + Int(Double(end - start) * fraction), &fetcher) {
            case .blocked: try await fetcher.load()
            case .end: return nil
            case .moved(let location):
                if let block = try fetcher.block(location) { return scan(from: block) }
                try await fetcher.load()
            }
        }
    }

    private func scan(from block: Block) -> SampleScan? {
        defer { extendLifetime(block) }
        guard block.segmentCount > 0 else { return nil }
        let token = Token(ordinal: block.ordinal(0))
        guard token >= clip.lowerBound else {
            return (ReadCommand(partitions: .range(start: .before(clip.lowerBound), end: .afterEverything)), false)
        }
        let segment: BlockSegment = block.segment(0)
        var rows = SegmentRows()
        rows.begin(segment)
        let clustering: [UInt8] = rows.next() ? [UInt8](rows.clustering) : []
        let command: ReadCommand = ReadCommand(
            partitions: .range(start: .before(token, [UInt8](segment.key)), end: .afterEverything),
            firstPartitionSlices: [ClusteringSlice(start: clustering, end: ClusteringBound.afterEverything)])
        return (command, segment.flags.contains(.continuesBefore))
    }

    private func distance(across tokens: ClosedRange<Token>, in tree: BlockTree, _ fetcher: inout BlockFetcher)
        async throws(StorageError) -> Int
    {
        let start: Int = try await offset(before: tokens.lowerBound.ordinal, in: tree, &fetcher)
        return max(0, try await offset(after: tokens.upperBound, in: tree, &fetcher) - start)
    }

    private func offset(after token: Token, in tree: BlockTree, _ fetcher: inout BlockFetcher)
        async throws(StorageError) -> Int
    {
        try await offset(before: token == .maximum ? .max : token.ordinal + 1, in: tree, &fetcher)
    }

    /// Returns the end offset of the data blocks that start with a smaller ordinal.
    private func offset(before ordinal: UInt64, in tree: BlockTree, _ fetcher: inout BlockFetcher)
        async throws(StorageError) -> Int
    {
        var indexCursor: BlockIndexCursor = BlockIndexCursor(tree)
        let start: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
        while true {
            switch try indexCursor.seek(ordinal, start, start, &fetcher) {
            case .blocked: try await fetcher.load()
            case .end: return 0
            case .moved(let block):
                return block.offset + (indexCursor.ordinal ?? 0 < ordinal ? block.storedByteCount : 0)
            }
        }
    }
}
