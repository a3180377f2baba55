package import Coordination
package import Storage

/// Copies the changes of one shard into the buffers of all continuous schedules, and of the backups that are capturing.
package final class ArchiveTap: ShardObserver {
    private let shard: Int
    private let buffers: [ArchiveBuffer]
    private let truncations: TruncationTimes

    /// Makes a shard report its changes to its current recorders. Called on its loop.
    package static func install(on replica: ReplicaShard, _ truncations: TruncationTimes) {
        let buffers: [ArchiveBuffer] = replica.recorders.all.compactMap { $0 as? ArchiveBuffer }
        replica.store.observer =
            buffers.isEmpty ? nil : ArchiveTap(shard: replica.store.index, buffers: buffers, truncations: truncations)
    }

    package init(shard: Int, buffers: [ArchiveBuffer], truncations: TruncationTimes) {
        self.shard = shard
        self.buffers = buffers
        self.truncations = truncations
    }

    package func applied(_ mutation: RawSpan, to table: TableStore) {
        for buffer in buffers { buffer.append(mutation, to: table, shard: shard) }
    }

    package func truncated(_ table: TableStore) {
        let stamp: Int64 = truncations.started(table.id)
        // Otherwise the truncation was passed on by the source of a stream, which records it itself.
        if stamp > truncations.finished(table.id) { note(.truncation, table, stamp: stamp) }
    }

    package func truncationFailed(_ table: TableStore) { note(.failedTruncation, table) }

    package func imported(into table: TableStore) { note(.import, table) }

    private func note(_ kind: ArchiveEvent.Kind, _ table: TableStore, stamp: Int64 = 0) {
        for buffer in buffers { buffer.append(kind, of: table.definition, stamp: stamp, shard: shard) }
    }
}
