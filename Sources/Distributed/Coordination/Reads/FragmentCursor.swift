package import DataModel
import Primitives
package import Storage

/// Presents the fragments of a replica's page as a read source, so that pages from several replicas are merged by the
/// same code as memtables and SSTables.
///
/// The bytes come from a peer and are not trusted. Anything but a sorted sequence of mutations throws `.decoding`.
package final class FragmentCursor: SourceCursor {
    package private(set) var token: Token = .minimum
    package private(set) var key = UnsafeRawBufferPointer(start: nil, count: 0)
    package private(set) var partitionDeletion: Deletion = .none
    package private(set) var staticRow = UnsafeRawBufferPointer(start: nil, count: 0)
    package private(set) var rangeDeletions: [RangeDeletion] = []
    package private(set) var clustering = UnsafeRawBufferPointer(start: nil, count: 0)
    package private(set) var row = UnsafeRawBufferPointer(start: nil, count: 0)

    private struct RowSlice {
        var clustering: UnsafeRawBufferPointer
        var body: UnsafeRawBufferPointer
    }

    private var memory: UnsafeMutableRawBufferPointer
    private var end: Int
    private let limit: ReadMark?
    private var isReversed: Bool
    private let clipsRanges: Bool
    private var offset = 0
    private var rows: [RowSlice] = []
    private var nextRowIndex = 0
    private var isStarted = false
    private var checksRows: Bool = true

    /// - Parameter limit: data after this mark is hidden, because the other replicas' pages do not cover it.
    /// - Parameter clipsRanges: whether that includes range tombstones.
    package init(_ fragments: [UInt8], limit: ReadMark?, isReversed: Bool, clipsRanges: Bool = false) {
        self.clipsRanges = clipsRanges
        memory = UnsafeMutableRawBufferPointer.allocate(byteCount: max(1, fragments.count), alignment: 8)
        memory.copyBytes(from: fragments)
        self.end = fragments.count
        self.limit = limit
        self.isReversed = isReversed
    }

    deinit {
        memory.deallocate()
    }

    /// Starts on the fragments of another page, and keeps its buffers.
    ///
    /// - Parameter isLocal: whether this node has written the page, so that its rows are known to be in order.
    package func restart(_ fragments: [UInt8], isReversed: Bool, isLocal: Bool) {
        checksRows = !isLocal
        if fragments.count > memory.count {
            memory.deallocate()
            memory = UnsafeMutableRawBufferPointer.allocate(byteCount: fragments.count, alignment: 8)
        }
        fragments.withUnsafeBytes { memory.copyMemory(from: $0) }
        (end, offset, isStarted, self.isReversed) = (fragments.count, 0, false, isReversed)
        rows.removeAll(keepingCapacity: true)
        nextRowIndex = 0
    }

    package func load() async throws(StorageError) {}

    package func nextPartition() throws(StorageError) -> SourceStep {
        guard offset < end else { return .end }
        do throws(DecodingError) {
            let (last, lastKey): (Token, UnsafeRawBufferPointer) = (token, key)
            try readFragment()
            if isStarted, token < last || token == last && ByteOrder.compare(lastKey, key) >= 0 {
                throw .invalid(offset: offset, what: "partitions of a page out of order")
            }
            isStarted = true
        } catch {
            throw .decoding(error)
        }
        guard let limit, token >= limit.token else { return .ready }
        let order: Int = limit.key.withUnsafeBytes { ByteOrder.compare(key, $0) }
        if token > limit.token || token == limit.token && order > 0 {
            offset = end
            return .end
        }
        if token == limit.token, order == 0, let mark = limit.clustering { dropRows(after: mark) }
        return .ready
    }

    private func dropRows(after mark: [UInt8]) {
        let kept: Int =
            rows.firstIndex { slice in
                let order: Int = mark.withUnsafeBytes { ByteOrder.compare(slice.clustering, $0) }
                return isReversed ? order < 0 : order > 0
            } ?? rows.count
        rows.removeLast(rows.count - kept)
        if clipsRanges { rangeDeletions = rangeDeletions.clipped(after: mark, isReversed: isReversed) }
    }

    /// Decodes the header of the next fragment and locates its rows.
    private func readFragment() throws(DecodingError) {
        let whole = UnsafeRawBufferPointer(rebasing: memory[offset..<end])
        var outer = ByteReader(unsafe RawSpan(_unsafeBytes: whole))
        let byteCount = Int(try outer.readUInt32())
        try outer.need(byteCount)
        let inside = UnsafeRawBufferPointer(rebasing: whole[4..<(4 + byteCount)])
        offset += 4 + byteCount
        var mutation = try MutationReader(unsafe RawSpan(_unsafeBytes: inside))
        token = mutation.token
        partitionDeletion = mutation.partitionDeletion
        key = FragmentCursor.pointer(mutation.key)
        staticRow = FragmentCursor.pointer(mutation.staticRow)
        var rows: [RowSlice] = exchange(&self.rows, with: [])
        defer { self.rows = rows }
        rows.removeAll(keepingCapacity: true)
        nextRowIndex = 0
        while let next = try mutation.nextRow() {
            let slice = RowSlice(
                clustering: FragmentCursor.pointer(next.clustering), body: FragmentCursor.pointer(next.body))
            if checksRows, let last = rows.last {
                let order: Int = ByteOrder.compare(last.clustering, slice.clustering)
                guard isReversed ? order > 0 : order < 0 else {
                    throw .invalid(offset: offset, what: "rows of a page that are not in order")
                }
            }
            rows.append(slice)
        }
        var ranges = RangeDeletions()
        while let range = try mutation.nextRange() {
            let start = [UInt8](copying: range.start)
            ranges.insert(RangeDeletion(start: start, end: [UInt8](copying: range.end), deletion: range.deletion))
        }
        rangeDeletions = ranges.ranges
    }

    /// Converts a span of `memory` to a pointer, which stays valid as long as the cursor.
    private static func pointer(_ span: RawSpan) -> UnsafeRawBufferPointer {
        span.withUnsafeBytes { $0 }
    }

    /// Never adds the last partition, which may continue on the next page.
    package func addPartitions(to batch: RowBatch) throws(StorageError) -> Bool {
        let last: Token = limit?.token ?? .maximum
        while offset < end, token < last, rows.count == 1, hasOnlyRows,
            batch.add(key: key, clustering: rows[0].clustering, body: rows[0].body)
        {
            guard try nextPartition() == .ready else { return false }
        }
        return true
    }

    package func addRows(to batch: RowBatch, before bound: RowBound) -> Bool {
        guard batch.add(clustering: clustering, body: row, before: bound) else { return true }
        nextRowIndex = rows.withUnsafeBufferPointer { [nextRowIndex] rows in
            rows[nextRowIndex...].firstIndex { !batch.add(clustering: $0.clustering, body: $0.body, before: bound) }
                ?? rows.count
        }
        return nextRow() == .ready
    }

    package func nextRow() -> SourceStep {
        guard nextRowIndex < rows.count else { return .end }
        clustering = rows[nextRowIndex].clustering
        row = rows[nextRowIndex].body
        nextRowIndex += 1
        return .ready
    }
}
