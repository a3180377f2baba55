/// The SSTable formats that this release reads (docs/formats/sstable.md). The format to write is configurable
/// (`StorageOptions.fileForm`), because peers and the previous release must be able to read it.
public enum SSTableForm: UInt32, Comparable, Sendable, CaseIterable {
    case first = 1
    /// Adds packed blocks, partitioned Bloom filters, bounded roots and compression dictionaries.
    case packed = 2

    public static let newest: SSTableForm = .packed

    public static func < (left: SSTableForm, right: SSTableForm) -> Bool { left.rawValue < right.rawValue }
}
