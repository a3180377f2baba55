package import Cluster
package import DataModel

/// The division of a token range into Merkle tree leaves: at the boundaries of 2^`depth` equal parts of the whole ring,
/// and at the range's own ends.
///
/// All replicas compute the same leaves, and a later request for a subrange uses the same leaves too.
package struct LeafGrid: Hashable, Sendable {
    package let tokens: ClosedRange<Token>
    package let depth: UInt8

    /// The target number of partitions per leaf.
    package static let partitionsPerLeaf = 32
    /// A larger partition counts as several, so that a throttled replica hashes a leaf within its request's timeout.
    static let partitionByteLimit: Int = 256 << 10
    /// The maximum number of leaves per token range.
    package static let leafLimit = 1 << 15
    package static let maximumDepth: UInt8 = 48

    package init(tokens: ClosedRange<Token>, depth: UInt8) {
        self.tokens = tokens
        self.depth = min(depth, LeafGrid.maximumDepth)
    }

    private var shift: UInt64 { 64 - UInt64(depth) }

    /// Returns the index of the part of the ring that contains a token.
    private func cell(_ token: Token) -> UInt64 { depth == 0 ? 0 : token.ordinal >> shift }

    package var leafCount: UInt64 { cell(tokens.upperBound) - cell(tokens.lowerBound) + 1 }

    /// Returns at most `limit` leaves, in order and without gaps.
    package func leaves(limit: Int = LeafGrid.leafLimit) -> [ClosedRange<Token>] {
        var leaves: [ClosedRange<Token>] = []
        var first: Token = tokens.lowerBound
        while leaves.count < limit {
            let end: UInt64 = depth == 0 ? .max : cell(first) << shift | (UInt64.max >> UInt64(depth))
            let last: Token = min(Token(ordinal: end), tokens.upperBound)
            leaves.append(first...last)
            guard last < tokens.upperBound else { break }
            first = Token(ordinal: last.ordinal + 1)
        }
        return leaves
    }

    /// Returns the grid for a token range with about `partitionCount` partitions.
    ///
    /// - Parameter known: the depth at which a replica has cached leaves. It is used if close enough, to avoid reading.
    package static func fitting(
        _ tokens: ClosedRange<Token>, partitionCount: Double, known: UInt8? = nil
    ) -> LeafGrid {
        let share: Double = max(0x1p-60, Double(tokens.upperBound.ordinal - tokens.lowerBound.ordinal) * 0x1p-64)
        let targetLeafCount: Double = max(1, partitionCount / Double(partitionsPerLeaf)) / share
        var depth: UInt8 = 0
        while depth < maximumDepth, Double(1 << UInt64(depth)) < targetLeafCount { depth += 1 }
        if let known, known <= maximumDepth, known + 2 >= depth, known <= depth + 2 { depth = known }
        var grid = LeafGrid(tokens: tokens, depth: depth)
        while grid.depth > 0, grid.leafCount > UInt64(leafLimit) {
            grid = LeafGrid(tokens: tokens, depth: grid.depth - 1)
        }
        return grid
    }

    /// Returns the depth at which a leaf is exactly one part of the ring, or nil if there is no such depth.
    package static func depth(ofPart leaf: ClosedRange<Token>) -> UInt8? {
        let width: UInt64 = leaf.upperBound.ordinal - leaf.lowerBound.ordinal
        if width == .max { return 0 }
        let size: UInt64 = width + 1
        guard size & width == 0, leaf.lowerBound.ordinal & width == 0 else { return nil }
        return UInt8(64 - size.trailingZeroBitCount)
    }
}

extension RingRange {
    /// Returns the intersection of this range, which must not wrap, with one that may.
    package func intersection(_ other: RingRange) -> [RingRange] {
        guard let own = tokens else { return [] }
        return other.unwrapped.compactMap { part in
            guard let theirs = part.tokens, own.overlaps(theirs) else { return nil }
            return RingRange(own.clamped(to: theirs))
        }
    }
}
