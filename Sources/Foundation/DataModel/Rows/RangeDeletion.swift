import Primitives

/// A range tombstone. Deletes the rows whose clustering keys are in `[start, end)`, compared with memcmp.
public struct RangeDeletion: Equatable, Sendable {
    public var start: [UInt8]
    public var end: [UInt8]
    public var deletion: Deletion

    @inlinable
    public init(start: [UInt8], end: [UInt8], deletion: Deletion) {
        self.start = start
        self.end = end
        self.deletion = deletion
    }

    /// Whether a read positioned at `clustering` has entered or passed the range.
    package func isReached(at clustering: UnsafeRawBufferPointer, isReversed: Bool) -> Bool {
        if isReversed { return end.withUnsafeBytes { ByteOrder.compare(clustering, $0) < 0 } }
        return start.withUnsafeBytes { ByteOrder.compare($0, clustering) <= 0 }
    }
}

extension [RangeDeletion] {
    /// Returns what a read covers of some sorted, disjoint ranges if it ends with the row at `clustering`.
    package func clipped(after clustering: [UInt8], isReversed: Bool) -> [RangeDeletion] {
        var reached: [RangeDeletion] = clustering.withUnsafeBytes { row in
            filter { $0.isReached(at: row, isReversed: isReversed) }
        }
        guard let last = isReversed ? reached.indices.first : reached.indices.last else { return [] }
        if isReversed {
            if ByteOrder.precedes(reached[last].start, clustering) { reached[last].start = clustering }
        } else if case let end = ClusteringBound.after(clustering), ByteOrder.precedes(end, reached[last].end) {
            reached[last].end = end
        }
        return reached
    }
}

/// The range tombstones of one partition, sorted and disjoint. Where two overlap, the newer deletion wins.
///
/// Insertion is commutative, associative and idempotent. Adjacent ranges with the same deletion are coalesced, so equal
/// sets of deletions produce equal lists.
public struct RangeDeletions: Equatable, Sendable {
    /// Sorted, disjoint and non-empty.
    public private(set) var ranges: [RangeDeletion] = []

    @inlinable
    public init() {}

    /// Wraps a list that is already sorted and disjoint.
    public init(sorted ranges: [RangeDeletion]) {
        self.ranges = ranges
        expensively { require(isSorted(in: ranges.indices), "range deletions are sorted and do not overlap") }
    }

    public var isEmpty: Bool { ranges.isEmpty }
    public var count: Int { ranges.count }

    /// The approximate memory usage.
    public var byteCount: Int { RangeDeletions.byteCount(ranges[...]) }

    private static func byteCount(_ ranges: ArraySlice<RangeDeletion>) -> Int {
        ranges.reduce(0) { $0 + 96 + $1.start.count + $1.end.count }
    }

    /// Adds a range. The newer deletion wins where ranges overlap. An empty range is ignored.
    ///
    /// Costs two binary searches and a shift of the following elements.
    ///
    /// - Returns: the increase in `byteCount`.
    @discardableResult
    public mutating func insert(_ range: RangeDeletion) -> Int {
        guard !range.deletion.isNone, ByteOrder.precedes(range.start, range.end) else { return 0 }
        // Everything in `first ..< last` overlaps the new range or touches one of its ends.
        let first: Int = firstIndex { ByteOrder.compare($0.end, range.start) >= 0 }
        let last: Int = firstIndex { ByteOrder.compare($0.start, range.end) > 0 }
        var pieces: [RangeDeletion] = []
        var position: [UInt8] = range.start
        for old in ranges[first..<last] {
            if ByteOrder.precedes(old.start, range.start) {
                let end: [UInt8] = RangeDeletions.lesser(old.end, range.start)
                RangeDeletions.append(RangeDeletion(start: old.start, end: end, deletion: old.deletion), to: &pieces)
            }
            let start: [UInt8] = RangeDeletions.greater(old.start, position)
            RangeDeletions.append(RangeDeletion(start: position, end: start, deletion: range.deletion), to: &pieces)
            let overlapEnd: [UInt8] = RangeDeletions.lesser(old.end, range.end)
            let newerDeletion: Deletion = old.deletion.merged(with: range.deletion)
            RangeDeletions.append(RangeDeletion(start: start, end: overlapEnd, deletion: newerDeletion), to: &pieces)
            position = RangeDeletions.greater(position, overlapEnd)
            let rest: [UInt8] = RangeDeletions.greater(old.start, range.end)
            RangeDeletions.append(RangeDeletion(start: rest, end: old.end, deletion: old.deletion), to: &pieces)
            if ByteOrder.precedes(range.end, old.end) { position = range.end }
        }
        RangeDeletions.append(RangeDeletion(start: position, end: range.end, deletion: range.deletion), to: &pieces)
        let growth: Int = RangeDeletions.byteCount(pieces[...]) - RangeDeletions.byteCount(ranges[first..<last])
        ranges.replaceSubrange(first..<last, with: pieces)
        expensively {
            let changed: Range<Int> = first..<min(ranges.count, first + pieces.count + 1)
            require(isSorted(in: changed), "range deletions are sorted and do not overlap")
        }
        return growth
    }

    /// Adds all ranges of another list, in time linear in both.
    public mutating func merge(_ other: RangeDeletions) {
        if ranges.isEmpty {
            ranges = other.ranges
            return
        }
        var (left, right): (ArraySlice<RangeDeletion>, ArraySlice<RangeDeletion>) = (ranges[...], other.ranges[...])
        ranges = []
        // Insert in order of start bound, so that each range changes only the tail of the list.
        while true {
            let isLeft: Bool = left.first.map { ByteOrder.precedes($0.start, right.first?.start ?? $0.end) } ?? false
            guard let range = isLeft ? left.popFirst() : right.popFirst() else { return }
            if ranges.last.map({ ByteOrder.precedes($0.end, range.start) }) ?? true {
                ranges.append(range)
            } else {
                insert(range)
            }
        }
    }

    /// Returns the range that covers a row, if any.
    public func range(covering clustering: UnsafeRawBufferPointer) -> RangeDeletion? {
        let after: Int = firstIndex { range in
            range.start.withUnsafeBytes { ByteOrder.compare($0, clustering) > 0 }
        }
        guard after > 0, ranges[after - 1].end.withUnsafeBytes({ ByteOrder.compare(clustering, $0) < 0 }) else {
            return nil
        }
        return ranges[after - 1]
    }

    /// Returns the deletion that covers a row, or `.none`.
    ///
    /// Hot: once per row of a partition that has range tombstones, and per row lookup.
    public func covering(_ clustering: UnsafeRawBufferPointer) -> Deletion {
        var low = 0
        var high: Int = ranges.count
        while low < high {
            let middle: Int = (low &+ high) / 2
            let startsAfter: Bool = ranges[middle].start.withUnsafeBytes { ByteOrder.compare($0, clustering) > 0 }
            if startsAfter { high = middle } else { low = middle &+ 1 }
        }
        guard low > 0 else { return .none }
        let isInside: Bool = ranges[low &- 1].end.withUnsafeBytes { ByteOrder.compare(clustering, $0) < 0 }
        return isInside ? ranges[low &- 1].deletion : .none
    }

    public func covering(_ clustering: RawSpan) -> Deletion {
        clustering.withUnsafeBytes { covering($0) }
    }

    /// Returns the ranges that overlap `[start, end)`, without clipping them.
    public func intersecting(start: [UInt8], end: [UInt8]) -> ArraySlice<RangeDeletion> {
        let first: Int = firstIndex { ByteOrder.precedes(start, $0.end) }
        let last: Int = firstIndex { ByteOrder.compare($0.start, end) >= 0 }
        return ranges[first..<max(first, last)]
    }

    public mutating func removeAll(where shouldRemove: (RangeDeletion) -> Bool) {
        ranges.removeAll(where: shouldRemove)
    }

    /// Binary search. `predicate` must be false for a prefix of the ranges and true for the rest.
    private func firstIndex(where predicate: (RangeDeletion) -> Bool) -> Int {
        var low = 0
        var high: Int = ranges.count
        while low < high {
            let middle: Int = (low + high) / 2
            if predicate(ranges[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }

    private func isSorted(in indices: Range<Int>) -> Bool {
        for index in indices {
            guard ByteOrder.precedes(ranges[index].start, ranges[index].end) else { return false }
            if index > 0, ByteOrder.precedes(ranges[index].start, ranges[index - 1].end) { return false }
        }
        return true
    }

    /// Appends a non-empty piece, coalescing it with the last one if they are adjacent and have the same deletion.
    private static func append(_ piece: RangeDeletion, to pieces: inout [RangeDeletion]) {
        guard ByteOrder.precedes(piece.start, piece.end) else { return }
        if let last = pieces.last, last.deletion == piece.deletion, last.end == piece.start {
            pieces[pieces.count - 1].end = piece.end
        } else {
            pieces.append(piece)
        }
    }

    private static func lesser(_ left: [UInt8], _ right: [UInt8]) -> [UInt8] {
        ByteOrder.precedes(right, left) ? right : left
    }

    private static func greater(_ left: [UInt8], _ right: [UInt8]) -> [UInt8] {
        ByteOrder.precedes(left, right) ? right : left
    }
}
