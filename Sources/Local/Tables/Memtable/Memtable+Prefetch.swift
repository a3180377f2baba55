import CPrefetch
package import DataModel

/// A ring buffer of the most recently prefetched tokens.
struct PrefetchedTokens {
    fileprivate var ordinals = InlineArray<4, UInt64>(repeating: 0)
    fileprivate var oldest = 0
}

/// CPU cache prefetching for upcoming requests. It has no observable effect on the data.
///
/// Hot: once per request.
extension Memtable {
    package var isWorthPrefetching: Bool { usedByteCount > PartitionHashIndex.thresholds.prefetchByteCount }

    /// Prefetches for a request that is a few requests ahead, which would otherwise miss the cache twice. This call
    /// prefetches the hash bucket. The fourth call after it prefetches the partition, or the leaf for a new partition.
    package func prefetch(_ token: Token) {
        guard let bucket = hashIndex.bucket(token.ordinal) else { return }
        unsafe martlet_prefetch_line(bucket)
        let ordinal: UInt64 = prefetchedTokens.ordinals[prefetchedTokens.oldest]
        prefetchedTokens.ordinals[prefetchedTokens.oldest] = token.ordinal
        prefetchedTokens.oldest = (prefetchedTokens.oldest &+ 1) & 3
        prefetchPartition(ordinal)
    }

    /// Prefetches for a batch of upcoming requests.
    package func prefetch(_ tokens: Span<Token>) {
        for index in tokens.indices {
            if let bucket = hashIndex.bucket(tokens[index].ordinal) { unsafe martlet_prefetch_line(bucket) }
        }
        for index in tokens.indices { prefetchPartition(tokens[index].ordinal) }
    }

    @inline(__always)
    private func prefetchPartition(_ ordinal: UInt64) {
        if let partition = hashIndex.candidate(ordinal) { return unsafe martlet_prefetch(partition.address) }
        guard let root else { return }
        var node = TreeNode(root)
        for _ in 0..<node.level {
            node = TreeNode(unsafe node.children[max(1, TreeNode.countBelow(ordinal, node.prefixes)) &- 1])
        }
        unsafe martlet_prefetch(node.address)
        unsafe martlet_prefetch(node.prefixes + ArenaTree.fanOut)
    }

    /// Prefetches for a mutation that will be applied right after it is appended to the commit log.
    @inline(__always)
    package func prefetch(mutation: RawSpan) {
        guard let token = Token(ofMutation: mutation) else { return }
        if let bucket = hashIndex.bucket(token.ordinal) { unsafe martlet_prefetch_line(bucket) }
    }
}

extension MemtablePartition {
    /// A partition's first row directly follows its key.
    @inline(__always)
    func prefetchRow() {
        unsafe martlet_prefetch(address + 64)
    }
}
