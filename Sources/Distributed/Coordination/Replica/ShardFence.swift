import Synchronization

/// One shard's copy of the node-wide values that every write is compared with.
///
/// Written rarely, from any loop. Hot: each shard reads its own, so a write takes no lock and retains nothing shared.
final class ShardFence: Sendable {
    /// The epoch of the schema that the shard's statements are planned against.
    let schemaEpoch = Atomic<UInt64>(0)
    /// The newest truncation stamp that the node knows, of any table.
    let truncation = Atomic<Int64>(0)
    /// Counts the changes of any table's truncation stamp.
    let truncationVersion = Atomic<Int>(0)
    /// After this moment of the monotonic clock the node may have been paused, and may have unread metadata changes.
    let awakeUntilNanoseconds = Atomic<UInt64>(.max)
    /// Whether the node knows that its cluster metadata is out of date (`MetadataLag`).
    let isStale = Atomic<Bool>(false)
    /// Whether it knows that tables were altered or dropped in that newer metadata.
    let hasEditedTables = Atomic<Bool>(false)
}
