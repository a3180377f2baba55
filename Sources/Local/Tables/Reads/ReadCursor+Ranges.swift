import CommitLog
public import DataModel
import Environment
import Primitives

/// The merged range tombstones of one partition of a read. They stay available after the cursor has left the partition.
///
/// A lazy cursor adds to them as it advances. They are then complete up to the current row, and entirely once the cursor has
/// passed the last row.
package final class PartitionRanges {
    package fileprivate(set) var merged: RangeDeletions = RangeDeletions()
    /// The sources that may have further ranges, each with the last one that it has returned.
    fileprivate var unfinished: [(source: Int, last: RangeDeletion)] = []

    var isComplete: Bool { unfinished.isEmpty }
}

/// Merges range tombstones.
extension ReadCursor {
    /// The current partition's range tombstones that intersect the selected slices, ascending and disjoint.
    public var rangeDeletions: [RangeDeletion] { ranges?.merged.ranges ?? [] }

    /// Adds the ranges that a source has just returned.
    func addRanges(of index: Int) {
        let batch: [RangeDeletion] = cursors[index].rangeDeletions
        guard let last = isReversed ? batch.first : batch.last else { return }
        let ranges: PartitionRanges = self.ranges ?? PartitionRanges()
        self.ranges = ranges
        ranges.merged.merge(RangeDeletions(sorted: batch))
        if cursors[index].hasMoreRanges { ranges.unfinished.append((index, last)) }
    }

    /// Reads ranges until each source has returned one beyond the next row, or all if there is no next row. Returns false if a
    /// source is blocked.
    @inline(never)
    func advanceRanges(_ ranges: PartitionRanges) throws(StorageError) -> Bool {
        findFirstRow()
        let next: UnsafeRawBufferPointer? = rowSources.first.map { sources[$0].clustering }
        #if PLANTS
        if InjectedBug.isEnabled(.readRangesLate), next != nil { return true }
        #endif
        while let position = ranges.unfinished.firstIndex(where: { entry in
            next.map { entry.last.isReached(at: $0, isReversed: isReversed) } ?? true
        }) {
            let index: Int = ranges.unfinished[position].source
            guard try cursors[index].nextRanges() else {
                blocked.append(index)
                return false
            }
            ranges.unfinished.remove(at: position)
            addRanges(of: index)
        }
        return true
    }

    /// Narrows a bound to the rows that precede all range tombstones. Returns false if the given row is not among them.
    func exclude(_ ranges: PartitionRanges, from bound: inout RowBound, startingAt row: UnsafeRawBufferPointer) -> Bool
    {
        guard let nearest = isReversed ? ranges.merged.ranges.last : ranges.merged.ranges.first else { return true }
        if nearest.isReached(at: row, isReversed: isReversed) { return false }
        rangeBound.removeAll()
        rangeBound.write(isReversed ? nearest.end : nearest.start)
        if bound.isAfter(rangeBound.unsafeBytes) { bound.clustering = rangeBound.unsafeBytes }
        return true
    }
}
