import DataModel
import Primitives

/// A batch of rows that need no merging or filtering: each is live, is in only one source, and is not covered by a
/// tombstone. The rows are valid until the cursor advances.
///
/// Hot: a batched row costs a tenth of a cursor step. A reader keeps one batch and refills it.
public final class RowBatch {
    /// Stores raw pointers and lengths, because a buffer pointer needs a nil check on every use.
    public struct Row {
        /// The partition key. Set only if `arePartitions` is true.
        public let keyStart: UnsafeRawPointer
        public let keyByteCount: Int
        public let clusteringStart: UnsafeRawPointer
        public let clusteringByteCount: Int
        public let bodyStart: UnsafeRawPointer
        public let bodyByteCount: Int

        /// - Parameter body: not empty.
        @inline(__always)
        init(key: UnsafeRawBufferPointer? = nil, clustering: UnsafeRawBufferPointer, body: UnsafeRawBufferPointer) {
            let start: UnsafeRawPointer = unsafe body.baseAddress.unsafelyUnwrapped
            (bodyStart, bodyByteCount) = (start, body.count)
            (keyStart, keyByteCount) = (key?.baseAddress ?? start, key?.count ?? 0)
            (clusteringStart, clusteringByteCount) = (clustering.baseAddress ?? start, clustering.count)
        }

        public typealias Bytes = (start: UnsafeRawPointer, count: Int)

        @inlinable @inline(__always)
        public init(key: Bytes, clustering: Bytes, body: Bytes) {
            (keyStart, keyByteCount) = key
            (clusteringStart, clusteringByteCount) = clustering
            (bodyStart, bodyByteCount) = body
        }

        @inlinable public var key: UnsafeRawBufferPointer { .init(start: keyStart, count: keyByteCount) }
        @inlinable public var clustering: UnsafeRawBufferPointer {
            .init(start: clusteringStart, count: clusteringByteCount)
        }
        @inlinable public var body: UnsafeRawBufferPointer { .init(start: bodyStart, count: bodyByteCount) }
    }

    public static var capacity: Int { 512 }
    private static var keyCapacity: Int { 4_096 }

    /// Whether each row is an entire partition, without static row or tombstones. Otherwise the rows continue the
    /// current one.
    public internal(set) var arePartitions = false
    package var count = 0
    package private(set) var limit = 0
    /// Seconds since 1970.
    package private(set) var now: Int64 = 0
    let storage = UnsafeMutablePointer<Row>.allocate(capacity: RowBatch.capacity)
    /// Storage for clustering keys that their source materializes only one at a time.
    private let keys = UnsafeMutableRawPointer.allocate(byteCount: RowBatch.keyCapacity, alignment: 1)
    var keyByteCount = 0
    /// If set, receives the token ordinal of each row that is a partition.
    package var ordinals: UnsafeMutablePointer<UInt64>?
    /// Retains the blocks that contain batched rows after cursors have moved past them.
    private var blocks: ContiguousArray<Block> = []
    private var blockByteCount = 0
    private static var blockCapacity: Int { 128 << 10 }

    public init() {}

    deinit {
        storage.deallocate()
        keys.deallocate()
        ordinals?.deallocate()
    }

    public var rows: UnsafeBufferPointer<Row> { UnsafeBufferPointer(start: storage, count: count) }

    /// The address for the next row.
    @inline(__always) package var end: UnsafeMutablePointer<Row> { unsafe storage + count }

    var freeKeySpace: UnsafeMutableRawBufferPointer {
        UnsafeMutableRawBufferPointer(start: unsafe keys + keyByteCount, count: RowBatch.keyCapacity &- keyByteCount)
    }

    func begin(limit: Int, now: Int64) {
        self.limit = min(limit, RowBatch.capacity)
        self.now = now
        count = 0
        keyByteCount = 0
        guard blockByteCount > 0 else { return }
        blocks.removeAll(keepingCapacity: true)
        blockByteCount = 0
    }

    /// Retains a block for the lifetime of the rows. Returns false if the limit is reached.
    func hold(_ block: Block) -> Bool {
        guard block.byteCount <= RowBatch.blockCapacity &- blockByteCount else { return false }
        blockByteCount &+= block.byteCount
        blocks.append(block)
        return true
    }

    /// Whether a row's header shows that it is neither deleted nor expired.
    @inline(__always)
    package static func admits(_ body: UnsafeRawBufferPointer, at now: Int64) -> Bool {
        guard body.count >= 9 else { return false }
        let flags = RowFlags(rawValue: unsafe body.baseAddress.unsafelyUnwrapped.load(as: UInt8.self))
        if flags.isDisjoint(with: [.deletion, .mortal]) { return true }
        guard flags.contains(.marker), !flags.contains(.deletion) else { return false }
        guard flags.contains(.markerExpires) else { return true }
        guard body.count >= 21 else { return false }
        return Int64(bigEndian: body.loadUnaligned(fromByteOffset: 13, as: Int64.self)) > now
    }

    /// Adds a row of the current partition. Returns false if the row requires `step` or the batch is full.
    @inline(__always)
    package func add(clustering: UnsafeRawBufferPointer, body: UnsafeRawBufferPointer, before bound: RowBound) -> Bool {
        guard count < limit, RowBatch.admits(body, at: now), bound.isAfter(clustering) else { return false }
        unsafe storage[count] = Row(clustering: clustering, body: body)
        count &+= 1
        return true
    }

    /// Adds a single-row partition. Returns false if it requires `step` or the batch is full.
    package func add(key: UnsafeRawBufferPointer, clustering: UnsafeRawBufferPointer, body: UnsafeRawBufferPointer)
        -> Bool
    {
        guard count < limit, RowBatch.admits(body, at: now) else { return false }
        unsafe storage[count] = Row(key: key, clustering: clustering, body: body)
        ordinals?[count] = Token(ofKey: unsafe RawSpan(_unsafeBytes: key)).ordinal
        count &+= 1
        return true
    }

    /// Copies a clustering key for the lifetime of the rows. Returns nil if there is no space.
    @inline(__always)
    func copyKey(_ clustering: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        guard clustering.count <= RowBatch.keyCapacity &- keyByteCount else { return nil }
        let destination: UnsafeMutableRawPointer = unsafe keys + keyByteCount
        if let start = clustering.baseAddress {
            unsafe destination.copyMemory(from: start, byteCount: clustering.count)
        }
        keyByteCount &+= clustering.count
        return UnsafeRawBufferPointer(start: destination, count: clustering.count)
    }
}

/// The first row of the current partition that is pending in any other source.
package struct RowBound {
    /// Nil if no other source has a row, and no range tombstone follows.
    var clustering: UnsafeRawBufferPointer?
    let isReversed: Bool

    package var isUnlimited: Bool { clustering == nil }

    /// Whether the bound is after `other` in the direction of the read.
    @inline(__always)
    func isAfter(_ other: UnsafeRawBufferPointer) -> Bool {
        guard let clustering else { return true }
        let order: Int = ByteOrder.compare(other, clustering)
        return isReversed ? order > 0 : order < 0
    }
}
