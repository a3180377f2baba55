import DataModel

/// The cached hashes of a table's SSTables. It decides whether the result of a scan is still valid when the scan ends.
struct HashCache {
    var tree = HashTree()
    /// The number of changes to the logical contents of the SSTables. Compactions do not count.
    private(set) var version: UInt64 = 0
    private var changesInProgress = 0

    /// Whether a content change is, or is about to be, in the manifest but is not yet visible to reads.
    var isChanging: Bool { changesInProgress > 0 }

    mutating func beginChange() { changesInProgress += 1 }
    mutating func endChange() { changesInProgress -= 1 }

    /// Records that the contents changed in `tokens`, or everywhere if nil.
    mutating func invalidate(_ tokens: ClosedRange<Token>?) {
        advanceVersion()
        if let tokens { tree.invalidate(tokens) } else { tree.invalidateAll() }
    }

    /// Records a change whose leaves have already been removed from the tree.
    mutating func advanceVersion() { version &+= 1 }

    /// Whether the hashes of a scan that started at `version` may be cached.
    func acceptsHashes(of version: UInt64) -> Bool { version == self.version && !isChanging }
}
