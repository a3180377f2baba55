import Primitives

/// A position in a tree's leaves. It is valid until the next insertion.
struct TreePosition {
    var leaf: UnsafeMutableRawPointer
    /// May equal the leaf's count, in which case the next entry is the first of the next leaf.
    var index: Int

    /// The item at this position, which must exist.
    @inline(__always) var item: UnsafeMutableRawPointer { unsafe TreeNode(leaf).items[index] }
}

/// An insert-only B+tree in an arena, ordered by `TreeKey`.
///
/// The value holds only the root's address and the offset of the key within an item. A memtable has one tree of
/// partitions and one tree of rows per partition. The root of a small tree is a leaf with reduced capacity.
///
/// Hot: every write and every point read goes through `lowerBound` or `find`.
struct ArenaTree {
    static let fanOut: Int = 32
    static let smallestCapacity: Int = 4

    var root: UnsafeMutableRawPointer
    let keyOffset: Int

    @inline(__always)
    init(root: UnsafeMutableRawPointer, keyOffset: Int) {
        self.root = root
        self.keyOffset = keyOffset
    }

    @inline(__always)
    func find(_ key: TreeKey) -> UnsafeMutableRawPointer? {
        var node = TreeNode(root)
        while node.level > 0 {
            node = TreeNode(unsafe node.children[node.childIndex(key, keyOffset: keyOffset)])
        }
        let found: (index: Int, isEqual: Bool) = node.lowerBound(key, from: 0, keyOffset: keyOffset)
        return found.isEqual ? unsafe node.items[found.index] : nil
    }

    /// Returns the position of the first item whose key is not less than `key`.
    func lowerBound(_ key: TreeKey) -> (position: TreePosition, isEqual: Bool) {
        var node = TreeNode(root)
        while node.level > 0 {
            node = TreeNode(unsafe node.children[node.childIndex(key, keyOffset: keyOffset)])
        }
        let found: (index: Int, isEqual: Bool) = node.lowerBound(key, from: 0, keyOffset: keyOffset)
        return (TreePosition(leaf: node.address, index: found.index), found.isEqual)
    }

    /// Inserts an item at the position where `lowerBound` found its key to be absent.
    mutating func insert(_ item: UnsafeMutableRawPointer, _ key: TreeKey, at position: TreePosition, arena: inout Arena)
    {
        let leaf = TreeNode(position.leaf)
        if leaf.count < leaf.capacity {
            leaf.insert(prefix: key.prefix, item: item, at: position.index)
        } else if leaf.capacity < ArenaTree.fanOut {
            growRoot(leaf, &arena).insert(prefix: key.prefix, item: item, at: position.index)
        } else {
            splitLeaf(leaf, inserting: item, prefix: key.prefix, at: path(to: key, index: position.index), &arena)
        }
    }

    /// The path from the root to a key's leaf. Only splits need it.
    private struct TreePath {
        /// A deeper tree does not fit in memory: except at the tree's two edges, every node has at least 16 entries.
        static let maximumDepth: Int = 12

        var nodes: InlineArray<12, UnsafeMutableRawPointer?> = InlineArray(repeating: nil)
        var indices: InlineArray<12, Int> = InlineArray(repeating: 0)
        /// The number of inner nodes above the leaf.
        var depth: Int = 0
        /// The index within the leaf.
        let index: Int
    }

    @inline(never)
    private func path(to key: TreeKey, index: Int) -> TreePath {
        var path = TreePath(index: index)
        var node = TreeNode(root)
        while node.level > 0 {
            let index: Int = node.childIndex(key, keyOffset: keyOffset)
            path.nodes[path.depth] = node.address
            path.indices[path.depth] = index
            path.depth &+= 1
            node = TreeNode(unsafe node.children[index])
        }
        return path
    }

    /// Replaces a root that is a small leaf with one of twice the capacity.
    private mutating func growRoot(_ leaf: TreeNode, _ arena: inout Arena) -> TreeNode {
        let larger = TreeNode.make(level: 0, capacity: min(leaf.capacity * 2, ArenaTree.fanOut), arena: &arena)
        leaf.moveEntries(from: 0, to: larger)
        arena.release(leaf.address, byteCount: TreeNode.byteCount(level: 0, capacity: leaf.capacity))
        root = larger.address
        return larger
    }

    @inline(never)
    private mutating func splitLeaf(
        _ leaf: TreeNode, inserting item: UnsafeMutableRawPointer, prefix: UInt64, at path: TreePath,
        _ arena: inout Arena
    ) {
        let isAppending: Bool = leaf.next == nil && path.index == leaf.count
        let isPrepending: Bool = leaf.previous == nil && path.index == 0
        let splitIndex: Int = ArenaTree.splitPoint(leaf.count, isAppending, isPrepending)
        let right = TreeNode.make(level: 0, capacity: ArenaTree.fanOut, arena: &arena)
        leaf.moveEntries(from: splitIndex, to: right)
        right.next = leaf.next
        right.previous = leaf.address
        if let after = leaf.next { TreeNode(after).previous = right.address }
        leaf.next = right.address
        if path.index <= splitIndex {
            leaf.insert(prefix: prefix, item: item, at: path.index)
        } else {
            right.insert(prefix: prefix, item: item, at: path.index &- splitIndex)
        }
        insertChild(right, above: path, isAppending: isAppending, isPrepending: isPrepending, &arena)
    }

    /// Links a new right sibling into its ancestors, splitting those that are full.
    private mutating func insertChild(
        _ new: TreeNode, above path: TreePath, isAppending: Bool, isPrepending: Bool, _ arena: inout Arena
    ) {
        var child: TreeNode = new
        var depth: Int = path.depth
        while depth > 0 {
            depth &-= 1
            guard let address = path.nodes[depth] else { break }
            let node = TreeNode(address)
            let insertionIndex: Int = path.indices[depth] &+ 1
            let prefix: UInt64 = unsafe child.prefixes[0]
            let item: UnsafeMutableRawPointer = unsafe child.items[0]
            if node.count < node.capacity {
                node.insert(prefix: prefix, item: item, child: child.address, at: insertionIndex)
                return
            }
            let splitIndex: Int = ArenaTree.splitPoint(node.count, isAppending, isPrepending)
            let right = TreeNode.make(level: node.level, capacity: ArenaTree.fanOut, arena: &arena)
            node.moveEntries(from: splitIndex, to: right)
            if insertionIndex <= splitIndex {
                node.insert(prefix: prefix, item: item, child: child.address, at: insertionIndex)
            } else {
                right.insert(prefix: prefix, item: item, child: child.address, at: insertionIndex &- splitIndex)
            }
            child = right
        }
        addRoot(above: child, &arena)
    }

    private mutating func addRoot(above right: TreeNode, _ arena: inout Arena) {
        let left = TreeNode(root)
        require(left.level + 1 < TreePath.maximumDepth, "a tree has fewer levels than a path can hold")
        let newRoot = TreeNode.make(level: left.level + 1, capacity: ArenaTree.fanOut, arena: &arena)
        unsafe newRoot.insert(prefix: left.prefixes[0], item: left.items[0], child: left.address, at: 0)
        unsafe newRoot.insert(prefix: right.prefixes[0], item: right.items[0], child: right.address, at: 1)
        root = newRoot.address
    }

    /// A full node splits in the middle, or near the end at which keys are being added, so that nodes stay full.
    private static func splitPoint(_ count: Int, _ isAppending: Bool, _ isPrepending: Bool) -> Int {
        isAppending ? count &- 1 : isPrepending ? 1 : count / 2
    }

    // MARK: Iteration

    /// Returns the item at `position`, advancing to the next leaf if necessary. Returns nil at the end.
    @inline(__always)
    static func item(at position: inout TreePosition) -> UnsafeMutableRawPointer? {
        var leaf = TreeNode(position.leaf)
        while position.index >= leaf.count {
            guard let next = leaf.next else { return nil }
            leaf = TreeNode(next)
            position = TreePosition(leaf: next, index: 0)
        }
        return unsafe leaf.items[position.index]
    }

    /// Moves `position` back by one and returns the item there. Returns nil at the start.
    @inline(__always)
    static func itemBefore(_ position: inout TreePosition) -> UnsafeMutableRawPointer? {
        while position.index == 0 {
            guard let previous = TreeNode(position.leaf).previous else { return nil }
            position = TreePosition(leaf: previous, index: TreeNode(previous).count)
        }
        position.index &-= 1
        return unsafe TreeNode(position.leaf).items[position.index]
    }
}
