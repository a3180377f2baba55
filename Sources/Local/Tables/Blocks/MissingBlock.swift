/// A block or a part of a Bloom filter that a read did not find in memory.
package struct MissingBlock {
    package let file: UInt64
    package let location: BlockLocation
    package let isFilter: Bool
    /// Whether it is known to be missing from the page cache too.
    package let wasProbed: Bool
}
