package import DataModel
package import Primitives

/// The cached leaf hashes of one table on one shard that are known to match its SSTables.
///
/// Leaves are ascending, disjoint token ranges, with whatever boundaries a comparison requested. A change to the
/// SSTables invalidates exactly the leaves of the changed partitions. Compactions invalidate none, because they remove
/// only data that hashes omit.
///
/// A value, confined to the shard's event loop.
package struct HashTree: Sendable, Equatable {
    package struct Leaf: Sendable, Equatable {
        package let tokens: ClosedRange<Token>
        package let hash: LeafHash
        package let validity: LeafValidity
        /// False once data in the leaf has changed.
        fileprivate(set) var isValid: Bool
        /// The leaf's index in the last saved tree, or −1 if it is not in it.
        fileprivate var savedIndex: Int32 = -1

        package init(tokens: ClosedRange<Token>, hash: LeafHash, validity: LeafValidity) {
            self.tokens = tokens
            self.hash = hash
            self.validity = validity
            self.isValid = true
        }
    }

    /// The maximum number of leaves per table and shard: about 3 MiB.
    package static let leafLimit = 1 << 15

    private var leaves: [Leaf] = []
    /// Whether the last saved file has an entry for this tree.
    private(set) var isSaved = false
    /// The leaves of that entry that are no longer valid.
    private(set) var stale = StaleLeaves()
    /// Whether the tree has unsaved leaves.
    private(set) var hasUnsaved = false

    package init() {}

    package var isEmpty: Bool { leaves.isEmpty }
    /// The number of valid leaves.
    package var count: Int { leaves.count(where: \.isValid) }

    /// Returns the leaf with exactly these tokens, if its hash is valid for the frame.
    package func leaf(_ tokens: ClosedRange<Token>, _ frame: HashFrame) -> Leaf? {
        let index: Int = lowerBoundIndex(of: tokens.lowerBound)
        guard index < leaves.count, leaves[index].tokens == tokens, leaves[index].isValid else { return nil }
        return leaves[index].validity.holds(for: frame) ? leaves[index] : nil
    }

    /// Returns the range of the first leaf, valid or not, that ends at or after a token.
    package func leafRange(at token: Token) -> ClosedRange<Token>? {
        let index: Int = lowerBoundIndex(of: token)
        return index < leaves.count ? leaves[index].tokens : nil
    }

    /// Returns the valid leaves that lie within `tokens`, whatever their frames.
    func validLeaves(in tokens: ClosedRange<Token>) -> [Leaf] {
        leaves[lowerBoundIndex(of: tokens.lowerBound)...].prefix { $0.tokens.upperBound <= tokens.upperBound }
            .filter { $0.isValid && $0.tokens.lowerBound >= tokens.lowerBound }
    }

    /// Inserts ascending, disjoint leaves, replacing those that they overlap. At most `leafLimit` leaves are kept.
    package mutating func put(_ added: [Leaf]) {
        guard let first = added.first, let last = added.last else { return }
        hasUnsaved = true
        let start: Int = lowerBoundIndex(of: first.tokens.lowerBound)
        var end: Int = start
        while end < leaves.count, leaves[end].tokens.lowerBound <= last.tokens.upperBound { end += 1 }
        let span: ClosedRange<Token> = first.tokens.lowerBound...last.tokens.upperBound
        // Existing leaves between the new ones are kept.
        var merged: [Leaf] = []
        merged.reserveCapacity(added.count + end - start)
        var old: Int = start
        for leaf in added {
            while old < end, leaves[old].tokens.upperBound < leaf.tokens.lowerBound {
                merged.append(leaves[old])
                old += 1
            }
            var leaf: Leaf = leaf
            if old < end, prefersExisting(leaves[old], than: leaf, span) { continue }
            while old < end, leaves[old].tokens.overlaps(leaf.tokens) {
                if leaves[old].tokens == leaf.tokens, leaves[old].isValid {
                    // The data is unchanged, so the saved leaf stays valid for its frames.
                    leaf.savedIndex = leaves[old].savedIndex
                } else {
                    markStale(leaves[old])
                }
                old += 1
            }
            merged.append(leaf)
        }
        merged += leaves[old..<end]
        leaves.replaceSubrange(start..<end, with: merged)
        guard leaves.count > HashTree.leafLimit else { return }
        leaves.removeAll { !$0.isValid }
        guard leaves.count > HashTree.leafLimit else { return }
        for leaf in leaves[HashTree.leafLimit...] { markStale(leaf) }
        leaves.removeLast(leaves.count - HashTree.leafLimit)
    }

    /// Whether to keep a valid leaf instead of a newly hashed part of it. Otherwise the rest would have to be reread.
    private func prefersExisting(_ existing: Leaf, than part: Leaf, _ span: ClosedRange<Token>) -> Bool {
        existing.isValid && existing.tokens.contains(part.tokens) && !span.contains(existing.tokens)
    }

    /// Marks a leaf's saved copy as stale, because changes to it can no longer be tracked.
    private mutating func markStale(_ leaf: Leaf) {
        if leaf.savedIndex >= 0 { stale.insert(Int(leaf.savedIndex)) }
    }

    private mutating func invalidate(at index: Int) {
        guard leaves[index].isValid else { return }
        leaves[index].isValid = false
        markStale(leaves[index])
    }

    /// Invalidates the leaf that contains a token.
    mutating func invalidate(_ token: Token) {
        if leaves.isEmpty { return }
        let index: Int = lowerBoundIndex(of: token)
        guard index < leaves.count, leaves[index].tokens.contains(token) else { return }
        invalidate(at: index)
    }

    mutating func invalidate(_ tokens: ClosedRange<Token>) {
        var index: Int = lowerBoundIndex(of: tokens.lowerBound)
        while index < leaves.count, leaves[index].tokens.lowerBound <= tokens.upperBound {
            invalidate(at: index)
            index += 1
        }
    }

    mutating func invalidateAll() {
        self = HashTree()
    }

    // MARK: Saving

    /// Appends the valid leaves, and makes them the last saved tree.
    mutating func save(to writer: inout ByteWriter) {
        write(to: &writer)
        var savedIndex: Int32 = 0
        for index in leaves.indices {
            leaves[index].savedIndex = leaves[index].isValid ? savedIndex : -1
            if leaves[index].isValid { savedIndex += 1 }
        }
        stale = StaleLeaves()
        isSaved = true
        hasUnsaved = false
    }

    mutating func saveFailed() {
        hasUnsaved = true
    }

    /// Rebuilds a live tree from this decoded one, omitting the leaves that have changed since it was saved.
    func restored(without stale: StaleLeaves) -> HashTree {
        var tree = HashTree()
        for (index, leaf) in leaves.enumerated() where !stale.contains(index) {
            var leaf: Leaf = leaf
            leaf.savedIndex = Int32(truncatingIfNeeded: index)
            tree.leaves.append(leaf)
        }
        tree.stale = stale
        tree.isSaved = true
        return tree
    }

    /// The index of the first leaf that ends at or after a token.
    private func lowerBoundIndex(of token: Token) -> Int {
        var low = 0
        var high: Int = leaves.count
        while low < high {
            let middle: Int = (low + high) / 2
            if leaves[middle].tokens.upperBound < token { low = middle + 1 } else { high = middle }
        }
        return low
    }
}

// MARK: Encoding

/// leaves := count u32 · (first token i64 · last token i64 · low u64 · high u64 · units u64 · validity 4 × i64)*
extension HashTree {
    private static let leafByteCount = 72

    /// Appends the valid leaves.
    package func write(to writer: inout ByteWriter) {
        writer.write(UInt32(clamping: count))
        for leaf in leaves where leaf.isValid {
            writer.write(leaf.tokens.lowerBound.value)
            writer.write(leaf.tokens.upperBound.value)
            writer.write(leaf.hash.low)
            writer.write(leaf.hash.high)
            writer.write(leaf.hash.unitCount)
            writer.write(leaf.validity.expiredUntilSeconds)
            writer.write(leaf.validity.aliveUntilSeconds)
            writer.write(leaf.validity.newestOmittedTombstone)
            writer.write(leaf.validity.oldestTombstone)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let count = Int(try reader.readUInt32())
        try reader.need(count * HashTree.leafByteCount)
        leaves.reserveCapacity(count)
        for _ in 0..<count {
            let first = Token(try reader.readInt64())
            let last = Token(try reader.readInt64())
            guard first <= last, leaves.last.map({ $0.tokens.upperBound < first }) ?? true else {
                throw .invalid(offset: reader.offset, what: "leaves out of order")
            }
            let low: UInt64 = try reader.readUInt64()
            let high: UInt64 = try reader.readUInt64()
            let hash = LeafHash(low: low, high: high, unitCount: try reader.readUInt64())
            var validity = LeafValidity()
            validity.expiredUntilSeconds = try reader.readInt64()
            validity.aliveUntilSeconds = try reader.readInt64()
            validity.newestOmittedTombstone = try reader.readInt64()
            validity.oldestTombstone = try reader.readInt64()
            leaves.append(Leaf(tokens: first...last, hash: hash, validity: validity))
        }
        guard leaves.count <= HashTree.leafLimit else {
            throw .invalid(offset: reader.offset, what: "more leaves than a tree has")
        }
    }
}
