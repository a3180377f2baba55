import CPrefetch
import DataModel

/// A key in a memtable's trees. Keys compare by a 64-bit prefix, then by all their bytes.
struct TreeKey {
    let prefix: UInt64
    let bytes: UnsafeRawBufferPointer

    /// A key that sorts by its bytes.
    @inline(__always)
    init(_ bytes: UnsafeRawBufferPointer) {
        self.bytes = bytes
        self.prefix = ByteOrder.prefix(bytes)
    }

    /// A key that sorts by `ordinal`, then by its bytes.
    @inline(__always)
    init(ordinal: UInt64, _ bytes: UnsafeRawBufferPointer) {
        self.bytes = bytes
        self.prefix = ordinal
    }
}

/// A view of a B+tree node in an arena.
///
///     node := count u16 · level u8 (0 for a leaf) · u8 · capacity u32 · next leaf · previous leaf
///             · prefix u64 × capacity · item × capacity · [child × capacity, when the level is not 0]
///
/// Unused prefixes are all ones, so that a search does not need the entry count.
///
/// An item is a block that starts with the u32 length of its key. The key is at the same offset in all items of a tree.
/// Entry *i* of an inner node holds the smallest key under child *i*. The key of entry 0 is ignored.
struct TreeNode {
    static let headByteCount: Int = 24

    let address: UnsafeMutableRawPointer

    @inline(__always)
    init(_ address: UnsafeMutableRawPointer) {
        self.address = address
    }

    static func make(level: Int, capacity: Int, arena: inout Arena) -> TreeNode {
        let byteCount: Int = TreeNode.byteCount(level: level, capacity: capacity)
        let node = TreeNode(capacity == ArenaTree.fanOut ? arena.allocateNode(byteCount) : arena.allocate(byteCount))
        unsafe node.address.storeBytes(of: 0, as: UInt64.self)
        unsafe node.address.storeBytes(of: UInt8(truncatingIfNeeded: level), toByteOffset: 2, as: UInt8.self)
        unsafe node.address.storeBytes(of: UInt32(truncatingIfNeeded: capacity), toByteOffset: 4, as: UInt32.self)
        node.next = nil
        node.previous = nil
        unsafe node.prefixes.initialize(repeating: .max, count: capacity)
        return node
    }

    static func byteCount(level: Int, capacity: Int) -> Int {
        headByteCount &+ capacity &* (level == 0 ? 16 : 24)
    }

    @inline(__always) var count: Int {
        get { Int(unsafe address.load(as: UInt16.self)) }
        nonmutating set { unsafe address.storeBytes(of: UInt16(truncatingIfNeeded: newValue), as: UInt16.self) }
    }

    @inline(__always) var level: Int { Int(unsafe address.load(fromByteOffset: 2, as: UInt8.self)) }
    @inline(__always) var capacity: Int { Int(unsafe address.load(fromByteOffset: 4, as: UInt32.self)) }

    @inline(__always) var next: UnsafeMutableRawPointer? {
        get { unsafe address.load(fromByteOffset: 8, as: UnsafeMutableRawPointer?.self) }
        nonmutating set { unsafe address.storeBytes(of: newValue, toByteOffset: 8, as: UnsafeMutableRawPointer?.self) }
    }

    @inline(__always) var previous: UnsafeMutableRawPointer? {
        get { unsafe address.load(fromByteOffset: 16, as: UnsafeMutableRawPointer?.self) }
        nonmutating set { unsafe address.storeBytes(of: newValue, toByteOffset: 16, as: UnsafeMutableRawPointer?.self) }
    }

    @inline(__always) var prefixes: UnsafeMutablePointer<UInt64> {
        unsafe (address + TreeNode.headByteCount).assumingMemoryBound(to: UInt64.self)
    }

    @inline(__always) var items: UnsafeMutablePointer<UnsafeMutableRawPointer> {
        unsafe (address + (TreeNode.headByteCount &+ capacity &* 8))
            .assumingMemoryBound(to: UnsafeMutableRawPointer.self)
    }

    @inline(__always) var children: UnsafeMutablePointer<UnsafeMutableRawPointer> {
        unsafe (address + (TreeNode.headByteCount &+ capacity &* 16))
            .assumingMemoryBound(to: UnsafeMutableRawPointer.self)
    }

    /// Returns the first entry at or after `first` whose key is not less than `key`, and whether it is equal.
    ///
    /// Hot: once per level of every lookup.
    @inline(__always)
    func lowerBound(_ key: TreeKey, from first: Int, keyOffset: Int) -> (index: Int, isEqual: Bool) {
        let prefixes: UnsafeMutablePointer<UInt64> = self.prefixes
        let targetPrefix: UInt64 = key.prefix
        var low: Int = first
        if capacity == ArenaTree.fanOut {
            if first == 0 { unsafe martlet_prefetch(prefixes + ArenaTree.fanOut) }
            low = max(first, TreeNode.countBelow(targetPrefix, prefixes))
            // Keys under the first child, and even entry 1, may be less than entry 0. Treat entry 0 as less than
            // everything.
            if unsafe first > 0 && prefixes[0] >= targetPrefix && prefixes[7] >= targetPrefix {
                low = max(first, TreeNode.countBelow(targetPrefix, prefixes) &+ 1)
            }
            if unsafe low >= count || prefixes[low] != targetPrefix { return (low, false) }
        }
        return search(key, from: low, keyOffset: keyOffset)
    }

    /// Like `lowerBound`, but compares full keys.
    @inline(never)
    private func search(_ key: TreeKey, from first: Int, keyOffset: Int) -> (index: Int, isEqual: Bool) {
        let targetPrefix: UInt64 = key.prefix
        var (low, high): (Int, Int) = (first, count)
        // Tokens rarely collide, so the first entry with the prefix is almost always the match.
        var middle: Int = low
        while low < high {
            let prefix: UInt64 = unsafe prefixes[middle]
            var order: Int = prefix < targetPrefix ? -1 : 1
            if prefix == targetPrefix {
                // A partition's first row directly follows its key.
                unsafe martlet_prefetch(items[middle] + 64)
                order = ByteOrder.compare(itemKey(middle, keyOffset), key.bytes)
            }
            if order == 0 { return (middle, true) }
            if order < 0 { low = middle &+ 1 } else { high = middle }
            middle = (low &+ high) >> 1
        }
        return (low, false)
    }

    /// Counts the prefixes of a full-sized node that are less than `targetPrefix`.
    ///
    /// Hot: the prefixes span four cache lines that are usually not cached. Unlike those of a binary search, the first
    /// three loads depend neither on each other nor on the node header.
    @inline(__always)
    static func countBelow(_ targetPrefix: UInt64, _ prefixes: UnsafeMutablePointer<UInt64>) -> Int {
        var below: Int = unsafe prefixes[7] < targetPrefix ? 8 : 0
        below &+= unsafe prefixes[15] < targetPrefix ? 8 : 0
        below &+= unsafe prefixes[23] < targetPrefix ? 8 : 0
        let block: UnsafeMutablePointer<UInt64> = unsafe prefixes + below
        below &+= unsafe block[0] < targetPrefix ? 1 : 0
        below &+= unsafe block[1] < targetPrefix ? 1 : 0
        below &+= unsafe block[2] < targetPrefix ? 1 : 0
        below &+= unsafe block[3] < targetPrefix ? 1 : 0
        below &+= unsafe block[4] < targetPrefix ? 1 : 0
        below &+= unsafe block[5] < targetPrefix ? 1 : 0
        below &+= unsafe block[6] < targetPrefix ? 1 : 0
        below &+= unsafe block[7] < targetPrefix ? 1 : 0
        return below
    }

    /// Returns the index of the child of an inner node under which `key` belongs.
    @inline(__always)
    func childIndex(_ key: TreeKey, keyOffset: Int) -> Int {
        // All inner nodes are full-sized. The prefixes suffice unless one is equal or entry 0 is out of order.
        let below: Int = TreeNode.countBelow(key.prefix, prefixes)
        if unsafe prefixes[0] < key.prefix, unsafe prefixes[min(below, ArenaTree.fanOut &- 1)] != key.prefix {
            return below &- 1
        }
        let found: (index: Int, isEqual: Bool) = lowerBound(key, from: 1, keyOffset: keyOffset)
        return found.isEqual ? found.index : max(0, found.index &- 1)
    }

    @inline(__always)
    func itemKey(_ index: Int, _ keyOffset: Int) -> UnsafeRawBufferPointer {
        TreeNode.key(of: unsafe items[index], keyOffset)
    }

    @inline(__always)
    static func key(of item: UnsafeMutableRawPointer, _ keyOffset: Int) -> UnsafeRawBufferPointer {
        unsafe UnsafeRawBufferPointer(start: item + keyOffset, count: Int(item.load(as: UInt32.self)))
    }

    /// Inserts an entry at `index`. The node must not be full.
    func insert(
        prefix: UInt64, item: UnsafeMutableRawPointer, child: UnsafeMutableRawPointer? = nil, at index: Int
    ) {
        let moved: Int = count &- index
        unsafe (prefixes + index + 1).update(from: prefixes + index, count: moved)
        unsafe (items + index + 1).update(from: items + index, count: moved)
        unsafe prefixes[index] = prefix
        unsafe items[index] = item
        if let child {
            unsafe (children + index + 1).update(from: children + index, count: moved)
            unsafe children[index] = child
        }
        count &+= 1
    }

    /// Moves the entries from `first` onward to the empty node `target`.
    func moveEntries(from first: Int, to target: TreeNode) {
        let moved: Int = count &- first
        unsafe target.prefixes.update(from: prefixes + first, count: moved)
        unsafe (prefixes + first).update(repeating: .max, count: moved)
        unsafe target.items.update(from: items + first, count: moved)
        if level > 0 { unsafe target.children.update(from: children + first, count: moved) }
        target.count = moved
        count = first
    }
}
