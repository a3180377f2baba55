import CPrefetch
public import DataModel

/// A ring buffer of the most recently prefetched tokens.
struct PrefetchedTokens {
    fileprivate var ordinals = InlineArray<4, UInt64>(repeating: 0)
    fileprivate var oldest = 0
}

/// CPU cache prefetching for upcoming requests. It has no observable effect on the data.
///
/// Hot: once per request.
extension Memtable {
    /// Prefetches for a request that is a few requests ahead, which would otherwise miss the cache twice. This call
    /// prefetches the hash bucket. The fourth call after it prefetches the partition, or the leaf for a new partition.
    func prefetch(_ token: Token) {
        guard let bucket = hashIndex.bucket(token.ordinal) else { return }
        unsafe martlet_prefetch_line(bucket)
        let ordinal: UInt64 = prefetchedTokens.ordinals[prefetchedTokens.oldest]
        prefetchedTokens.ordinals[prefetchedTokens.oldest] = token.ordinal
        prefetchedTokens.oldest = (prefetchedTokens.oldest &+ 1) & 3
        prefetchPartition(ordinal)
    }

    /// Prefetches for a batch of upcoming requests.
    func prefetch(_ tokens: Span<Token>) {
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
    func prefetch(mutation: RawSpan) {
        guard let token = Token(ofMutation: mutation) else { return }
        if let bucket = hashIndex.bucket(token.ordinal) { unsafe martlet_prefetch_line(bucket) }
    }
}

extension TableStore {
    /// Whether the memtable is large enough that cache misses cost more than prefetching.
    public var isWorthPrefetching: Bool {
        memtable?.usedByteCount ?? 0 > PartitionHashIndex.thresholds.prefetchByteCount
    }

    /// Prefetches partitions that are about to be read or written. Hot.
    public func prefetch(_ tokens: Span<Token>) {
        memtable?.prefetch(tokens)
    }
}

extension MemtablePartition {
    /// A partition's first row directly follows its key.
    @inline(__always)
    func prefetchRow() {
        unsafe martlet_prefetch(address + 64)
    }
}
