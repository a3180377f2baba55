package import CommitLog
internal import DataModel
internal import Primitives

/// A cursor over a tree's index. It holds the path to one data block and can move to the next or previous block.
///
/// A move that is blocked by a missing index block has no effect, and must be repeated after the block is loaded.
package struct BlockIndexCursor {
    package enum Movement {
        case moved(BlockLocation)
        case end
        case blocked
    }

    /// The maximum number of index levels. Beyond that, the root grows instead.
    static let heightLimit: UInt8 = 4

    /// A position in the index block of one level.
    private struct Step {
        var block: Block
        var position: BlockRowPosition
    }

    let tree: BlockTree
    /// The path from the root. It is complete when it ends at the lowest index level.
    private var path: [Step] = []
    /// The partial path of the last move, if that move reached a missing or corrupt block.
    private var interruptedPath: [Step]?

    package init(_ tree: BlockTree) {
        self.tree = tree
    }

    private var isComplete: Bool { path.count == Int(tree.height) }

    /// The token ordinal of the data block's first partition. Nil before the first move.
    var ordinal: UInt64? { path.last.map { $0.block.ordinal($0.position.segment) } }

    /// The current data block. Nil before the first move.
    var location: BlockLocation? { isComplete ? path.last.map { BlockLocation($0.position.body) } : nil }

    /// Skips the index block that a move could not read, so that the next move continues after it.
    ///
    /// - Returns: the ordinal of the first token under that block.
    mutating func skipUnreadableBlock() -> UInt64 {
        if let interruptedPath { path = interruptedPath }
        interruptedPath = nil
        return ordinal ?? 0
    }

    /// Moves to the data block that would contain a key, or to the first block if the key precedes them all.
    package mutating func seek(
        _ ordinal: UInt64, _ key: UnsafeRawBufferPointer, _ clustering: UnsafeRawBufferPointer,
        _ fetcher: inout BlockFetcher
    ) throws(StorageError) -> Movement {
        try descend([], &fetcher) { $0.floor(ordinal, key, clustering) ?? $0.firstPosition }
    }

    /// Moves to the data block at an offset in the file. An index block is stored after the blocks that it lists.
    mutating func seek(offset: Int, _ fetcher: inout BlockFetcher) throws(StorageError) -> Movement {
        try descend([], &fetcher) { (block: Block) in
            var position: BlockRowPosition? = block.firstPosition
            while let current = position, case let location = BlockLocation(current.body),
                location.offset + location.storedByteCount <= offset, let next = block.position(after: current)
            {
                position = next
            }
            return position
        }
    }

    package mutating func next(_ fetcher: inout BlockFetcher) throws(StorageError) -> Movement {
        try move(&fetcher, { $0.position(after: $1) }, { $0.firstPosition })
    }

    package mutating func previous(_ fetcher: inout BlockFetcher) throws(StorageError) -> Movement {
        try move(&fetcher, { $0.position(before: $1) }, { $0.lastPosition })
    }

    /// Moves sideways at the lowest possible level, then descends along one edge.
    @inline(__always)
    private mutating func move(
        _ fetcher: inout BlockFetcher, _ neighbor: (Block, BlockRowPosition) -> BlockRowPosition?,
        _ side: (Block) -> BlockRowPosition?
    ) throws(StorageError) -> Movement {
        var level: Int = path.count - 1
        while level >= 0 {
            if let position = neighbor(path[level].block, path[level].position) {
                if level == Int(tree.height) - 1 {
                    path[level].position = position
                    return .moved(BlockLocation(position.body))
                }
                return try descend(
                    Array(path[..<level]) + [Step(block: path[level].block, position: position)], &fetcher, side)
            }
            level -= 1
        }
        return .end
    }

    /// Extends a partial path to the lowest index level, and makes it the current path on success.
    private mutating func descend(
        _ start: [Step], _ fetcher: inout BlockFetcher, _ choose: (Block) -> BlockRowPosition?
    ) throws(StorageError) -> Movement {
        var steps: [Step] = start
        steps.reserveCapacity(Int(tree.height))
        while steps.count < Int(tree.height) {
            var block: Block = tree.root
            if let last = steps.last {
                interruptedPath = steps
                let location = BlockLocation(last.position.body)
                guard let next = try fetcher.indexBlock(location, depth: steps.count - 1) else { return .blocked }
                block = next
            }
            guard let position = choose(block) else { return .end }
            steps.append(Step(block: block, position: position))
        }
        interruptedPath = nil
        path = steps
        return .moved(
            steps.last.map { BlockLocation($0.position.body) } ?? BlockLocation(offset: -1, storedByteCount: 0))
    }
}
