import DataModel
import Environment
import Primitives

/// Keeps the tombstones of SSTables in memory while `garbagecollect` applies them to one time window after another.
///
/// Without it, each window would read all later ones again. Confined to the shard's event loop.
final class TombstoneCache {
    /// Where a merge finds the tombstones of some SSTables.
    struct Sources {
        /// One for each SSTable, because a compaction must not be shadowed by its own tombstones.
        var copies: [Memtable] = []
        var files: [SSTable] = []
    }

    /// By generation. The value is nil if the tombstones did not fit.
    private var copies: [UInt64: Memtable?] = [:]
    private var remainingByteCount: Int
    private var mutation: ByteWriter = ByteWriter()

    init(byteLimit: Int) {
        self.remainingByteCount = byteLimit
    }

    func sources(for files: [LiveSSTable], of table: TableStore, in running: ActiveCompaction)
        async throws(StorageError)
        -> Sources
    {
        var sources = Sources()
        for file in files {
            if copies.index(forKey: file.generation) == nil {
                let copy: Memtable? = try await copyTombstones(of: file.table, table, running)
                remainingByteCount -= copy?.byteCount ?? 0
                copies.updateValue(copy, forKey: file.generation)
            }
            if case let copy?? = copies[file.generation] {
                sources.copies.append(copy)
            } else {
                sources.files.append(file.table)
            }
        }
        return sources
    }

    private func copyTombstones(of file: SSTable, _ table: TableStore, _ running: ActiveCompaction)
        async throws(StorageError) -> Memtable?
    {
        let copy = Memtable(table: table.id)
        let cursor: any SourceCursor = file.makeTombstoneCursor(ReadCommand(partitions: .all))
        var timeSlice = CompactionTimeSlice(time: table.shard.host.time, throttle: table.shard.throttle)
        var (isInPartition, stepCount, readByteCount): (Bool, Int, Int) = (false, 0, 0)
        while copy.byteCount <= remainingByteCount {
            switch (try isInPartition ? cursor.nextRow() : cursor.nextPartition(), isInPartition) {
            case (.blocked, _): try await cursor.load()
            case (.end, false):
                copy.freeze()
                return copy
            case (.end, true): isInPartition = false
            case (.ready, false):
                isInPartition = true
                try addHead(of: cursor, to: copy)
            case (.ready, true):
                readByteCount += cursor.row.count
                try addRowTombstone(of: cursor, to: copy)
            }
            stepCount += 1
            guard stepCount.isMultiple(of: CompactionTimeSlice.rowCount) else { continue }
            try await timeSlice.end(writtenByteCount: readByteCount)
            if running.isCancelled { throw .cancelled }
        }
        return nil
    }

    private func beginMutation(at cursor: any SourceCursor, for copy: Memtable) -> MutationWriter {
        mutation.removeAll(keepingAtMost: 64 << 10)
        return MutationWriter(
            table: copy.table, token: cursor.token, key: unsafe RawSpan(_unsafeBytes: cursor.key), to: &mutation)
    }

    private func addHead(of cursor: any SourceCursor, to copy: Memtable) throws(StorageError) {
        let ranges: [RangeDeletion] = cursor.rangeDeletions
        if cursor.partitionDeletion.isNone, ranges.isEmpty { return }
        var writer: MutationWriter = beginMutation(at: cursor, for: copy)
        if !cursor.partitionDeletion.isNone { writer.partitionDeletion(cursor.partitionDeletion, to: &mutation) }
        writer.beginRows(&mutation)
        writer.beginRanges(&mutation)
        for range in ranges {
            writer.range(start: range.start.span.bytes, end: range.end.span.bytes, range.deletion, to: &mutation)
        }
        writer.finish(&mutation)
        try copy.apply(unsafe RawSpan(_unsafeBytes: mutation.unsafeBytes))
    }

    private func addRowTombstone(of cursor: any SourceCursor, to copy: Memtable) throws(StorageError) {
        let deletion: Deletion = try cursor.rowDeletion()
        if deletion.isNone { return }
        var writer: MutationWriter = beginMutation(at: cursor, for: copy)
        writer.beginRows(&mutation)
        let start: Int = writer.beginRow(clustering: unsafe RawSpan(_unsafeBytes: cursor.clustering), to: &mutation)
        let row = RowWriter(marker: nil, baseTimestamp: deletion.timestamp, deletion: deletion, to: &mutation)
        row.finish(&mutation)
        writer.endBody(start, &mutation)
        writer.beginRanges(&mutation)
        writer.finish(&mutation)
        try copy.apply(unsafe RawSpan(_unsafeBytes: mutation.unsafeBytes))
    }
}

extension SSTable {
    /// Returns a cursor that leaves out large values.
    func makeTombstoneCursor(_ command: ReadCommand) -> any SourceCursor {
        makeCursor(command, selecting: CellSelection(wholeColumns: []), cache: nil)
    }
}

extension SourceCursor {
    /// The tombstone of the current row, if any.
    func rowDeletion() throws(StorageError) -> Deletion {
        do throws(DecodingError) {
            let reader = try RowReader(unsafe RawSpan(_unsafeBytes: row))
            return reader.deletion
        } catch { throw .decoding(error) }
    }
}
