public import CommitLog
import DataModel
import Environment

/// Returns many rows per call when they need no merging or filtering.
extension ReadCursor {
    /// The approximate number of steps that a batch of reads may run before yielding the event loop.
    @inlinable
    package static var stepsPerYield: Int { 4_096 }

    /// Advances over as many rows as the batch can accept. If the batch stays empty, call `step`.
    ///
    /// - Parameters:
    ///   - limit: the maximum number of rows.
    ///   - now: seconds since 1970. Rows that have expired by then are left to `step`.
    public func fill(_ batch: RowBatch, limit: Int, now: Int64) throws(StorageError) {
        batch.begin(limit: limit, now: now)
        guard stagedSources == nil, !waitsForTombstoneScan else { return }
        if isInPartition {
            guard try addRowsOfPartition(to: batch) == .ended else { return }
            leavePartition()
        }
        guard try advancePartitions() else { return }
        addPartitions(to: batch)
        guard batch.count == 0, sources.count == 1, sources[0].partition == .reached else { return }
        if try cursors[0].addPartitions(to: batch) {
            sources[0].token = cursors[0].token
        } else {
            sources[0].partition = .ended
        }
    }

    /// Like `fill`, but stays within the current partition.
    package func fillInPartition(_ batch: RowBatch, limit: Int, now: Int64) throws(StorageError) {
        batch.begin(limit: limit, now: now)
        if stagedSources == nil, !waitsForTombstoneScan, isInPartition { _ = try addRowsOfPartition(to: batch) }
    }

    private enum PartitionState { case unknown, ended }

    private func addRowsOfPartition(to batch: RowBatch) throws(StorageError) -> PartitionState {
        guard try advanceRows() else { return .unknown }
        findFirstRow()
        guard let first = rowSources.first else { return ranges?.isComplete == false ? .unknown : .ended }
        addRows(of: first, to: batch)
        return .unknown
    }

    private func addRows(of first: Int, to batch: RowBatch) {
        guard partitionDeletion.isNone else { return }
        var bound = RowBound(clustering: nil, isReversed: isReversed)
        if let ranges, !exclude(ranges, from: &bound, startingAt: sources[first].clustering) { return }
        for index in active.all where index != first && sources[index].row == .reached {
            if bound.isAfter(sources[index].clustering) { bound.clustering = sources[index].clustering }
        }
        #if PLANTS
        if InjectedBug.isEnabled(.batchOverlooksVersions) { bound.clustering = nil }
        #endif
        batch.arePartitions = false
        let cursor: any SourceCursor = cursors[first]
        if cursor.addRows(to: batch, before: bound) {
            sources[first].reach(cursor.clustering, cursor.row)
        } else {
            sources[first].row = .needsAdvance
        }
    }

    private func addPartitions(to batch: RowBatch) {
        lanes.removeAll(keepingCapacity: true)
        for index in sources.indices where sources[index].partition == .reached {
            var lane: PartitionLane = cursors[index].lane
            lane.source = index
            lanes.append(lane)
        }
        batch.arePartitions = true
        let cursors = self.cursors
        lanes.merge(into: batch) { cursors[$0.source].extend(&$0, for: batch) }
        for lane in lanes where lane.hasMoved {
            cursors[lane.source].follow(lane)
            sources[lane.source].partition = .needsAdvance
        }
    }
}
