import DataModel
import Environment
import Primitives

/// Copies an SSTable, omitting live cells up to a cutoff timestamp in given token ranges.
///
/// Tombstones and expired cells are kept, because they may shadow rows in SSTables that are not rewritten.
struct CutoffRewrite {
    let file: LiveSSTable
    /// Ascending.
    let cutoffs: [HealingProof.Cutoff]
    /// The only cells that may be omitted, by `RowUnits.identity`. Nil for all.
    let cells: Set<UInt64>?
    /// The tokens that cannot be read from a corrupt SSTable.
    let unreadable: TokenRanges?

    private static let stepsPerYield: Int = 64

    /// Writes the copy, which no manifest lists yet. Returns nil if it would be empty.
    func run(for table: TableStore, in shard: ShardStore, _ reservation: DiskReservation) async throws(StorageError)
        -> LiveSSTable?
    {
        let options = SSTableWriter.Options(
            table: table.definition, format: shard.directory.sstableFormat, stripe: shard.stripe,
            generation: shard.directory.allocateGeneration(),
            expectedPartitionCount: file.table.statistics.partitionCount, createdSeconds: shard.host.time.wallSeconds)
        let writer: SSTableWriter = try await SSTableWriter.create(
            in: shard.directory.folder, disk: shard.host.disk, options: options)
        let description: SSTableDescription?
        do throws(StorageError) {
            try await copy(to: writer, reservation, of: table, nowSeconds: shard.maintenance.compactor.expirySeconds)
            description = try await writer.finish()
        } catch {
            await writer.abort()
            await shard.directory.removeUnlisted(options.generation)
            throw error
        }
        guard let description else { return nil }
        let copy: LiveSSTable = try await shard.directory.open(
            description, tokens: file.entry.tokens, firstWriteSeconds: file.entry.firstWriteSeconds
        ).succeeding([file])
        await shard.maintenance.indexBuilder.index([copy], of: table)
        return copy
    }

    private func copy(to writer: SSTableWriter, _ reservation: DiskReservation, of table: TableStore, nowSeconds: Int64)
        async throws(StorageError)
    {
        let source: any SourceCursor = file.table.makeCursor(
            ReadCommand(partitions: .all), cache: nil, avoiding: unreadable)
        let cursor = ReadCursor(sources: [source], isReversed: false)
        var remainingCutoffs: ArraySlice<HealingProof.Cutoff> = cutoffs[...]
        var shadow: Deletion = .none
        var scratch = ByteWriter(capacity: 256)
        var units: RowUnits = RowUnits(at: nowSeconds)
        var isInPartition = false
        // Start the partition lazily, so that an empty one is not written.
        func beginPartition() {
            if isInPartition { return }
            writer.beginPartition(token: cursor.token, key: cursor.key, deletion: cursor.partitionDeletion)
            isInPartition = true
        }
        for step in 1... {
            switch try cursor.step() {
            case .partition:
                if isInPartition { writer.endPartition() }
                isInPartition = false
                remainingCutoffs = remainingCutoffs.drop { $0.tokens.upperBound < cursor.token }
                shadow = .none
                if let cutoff = remainingCutoffs.first, cutoff.tokens.contains(cursor.token) {
                    shadow = Deletion(timestamp: cutoff.timestamp, localSeconds: 0)
                }
                if !cursor.partitionDeletion.isNone || !cursor.rangeDeletions.isEmpty { beginPartition() }
                units.enterPartition(of: cursor)
                if try writeRemainder(cursor.staticRow, &units, above: shadow, at: nowSeconds, in: &scratch) {
                    beginPartition()
                    try writer.setStaticRow(scratch.unsafeBytes)
                }
                for range in cursor.rangeDeletions { writer.addRangeDeletion(range) }
            case .row:
                units.enterRow(of: cursor)
                if try writeRemainder(cursor.row, &units, above: shadow, at: nowSeconds, in: &scratch) {
                    beginPartition()
                    try writer.addRow(clustering: cursor.clustering, row: scratch.unsafeBytes)
                }
            case .blocked: try await cursor.load()
            case .end:
                if isInPartition { writer.endPartition() }
                return
            }
            if table.compaction.isBlocked { throw .cancelled }
            if writer.needsDrain {
                try await writer.drain()
                reservation.consume(writer.byteCount - reservation.writtenByteCount)
            }
            if step % CutoffRewrite.stepsPerYield == 0 { await Task.yield() }
        }
    }

    /// Writes the remainder of a row to `scratch`. Returns false if nothing remains.
    private func writeRemainder(
        _ row: UnsafeRawBufferPointer, _ units: inout RowUnits, above shadow: Deletion, at nowSeconds: Int64,
        in scratch: inout ByteWriter
    ) throws(StorageError) -> Bool {
        if row.isEmpty { return false }
        scratch.removeAll()
        do throws(DecodingError) {
            let bytes: RawSpan = unsafe RawSpan(_unsafeBytes: row)
            var source: RowReader = try RowReader(bytes)
            var marker: RowMarker? = source.marker
            if let present = marker, present.isLive(at: nowSeconds), shadow.covers(present.timestamp),
                cells?.contains(units.identity(of: nil, in: bytes)) != false
            {
                marker = nil
            }
            var kept: ByteWriter = ByteWriter(capacity: row.count)
            var output: RowWriter = RowWriter(
                marker: marker, baseTimestamp: marker?.timestamp ?? 0, deletion: source.deletion, to: &kept)
            while let cell = try source.next() {
                if cell.isLive(at: nowSeconds), shadow.covers(cell.timestamp),
                    cells?.contains(units.identity(of: cell, in: bytes)) != false
                {
                    continue
                }
                output.copy(cell, from: bytes, to: &kept)
            }
            output.finish(&kept)
            // Digests need the canonical encoding.
            return try RowMerge.apply(.none, to: kept.span, writer: &scratch)
        } catch { throw .decoding(error) }
    }
}
