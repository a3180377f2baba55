package import DataModel
import Primitives

/// The partitions of several shards' buffers, in token order. Hot: once per scanned row.
package final class GatheredRows: SourceCursor {
    /// The unread entries of one buffer.
    private struct Lane {
        var ordinal: UInt64
        var index: Int
        let buffer: Int
    }

    private let buffers: [ScanBuffer]
    /// A binary heap with the smallest token first. A lane leaves it at its end.
    private var lanes: [Lane]
    /// Cursors end before this ordinal. Nil for no limit.
    private var bound: UInt64?
    /// The current partition: its buffer, first entry and next row.
    private var current: (buffer: Int, head: Int, row: Int)?

    package private(set) var token: Token = .minimum
    package private(set) var key: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
    package private(set) var staticRow: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
    package private(set) var clustering: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
    package private(set) var row: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
    package private(set) var partitionDeletion: Deletion = .none
    package private(set) var rangeDeletions: [RangeDeletion] = []

    package init(_ buffers: [ScanBuffer]) {
        self.buffers = buffers
        self.lanes = buffers.enumerated().compactMap { number, buffer in
            buffer.entries.first.map { Lane(ordinal: $0.ordinal, index: 0, buffer: number) }
        }.sorted { $0.ordinal < $1.ordinal }
    }

    /// Returns a cursor over the remaining partitions before a token, or nil if there are none.
    package func cursor(before end: Token?, isReversed: Bool) -> ReadCursor? {
        leavePartition()
        bound = end?.ordinal
        guard hasPartition else { return nil }
        let cursor = ReadCursor(sources: [self], isReversed: isReversed)
        cursor.droppedCells = buffers[0].droppedCells
        return cursor
    }

    private var hasPartition: Bool { !lanes.isEmpty && (bound.map { lanes[0].ordinal < $0 } ?? true) }

    package func nextPartition() -> SourceStep {
        leavePartition()
        guard hasPartition else { return .end }
        let lane: Lane = lanes[0]
        let buffer: ScanBuffer = buffers[lane.buffer]
        let entry: ScanBuffer.Entry = buffer.entries[lane.index]
        let parts: RowBatch.Row = entry.row(in: buffer.start)
        current = (lane.buffer, lane.index, entry.kind == .single ? lane.index : lane.index + 1)
        (token, key) = (Token(ordinal: entry.ordinal), parts.key)
        staticRow = entry.kind == .head ? parts.body : UnsafeRawBufferPointer(start: nil, count: 0)
        (partitionDeletion, rangeDeletions) = buffer.deletions[lane.index] ?? (.none, [])
        return .ready
    }

    package func nextRow() -> SourceStep {
        guard let (number, head, index) = current, case let buffer = buffers[number], index < buffer.entries.count,
            index == head || buffer.entries[index].kind == .row
        else { return .end }
        let parts: RowBatch.Row = buffer.entries[index].row(in: buffer.start)
        (clustering, row, current) = (parts.clustering, parts.body, (number, head, index + 1))
        return .ready
    }

    package func addRows(to batch: RowBatch, before bound: RowBound) -> Bool {
        // Only a range tombstone sets a bound.
        guard let (number, head, next) = current, bound.isUnlimited else { return true }
        let (start, output, now): (UnsafeRawPointer, UnsafeMutablePointer<RowBatch.Row>, Int64) = (
            buffers[number].start, batch.end, batch.now
        )
        let first: Int = next - 1
        let count: Int = buffers[number].entries.withUnsafeBufferPointer { entries in
            let limit: Int = min(entries.count &- first, batch.limit &- batch.count)
            var count: Int = 0
            while count < limit, count == 0 || entries[first &+ count].kind == .row,
                case let row = entries[first &+ count].row(in: start), RowBatch.admits(row.body, at: now)
            {
                unsafe output[count] = row
                count &+= 1
            }
            return count
        }
        batch.count &+= count
        current = (number, head, first + count)
        return nextRow() == .ready
    }

    package func addPartitions(to batch: RowBatch) -> Bool {
        current = nil
        while hasPartition, batch.count < batch.limit {
            let (first, buffer): (Int, ScanBuffer) = (lanes[0].index, buffers[lanes[0].buffer])
            var end: UInt64 = bound ?? .max
            for child in 1..<min(3, lanes.count) { end = min(end, lanes[child].ordinal) }
            let count: Int = GatheredRows.addSingles(of: buffer, from: first, before: end, to: batch)
            if count == 0 { break }
            advance(to: first &+ count, in: buffer)
        }
        return nextPartition() == .ready
    }

    package func load() async {}

    @inline(__always)
    private static func addSingles(of buffer: ScanBuffer, from first: Int, before end: UInt64, to batch: RowBatch)
        -> Int
    {
        let (start, output): (UnsafeRawPointer, UnsafeMutablePointer<RowBatch.Row>) = (buffer.start, batch.end)
        let count: Int = buffer.entries.withUnsafeBufferPointer { entries in
            let limit: Int = min(entries.count &- first, batch.limit &- batch.count)
            var count: Int = 0
            while count < limit, entries[first &+ count].kind == .single, entries[first &+ count].ordinal < end {
                unsafe output[count] = entries[first &+ count].row(in: start)
                count &+= 1
            }
            return count
        }
        batch.count &+= count
        return count
    }

    private func leavePartition() {
        guard let (number, head, row) = current else { return }
        let buffer: ScanBuffer = buffers[number]
        var index: Int = max(head + 1, row)
        while index < buffer.entries.count, buffer.entries[index].kind == .row { index &+= 1 }
        current = nil
        advance(to: index, in: buffer)
    }

    /// Moves the first lane, and restores the order of the heap.
    private func advance(to index: Int, in buffer: ScanBuffer) {
        if index < buffer.entries.count {
            lanes[0] = Lane(ordinal: buffer.entries[index].ordinal, index: index, buffer: lanes[0].buffer)
        } else {
            lanes.swapAt(0, lanes.count - 1)
            lanes.removeLast()
        }
        lanes.withUnsafeMutableBufferPointer { lanes in
            var parent: Int = 0
            while case var child = 2 &* parent &+ 1, child < lanes.count {
                if child &+ 1 < lanes.count, lanes[child &+ 1].ordinal < lanes[child].ordinal { child &+= 1 }
                if lanes[parent].ordinal <= lanes[child].ordinal { return }
                lanes.swapAt(parent, child)
                parent = child
            }
        }
    }
}

extension ScanBuffer {
    /// A buffer always has memory, even while it is empty.
    fileprivate var start: UnsafeRawPointer { unsafe bytes.unsafeBytes.baseAddress.unsafelyUnwrapped }
}

extension ScanBuffer.Entry {
    @inline(__always)
    fileprivate func row(in bytes: UnsafeRawPointer) -> RowBatch.Row {
        let key: UnsafeRawPointer = unsafe bytes + offset
        let clustering: UnsafeRawPointer = unsafe key + Int(keyByteCount)
        return RowBatch.Row(
            key: (key, Int(keyByteCount)), clustering: (clustering, Int(clusteringByteCount)),
            body: (unsafe clustering + Int(clusteringByteCount), Int(bodyByteCount)))
    }
}
