package import DataModel
package import Primitives

/// Part of a partition, encoded as a mutation that can be sent to its replicas.
package struct PartitionPiece: Sendable {
    package var bytes: [UInt8]
    package var counts: PieceCounts
}

package struct PieceCounts: Sendable, Equatable {
    package var partitions = 0
    package var rows = 0
    package var staticRows: Int = 0
    /// The number of partition, range, row, column and cell tombstones.
    package var tombstones = 0

    package init() {}

    package mutating func add(_ other: PieceCounts) {
        partitions += other.partitions
        rows += other.rows
        staticRows += other.staticRows
        tombstones += other.tombstones
    }
}

/// Splits the partitions of an SSTable into mutations, each of which exceeds a size limit by at most about one row.
///
///     begin ─▶ staticRow? ─▶ row* and range* ─▶ end        after each call, `finishPieceIfFull` may return a piece
package struct PieceWriter: ~Copyable {
    private let table: UUID
    private let byteLimit: Int
    /// Earlier deletion and expiration times are raised to this second, so that the GC grace period starts no earlier.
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
    ///   - byteLimit: a mutation ends with the row that reaches this size.
    ///   - importedSeconds: the time of the import. The GC grace period of tombstones and expired data restarts then.
    ///     Otherwise the next compaction could purge them before another SSTable brings the data that they shadow.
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
        let renewed: Deletion = restartingGrace(deletion)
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

    /// Adds the static row, which must precede all other rows.
    package mutating func staticRow(_ body: RawSpan) throws(DecodingError) {
        guard !hasRows else { throw .invalid(offset: 0, what: "a static row after another row") }
        counts.staticRows += 1
        let needsNewGrace: Bool = try count(body)
        guard let start = mutation?.beginStaticRow(&writer) else { return }
        if needsNewGrace { try writeRestartingGrace(body) } else { writer.write(body) }
        mutation?.endBody(start, &writer)
    }

    package mutating func row(clustering: RawSpan, _ body: RawSpan) throws(DecodingError) {
        if !hasRows { mutation?.beginRows(&writer) }
        hasRows = true
        counts.rows += 1
        let needsNewGrace: Bool = try count(body)
        guard let start = mutation?.beginRow(clustering: clustering, to: &writer) else { return }
        if needsNewGrace { try writeRestartingGrace(body) } else { writer.write(body) }
        mutation?.endBody(start, &writer)
    }

    package mutating func range(_ range: RangeDeletion) {
        ranges.append(RangeDeletion(start: range.start, end: range.end, deletion: restartingGrace(range.deletion)))
        rangeByteCount += 64 + range.start.count + range.end.count
        counts.tombstones += 1
        hasContents = true
    }

    /// - Returns: whether any part of the row was deleted or expired before `graceStart`.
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

    private func restartingGrace(_ deletion: Deletion) -> Deletion {
        Deletion(timestamp: deletion.timestamp, localSeconds: max(deletion.localSeconds, graceStart))
    }

    private mutating func writeRestartingGrace(_ body: RawSpan) throws(DecodingError) {
        var reader = try RowReader(body)
        var marker: RowMarker? = reader.marker
        if let seconds = marker?.expiresSeconds { marker?.expiresSeconds = max(seconds, graceStart) }
        var row = RowWriter(
            marker: marker, baseTimestamp: reader.baseTimestamp, deletion: restartingGrace(reader.deletion), to: &writer
        )
        while var cell = try reader.next() {
            cell.seconds = max(cell.seconds, graceStart)
            row.copy(cell, from: body, to: &writer)
        }
        row.finish(&writer)
    }

    /// Returns a piece if the size limit is reached. The partition then continues in a new piece.
    package mutating func finishPieceIfFull() -> PartitionPiece? {
        guard writer.count + rangeByteCount >= byteLimit else { return nil }
        let piece: PartitionPiece? = end()
        beginPiece()
        return piece
    }

    /// Returns the last piece of the partition, or nil if it is empty.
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
