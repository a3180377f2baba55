import DataModel
package import Primitives
import Storage

/// Splits a mutation that is too large for the commit log or for a message into smaller ones with the same effect.
///
/// Repairs and imports need it: many writes can add up to a partition or a row that no single write could have created.
/// Partition and range deletions come first, so that nothing they cover is visible in between. A row is split into
/// cells only if it alone exceeds the limit. A cell is never split, so a piece with one cell can exceed the limit.
package struct MutationSplitter {
    /// The fixed bytes of a mutation (table, token, key length, flags, two counts), a row (lengths) and a range
    /// tombstone (lengths, deletion).
    private static let overhead: (mutation: Int, row: Int, range: Int) = (35, 8, 24)

    private let table: UUID
    private let token: Token
    private let key: [UInt8]
    /// The bytes available for the contents of a piece.
    private let capacity: Int
    private var piece: MutationContent = MutationContent()
    /// The encoded size of the current piece, excluding the mutation header.
    private var pieceByteCount: Int = 0
    private var pieces: [[UInt8]] = []

    /// Returns the mutation itself if it has at most `byteLimit` bytes, otherwise its pieces in the order to apply them.
    package static func split(_ mutation: [UInt8], byteLimit: Int) throws(DecodingError) -> [[UInt8]] {
        if mutation.count <= byteLimit { return [mutation] }
        var reader = try MutationReader(mutation.span.bytes)
        let key = [UInt8](copying: reader.key)
        var splitter = MutationSplitter(
            table: reader.table, token: reader.token, key: key, capacity: byteLimit - overhead.mutation - key.count)
        let staticRow = [UInt8](copying: reader.staticRow)
        if !reader.partitionDeletion.isNone {
            splitter.piece = MutationContent(deletion: reader.partitionDeletion)
            splitter.pieceByteCount = 16
        }
        var rows: [(clustering: [UInt8], body: [UInt8])] = []
        while let row = try reader.nextRow() {
            rows.append(([UInt8](copying: row.clustering), [UInt8](copying: row.body)))
        }
        while let range = try reader.nextRange() {
            splitter.reserve(overhead.range + range.start.byteCount + range.end.byteCount)
            splitter.piece.ranges.append(
                RangeDeletion(
                    start: [UInt8](copying: range.start), end: [UInt8](copying: range.end), deletion: range.deletion))
        }
        if !staticRow.isEmpty { try splitter.add(staticRow, at: nil) }
        for row in rows { try splitter.add(row.body, at: row.clustering) }
        splitter.endPiece()
        return splitter.pieces
    }

    /// - Parameter clustering: nil for the static row.
    private mutating func add(_ row: [UInt8], at clustering: [UInt8]?) throws(DecodingError) {
        let head: Int = MutationSplitter.overhead.row + (clustering?.count ?? 0)
        let bodies: [[UInt8]] = try MutationSplitter.split(row: row, byteLimit: capacity - head)
        for (index, body) in bodies.enumerated() {
            if index > 0 { endPiece() }
            reserve(head + body.count)
            if let clustering { piece.rows.append((clustering, body)) } else { piece.staticRow = body }
        }
    }

    /// Splits a row into rows with some of its cells each. The first has its marker and its deletion.
    private static func split(row: [UInt8], byteLimit: Int) throws(DecodingError) -> [[UInt8]] {
        if row.count <= byteLimit { return [row] }
        let source: RawSpan = row.span.bytes
        var reader = try RowReader(source)
        var bodies: [[UInt8]] = []
        var output = ByteWriter()
        var writer = RowWriter(
            marker: reader.marker, baseTimestamp: reader.baseTimestamp, deletion: reader.deletion, to: &output)
        var isEmpty: Bool = reader.marker == nil && reader.deletion.isNone
        var offset: Int = reader.offset
        while let cell = try reader.next() {
            // The cell may need eight more bytes for its timestamp in a row with a different base timestamp.
            if isEmpty || output.count + reader.offset - offset + 8 > byteLimit {
                writer.finish(&output)
                if !isEmpty { bodies.append(output.array()) }
                output.removeAll()
                writer = RowWriter(marker: nil, baseTimestamp: cell.timestamp, deletion: .none, to: &output)
            }
            writer.copy(cell, from: source, to: &output)
            (isEmpty, offset) = (false, reader.offset)
        }
        writer.finish(&output)
        return bodies + [output.array()]
    }

    /// Reserves space in the current piece, or starts a new piece if it is full.
    private mutating func reserve(_ byteCount: Int) {
        if pieceByteCount + byteCount > capacity { endPiece() }
        pieceByteCount += byteCount
    }

    private mutating func endPiece() {
        guard pieceByteCount > 0 else { return }
        let byteCount: Int = MutationSplitter.overhead.mutation + key.count + pieceByteCount
        pieces.append(piece.encoded(table: table, token: token, key: key, capacity: byteCount))
        (piece, pieceByteCount) = (MutationContent(), 0)
    }
}

extension NodeReplica {
    /// The size of the largest mutation that this node's commit log accepts.
    package var mutationLimit: Int { shards[0].store.log.mutationLimit }
}
