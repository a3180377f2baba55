import Cluster
import DataModel
import Environment
import Primitives
package import Storage

/// Gives changes their IDs and times before they go to their replicas.
package struct ChangeStamper {
    let clock: ChangeClock
    let wall: DataClock
    let entropy: any Entropy
    /// The size of the largest mutation that the commit log accepts.
    let mutationLimit: Int

    /// What a change log row and its commit log record add to a change, besides its key.
    private static let overheadByteCount: Int = 256

    /// Returns the largest size at which a mutation without an image, with any key, fits in one commit log record
    /// together with its change log row.
    package static func safeByteCount(within mutationLimit: Int) -> Int {
        let availableByteCount: Int = mutationLimit - overheadByteCount
        return max(availableByteCount / 3, (availableByteCount - PartitionKey.maximumByteCount) / 2)
    }

    /// Gives a change its ID, for a logged batch that may be sent more than once.
    package func identified(_ change: [UInt8]) throws(StorageError) -> [UInt8] {
        let layout: ChangeLayout = try checkedLayout(change.span.bytes)
        return layout.bytes(of: change.span.bytes, stamped: ChangeStamp(id: id(in: layout)))
    }

    /// Stamps a change with the current time. An existing ID is kept.
    package func begin(_ change: RawSpan) throws(StorageError) -> PendingChange {
        let layout: ChangeLayout = try checkedLayout(change)
        return try begin(change, layout, id: id(in: layout))
    }

    /// Holds the time of an already stamped change. Returns nil if the change has no stamp.
    package func resume(_ change: [UInt8]) -> PendingChange? {
        guard let layout = try? ChangeLayout(change.span.bytes), let stamp = layout.stamp else { return nil }
        clock.hold(stamp.time)
        return PendingChange(change, layout, stamp, clock: clock)
    }

    /// Stamps a change that has reached a replica late. If its coordinator did not know of the feed, all replicas derive
    /// the same ID from its bytes.
    func restamp(_ change: [UInt8]) throws(StorageError) -> PendingChange {
        let layout: ChangeLayout = try ChangeStamper.layout(of: change.span.bytes)
        var id: UUID = layout.stamp?.id ?? ChangeStamp.noID
        if id == ChangeStamp.noID { id = ChangeStamper.derivedID(of: change) }
        return try begin(change.span.bytes, layout, id: id)
    }

    static func derivedID(of change: [UInt8]) -> UUID { UUID(MD5.digest(change).span.bytes) ?? ChangeStamp.noID }

    /// Returns the stamp for a change that this node, as its only replica, stores immediately.
    func localStamp(_ layout: ChangeLayout) throws(StorageError) -> ChangeStamp {
        try checkSize(layout)
        return ChangeStamp(id: id(in: layout), time: clock.next(atLeast: wall.agreed, isHeld: false))
    }

    static func layout(of change: RawSpan) throws(StorageError) -> ChangeLayout {
        do { return try ChangeLayout(change) } catch { throw .decoding(error) }
    }

    private func begin(_ change: RawSpan, _ layout: ChangeLayout, id: UUID) throws(StorageError) -> PendingChange {
        let stamp: ChangeStamp = ChangeStamp(id: id, time: clock.next(atLeast: wall.agreed, isHeld: true))
        let bytes: [UInt8] = layout.bytes(of: change, stamped: stamp)
        return PendingChange(bytes, try ChangeStamper.layout(of: bytes.span.bytes), stamp, clock: clock)
    }

    private func id(in layout: ChangeLayout) -> UUID {
        if let id = layout.stamp?.id, id != ChangeStamp.noID { return id }
        return UUID(high: entropy.next(), low: entropy.next() | 1)
    }

    private func checkedLayout(_ change: RawSpan) throws(StorageError) -> ChangeLayout {
        let layout: ChangeLayout = try ChangeStamper.layout(of: change)
        try checkSize(layout)
        return layout
    }

    func fits(_ layout: ChangeLayout) -> Bool { byteCount(of: layout) <= mutationLimit }

    private func checkSize(_ layout: ChangeLayout) throws(StorageError) {
        guard fits(layout) else { throw .tooLarge(byteCount: byteCount(of: layout), limit: mutationLimit) }
    }

    private func byteCount(of layout: ChangeLayout) -> Int {
        2 * layout.mutation.count + layout.image.count + layout.key.count + ChangeStamper.overheadByteCount
            + (layout.transaction == nil ? 0 : ChangeTransaction.byteCount)
    }
}
