import Primitives

/// Weighted sums of row hashes, which cancel out where all replicas of a base table and of its view agree.
///
/// The weights of a row's base replicas add up to 1, and those of its view replicas to −1. They are otherwise unrelated,
/// so that base replicas which differ are noticed even if their partners mirror them.
struct LeafSums: Equatable, Sendable {
    /// Omits the leaves whose sum is zero.
    private(set) var sums: [UInt16: UInt64] = [:]

    static func weight(_ side: ViewSide, position: Int, replicaCount: Int) -> UInt64 {
        func arbitrary(_ position: Int) -> UInt64 {
            let seed: [UInt8] = [side == .base ? 0 : 1, UInt8(truncatingIfNeeded: position)]
            return Murmur3.hash(seed.span.bytes).low | 1
        }
        if position > 0 { return arbitrary(position) }
        return (1..<replicaCount).reduce(side == .base ? 1 : UInt64.max) { $0 &- arbitrary($1) }
    }

    mutating func add(_ value: UInt64, to leaf: UInt16) {
        let sum: UInt64 = sums[leaf, default: 0] &+ value
        sums[leaf] = sum == 0 ? nil : sum
    }

    mutating func add(_ other: LeafSums) {
        for (leaf, value) in other.sums { add(value, to: leaf) }
    }
}
