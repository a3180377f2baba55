package import CommitLog
internal import DataModel
internal import Primitives

extension SSTableCursor {
    /// The state of `nextRow`.
    enum RowStage {
        /// Looks for the rows of slice `sliceIndex`, starting in the current segment.
        case slice
        /// Finds their block through the index.
        case locate
        /// Fetches the block at `location` and seeks to the start of the slice.
        case fetchSlice
        /// Moves to the partition's adjacent block.
        case advance
        /// Fetches the block at `location` and seeks to its near end.
        case fetchAdjacent
        /// Steps through the current segment.
        case step
        /// The current body is the head of a large row.
        case head
        /// Fetches the chunks of that row.
        case chunks
        /// Like `step`, after a large row.
        case assembled
        case done
    }

    func beginRows() {
        sliceIndex = command.isReversed ? slices.count - 1 : 0
        rowStage = slices.isEmpty ? .done : .slice
    }

    package func nextRow() throws(StorageError) -> SourceStep {
        while true {
            switch rowStage {
            case .done: return .end
            case .head: try beginLargeRow()
            case .chunks: return try assembleRow() ? .ready : .blocked
            case .step, .assembled:
                if command.isReversed ? stepBackwards() : stepForwards() { return .ready }
            case .slice:
                if command.isReversed ? beginSliceBackwards() : beginSliceForwards() { return .ready }
            case .locate:
                let slice: ClusteringSlice = slices[sliceIndex]
                let target: [UInt8] = command.isReversed ? slice.end : slice.start
                let movement: BlockIndexCursor.Movement =
                    try target.span.bytes.withUnsafeBytes { (target) throws(StorageError) in
                        try indexCursor.seek(ordinal, key, target, &fetcher)
                    }
                if try !apply(movement, then: .fetchSlice) { return .blocked }
            case .advance:
                let movement: BlockIndexCursor.Movement =
                    command.isReversed ? try indexCursor.previous(&fetcher) : try indexCursor.next(&fetcher)
                if try !apply(movement, then: .fetchAdjacent) { return .blocked }
            case .fetchSlice:
                guard let segment = try fetchSegment() else { return .blocked }
                if command.isReversed {
                    rows.beginBackwards(segment, before: slices[sliceIndex].end)
                    rowStage = .step
                } else if rows.seek(segment, slices[sliceIndex].start) {
                    if acceptForwards() { return .ready }
                } else {
                    rowStage = segment.flags.contains(.continuesAfter) ? .advance : .done
                }
            case .fetchAdjacent:
                guard let segment = try fetchSegment() else { return .blocked }
                if command.isReversed { rows.beginBackwards(segment) } else { rows.begin(segment) }
                rowStage = .step
            }
        }
    }

    package func addRows(to batch: RowBatch, before bound: RowBound) -> Bool {
        // A large row may have a gap, and the next one reuses its memory.
        if rowStage == .assembled { return true }
        let isUnbounded: Bool = !command.isReversed && slices[sliceIndex].isOpenEnded && bound.clustering == nil
        while let clustering = batch.copyKey(rows.clustering),
            batch.add(clustering: clustering, body: rows.body, before: bound)
        {
            if isUnbounded { rows.addFollowing(to: batch) }
            guard command.isReversed ? stepBackwards() : stepForwards() else { return false }
        }
        return true
    }

    package var maximumTimestamp: Int64 { table.statistics.maxTimestamp }

    package func skipRows(before bound: [UInt8]) {
        guard !command.isReversed, rowStage == .step || rowStage == .assembled else { return }
        while sliceIndex < slices.count, !ByteOrder.precedes(bound, slices[sliceIndex].end) { sliceIndex += 1 }
        rowStage = sliceIndex < slices.count ? .slice : .done
        if sliceIndex < slices.count, ByteOrder.precedes(slices[sliceIndex].start, bound) {
            slices[sliceIndex].start = bound
        }
    }

    package func skipRows(from bound: [UInt8]) {
        guard command.isReversed, rowStage == .step || rowStage == .assembled else { return }
        while sliceIndex >= 0, !ByteOrder.precedes(slices[sliceIndex].start, bound) { sliceIndex -= 1 }
        rowStage = sliceIndex >= 0 ? .slice : .done
        if sliceIndex >= 0, ByteOrder.precedes(bound, slices[sliceIndex].end) { slices[sliceIndex].end = bound }
    }

    /// Returns false if blocked.
    private func apply(_ movement: BlockIndexCursor.Movement, then stage: RowStage) throws(StorageError) -> Bool {
        switch movement {
        case .blocked: return false
        case .end: throw missingPartitionError()
        case .moved(let next):
            hasLeftBlock = true
            location = next
            rowStage = stage
            return true
        }
    }

    /// Returns the partition's segment in the block at `location`, or nil if blocked.
    private func fetchSegment() throws(StorageError) -> BlockSegment? {
        guard let next = try fetcher.block(location) else { return nil }
        guard let index = next.find(ordinal, key) else { throw missingPartitionError() }
        block = next
        segmentIndex = index
        hasLeftBlock = false
        return next.segment(index)
    }

    /// Returns false if the row that was reached is only a head.
    @inline(__always)
    private func acceptRow() -> Bool {
        let isHead: Bool = RowHead.isHead(rows.body)
        rowStage = isHead ? .head : .step
        return !isHead
    }

    private var segment: BlockSegment? { block?.segment(segmentIndex) }

    // MARK: Forward

    private func beginSliceForwards() -> Bool {
        guard let segment, sliceIndex < slices.count else {
            rowStage = .done
            return false
        }
        if rows.seek(segment, slices[sliceIndex].start) { return acceptForwards() }
        rowStage = segment.flags.contains(.continuesAfter) ? .locate : .done
        return false
    }

    private func stepForwards() -> Bool {
        if rows.next() { return acceptForwards() }
        rowStage = segment?.flags.contains(.continuesAfter) == true ? .advance : .done
        return false
    }

    /// Returns whether the current row is within the slice, and otherwise moves to the next slice.
    private func acceptForwards() -> Bool {
        let clustering: UnsafeRawBufferPointer = rows.clustering
        if slices[sliceIndex].end.withUnsafeBytes({ ByteOrder.compare(clustering, $0) < 0 }) {
            return acceptRow()
        }
        sliceIndex += 1
        rowStage = .slice
        return false
    }

    // MARK: Backward

    private func beginSliceBackwards() -> Bool {
        guard let segment, sliceIndex >= 0 else {
            rowStage = .done
            return false
        }
        // Rows at the end of the slice may be in later blocks, unless a row after the slice was seen in this one.
        let isFirst: Bool = sliceIndex == slices.count - 1
        if isFirst, segment.flags.contains(.continuesAfter) {
            rowStage = .locate
            return false
        }
        rows.beginBackwards(segment, before: slices[sliceIndex].end)
        if rows.previous() { return acceptBackwards() }
        rowStage = segment.flags.contains(.continuesBefore) ? .locate : .done
        return false
    }

    private func stepBackwards() -> Bool {
        if rows.previous() { return acceptBackwards() }
        rowStage = segment?.flags.contains(.continuesBefore) == true ? .advance : .done
        return false
    }

    private func acceptBackwards() -> Bool {
        let clustering: UnsafeRawBufferPointer = rows.clustering
        if slices[sliceIndex].start.withUnsafeBytes({ ByteOrder.compare(clustering, $0) >= 0 }) {
            return acceptRow()
        }
        sliceIndex -= 1
        rowStage = .slice
        return false
    }
}
