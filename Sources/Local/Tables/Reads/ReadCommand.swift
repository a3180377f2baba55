public import DataModel

/// A half-open range of rows in a partition. Its ends are byte-comparable clustering keys or `ClusteringBound` values.
public struct ClusteringSlice: Sendable, Hashable {
    /// Empty to start at the first row.
    public var start: [UInt8]
    /// `ClusteringBound.afterEverything` to include the last row.
    public var end: [UInt8]

    public init(start: [UInt8], end: [UInt8]) {
        self.start = start
        self.end = end
    }

    public static let everything = ClusteringSlice(start: [], end: ClusteringBound.afterEverything)

    /// The slice of a single row. No other key sorts between a key and that key followed by a zero byte.
    public static func row(_ clustering: [UInt8]) -> ClusteringSlice {
        var end: [UInt8] = []
        end.reserveCapacity(clustering.count + 1)
        end.append(contentsOf: clustering)
        end.append(0)
        return ClusteringSlice(start: clustering, end: end)
    }

    /// Whether the slice extends to the end of the partition.
    @inline(__always) var isOpenEnded: Bool { end.count == 1 && end[0] == 0xFF }

    /// Whether the slice can contain at most one row.
    public var isSingleRow: Bool {
        end.count == start.count + 1 && end.last == 0 && end.starts(with: start)
    }
}

extension [ClusteringSlice] {
    /// Binary search for the first slice that ends after a clustering key. The slices must be sorted and disjoint.
    func firstEnding(after clustering: UnsafeRawBufferPointer) -> ClusteringSlice? {
        var (low, high): (Int, Int) = (0, count)
        while low < high {
            let middle: Int = (low + high) / 2
            let endsAfter: Bool = self[middle].end.withUnsafeBytes { ByteOrder.compare(clustering, $0) < 0 }
            if endsAfter { high = middle } else { low = middle + 1 }
        }
        return low < count ? self[low] : nil
    }

    /// The approximate cost, in cursor steps, of seeking every slice in one partition.
    package var seekStepCount: Int { count / 16 }
}

/// Describes a local read: its partitions, rows and direction.
public struct ReadCommand: Sendable, Hashable {
    public var partitions: PartitionRange
    /// The selected rows, as ascending, disjoint slices, even in a reversed read. If there are none, only partitions
    /// and their static rows are returned.
    public var slices: [ClusteringSlice]
    /// Used when paging: replaces `slices` for the first partition, if `partitions` starts immediately before its key.
    public var firstPartitionSlices: [ClusteringSlice]?
    /// Whether the rows of a partition are returned in descending order. Partitions are always ascending.
    public var isReversed: Bool
    /// The IDs of the selected static and regular columns, ascending, or nil for all. Other columns may be returned
    /// too.
    public var columns: [UInt16]?
    /// Whether range tombstones are read only as far as the rows (`PartitionRanges`). It is not sent to replicas.
    package var readsRangesLazily: Bool = false
    /// How many rows the caller wants, or 0 if that is unknown. It only guides read-ahead, and is not sent either.
    package var expectedRowCount: Int = 0

    public init(
        partitions: PartitionRange, slices: [ClusteringSlice] = [.everything],
        firstPartitionSlices: [ClusteringSlice]? = nil, isReversed: Bool = false, columns: [UInt16]? = nil
    ) {
        self.partitions = partitions
        self.slices = slices
        self.firstPartitionSlices = firstPartitionSlices
        self.isReversed = isReversed
        self.columns = columns
    }

    /// Prepares the read for a caller that stops after a page.
    ///
    /// - Parameter hasLazyRanges: is ignored for one row, which has too few range tombstones to matter.
    package mutating func expectPage(rowCount: Int, hasLazyRanges: Bool = true) {
        expectedRowCount = rowCount
        readsRangesLazily = hasLazyRanges && !isSingleRow
    }

    /// Returns a copy that is prepared by `expectPage`.
    package func paged(rowCount: Int, hasLazyRanges: Bool = true) -> ReadCommand {
        var command: ReadCommand = self
        command.expectPage(rowCount: rowCount, hasLazyRanges: hasLazyRanges)
        return command
    }

    /// Returns the slices that apply to a partition.
    public func slices(of token: Token, _ key: UnsafeRawBufferPointer) -> [ClusteringSlice] {
        guard let first = firstPartitionSlices, isFirst(token, key) else { return slices }
        return first
    }

    /// The exclusive token bounds within which entire partitions are selected, or nil if there are none.
    var fullySelectedTokens: (after: Token, before: Token)? {
        guard case .range(let start, let end) = partitions, slices.count == 1, slices[0].start.isEmpty,
            slices[0].isOpenEnded
        else { return nil }
        return (start.token, end.token)
    }

    /// Whether the command selects one row of one partition.
    public var isSingleRow: Bool {
        guard case .one = partitions, firstPartitionSlices == nil, slices.count == 1 else { return false }
        return slices[0].isSingleRow
    }

    private func isFirst(_ token: Token, _ key: UnsafeRawBufferPointer) -> Bool {
        let start: PartitionPosition = partitions.start
        guard start.token == token, !start.isAfter, let startKey = start.key else { return false }
        return startKey.withUnsafeBytes { ByteOrder.compare($0, key) } == 0
    }
}
