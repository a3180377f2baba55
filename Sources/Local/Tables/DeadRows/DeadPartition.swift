import CommitLog
import DataModel

/// A clustering range of a partition in which no row has live data.
package struct DeadRange: Sendable {
    /// The range, from `start` (inclusive) to `end` (exclusive).
    var start: [UInt8]
    var end: [UInt8]
    /// The clustering keys of the first and last rows in the range.
    var first: [UInt8]
    var last: [UInt8]
    /// The boundary level of the last row (`DeadRowSum.edgeLevel`).
    var edgeLevel: Int
    var hashes: DeadRowHashes
    /// The commit log position at which all deletions in the range are durable.
    var position: LogPosition

    /// Merges with the range that starts where this one ends.
    mutating func join(_ next: DeadRange) {
        end = next.end
        last = next.last
        edgeLevel = next.edgeLevel
        hashes.add(next.hashes)
        position = max(position, next.position)
    }

    /// The approximate size in memory.
    var byteCount: Int { start.count + end.count + first.count + last.count + 256 }
}

/// The parameters of a read whose digest is compared with other replicas.
package struct DeadComparison: Sendable {
    /// Tombstones created before this second are ignored.
    package var graceStart: Int64
    /// The slices of the partition that are read, ascending.
    package var slices: [ClusteringSlice]

    package init(graceStart: Int64, slices: [ClusteringSlice]) {
        self.graceStart = graceStart
        self.slices = slices
    }
}

/// Dead rows that a read skips in one step, from its current position to `bound`. In a forward read, `bound` is the
/// exclusive end of the range. In a reversed read, it is the start.
package struct DeadRowSkip {
    /// The end of the range that the read reaches first.
    package var near: [UInt8]
    package var bound: [UInt8]
    var position: LogPosition
    /// The digest contribution of the skipped rows.
    package fileprivate(set) var sum = DeadRowSum()
    /// Boundaries within the skipped rows, in read order. Empty if the read is not compared with other replicas.
    package fileprivate(set) var edges: [[UInt8]] = []
}

/// The known dead ranges of one partition, ascending and disjoint.
///
/// A range is the result of a scan and stays valid until a write falls into it. It ends at live data or after a
/// boundary row. Boundaries limit how much must be rescanned after a write, and let replicas be compared in parts.
/// Reads hold a reference while they are in the partition, so an evicted entry is emptied first.
final class DeadPartition {
    let key: [UInt8]
    private(set) var ranges: [DeadRange] = []
    /// The request counter at the last access, for LRU eviction.
    var lastUse: UInt64 = 0
    /// The rows that scans have passed in all, and before the running scan began.
    var scannedRowCount: Int = 0
    var earlierScannedRowCount: Int = 0

    /// The approximate memory limit for the ranges. Beyond it, ranges are merged and then some are dropped.
    static let byteLimit = 512 << 10
    /// The maximum number of boundaries in a `DeadRowSkip`.
    private static let edgeLimit = 64

    init(key: [UInt8]) {
        self.key = key
    }

    var byteCount: Int { ranges.reduce(0) { $0 + $1.byteCount } }

    func removeAll() {
        ranges = []
    }

    /// Invalidates the range that contains a written row.
    func wrote(_ clustering: UnsafeRawBufferPointer) {
        if let index = index(of: clustering) { ranges.remove(at: index) }
    }

    // MARK: Reads

    /// Returns the dead rows that a read can skip, starting with its current row, or nil if none are known.
    ///
    /// - Parameter comparison: set for a read that is compared with other replicas. Ranges whose digest contribution is
    ///   unknown are then not skipped.
    func skippableRows(
        from clustering: UnsafeRawBufferPointer, isReversed: Bool, now: Int64,
        comparison: DeadComparison?
    ) -> DeadRowSkip? {
        guard let first = index(of: clustering) else { return nil }
        let slice: ClusteringSlice? = comparison?.slices.firstEnding(after: clustering) ?? comparison?.slices.last
        let near: [UInt8] = isReversed ? ranges[first].end : ranges[first].start
        var skippedRows = DeadRowSkip(near: near, bound: near, position: .start)
        var index: Int = first
        while ranges.indices.contains(index), ranges[index].hashes.deadSinceSeconds <= now,
            skippedRows.bound == (isReversed ? ranges[index].end : ranges[index].start)
        {
            if let comparison, let slice {
                guard
                    let sum = DeadPartition.sum(
                        of: ranges[index], comparison.graceStart, slice,
                        enteredAt: index == first ? clustering : nil, isReversed: isReversed)
                else { break }
                skippedRows.sum += sum
            }
            skippedRows.bound = isReversed ? ranges[index].start : ranges[index].end
            skippedRows.position = max(skippedRows.position, ranges[index].position)
            index += isReversed ? -1 : 1
        }
        if index == first { return nil }
        if comparison != nil { skippedRows.edges = edges(from: first, to: index, isReversed: isReversed) }
        return skippedRows
    }

    /// Returns a range's contribution to the digest of a read, or nil if it is unknown.
    ///
    /// - Parameter clustering: the read's current row, if it is inside the range. The stored sum includes the rows
    ///   before it.
    private static func sum(
        of deadRange: DeadRange, _ graceStart: Int64, _ slice: ClusteringSlice,
        enteredAt clustering: UnsafeRawBufferPointer?, isReversed: Bool
    ) -> DeadRowSum? {
        if deadRange.hashes.isPastGrace(since: graceStart) { return DeadRowSum() }
        let near: [UInt8] = isReversed ? deadRange.last : deadRange.first
        if let clustering, near.withUnsafeBytes({ ByteOrder.compare($0, clustering) }) != 0 { return nil }
        guard !ByteOrder.precedes(deadRange.first, slice.start), ByteOrder.precedes(deadRange.last, slice.end) else {
            return nil
        }
        return deadRange.hashes.sum(since: graceStart)
    }

    /// Returns the far ends of a sample of the ranges from `first` up to, but excluding, `end`.
    private func edges(from first: Int, to end: Int, isReversed: Bool) -> [[UInt8]] {
        let count: Int = abs(end - first)
        let step: Int = (count + DeadPartition.edgeLimit - 1) / DeadPartition.edgeLimit
        return stride(from: step, through: count, by: step).map { passed in
            isReversed ? ranges[first - passed + 1].start : ranges[first + passed - 1].end
        }
    }

    private func index(of clustering: UnsafeRawBufferPointer) -> Int? {
        let index: Int = firstIndex { $0.withUnsafeBytes { ByteOrder.compare($0, clustering) > 0 } } - 1
        guard index >= 0, ranges[index].end.withUnsafeBytes({ ByteOrder.compare(clustering, $0) < 0 }) else {
            return nil
        }
        return index
    }

    /// Binary search for the first range whose start satisfies `predicate`, which must be monotonic.
    private func firstIndex(where predicate: ([UInt8]) -> Bool) -> Int {
        var low = 0
        var high: Int = ranges.count
        while low < high {
            let middle: Int = (low + high) / 2
            if predicate(ranges[middle].start) { high = middle } else { low = middle + 1 }
        }
        return low
    }

    // MARK: Scan results

    /// Adds a range, replacing those that it overlaps.
    func add(_ new: DeadRange) {
        var first: Int = firstIndex { !ByteOrder.precedes($0, new.start) }
        let end: Int = firstIndex { !ByteOrder.precedes($0, new.end) }
        if first > 0, ByteOrder.precedes(new.start, ranges[first - 1].end) { first -= 1 }
        ranges.replaceSubrange(first..<end, with: [new])
        join(max(0, first - 1)..<min(ranges.count, first + 2), below: DeadRowSum.defaultEdgeLevel)
        enforceLimit()
    }

    /// Merges adjacent ranges unless a boundary of at least `edgeLevel` separates them.
    private func join(_ range: Range<Int>, below edgeLevel: Int) {
        var joined: [DeadRange] = []
        for deadRange in ranges[range] {
            if let last = joined.last, last.end == deadRange.start, last.edgeLevel < edgeLevel {
                joined[joined.count - 1].join(deadRange)
            } else {
                joined.append(deadRange)
            }
        }
        if joined.count < range.count { ranges.replaceSubrange(range, with: joined) }
    }

    private func enforceLimit() {
        guard byteCount > DeadPartition.byteLimit else { return }
        var edgeLevel: Int = DeadRowSum.defaultEdgeLevel
        while byteCount > DeadPartition.byteLimit / 2, edgeLevel < 64 {
            edgeLevel += 1
            join(ranges.indices, below: edgeLevel)
        }
        while byteCount > DeadPartition.byteLimit / 2 {
            ranges = ranges.enumerated().filter { $0.offset % 2 == 1 }.map(\.element)
        }
    }
}
