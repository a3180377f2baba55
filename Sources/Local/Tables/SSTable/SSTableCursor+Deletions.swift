package import CommitLog
internal import DataModel
internal import Primitives

extension SSTableCursor {
    /// Fetches the partition tombstone and the first range tombstones. Returns false if blocked.
    func fetchDeletions() throws(StorageError) -> Bool {
        guard try nextRanges() else { return false }
        partitionDeletion = deletions?.partitionDeletion ?? .none
        return true
    }

    package var hasMoreRanges: Bool { deletions?.isDone == false }

    package func nextRanges() throws(StorageError) -> Bool {
        guard let batch = try deletions?.nextBatch(ordinal, key, &fetcher) else { return false }
        rangeDeletions = batch
        return true
    }
}

/// Reads the tombstones of one partition at a time from the deletions tree of an SSTable.
final class DeletionsCursor {
    private enum Stage {
        case seek
        case fetch(isFirst: Bool)
        /// Steps through the current segment.
        case step
        case advance
        case done
    }

    private let table: SSTable
    private let isLazy: Bool
    /// A cursor that is not lazy reads forward, because its only batch is ascending.
    private let isReversed: Bool
    private var stage: Stage = .done
    private var slices: [ClusteringSlice] = []
    private var index: BlockIndexCursor?
    private var location: BlockLocation = BlockLocation(offset: 0, storedByteCount: 0)
    /// The block that `rows` points into.
    private var block: Block?
    private var rows: SegmentRows = SegmentRows()
    /// Whether `rows` is on a range that has not been examined.
    private var isOnRange: Bool = false
    private var continues: Bool = false
    private var batch: [RangeDeletion] = []
    private var batchLimit: Int = .max
    private(set) var partitionDeletion: Deletion = .none

    init(_ table: SSTable, _ command: ReadCommand) {
        self.table = table
        self.isLazy = command.readsRangesLazily
        self.isReversed = command.readsRangesLazily && command.isReversed
    }

    var isDone: Bool { if case .done = stage { true } else { false } }

    /// Starts a partition that has tombstones.
    func begin(_ slices: [ClusteringSlice]) {
        (self.slices, stage, batch, batchLimit) = (slices, .seek, [], isLazy ? 1 : .max)
    }

    func end() { stage = .done }

    /// Returns the next range tombstones that intersect the slices, ascending, or nil if blocked.
    func nextBatch(_ ordinal: UInt64, _ key: UnsafeRawBufferPointer, _ fetcher: inout BlockFetcher)
        throws(StorageError) -> [RangeDeletion]?
    {
        while !isDone, batch.count < batchLimit {
            switch stage {
            case .done: break
            case .step: try step()
            case .seek, .advance: guard try move(ordinal, key, &fetcher) else { return nil }
            case .fetch(let isFirst):
                guard let next = try fetcher.block(location) else { return nil }
                guard let found = next.find(ordinal, key) else { throw missingDeletionsError() }
                block = next
                enter(next.segment(found), isFirst: isFirst)
            }
        }
        if isLazy { batchLimit *= 2 }
        if isReversed { batch.reverse() }
        return exchange(&batch, with: [])
    }

    /// Finds the first or the adjacent block. Returns false if blocked.
    private func move(_ ordinal: UInt64, _ key: UnsafeRawBufferPointer, _ fetcher: inout BlockFetcher)
        throws(StorageError) -> Bool
    {
        guard let tree = table.deletions else { throw missingDeletionsError() }
        var cursor: BlockIndexCursor = index ?? BlockIndexCursor(tree)
        let (movement, isFirst): (BlockIndexCursor.Movement, Bool)
        if case .seek = stage {
            let target: [UInt8] = (isReversed ? slices.last?.end : slices.first?.start) ?? []
            movement = try target.span.bytes.withUnsafeBytes { (target) throws(StorageError) in
                try cursor.seek(ordinal, key, target, &fetcher)
            }
            isFirst = true
        } else {
            movement = isReversed ? try cursor.previous(&fetcher) : try cursor.next(&fetcher)
            isFirst = false
        }
        switch movement {
        case .blocked: return false
        case .end: throw missingDeletionsError()
        case .moved(let found):
            (stage, location, index) = (.fetch(isFirst: isFirst), found, cursor)
            return true
        }
    }

    private func enter(_ segment: BlockSegment, isFirst: Bool) {
        partitionDeletion = segment.deletion
        guard let start = slices.first?.start, let end = slices.last?.end else { return self.end() }
        continues = segment.flags.contains(isReversed ? .continuesBefore : .continuesAfter)
        (stage, isOnRange) = (.step, false)
        switch (isReversed, isFirst) {
        case (true, true): rows.beginBackwards(segment, before: end)
        case (true, false): rows.beginBackwards(segment)
        case (false, true): isOnRange = rows.seek(segment, floorOf: start)
        case (false, false): rows.begin(segment)
        }
    }

    private func step() throws(StorageError) {
        if !exchange(&isOnRange, with: false), !(isReversed ? rows.previous() : rows.next()) {
            stage = continues ? .advance : .done
            return
        }
        let (start, range): (UnsafeRawBufferPointer, StoredRange) = (rows.clustering, try StoredRange(rows.body, table))
        let slice: ClusteringSlice? = slices.firstEnding(after: start)
        if slice?.start.withUnsafeBytes({ ByteOrder.compare(range.end, $0) > 0 }) == true {
            batch.append(RangeDeletion(start: [UInt8](start), end: [UInt8](range.end), deletion: range.deletion))
        } else if isReversed ? slices[0].start.withUnsafeBytes({ ByteOrder.compare(range.end, $0) <= 0 }) : slice == nil
        {
            stage = .done
        }
    }

    private func missingDeletionsError() -> StorageError {
        .damaged(file: table.path, offset: location.offset, reason: "the deletions of a partition are missing")
    }
}
