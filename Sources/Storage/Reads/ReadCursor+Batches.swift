import DataModel
import Environment

/// Many rows in one call, where steps would do nothing to them but hand them through.
extension ReadCursor {
    /// Moves over what comes next, as far as a batch can hold it. Where it stays empty `step` says what there is.
    ///
    /// - Parameters:
    ///   - limit: the most rows that are wanted.
    ///   - now: seconds since 1970; rows that have expired by then are left to `step`.
    public func fill(_ batch: RowBatch, limit: Int, now: Int64) throws(StorageError) {
        batch.begin(limit: limit, now: now)
        guard later == nil, !letsSearchAhead else { return }
        if isInPartition {
            guard try moveRows() else { return }
            findFirstRow()
            if let first = onRow.first { return addRows(of: first, to: batch) }
            leavePartition()
        }
        if try movePartitions() { addPartitions(to: batch) }
    }

    private func addRows(of first: Int, to batch: RowBatch) {
        guard partitionDeletion.isNone, ranges.isEmpty else { return }
        var bound = RowBound(clustering: nil, isReversed: isReversed)
        for index in active.all where index != first && sources[index].row == .reached {
            if bound.isAfter(sources[index].clustering) { bound.clustering = sources[index].clustering }
        }
        #if PLANTS
        if Plant.isOn(.batchOverlooksVersions) { bound.clustering = nil }
        #endif
        batch.arePartitions = false
        let cursor: any SourceCursor = cursors[first]
        if cursor.addRows(to: batch, before: bound) {
            sources[first].reach(cursor.clustering, cursor.row)
        } else {
            sources[first].row = .wanted
        }
    }

    private func addPartitions(to batch: RowBatch) {
        lanes.removeAll(keepingCapacity: true)
        for index in sources.indices where sources[index].partition == .reached { lanes.append(cursors[index].lane) }
        batch.arePartitions = true
        lanes.merge(into: batch)
        var place = 0
        for index in sources.indices where sources[index].partition == .reached {
            defer { place += 1 }
            guard lanes[place].hasMoved else { continue }
            cursors[index].follow(lanes[place])
            sources[index].partition = .wanted
        }
    }
}
