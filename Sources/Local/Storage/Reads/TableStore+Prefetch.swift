public import DataModel

extension TableStore {
    /// Whether the memtable is large enough that cache misses cost more than prefetching.
    public var isWorthPrefetching: Bool { memtable?.isWorthPrefetching == true }

    /// Prefetches partitions that are about to be read or written. Hot.
    public func prefetch(_ tokens: Span<Token>) {
        memtable?.prefetch(tokens)
    }
}
