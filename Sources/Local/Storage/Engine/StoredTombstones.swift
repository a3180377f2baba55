package import DataModel
package import Primitives

/// The tombstones of one SSTable, and the facts that determine whether they can be purged.
package struct StoredTombstones: Sendable {
    /// The path relative to the data directory: the shard directory and the file name.
    package var file: String
    package var tokens: ClosedRange<Token>
    /// The number of tombstones of all kinds, plus cells with a TTL.
    package var count: Int
    /// Their creation or expiration times.
    package var times: TombstoneHistogram
    /// The earliest creation or expiration time, in seconds since 1970.
    package var oldestSeconds: Int64
    /// Whether other SSTables or memtables may contain data that the tombstones shadow.
    package var mayShadowOtherData: Bool
    /// Whether this SSTable or an overlapping one is corrupt, so that its contents are unknown, or the replica is
    /// incomplete in these tokens for another reason.
    package var overlapsIncompleteRange: Bool
}

extension StorageEngine {
    /// Returns the tombstones of each SSTable of a table, across all shards.
    package func tombstones(of id: UUID) async throws(StorageError) -> [StoredTombstones] {
        try await fromEachShard("count tombstones") { (shard: ShardStore) in
            shard.table(id)?.storedTombstones ?? []
        }.flatMap { $0 }
    }
}

extension TableStore {
    fileprivate var storedTombstones: [StoredTombstones] {
        sstables.compactMap { file in
            let statistics: SSTableStatistics = file.table.statistics
            guard statistics.tombstoneCount > 0, let tokens = file.table.tokens else { return nil }
            let others: [LiveSSTable] = sstables.filter { other in
                other.generation != file.generation && other.table.tokens?.overlaps(tokens) ?? false
            }
            return StoredTombstones(
                file: file.table.path.split(separator: "/").suffix(2).joined(separator: "/"), tokens: tokens,
                count: statistics.tombstoneCount, times: statistics.tombstoneDropTimes,
                oldestSeconds: statistics.minLocalDeletionSeconds,
                mayShadowOtherData: others.contains { $0.table.statistics.minTimestamp <= statistics.maxTimestamp }
                    || memtables.contains { $0.statistics.minimumTimestamp <= statistics.maxTimestamp },
                overlapsIncompleteRange: rangeState.corruptSSTables[file.generation] != nil
                    || incompleteRanges.intersects(tokens)
                    || rangeState.lostFiles.contains { $0.entry.tokens.overlaps(tokens) })
        }
    }
}
