import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// The merged writes of the requests in a `SharedRound`, and the rows as they leave them. A pure value.
struct SharedValue {
    private(set) var mutation: [UInt8]
    /// What the next request is evaluated on. Nil if no request can follow.
    private(set) var rows: [MergedPage]?
    private var written: StoredPartition = StoredPartition()
    private let read: [MergedPage]
    private let byteLimit: Int

    /// - Parameter first: the host's mutation, which need not be mergeable.
    init(_ first: [UInt8], over read: [MergedPage], byteLimit: Int) {
        (mutation, rows, self.read, self.byteLimit) = ([], read, read, byteLimit)
        if !merge(first) { (mutation, rows) = (first, nil) }
    }

    /// Adds a later request's mutation. Returns false, and changes nothing, if it does not fit.
    mutating func add(_ later: [UInt8]) -> Bool {
        guard merge(later) else { return false }
        if !later.isEmpty { reached(.paxosSharesWrite) }
        return true
    }

    /// Whether a mutation would fit if it came earlier in a round.
    func isTooFull(for later: [UInt8]) -> Bool { later.count <= byteLimit && mutation.count + later.count > byteLimit }

    private mutating func merge(_ later: [UInt8]) -> Bool {
        if later.isEmpty { return true }
        // A change of a feed must stay an event of its own, and range tombstones could overlap.
        guard mutation.count + later.count <= byteLimit, let layout = try? ChangeLayout(later.span.bytes),
            layout.stamp == nil, let change = try? StoredPartition(later.span.bytes), change.ranges.isEmpty
        else { return false }
        var merged: StoredPartition = written
        var writer: ByteWriter = ByteWriter(capacity: mutation.count + later.count)
        do {
            try merged.merge(change)
            try merged.write(like: later.span.bytes, to: &writer)
        } catch { return false }
        (written, mutation) = (merged, writer.array())
        #if PLANTS
        if InjectedBug.isEnabled(.shareStaleRows) { return true }
        #endif
        rows = overlaid()
        return true
    }

    private func overlaid() -> [MergedPage]? {
        // After a write to rows, a page that a limit has cut short may end at another row.
        guard read.count == 1, read[0].covered == nil || written.rows.isEmpty && written.deletion.isNone else {
            return nil
        }
        var writer: ByteWriter = ByteWriter(capacity: 4 + mutation.count)
        writer.write(UInt32(truncatingIfNeeded: mutation.count))
        writer.write(mutation)
        let page: ReadPage = ReadPage(
            covered: nil, liveRowCount: 0, tombstoneCount: 0, digest: PageDigest(), fragments: writer.array())
        return [MergedPage(pages: read[0].pages + [page], covered: read[0].covered)]
    }
}
