import CPrefetch
import DataModel

/// Leaves that the processor has been asked for, with the tokens that will be looked for in them.
struct ExpectedLeaves {
    fileprivate var entries = InlineArray<4, (leaf: UnsafeMutableRawPointer?, ordinal: UInt64)>(repeating: (nil, 0))
    fileprivate var oldest = 0
}

extension Memtable {
    /// Has the processor fetch what a request will need that comes a few requests later. A search waits twice for memory, for
    /// the leaf and for the partition: here the leaf is asked for, and four calls later, when it is there, the partition.
    ///
    /// Hot. It changes nothing that can be read; a leaf that was split meanwhile makes for a wrong guess and no more.
    func expect(_ token: Token) {
        guard let root, TreeNode(root).level > 0 else { return }
        var node = TreeNode(root)
        for _ in 0..<node.level {
            node = TreeNode(unsafe node.children[max(1, TreeNode.countBelow(token.ordinal, node.prefixes)) &- 1])
        }
        unsafe martlet_prefetch(node.address)
        unsafe martlet_prefetch(node.prefixes + ArenaTree.fanOut)
        let (leaf, ordinal): (UnsafeMutableRawPointer?, UInt64) = expected.entries[expected.oldest]
        expected.entries[expected.oldest] = (node.address, token.ordinal)
        expected.oldest = (expected.oldest &+ 1) & 3
        guard let leaf = leaf.map(TreeNode.init), case let index = TreeNode.countBelow(ordinal, leaf.prefixes),
            index < leaf.count, unsafe leaf.prefixes[index] == ordinal
        else { return }
        unsafe martlet_prefetch(leaf.items[index])
        unsafe martlet_prefetch(leaf.items[index] + 64)
    }
}
