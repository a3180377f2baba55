internal import DataModel
internal import Primitives

/// What the rows tree stores for a large row: the row without its large values and collections, and where those belong
/// (docs/formats/sstable.md, Large rows).
///
///     head   := FE · newest timestamp i64 · vint first chunk · vint chunk size · vint extent count · extent* · rest
///     extent := vint offset in the rest · column u16 · vint byte count · (vint 0 | vint length + 1 · first path)
///
/// It points into the bytes from which it was made.
struct RowHead {
    /// Consecutive bytes that were cut from the row: one value with its length, or whole elements of one collection.
    struct Extent {
        var offset: Int
        let column: UInt16
        var byteCount: Int
        /// Sorts after all earlier elements of the column, and not after any of these. Nil for a value.
        let firstPath: UnsafeRawBufferPointer?
    }

    /// The first byte of a head. No row has such flags, and they keep a head out of a `RowBatch`.
    @inline(__always) static var mark: UInt8 { 0xFE }
    /// The first byte of a chunk, with which no row, range tombstone or index entry starts.
    static var chunkMark: UInt8 { 0xFF }

    /// The newest timestamp among the row's cells.
    var maximumTimestamp: Int64
    /// The chunks of a partition are numbered consecutively. Each extent starts a new one.
    var firstChunk: UInt64
    var chunkByteCount: Int
    var extents: [Extent]
    var rest: UnsafeRawBufferPointer

    @inline(__always)
    static func isHead(_ body: UnsafeRawBufferPointer) -> Bool { body.first == mark }

    func chunkCount(of extent: Extent) -> Int { (extent.byteCount + chunkByteCount - 1) / chunkByteCount }
    var chunkCount: Int { extents.reduce(0) { $0 + chunkCount(of: $1) } }

    /// Writes everything before the rest.
    func writeDirectory(to writer: inout ByteWriter) {
        writer.write(RowHead.mark)
        writer.write(maximumTimestamp)
        writer.writeUnsignedVint(firstChunk)
        writer.writeLength(chunkByteCount)
        writer.writeLength(extents.count)
        for extent in extents {
            writer.writeLength(extent.offset)
            writer.write(extent.column)
            writer.writeLength(extent.byteCount)
            writer.writeLength(extent.firstPath.map { $0.count + 1 } ?? 0)
            if let path = extent.firstPath { writer.write(path) }
        }
    }
}

extension RowHead {
    init(_ body: UnsafeRawBufferPointer) throws(DecodingError) {
        let limit: Int = SSTableWriter.rowByteCountLimit
        var reader = ByteReader(body.bytes)
        try reader.skip(1)
        self.maximumTimestamp = try reader.readInt64()
        self.firstChunk = try reader.readUnsignedVint()
        self.chunkByteCount = Int(clamping: try reader.readUnsignedVint())
        self.extents = []
        var totalByteCount: Int = 0
        for _ in 0..<(try reader.readLength()) {
            let offset = Int(clamping: try reader.readUnsignedVint())
            let column: UInt16 = try reader.readUInt16()
            let byteCount = Int(clamping: try reader.readUnsignedVint())
            let pathByteCount: Int = Int(clamping: try reader.readUnsignedVint()) - 1
            let start: Int = reader.offset
            try reader.skip(max(0, pathByteCount))
            guard offset >= extents.last?.offset ?? 0, byteCount > 0, byteCount <= limit - totalByteCount else {
                throw .invalid(offset: start, what: "an impossible extent of a row")
            }
            totalByteCount += byteCount
            let path = UnsafeRawBufferPointer(rebasing: body[start..<reader.offset])
            extents.append(
                Extent(offset: offset, column: column, byteCount: byteCount, firstPath: pathByteCount < 0 ? nil : path))
        }
        self.rest = UnsafeRawBufferPointer(rebasing: body[reader.offset...])
        guard (1...limit).contains(chunkByteCount), let last = extents.last, last.offset <= rest.count else {
            throw .invalid(offset: reader.offset, what: "an impossible head of a row")
        }
    }

    /// Returns the clustering key of a chunk in the chunks tree.
    static func key(ofChunk number: UInt64) -> [UInt8] { withUnsafeBytes(of: number.bigEndian) { [UInt8]($0) } }
}

extension BlockSegment {
    /// The number of chunks that its heads list. An invalid head lists more than can ever be found.
    var chunkCount: Int {
        func count(of body: UnsafeRawBufferPointer) -> Int {
            RowHead.isHead(body) ? (try? RowHead(body).chunkCount) ?? 1 << 30 : 0
        }
        var rows = SegmentRows()
        rows.begin(self)
        var sum: Int = count(of: staticRow)
        while rows.next() { sum += count(of: rows.body) }
        return sum
    }
}
