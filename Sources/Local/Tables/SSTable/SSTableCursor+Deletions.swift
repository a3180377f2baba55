import CommitLog
internal import DataModel
internal import Primitives

extension SSTableCursor {
    /// The progress of collecting the partition's tombstones.
    enum DeletionsStage {
        case seek
        case fetch(isFirst: Bool)
        case advance
        case done
    }

    /// Collects the partition tombstone and the range tombstones that intersect the slices. Returns false if blocked.
    func fetchDeletions() throws(StorageError) -> Bool {
        guard let tree = table.deletions else { throw missingDeletionsError() }
        while true {
            var deletionsCursor: BlockIndexCursor = deletionsIndexCursor ?? BlockIndexCursor(tree)
            let movement: BlockIndexCursor.Movement
            switch deletionsStage {
            case .done: return true
            case .fetch(let isFirst):
                guard let block = try fetcher.block(deletionsLocation) else { return false }
                try collectRangeDeletions(block, isFirst: isFirst)
                continue
            case .seek:
                let start: [UInt8] = slices.first?.start ?? []
                movement = try start.span.bytes.withUnsafeBytes { (start) throws(StorageError) in
                    try deletionsCursor.seek(ordinal, key, start, &fetcher)
                }
            case .advance: movement = try deletionsCursor.next(&fetcher)
            }
            switch movement {
            case .blocked: return false
            case .end: throw missingDeletionsError()
            case .moved(let location):
                if case .seek = deletionsStage {
                    deletionsStage = .fetch(isFirst: true)
                } else {
                    deletionsStage = .fetch(isFirst: false)
                }
                deletionsLocation = location
                deletionsIndexCursor = deletionsCursor
            }
        }
    }

    /// Collects the range tombstones of one block.
    private func collectRangeDeletions(_ block: Block, isFirst: Bool) throws(StorageError) {
        guard let index = block.find(ordinal, key) else { throw missingDeletionsError() }
        let segment: BlockSegment = block.segment(index)
        partitionDeletion = segment.deletion
        deletionsStage = .done
        guard let start = slices.first?.start, let end = slices.last?.end else { return }
        var ranges = SegmentRows()
        var isOnRow: Bool = isFirst && ranges.seek(segment, floorOf: start)
        if !isOnRow {
            ranges.begin(segment)
            isOnRow = ranges.next()
        }
        while isOnRow {
            let range: StoredRange = try StoredRange(ranges.body, table)
            let rangeStart: UnsafeRawBufferPointer = ranges.clustering
            if end.withUnsafeBytes({ ByteOrder.compare(rangeStart, $0) >= 0 }) { return }
            if intersectsSlice(rangeStart, range.end) {
                rangeDeletions.append(
                    RangeDeletion(start: [UInt8](rangeStart), end: [UInt8](range.end), deletion: range.deletion))
            }
            isOnRow = ranges.next()
        }
        if segment.flags.contains(.continuesAfter) { deletionsStage = .advance }
    }

    private func intersectsSlice(_ start: UnsafeRawBufferPointer, _ end: UnsafeRawBufferPointer) -> Bool {
        guard let slice = slices.firstEnding(after: start) else { return false }
        return slice.start.withUnsafeBytes { ByteOrder.compare(end, $0) > 0 }
    }

    private func missingDeletionsError() -> StorageError {
        .damaged(file: table.path, offset: deletionsLocation.offset, reason: "the deletions of a partition are missing")
    }
}
