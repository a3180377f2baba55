internal import DataModel
internal import Primitives

/// Rebuilds the index of one tree from data blocks that were found by scanning. Where data may be missing, an index
/// entry points at the corrupt range, so that a read there fails instead of returning nothing.
struct RebuiltTree: ~Copyable {
    private let holes: [BlockLocation]
    /// Whether every hole may have lost entire partitions. If not, it can lose only the rest of a partition that
    /// continues into it.
    private let isEveryHoleLoss: Bool
    private let index = IndexBuilder()
    private var previous: FoundBlock?
    private var nextHole = 0
    /// The token ranges in which data may be missing.
    private(set) var lost: [ClosedRange<Token>] = []

    /// - Parameter holes: the corrupt ranges of the file, ascending.
    init(holes: [BlockLocation], isEveryHoleLoss: Bool) {
        self.holes = holes
        self.isEveryHoleLoss = isEveryHoleLoss
    }

    /// Adds the tree's next block, in file order.
    mutating func add(_ block: FoundBlock) {
        // An out-of-order block does not belong to this tree. Omitting it is better than misdirecting searches.
        if let previous, !RebuiltTree.precedes(previous.last, block.last) { return }
        let hole: BlockLocation? = consumeHoles(before: block.location.offset)
        let isTorn: Bool = (previous?.continuesAfter ?? false) != block.continuesBefore
        if isTorn || (hole != nil && (isEveryHoleLoss || block.continuesBefore)) {
            // A trailer-sized location at this offset is not a valid block, so reading it fails.
            let invalidLocation = BlockLocation(
                offset: block.location.offset, storedByteCount: BlockEnvelope.trailerByteCount)
            addLoss(at: hole ?? invalidLocation, before: block)
        }
        var separator: Separator = block.first
        let isTokenNew: Bool = previous?.last.ordinal != separator.ordinal && index.last?.ordinal != separator.ordinal
        if isTokenNew, !block.continuesBefore { separator.key = [] }
        index.add(separator, block.location)
        previous = block
    }

    /// Returns the tree, which has one index level, or nil if it has no blocks.
    mutating func finish() -> BlockTree? {
        guard let previous else { return nil }
        let hole: BlockLocation? = consumeHoles(before: .max)
        if previous.continuesAfter || (hole != nil && isEveryHoleLoss) {
            addLoss(at: hole ?? previous.location.end, before: nil)
        }
        let memory: UnsafeMutableRawBufferPointer = index.finish { bytes in
            let copy = UnsafeMutableRawBufferPointer.allocate(byteCount: bytes.count, alignment: 16)
            copy.copyMemory(from: bytes)
            return copy
        }
        do throws(BlockCorruption) {
            return BlockTree(root: try Block(adopting: memory, at: 0), height: 1)
        } catch {
            return nil
        }
    }

    /// Consumes the holes between the previous block and `offset`, and returns the first.
    private mutating func consumeHoles(before offset: Int) -> BlockLocation? {
        var found: BlockLocation?
        while nextHole < holes.count, holes[nextHole].offset < offset {
            found = found ?? holes[nextHole]
            nextHole += 1
        }
        return found
    }

    /// Adds an index entry that maps the keys after the previous block to a hole.
    private mutating func addLoss(at hole: BlockLocation, before next: FoundBlock?) {
        // The start of the hole is enough to make a read fail.
        let location = BlockLocation(offset: hole.offset, storedByteCount: min(hole.storedByteCount, 4_096))
        let previousContinues: Bool = previous?.continuesAfter ?? false
        if previousContinues, let ordinal = previous?.last.ordinal { markLost(ordinal...ordinal) }
        if let next, next.continuesBefore { markLost(next.first.ordinal...next.first.ordinal) }
        var first = Separator()
        if let previous {
            first = previous.last
            if previousContinues { first.clustering.append(0) } else { first = Separator(ordinal: first.ordinal &+ 1) }
            if first.ordinal < previous.last.ordinal { return }
        }
        guard let next else {
            if isEveryHoleLoss { markLost(first.ordinal...UInt64.max) }
            return index.add(first, location)
        }
        let hasTokenGap: Bool = next.first.ordinal > first.ordinal
        if isEveryHoleLoss, hasTokenGap { markLost(first.ordinal...(next.first.ordinal - 1)) }
        // Nothing can be missing between partitions with adjacent tokens.
        guard hasTokenGap || previousContinues || next.continuesBefore else { return }
        if RebuiltTree.precedes(first, next.first) {
            index.add(first, location)
        } else if next.continuesBefore {
            // The next block continues a different partition with the same token as the previous one.
            index.add(Separator(ordinal: next.first.ordinal, key: next.first.key), location)
        }
    }

    private mutating func markLost(_ ordinals: ClosedRange<UInt64>) {
        lost.append(Token(ordinal: ordinals.lowerBound)...Token(ordinal: ordinals.upperBound))
    }

    private static func precedes(_ left: Separator, _ right: Separator) -> Bool {
        if left.ordinal != right.ordinal { return left.ordinal < right.ordinal }
        if left.key != right.key { return ByteOrder.precedes(left.key, right.key) }
        return ByteOrder.precedes(left.clustering, right.clustering)
    }
}

extension BlockLocation {
    /// The block's last bytes, which are not a valid block on their own.
    fileprivate var end: BlockLocation {
        let count: Int = min(BlockEnvelope.trailerByteCount, storedByteCount)
        return BlockLocation(offset: offset + storedByteCount - count, storedByteCount: count)
    }
}
