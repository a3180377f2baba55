internal import DataModel
internal import Environment
internal import Primitives

/// Cuts large values and collections from the rows of an SSTable, and writes them to its chunks tree.
final class LargeRowWriter {
    /// Smaller rows are stored whole, because a second read from the disk would cost more than it saves.
    static var rowByteCount: Int { internalLimit(32 << 10, small: 40) }
    /// Smaller columns stay in the head.
    private static var columnByteCount: Int { internalLimit(1 << 10, small: 8) }
    /// What a read of one element loads.
    private static var extentByteCount: Int { internalLimit(16 << 10, small: 24) }
    /// Bounds the size of blocks, and is large enough for good compression.
    static var chunkByteCount: Int { internalLimit(128 << 10, small: 19) }

    let tree: BlockTreeWriter
    private var head = ByteWriter.unallocated()
    private var chunk = ByteWriter.unallocated()
    /// The number of chunks that the current partition has.
    private var chunkCount: UInt64 = 0

    init(output: BlockOutput, blockByteCount: Int) {
        self.tree = BlockTreeWriter(output: output, format: .packed, blockByteCount: blockByteCount, hasRows: false)
    }

    /// Writes the chunks of a row, and returns what to store in its place. That is valid until the next call.
    func split(_ row: UnsafeRawBufferPointer, of ordinal: UInt64, _ key: [UInt8]) throws(DecodingError)
        -> UnsafeRawBufferPointer
    {
        var directory = RowHead(
            maximumTimestamp: .min, firstChunk: chunkCount, chunkByteCount: LargeRowWriter.chunkByteCount, extents: [],
            rest: UnsafeRawBufferPointer(start: nil, count: 0))
        try LargeRowWriter.findExtents(in: row, &directory)
        if directory.extents.isEmpty { return row }
        let ranges: [Range<Int>] = directory.extents.map { $0.offset..<($0.offset + $0.byteCount) }
        var cutByteCount: Int = 0
        for (index, range) in ranges.enumerated() {
            directory.extents[index].offset -= cutByteCount
            cutByteCount += range.count
            for start in stride(from: range.lowerBound, to: range.upperBound, by: directory.chunkByteCount) {
                let end: Int = min(range.upperBound, start + directory.chunkByteCount)
                addChunk(UnsafeRawBufferPointer(rebasing: row[start..<end]), ordinal, key)
            }
        }
        head.removeAll(keepingAtMost: 1 << 20)
        directory.writeDirectory(to: &head)
        var start: Int = 0
        for range in ranges + [row.count..<row.count] {
            head.write(UnsafeRawBufferPointer(rebasing: row[start..<range.lowerBound]))
            start = range.upperBound
        }
        return head.unsafeBytes
    }

    func endPartition() {
        if chunkCount > 0 { tree.endPartition() }
        chunkCount = 0
    }

    private func addChunk(_ bytes: UnsafeRawBufferPointer, _ ordinal: UInt64, _ key: [UInt8]) {
        chunk.removeAll()
        chunk.write(RowHead.chunkMark)
        chunk.write(bytes)
        tree.prepareForRow(byteCount: chunk.count)
        RowHead.key(ofChunk: chunkCount).withUnsafeBytes {
            if chunkCount == 0 {
                tree.beginPartition(ordinal, key, firstRow: $0, chunk.unsafeBytes)
            } else {
                tree.addRow($0, chunk.unsafeBytes)
            }
        }
        chunkCount += 1
    }

    /// Adds the extents of a row, with their offsets in the whole row.
    private static func findExtents(in row: UnsafeRawBufferPointer, _ head: inout RowHead) throws(DecodingError) {
        var reader = try RowReader(row.bytes)
        var collection = CollectionExtents()
        var start: Int = reader.offset
        while let cell = try reader.next() {
            let end: Int = reader.offset
            defer { start = end }
            head.maximumTimestamp = max(head.maximumTimestamp, cell.timestamp)
            if cell.column != collection.extents.last?.column || !cell.flags.contains(.path) {
                head.extents += collection.finish()
            }
            // Readers need these cells without selecting them.
            if cell.column == HiddenColumn.writtenValues || cell.flags.contains(.counter) { continue }
            if cell.flags.contains(.path) {
                let path = row[cell.pathOffset..<(cell.pathOffset + cell.pathByteCount)]
                collection.add(start..<end, of: cell.column, UnsafeRawBufferPointer(rebasing: path))
            } else if cell.valueByteCount >= columnByteCount {
                let length: Int = start + 3 + (cell.flags.contains(.ownTimestamp) ? 8 : 0) + (cell.isExpiring ? 12 : 0)
                head.extents.append(
                    RowHead.Extent(offset: length, column: cell.column, byteCount: end - length, firstPath: nil))
            }
        }
        head.extents += collection.finish()
    }

    /// Divides the elements of one collection.
    private struct CollectionExtents {
        private(set) var extents: [RowHead.Extent] = []
        private var lastPath = UnsafeRawBufferPointer(start: nil, count: 0)

        mutating func add(_ cell: Range<Int>, of column: UInt16, _ path: UnsafeRawBufferPointer) {
            defer { lastPath = path }
            if let last = extents.last, last.byteCount + cell.count <= extentByteCount {
                extents[extents.count - 1].byteCount += cell.count
                return
            }
            let count: Int = extents.isEmpty ? 0 : zip(path, lastPath).prefix { $0 == $1 }.count + 1
            let firstPath = UnsafeRawBufferPointer(rebasing: path.prefix(count))
            extents.append(
                RowHead.Extent(offset: cell.lowerBound, column: column, byteCount: cell.count, firstPath: firstPath))
        }

        /// Returns the extents, or none if the collection is small, and starts the next collection.
        mutating func finish() -> [RowHead.Extent] {
            defer { extents = [] }
            return extents.reduce(0) { $0 + $1.byteCount } >= columnByteCount ? extents : []
        }
    }
}
