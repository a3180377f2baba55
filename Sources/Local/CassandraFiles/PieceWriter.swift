package import DataModel
package import Primitives

/// A piece of a partition as a mutation, which its replicas can take.
package struct PartitionPiece: Sendable {
    package var bytes: [UInt8]
    /// What is in it.
    package var counts: PieceCounts
}

package struct PieceCounts: Sendable, Equatable {
    package var partitions = 0
    package var rows = 0
    package var staticRows: Int = 0
    /// Deletions of partitions, ranges, rows, columns and cells.
    package var tombstones = 0

    package init() {}

    package mutating func add(_ other: PieceCounts) {
        partitions += other.partitions
        rows += other.rows
        staticRows += other.staticRows
        tombstones += other.tombstones
    }
}

/// Cuts the partitions of a file into mutations, none of them much larger than a row and a limit.
///
///     begin ─▶ staticRow? ─▶ row* and range* ─▶ end        after each of them `full` may have a piece
package struct PieceWriter: ~Copyable {
    private let table: UUID
    private let byteLimit: Int
    /// The grace of whatever is dead begins no earlier than at this second.
    private let graceStart: Int64
    private var writer = ByteWriter()
    private var mutation: MutationWriter?
    private var key: [UInt8] = []
    private var hasRows = false
    private var hasContents = false
    private var counts = PieceCounts()
    private var ranges: [RangeDeletion] = []
    private var rangeByteCount = 0

    /// - Parameters:
    ///   - byteLimit: mutations end with the row that reaches it.
    ///   - importedSeconds: when the pieces are written to a cluster. The grace of tombstones, and of what has expired,
    ///     begins then: those past it would go at the next compaction, before another file brings what they hide.
    package init(table: UUID, byteLimit: Int = 128 << 10, importedSeconds: Int64? = nil) {
        self.table = table
        self.byteLimit = byteLimit
        self.graceStart = importedSeconds ?? .min
    }

    package mutating func begin(key: [UInt8], _ deletion: Deletion) {
        self.key = key
        beginPiece()
        counts.partitions = 1
        guard !deletion.isNone else { return }
        let renewed: Deletion = renewed(deletion)
        mutation?.partitionDeletion(renewed, to: &writer)
        counts.tombstones += 1
        hasContents = true
    }

    private mutating func beginPiece() {
        let key: [UInt8] = key
        writer.removeAll(keepingAtMost: 1 << 20)
        mutation = MutationWriter(table: table, token: Token(ofKey: key.span.bytes), key: key.span.bytes, to: &writer)
        (hasRows, hasContents, counts) = (false, false, PieceCounts())
        ranges.removeAll()
        rangeByteCount = 0
    }

    /// Adds the static row, which comes before all others.
    package mutating func staticRow(_ body: RawSpan) throws(DecodingError) {
        guard !hasRows else { throw .invalid(offset: 0, what: "a static row after another row") }
        counts.staticRows += 1
        let isOld: Bool = try count(body)
        guard let start = mutation?.beginStaticRow(&writer) else { return }
        if isOld { try writeRenewed(body) } else { writer.write(body) }
        mutation?.endBody(start, &writer)
    }

    package mutating func row(clustering: RawSpan, _ body: RawSpan) throws(DecodingError) {
        if !hasRows { mutation?.beginRows(&writer) }
        hasRows = true
        counts.rows += 1
        let isOld: Bool = try count(body)
        guard let start = mutation?.beginRow(clustering: clustering, to: &writer) else { return }
        if isOld { try writeRenewed(body) } else { writer.write(body) }
        mutation?.endBody(start, &writer)
    }

    package mutating func range(_ range: RangeDeletion) {
        ranges.append(RangeDeletion(start: range.start, end: range.end, deletion: renewed(range.deletion)))
        rangeByteCount += 64 + range.start.count + range.end.count
        counts.tombstones += 1
        hasContents = true
    }

    /// - Returns: whether anything of the row has been dead for longer than the grace is to last.
    private mutating func count(_ body: RawSpan) throws(DecodingError) -> Bool {
        hasContents = true
        var row = try RowReader(body)
        if !row.deletion.isNone { counts.tombstones += 1 }
        var earliest: Int64 = min(row.deletion.localSeconds, row.marker?.expiresSeconds ?? .max)
        while let cell = try row.next() {
            counts.tombstones += cell.isTombstone ? 1 : 0
            earliest = min(earliest, cell.seconds)
        }
        return earliest < graceStart
    }

    private func renewed(_ deletion: Deletion) -> Deletion {
        Deletion(timestamp: deletion.timestamp, localSeconds: max(deletion.localSeconds, graceStart))
    }

    private mutating func writeRenewed(_ body: RawSpan) throws(DecodingError) {
        var reader = try RowReader(body)
        var marker: RowMarker? = reader.marker
        if let seconds = marker?.expiresSeconds { marker?.expiresSeconds = max(seconds, graceStart) }
        var row = RowWriter(
            marker: marker, baseTimestamp: reader.baseTimestamp, deletion: renewed(reader.deletion), to: &writer)
        while var cell = try reader.next() {
            cell.seconds = max(cell.seconds, graceStart)
            row.copy(cell, from: body, to: &writer)
        }
        row.finish(&writer)
    }

    /// What there is, once it has reached the limit; the partition then goes on in another piece.
    package mutating func full() -> PartitionPiece? {
        guard writer.count + rangeByteCount >= byteLimit else { return nil }
        let piece: PartitionPiece? = end()
        beginPiece()
        return piece
    }

    /// The last piece of the partition; nil when there is nothing in it.
    package mutating func end() -> PartitionPiece? {
        if !hasRows { mutation?.beginRows(&writer) }
        mutation?.beginRanges(&writer)
        for range in ranges {
            mutation?.range(start: range.start.span.bytes, end: range.end.span.bytes, range.deletion, to: &writer)
        }
        mutation?.finish(&writer)
        mutation = nil
        return hasContents ? PartitionPiece(bytes: writer.array(), counts: counts) : nil
    }
}
