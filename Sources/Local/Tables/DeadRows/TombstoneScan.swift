package import CommitLog
package import DataModel

/// The state of a scan for dead rows in one direction, including concurrent writes.
///
///     forward:   origin ── oldest ─ rows passed ─ newest ──── cursor ──── fence
///
/// A cursor may miss writes made after its creation. The scan therefore stops before the first row ahead that was
/// written since, and is invalidated if a row that it has passed is written.
package final class TombstoneScan {
    package let token: Token
    package let key: [UInt8]
    package let isReversed: Bool
    /// The start of the unpublished range in scan direction: inclusive in a forward scan, exclusive in a reversed one.
    package private(set) var origin: [UInt8]
    /// The first and last rows passed since `origin`, in scan direction.
    private var oldest: [UInt8] = []
    private var newest: [UInt8] = []
    package private(set) var rowCount: Int = 0
    private var isEmpty: Bool { rowCount == 0 }
    private var hashes = DeadRowHashes()
    /// The boundary level of the passed row that is last in clustering order.
    private var edgeLevel = 0
    /// The nearest row ahead that was written.
    private var fence: [UInt8]?
    /// Whether the rows passed since `origin` have been invalidated.
    package var isInvalidated = false

    package init(_ scanOrigin: DeadRows.ScanOrigin, from origin: [UInt8], isReversed: Bool) {
        self.token = scanOrigin.token
        self.key = scanOrigin.key
        self.origin = origin
        self.isReversed = isReversed
    }

    /// The part of the partition that remains to be scanned.
    package var slice: ClusteringSlice {
        isReversed
            ? ClusteringSlice(start: [], end: origin)
            : ClusteringSlice(start: origin, end: ClusteringBound.afterEverything)
    }

    func wrote(_ clustering: [UInt8]) {
        let isAhead: Bool = isReversed ? precedes(origin, clustering) : !precedes(clustering, origin)
        if !isAhead { return }
        if !isEmpty, !precedes(newest, clustering) {
            isInvalidated = true
        } else if fence.map({ precedes(clustering, $0) }) ?? true {
            fence = clustering
        }
    }

    /// Whether `left` comes before `right` in scan direction.
    private func precedes(_ left: [UInt8], _ right: [UInt8]) -> Bool {
        isReversed ? ByteOrder.precedes(right, left) : ByteOrder.precedes(left, right)
    }

    /// Whether this row, or an earlier one in scan direction, was written since the scan started.
    package func isFenced(_ clustering: UnsafeRawBufferPointer) -> Bool {
        guard let fence else { return false }
        let order: Int = fence.withUnsafeBytes { ByteOrder.compare($0, clustering) }
        return isReversed ? order >= 0 : order <= 0
    }

    package func addRow(_ clustering: UnsafeRawBufferPointer, _ rowHashes: DeadRowHashes) {
        hashes.add(rowHashes)
        newest = [UInt8](clustering)
        if isEmpty { oldest = newest }
        if isEmpty || !isReversed { edgeLevel = rowHashes.sum.edgeLevel }
        rowCount += 1
    }

    /// Skips an already known range.
    package func skip(to bound: [UInt8]) {
        origin = bound
    }

    /// Removes and returns the range passed since the last call, or nil if it has no rows.
    ///
    /// - Parameter edge: the start of a known range that follows with no rows in between.
    package func finishRange(upTo edge: [UInt8]?, position: LogPosition) -> DeadRange? {
        if isEmpty { return nil }
        let end: [UInt8] = edge ?? (isReversed ? newest : newest + [0])
        let deadRange = DeadRange(
            start: isReversed ? end : origin, end: isReversed ? origin : end, first: isReversed ? newest : oldest,
            last: isReversed ? oldest : newest, edgeLevel: edgeLevel, hashes: hashes, position: position)
        origin = end
        rowCount = 0
        hashes = DeadRowHashes()
        return deadRange
    }
}
