package import Environment
package import Primitives
import Synchronization

/// Generates time UUIDs that are unique on this node and ascending on each shard.
///
/// Each shard has its own source, with distinct random node bits. A request carries its shard's source to the shards
/// that work for it, sometimes to several concurrently.
package final class TimeUUIDSource: Sendable {
    /// Nil if the UUIDs are consecutive instead of following the clock.
    private let time: (any TimeSource)?
    private let entropy: any Entropy
    private let nodeBits: UInt64
    private let last = Atomic<UInt64>(0)

    /// Marks a node that is not a hardware address (RFC 9562, section 6.10).
    static var multicastBit: UInt64 { 0x0000_0100_0000_0000 }

    package init(time: any TimeSource, entropy: any Entropy) {
        self.time = time
        self.entropy = entropy
        self.nodeBits = entropy.next() | TimeUUIDSource.multicastBit
    }

    /// Creates a source of consecutive UUIDs that start at a given time, independent of the clock.
    package init(from microseconds: Int64, tie: UInt64, entropy: any Entropy) {
        self.time = nil
        self.entropy = entropy
        self.nodeBits = tie
        last.store(UInt64(bitPattern: microseconds &* 10 &+ UUID.unixEpoch) &- 1, ordering: .relaxed)
    }

    package func next() -> UUID {
        let now: UInt64 = time.map { UInt64(bitPattern: $0.wallMicroseconds &* 10 &+ UUID.unixEpoch) } ?? 0
        var previous: UInt64 = last.load(ordering: .relaxed)
        while true {
            let nextTimestamp: UInt64 = max(now, previous &+ 1)
            let (isExchanged, original) = last.compareExchange(
                expected: previous, desired: nextTimestamp, ordering: .relaxed)
            if isExchanged { return UUID.timeBased(timestamp: nextTimestamp, low: nodeBits) }
            previous = original
        }
    }

    /// The time of the last UUID.
    var lastMicroseconds: Int64 { (Int64(bitPattern: last.load(ordering: .relaxed)) &- UUID.unixEpoch) / 10 }

    func randomSeed() -> UInt128 { UInt128(entropy.next()) << 64 | UInt128(entropy.next()) }

    /// Returns a random (version 4) UUID.
    package func random() -> UUID {
        UUID.version4(high: entropy.next(), low: entropy.next())
    }
}
