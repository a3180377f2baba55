package import CommitLog
internal import DataModel
internal import Environment
internal import Primitives

extension SSTable {
    /// Reads the entire SSTable and checks its checksums, structure, order, rows and counts.
    ///
    /// - Throws: `.damaged` at the first inconsistency.
    package func verify() async throws(StorageError) {
        try await verifyFilter()
        var rowsCheck = TreeCheck(table: self)
        var chunkCount: Int = 0
        try await verify(rows, &rowsCheck) { (body) throws(StorageError) in chunkCount += try self.verifyRow(body) }
        var chunksCheck = TreeCheck(table: self)
        if let chunks { try await verify(chunks, &chunksCheck) { _ in } }
        guard chunksCheck.rowCount == chunkCount else {
            throw .damaged(file: path, offset: 0, reason: "a part of a large row is missing")
        }
        var deletionsCheck = TreeCheck(table: self)
        if let deletions {
            try await verify(deletions, &deletionsCheck) { (body) throws(StorageError) in
                _ = try StoredRange(body, self)
            }
        }
        if statistics.extractedBlockCount != nil { return }
        guard rowsCheck.partitionCount == statistics.partitionCount, rowsCheck.rowCount == statistics.rowCount,
            deletionsCheck.rowCount == statistics.rangeDeletionCount
        else {
            throw .damaged(file: path, offset: 0, reason: "the row count in the statistics does not match the file")
        }
    }

    /// Checks the checksum of every block. Much faster than `verify`, because no row is decompressed.
    ///
    /// - Throws: `.damaged` at the first mismatch.
    package func verifyChecksums() async throws(StorageError) {
        try await verifyFilter()
        for tree in trees { try await verifyChecksums(of: tree) }
    }

    private func verifyChecksums(of tree: BlockTree) async throws(StorageError) {
        var fetcher: BlockFetcher = BlockFetcher(self, cache: nil, isScan: false)
        var indexCursor: BlockIndexCursor = BlockIndexCursor(tree)
        let start: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
        var window: (offset: Int, bytes: [UInt8]) = (0, [])
        var isFirst: Bool = true
        while true {
            switch isFirst ? try indexCursor.seek(0, start, start, &fetcher) : try indexCursor.next(&fetcher) {
            case .end: return
            case .blocked: try await fetcher.load()
            case .moved(let location):
                isFirst = false
                try check(location)
                let (offset, count): (Int, Int) = (location.offset, location.storedByteCount)
                if offset < window.offset || offset + count > window.offset + window.bytes.count {
                    if Task.isCancelled { throw .cancelled }
                    window = (offset, try await readBytes(min(max(count, 1 << 20), byteCount - offset), at: offset))
                }
                let stored: ArraySlice<UInt8> = window.bytes.dropFirst(offset - window.offset).prefix(count)
                guard stored.withUnsafeBytes({ BlockEnvelope.isIntact($0, at: offset) }) else {
                    throw .damaged(file: path, offset: offset, reason: "the checksum of a block does not match")
                }
            }
        }
    }

    /// Verifies the Bloom filter parts that do not stay in memory.
    private func verifyFilter() async throws(StorageError) {
        guard let filterParts else { return }
        for index in 0..<filterParts.count {
            let location: BlockLocation = filterParts[index]
            try check(location)
            let bytes: [UInt8] = try await readBytes(location.storedByteCount, at: location.offset)
            guard bytes.withUnsafeBytes({ decodeFilterPart($0, at: location.offset, nil) }) != nil else {
                throw .damaged(file: path, offset: location.offset, reason: "a part of the filter is corrupt")
            }
        }
    }

    private func verify(
        _ tree: BlockTree, _ check: inout TreeCheck, _ body: (UnsafeRawBufferPointer) throws(StorageError) -> Void
    ) async throws(StorageError) {
        var fetcher = BlockFetcher(self, cache: nil, isScan: true)
        var indexCursor = BlockIndexCursor(tree)
        let start = UnsafeRawBufferPointer(start: nil, count: 0)
        var isFirst = true
        while true {
            let movement: BlockIndexCursor.Movement =
                isFirst ? try indexCursor.seek(0, start, start, &fetcher) : try indexCursor.next(&fetcher)
            switch movement {
            case .end: return
            case .blocked: try await fetcher.load()
            case .moved(let location):
                isFirst = false
                var block: Block? = try fetcher.block(location)
                while block == nil {
                    try await fetcher.load()
                    block = try fetcher.block(location)
                }
                if let block { try check.add(block, at: location.offset, body) }
            }
        }
    }

    /// Returns the number of chunks that belong to the row.
    private func verifyRow(_ body: UnsafeRawBufferPointer) throws(StorageError) -> Int {
        do throws(DecodingError) {
            if RowHead.isHead(body) { return try RowHead(body).chunkCount }
            var reader = try RowReader(unsafe RawSpan(_unsafeBytes: body))
            while try reader.next() != nil {}
            return 0
        } catch {
            throw .damaged(file: path, offset: 0, reason: "a row cannot be decoded")
        }
    }
}

/// Checks the order of a tree's blocks and counts their contents.
private struct TreeCheck {
    let table: SSTable
    var partitionCount = 0
    var rowCount = 0
    private var ordinal: UInt64 = 0
    private var key: [UInt8] = []
    /// The clustering key of the partition's previous row. Nil before its first row.
    private var clustering: [UInt8]?
    private var isExpectingMore = false

    init(table: SSTable) {
        self.table = table
    }

    mutating func add(
        _ block: Block, at offset: Int, _ body: (UnsafeRawBufferPointer) throws(StorageError) -> Void
    ) throws(StorageError) {
        for index in 0..<block.segmentCount {
            let segment: BlockSegment = block.segment(index)
            let continues: Bool = segment.flags.contains(.continuesBefore)
            let order: Int =
                partitionCount == 0 || block.ordinal(index) > ordinal
                ? 1 : (block.ordinal(index) < ordinal ? -1 : key.withUnsafeBytes { ByteOrder.compare(segment.key, $0) })
            guard continues == isExpectingMore, continues ? order == 0 && partitionCount > 0 : order > 0 else {
                throw .damaged(file: table.path, offset: offset, reason: "partitions are out of order")
            }
            if !continues {
                partitionCount += 1
                ordinal = block.ordinal(index)
                key = [UInt8](segment.key)
                clustering = nil
            }
            isExpectingMore = segment.flags.contains(.continuesAfter)
            try add(segment, at: offset, body)
        }
    }

    private mutating func add(
        _ segment: BlockSegment, at offset: Int, _ body: (UnsafeRawBufferPointer) throws(StorageError) -> Void
    ) throws(StorageError) {
        var rows = SegmentRows()
        rows.begin(segment)
        while rows.next() {
            let current = [UInt8](rows.clustering)
            if let clustering, !ByteOrder.precedes(clustering, current) {
                throw .damaged(file: table.path, offset: offset, reason: "rows are out of order")
            }
            clustering = current
            rowCount += 1
            try body(rows.body)
        }
        if !segment.staticRow.isEmpty { try body(segment.staticRow) }
    }
}
