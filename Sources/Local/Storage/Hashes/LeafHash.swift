package import Primitives

/// The 16-byte hash of one unit of data: a partition header or a row. Replicas with the same data have equal hashes.
package struct UnitHash: Hashable, Sendable {
    package var low: UInt64
    package var high: UInt64

    package init(low: UInt64, high: UInt64) {
        self.low = low
        self.high = high
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        self.low = try reader.readUInt64()
        self.high = try reader.readUInt64()
    }

    package func write(to writer: inout ByteWriter) {
        writer.write(low)
        writer.write(high)
    }
}

/// The hash of a leaf: the sum of its units' hashes, and their count.
///
/// A sum is independent of order, so shards can hash their parts of a leaf separately and add the results.
package struct LeafHash: Hashable, Sendable {
    package var low: UInt64
    package var high: UInt64
    package var unitCount: UInt64

    package init(low: UInt64 = 0, high: UInt64 = 0, unitCount: UInt64 = 0) {
        self.low = low
        self.high = high
        self.unitCount = unitCount
    }

    package static let empty = LeafHash()

    package mutating func add(_ unit: UnitHash) {
        add(LeafHash(low: unit.low, high: unit.high, unitCount: 1))
    }

    package mutating func add(_ other: LeafHash) {
        let sum: (partialValue: UInt64, overflow: Bool) = low.addingReportingOverflow(other.low)
        low = sum.partialValue
        high = high &+ other.high &+ (sum.overflow ? 1 : 0)
        unitCount &+= other.unitCount
    }
}

/// The reference times for hashing. All replicas in a comparison use the same frame, so they agree on what is live and
/// what is purgeable.
package struct HashFrame: Hashable, Sendable {
    /// Seconds since 1970.
    package var nowSeconds: Int64
    /// Tombstones created before this second are omitted, because only some replicas may have purged them. Data that
    /// they shadow is still hashed where it exists, so no difference that is visible to a read is missed.
    package var purgeSeconds: Int64

    package static let hashesAll: Int64 = .min + 1

    package init(nowSeconds: Int64, purgeSeconds: Int64) {
        self.nowSeconds = nowSeconds
        self.purgeSeconds = max(purgeSeconds, HashFrame.hashesAll)
    }
}

/// The range of frames for which a leaf hash stays valid.
package struct LeafValidity: Hashable, Sendable {
    /// The latest expiration time that was treated as past.
    package var expiredUntilSeconds: Int64 = .min
    /// The earliest expiration time that was treated as future.
    package var aliveUntilSeconds: Int64 = .max
    /// The creation time of the newest omitted tombstone.
    package var newestOmittedTombstone: Int64 = .min
    /// The creation time of the oldest hashed tombstone.
    package var oldestTombstone: Int64 = .max

    package init() {}

    package func holds(for frame: HashFrame) -> Bool {
        expiredUntilSeconds <= frame.nowSeconds && frame.nowSeconds < aliveUntilSeconds
            && newestOmittedTombstone < frame.purgeSeconds && frame.purgeSeconds <= oldestTombstone
    }

    /// Accounts for a tombstone created at `seconds`.
    mutating func note(tombstone seconds: Int64, _ frame: HashFrame) {
        if seconds < frame.purgeSeconds {
            newestOmittedTombstone = max(newestOmittedTombstone, seconds)
        } else {
            oldestTombstone = min(oldestTombstone, seconds)
        }
    }

    /// Accounts for a cell that expires at `seconds`.
    mutating func note(expiry seconds: Int64, _ frame: HashFrame) {
        if seconds > frame.nowSeconds {
            aliveUntilSeconds = min(aliveUntilSeconds, seconds)
        } else {
            expiredUntilSeconds = max(expiredUntilSeconds, seconds)
            note(tombstone: seconds, frame)
        }
    }
}
