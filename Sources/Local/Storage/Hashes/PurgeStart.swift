package import DataModel

/// Returns the second from which tombstones in a token range must be kept, regardless of their age. Compactions call it
/// for each partition, on any shard's event loop.
///
/// The replication layer supplies it (`StorageEngine.open`). Storage alone knows only `gc_grace_seconds`.
package typealias PurgeStart = @Sendable (_ tokens: ClosedRange<Token>, _ nowSeconds: Int64) -> Int64

/// Returns a table's rule when a compaction starts, or nil if only `gc_grace_seconds` applies.
package typealias PurgeRule = @Sendable (TableDefinition) -> PurgeStart?
