/// The SSTable formats that this release reads (docs/formats/sstable.md). The format to write is configurable
/// (`StorageOptions.sstableFormat`), because peers and the previous release must be able to read it.
public enum SSTableFormat: UInt32, Comparable, Sendable, CaseIterable {
    case first = 1
    /// Adds packed blocks, partitioned Bloom filters, bounded roots and compression dictionaries.
    case packed = 2
    /// Adds a tree for the large values and collections of rows. An SSTable without any is written as `packed`.
    case split = 3

    public static let newest: SSTableFormat = .split

    public static func < (left: SSTableFormat, right: SSTableFormat) -> Bool { left.rawValue < right.rawValue }
}
